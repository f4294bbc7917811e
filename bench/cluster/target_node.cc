// A ClusterNode for the rows of node_rows.py. Its options come from
// QUERN_* variables. It prints "joined", then one line for each line on its standard input:
//
//   members COUNT         waits for so many nodes; "done"
//   activate KIND COUNT   calls so many new grains, "plain" or "eager"; "done NANOSECONDS"
//   ask WHAT NODE COUNT   an actor asks an "actor" or a "grain" on NODE; "done NANOSECONDS"
//   tally                 "done ACTIVATIONS LAST EVICTION": the number of activations here, and the
//                         times of the last one and of the last eviction that this node has seen
//
// Times are those of the machine's monotonic clock. A command that fails prints "failed STATUS".

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <iostream>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>

#include "quern/cluster_node.h"
#include "quern/quern.h"

namespace quern::bench {
namespace {

constexpr Duration kPatience = std::chrono::minutes(1);
constexpr size_t kCallsInFlight = 1000;
constexpr int kKeysMax = 1000;

int64_t NowNs() {
  return std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count();
}

struct Tally {
  std::atomic<int64_t> activations{0};
  std::atomic<int64_t> last_activation_ns{0};
  std::atomic<int64_t> last_eviction_ns{0};
};

// Both the actor and the grains answer a number with the same number.
using Echo = Protocol<int64_t(int64_t)>;
struct PlainApi : Echo {
  static constexpr std::string_view kKind = "plain";
};
struct EagerApi : Echo {
  static constexpr std::string_view kKind = "eager";
};
struct EchoApi : Echo {
  static constexpr std::string_view kKind = "echo";
  using Arguments = int64_t;
};

template <typename Api>
struct EchoGrain : Grain<Api> {
  explicit EchoGrain(Tally* tally) {
    ++tally->activations;
    tally->last_activation_ns = NowNs();
  }
  int64_t On(const int64_t& number) { return number; }
};
struct EchoActor : Actor<EchoApi> {
  explicit EchoActor(int64_t /*unused*/) {}
  int64_t On(const int64_t& number) { return number; }
};

// Runs a loop inside a handler, and answers with the nanoseconds that it took.
struct Timed {
  std::function<Status()> loop;
};
struct RunnerApi : Protocol<int64_t(Timed)> {};
struct Runner : Actor<RunnerApi> {
  StatusOr<int64_t> On(const Timed& m) {
    const int64_t begin = NowNs();
    if (Status ran = m.loop(); !ran.ok()) return ran;
    return NowNs() - begin;
  }
};

template <typename Api>
Status AskInTurn(const Ref<Api>& target, int64_t count) {
  for (int64_t i = 0; i < count; ++i) {
    const StatusOr<int64_t> answer = target.Ask(i);
    if (!answer.ok()) return answer.status();
    if (*answer != i) return absl::InternalError("an answer is wrong");
  }
  return absl::OkStatus();
}

template <typename Api>
Status CallNewGrains(System& system, int64_t first, int64_t count) {
  std::deque<Pending<int64_t>> calls;
  for (int64_t key = first; key < first + count || !calls.empty();) {
    if (key < first + count && calls.size() < kCallsInFlight) {
      calls.push_back(system.Grain<Api>(std::to_string(key++)).AskAsync(int64_t{0}));
      continue;
    }
    if (Status answered = calls.front().Await().status(); !answered.ok()) return answered;
    calls.pop_front();
  }
  return absl::OkStatus();
}

class Commands {
 public:
  Commands(ClusterNode& node, const Tally& tally)
      : node_(node), tally_(tally), runner_(node.Spawn<Runner>("runner").value()) {}

  // Returns the words that follow "done".
  StatusOr<std::string> Run(const std::string& line) {
    std::istringstream words(line);
    std::string verb;
    std::string what;
    std::string node;
    int64_t count = 0;
    words >> verb;
    if (verb == "activate" && words >> what >> count) return Activate(what == "eager", count);
    if (verb == "ask" && words >> what >> node >> count) {
      return what == "actor" ? AskActor(node, count) : AskGrain(node, count);
    }
    if (verb == "members" && words >> count) {
      if (Status there = node_.WaitForMembers(count, kPatience); !there.ok()) return there;
      return std::string();
    }
    if (verb != "tally") return absl::InvalidArgumentError("no such command: " + line);
    return std::to_string(tally_.activations) + " " + std::to_string(tally_.last_activation_ns) +
           " " + std::to_string(tally_.last_eviction_ns);
  }

 private:
  StatusOr<std::string> Time(std::function<Status()> loop) {
    const StatusOr<int64_t> took = runner_.Ask(Timed{std::move(loop)}, kPatience);
    if (!took.ok()) return took.status();
    return std::to_string(*took);
  }

  StatusOr<std::string> Activate(bool eager, int64_t count) {
    const auto call = eager ? CallNewGrains<EagerApi> : CallNewGrains<PlainApi>;
    const int64_t first = std::exchange(next_key_, next_key_ + count);
    return Time([&] { return call(node_.system(), first, count); });
  }

  StatusOr<std::string> AskActor(const std::string& node, int64_t count) {
    const std::string name = "echo-" + std::to_string(next_key_++);
    const StatusOr<Ref<EchoApi>> actor = node == node_.name()
                                             ? node_.Spawn<EchoActor>(name, int64_t{0})
                                             : node_.OnNode(node).Spawn<EchoApi>(name, int64_t{0});
    if (!actor.ok()) return actor.status();
    return Time([&] { return AskInTurn(*actor, count); });
  }

  StatusOr<std::string> AskGrain(const std::string& node, int64_t count) {
    for (int i = 0; i < kKeysMax; ++i) {
      const Ref<PlainApi> grain = node_.Grain<PlainApi>(std::to_string(next_key_++));
      if (Status active = grain.Ask(int64_t{0}).status(); !active.ok()) return active;
      const auto place = node_.system().Explain(grain);
      if (!place.ok()) return place.status();
      if (place->node == node) return Time([&] { return AskInTurn(grain, count); });
    }
    return absl::NotFoundError("no grain is placed on " + node);
  }

  ClusterNode& node_;
  const Tally& tally_;
  const Ref<RunnerApi> runner_;
  int64_t next_key_ = 0;
};

int Serve() {
  Tally tally;
  const auto node = ClusterNode::Start(
      {.kinds = {KindOf<EchoGrain<PlainApi>>({}, &tally), KindOf<EchoActor>(),
                 KindOf<EchoGrain<EagerApi>>({.placement = {.relocation = Relocation::kEager}},
                                             &tally)}});
  if (!node.ok()) {
    std::cout << "failed " << node.status() << std::endl;
    return 1;
  }
  const auto evictions = (*node)->system().events().Subscribe<cluster::MemberEvicted>(
      [&tally](const cluster::MemberEvicted&) { tally.last_eviction_ns = NowNs(); });
  Commands commands(**node, tally);
  std::cout << "joined" << std::endl;
  for (std::string line; std::getline(std::cin, line);) {
    const StatusOr<std::string> result = commands.Run(line);
    std::cout << (result.ok() ? "done " + *result : "failed " + result.status().ToString())
              << std::endl;
  }
  return 0;
}

}  // namespace
}  // namespace quern::bench

int main() { return quern::bench::Serve(); }

// A ClusterNode as a user's program has it: the environment sets its options.
//
//   quern_whole_node                hosts counters until SIGTERM; prints "joined", then "left STATUS"
//   quern_whole_node history=FILE   hosts nothing, asks the counters all the time, and follows the
//                                   commands check, work and end as client.cc does
//
// Either prints "refused STATUS" if it cannot start.

#include <atomic>
#include <fstream>
#include <iostream>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include <absl/strings/str_replace.h>

#include "counter.h"
#include "options.h"
#include "quern/cluster/wake_event.h"
#include "quern/cluster_node.h"

namespace quern::faults {
namespace {

using namespace std::chrono_literals;

constexpr int kGrains = 30;
constexpr int kThreads = 4;
constexpr Duration kTimeout = 2s;

void Pause() { cluster::WakeEvent().Wait(10ms); }

std::string OneLine(const Status& status) {
  return absl::StrReplaceAll(status.ToString(), {{"\n", " "}, {"\t", " "}});
}

// Asks the counters by turns, and writes the lines that history.py reads.
class Asker {
 public:
  Asker(ClusterNode& node, const std::string& history) : node_(node), history_(history) {
    for (int i = 0; i < kThreads; ++i) {
      threads_.emplace_back([this] {
        for (; !stopping_; Pause()) Ask(static_cast<int>(++turn_ % kGrains));
      });
    }
  }

  // Returns when every grain has saved an Add that was sent after this call.
  void AwaitAll() {
    for (int grain = 0; grain < kGrains; ++grain) {
      while (!Ask(grain)) Pause();
    }
  }

  void AwaitAnswers(uint64_t count) {
    for (const uint64_t enough = answers_ + count; answers_ < enough;) Pause();
  }

  // Stops asking, and adds the stored state of the grains to the history.
  void End() {
    stopping_ = true;
    for (std::thread& thread : threads_) thread.join();
    for (int grain = 0; grain < kGrains; ++grain) {
      const StatusOr<std::string> kept = Grain(grain).Ask(Dump{}, 30s);
      history_ << (kept.ok() ? "kept\t" : "unread\t") << grain << "\t"
               << (kept.ok() ? *kept : OneLine(kept.status())) << std::endl;
    }
  }

 private:
  Ref<CounterApi> Grain(int grain) { return node_.Grain<CounterApi>("g" + std::to_string(grain)); }

  int64_t Now() const { return (SystemClock().Now() - started_) / 1us; }

  bool Ask(int grain) {
    const uint64_t id = ++last_id_;
    const int64_t sent = Now();
    const StatusOr<Answer> answer = Grain(grain).Ask(Add{id}, kTimeout);
    const std::lock_guard lock(mutex_);
    history_ << "add\t" << grain << "\t" << id << "\t" << sent << "\t" << Now() << "\t"
             << absl::StatusCodeToString(answer.status().code()) << "\t";
    if (!answer.ok()) {
      history_ << "0\t\t" << OneLine(answer.status()) << std::endl;
      return false;
    }
    history_ << answer->count << "\t" << answer->epoch << "\t" << answer->node << std::endl;
    ++answers_;
    return true;
  }

  ClusterNode& node_;
  const Time started_ = SystemClock().Now();
  std::atomic<uint64_t> turn_{0};
  std::atomic<uint64_t> last_id_{0};
  std::atomic<uint64_t> answers_{0};
  std::atomic<bool> stopping_{false};
  std::mutex mutex_;
  std::ofstream history_;
  std::vector<std::thread> threads_;
};

void FollowCommands(ClusterNode& node, const std::string& history) {
  Asker asker(node, history);
  for (std::string line; std::getline(std::cin, line) && line != "end";) {
    if (line == "check") {
      asker.AwaitAll();
      std::cout << "all answered" << std::endl;
    } else if (line.starts_with("work ")) {
      asker.AwaitAnswers(std::stoull(line.substr(5)));
      std::cout << "worked" << std::endl;
    }
  }
  asker.End();
  std::cout << "written" << std::endl;
}

int Run(const Options& arguments) {
  const std::string history = arguments.Text("history");
  StatusOr<ClusterNodeOptions> options = ClusterNode::FromEnvironment({.cluster = "faults"});
  if (options.ok() && history.empty()) options->kinds = {KindOf<Counter>({}, options->node)};
  const auto node = options.ok() ? ClusterNode::Start(*options) : options.status();
  if (!node.ok()) {
    std::cout << "refused " << node.status() << std::endl;
    return 1;
  }
  std::cout << "joined" << std::endl;
  if (!history.empty()) FollowCommands(**node, history);
  const Status left = history.empty() ? (*node)->RunUntilSignal() : (*node)->Stop();
  std::cout << "left " << left << std::endl;
  return left.ok() ? 0 : 1;
}

}  // namespace
}  // namespace quern::faults

int main(int argc, char** argv) { return quern::faults::Run({argc, argv}); }

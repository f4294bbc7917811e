// A ClusterNode that hosts counters and a singleton, asks them, and competes for a lock, so that a second
// owner of any of them shows in a history. The environment sets its options.
//
//   quern_owner_node folder=FOLDER number=N [pause_ms=N] [spawns=yes] [writes=even] [saves=held]
//                    [singleton=anywhere]
//
// All processes append to FOLDER/history (history.py) and FOLDER/locks (lock_history.py). The last two
// digits of an ask's id are N. With writes=even the node only reads the odd grains: a refused save ends a
// stale activation, and would hide its stale reads.
//
// It prints "refused STATUS" for each start that fails and then tries again, as under a supervisor, and
// "started" at last. It follows these commands, and prints the words on the right at the end:
//
//   find NODE       asks new grains until one is placed on that node             > found
//   add GRAIN..     writes each of these counters once                           > added
//   call GRAIN..    starts a caller per counter that keeps writing it            > calls
//   walk GRAIN..    the same, but each write goes to the next higher counter     > calls
//   blobs COMMAND   sends the command to all blobs at once                       > blobs SIZE|CODE..
//   rest            ends the asks                                                > rests
//   dump GRAIN..    adds the stored state of these counters to the history       > written

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <iostream>
#include <iterator>
#include <mutex>
#include <sstream>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include "asker.h"
#include "counter.h"
#include "held_counter.h"
#include "options.h"
#include "quern/cluster/wake_event.h"
#include "quern/cluster_node.h"
#include "quern/locks.h"
#include "quern/named_actors.h"

namespace quern::faults {
namespace {

using namespace std::chrono_literals;

constexpr int kCounters = 12;
constexpr int kSingleton = kCounters;  // its number in the history
constexpr int kAsksPerAdd = 4;
constexpr int kNumbers = 100;
constexpr size_t kBlobs = 8;

struct SingletonApi : Protocol<Answer(Read)> {
  static constexpr std::string_view kKind = "singleton";
  using Arguments = int64_t;
};

std::string& NameOfThisNode() {
  static std::string name;
  return name;
}

struct Singleton : Actor<SingletonApi> {
  explicit Singleton(int64_t /*unused*/) {}
  Answer On(const Read&, Context& context) const {
    return {0, NameOfThisNode(), ThisNamedActor(context)->epoch.ToString()};
  }
};

int64_t Microseconds() { return SystemClock().Now().time_since_epoch() / 1us; }

void PauseFor(Duration length) { cluster::WakeEvent().Wait(length); }

// A file to which several processes append whole lines.
class SharedFile {
 public:
  explicit SharedFile(const std::string& path)
      : descriptor_(open(path.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600)) {}
  ~SharedFile() { close(descriptor_); }

  void Append(std::string line) const {
    line += '\n';
    if (write(descriptor_, line.data(), line.size()) != std::ssize(line)) std::abort();
  }

 private:
  const int descriptor_;
};

// Each grain has a thread, so that one which does not answer holds up no ask of another.
class OwnerProbe {
 public:
  OwnerProbe(ClusterNode& node, const Options& arguments)
      : node_(node),
        number_(arguments.Number("number", 0)),
        pause_(arguments.Number("pause_ms", 500) * 1ms),
        writes_all_(arguments.Text("writes") != "even"),
        history_(arguments.Text("folder") + "/history"),
        locks_(arguments.Text("folder") + "/locks") {
    for (int grain = 0; grain <= kSingleton; ++grain) {
      askers_.emplace_back(&OwnerProbe::KeepAsking, this, grain);
    }
    competitor_ = std::thread(&OwnerProbe::Compete, this);
  }

  ~OwnerProbe() {
    stop_.request_stop();
    Rest();
    competitor_.join();
  }

  void Rest() {
    rests_ = true;
    for (std::thread& asker : std::exchange(askers_, {})) asker.join();
  }

  void FindGrainOn(const std::string& name) {
    for (;; PauseFor(20ms)) {
      const auto answer = node_.Grain<CounterApi>("new" + std::to_string(NextId())).Ask(Read{});
      if (answer.ok() && answer->node == name) return;
    }
  }

  void AddOnce(const std::vector<int>& grains) {
    for (const int grain : grains) Ask(grain, /*adds=*/true);
  }

  // Each writer begins at one of the grains, and advances by `step` after each write.
  void StartWriters(const std::vector<int>& grains, int step) {
    for (const int first : grains) {
      askers_.emplace_back([this, first, step] {
        for (int grain = first; !rests_; grain += step, PauseFor(pause_)) Ask(grain, /*adds=*/true);
      });
    }
  }

  std::string AskBlobs(const Command& command) {
    std::vector<std::string> answers(kBlobs);
    std::vector<std::thread> threads(kBlobs);
    for (size_t blob = 0; blob < kBlobs; ++blob) {
      threads[blob] = std::thread([&, blob] {
        const StatusOr<int64_t> size =
            node_.Grain<BlobApi>(absl::StrCat("b", blob)).Ask(Command(command));
        answers[blob] =
            size.ok() ? absl::StrCat(*size) : absl::StatusCodeToString(size.status().code());
      });
    }
    for (std::thread& thread : threads) thread.join();
    return absl::StrJoin(answers, " ");
  }

  void DumpState(const std::vector<int>& grains) {
    for (const int grain : grains) {
      const StatusOr<std::string> kept = CounterOf(grain).Ask(Dump{}, 30s);
      history_.Append(absl::StrCat(kept.ok() ? "kept\t" : "unread\t", grain, "\t",
                                   kept.ok() ? *kept : OneLine(kept.status())));
    }
  }

 private:
  Ref<CounterApi> CounterOf(int grain) {
    return node_.Grain<CounterApi>("g" + std::to_string(grain));
  }

  // Ids come from the clock, so a restarted process repeats none.
  uint64_t NextId() {
    const std::lock_guard lock(mutex_);
    last_tick_ = std::max(last_tick_ + 1, Microseconds() / 1000);
    return static_cast<uint64_t>(last_tick_ * kNumbers + number_);
  }

  void KeepAsking(int grain) {
    const bool may_add = grain != kSingleton && (writes_all_ || grain % 2 == 0);
    bool adds = may_add;
    for (int turn = 1; !rests_; ++turn, PauseFor(pause_)) {
      // After a failure the next ask is a write, whose answer shows that the grain is back.
      const bool answered = Ask(grain, adds);
      adds = may_add && (!answered || turn % kAsksPerAdd == 0);
    }
  }

  bool Ask(int grain, bool adds) {
    const uint64_t id = NextId();
    const int64_t sent = Microseconds();
    const std::string ask = absl::StrCat(grain, "\t", id, "\t", sent);
    if (adds) history_.Append("sent\t" + ask);
    const StatusOr<Answer> answer = grain == kSingleton
                                        ? Named<SingletonApi>(node_.system(), "main").Ask(Read{})
                                    : adds ? CounterOf(grain).Ask(Add{id})
                                           : CounterOf(grain).Ask(Read{});
    history_.Append(absl::StrCat(
        adds ? "add\t" : "read\t", ask, "\t", Microseconds(), "\t",
        absl::StatusCodeToString(answer.status().code()), "\t",
        answer.ok() ? absl::StrCat(answer->count, "\t", answer->epoch, "\t", answer->node)
                    : "0\t\t" + OneLine(answer.status())));
    return answer.ok();
  }

  // The time is read before the check, so the guard was held at that time whenever the process is paused.
  void Compete() {
    const ClusterLock lock(node_.system(), "lock");
    for (; !stop_.stop_requested(); PauseFor(100ms)) {
      const auto guard = lock.Acquire({.timeout = Duration::max(), .stop = stop_.get_token()});
      while (guard.ok() && !stop_.stop_requested()) {
        const int64_t now = Microseconds();
        if (!guard->held()) break;
        locks_.Append(
            absl::StrCat("held lock ", guard->token().ToSortable(), " ", now, " ", number_));
        (void)guard->HoldFor(100ms);
      }
    }
  }

  ClusterNode& node_;
  const int number_;
  const Duration pause_;
  const bool writes_all_;
  const SharedFile history_;
  const SharedFile locks_;
  std::mutex mutex_;
  int64_t last_tick_ = 0;
  std::atomic<bool> rests_{false};
  std::stop_source stop_;
  std::vector<std::thread> askers_;
  std::thread competitor_;
};

void Say(const std::string& line) { std::cout << line + "\n" << std::flush; }

std::unique_ptr<ClusterNode> StartAtLast(const Options& arguments) {
  ClusterNodeOptions options = ClusterNode::FromEnvironment({.cluster = "faults"}).value();
  NameOfThisNode() = options.node;
  // Blobs and the singleton begin on the node that calls them, which the cases choose as their victim.
  const GrainPlacement local{.strategy = PlacementStrategy::kLocal};
  options.kinds = {arguments.Text("saves") == "held" ? KindOf<HeldCounter>({}, options.node)
                                                     : KindOf<Counter>({}, options.node),
                   KindOf<Blob>({.placement = local}),
                   arguments.Text("singleton") == "anywhere"
                       ? NamedKindOf<Singleton>()
                       : NamedKindOf<Singleton>({.placement = local})};
  for (;; PauseFor(1s)) {
    auto node = ClusterNode::Start(options);
    if (node.ok()) return *std::move(node);
    Say("refused " + OneLine(node.status()));
  }
}

std::string Follow(const std::string& line, OwnerProbe& probe) {
  std::istringstream words(line);
  std::string verb;
  words >> verb;
  const std::string text = line.substr(line.find(' ') + 1);
  const std::vector<int> grains(std::istream_iterator<int>(words), {});
  if (verb == "find") {
    probe.FindGrainOn(text);
    return "found";
  }
  if (verb == "add") {
    probe.AddOnce(grains);
    return "added";
  }
  if (verb == "call" || verb == "walk") {
    probe.StartWriters(grains, verb == "walk" ? 1 : 0);
    return "calls";
  }
  if (verb == "blobs") return "blobs " + probe.AskBlobs({text});
  if (verb == "rest") {
    probe.Rest();
    return "rests";
  }
  if (verb == "dump") {
    probe.DumpState(grains);
    return "written";
  }
  return "no such command: " + line;
}

int Run(const Options& arguments) {
  const std::unique_ptr<ClusterNode> node = StartAtLast(arguments);
  // Only the first node spawns, so the singleton has to return without any help.
  if (arguments.Text("spawns") == "yes") {
    Say("spawned " + OneLine(SpawnSingleton<SingletonApi>(node->system(), "main", 0).status()));
  }
  OwnerProbe probe(*node, arguments);
  System::CatchSignals();  // one may follow the next line at once
  Say("started");
  std::thread signals([&] {
    const Status left = node->RunUntilSignal();
    Say("left " + OneLine(left));
    std::_Exit(left.ok() ? 0 : 1);  // the main thread waits for a command
  });
  for (std::string line; std::getline(std::cin, line);) Say("> " + Follow(line, probe));
  signals.join();
  return 0;
}

}  // namespace
}  // namespace quern::faults

int main(int argc, char** argv) { return quern::faults::Run({argc, argv}); }

// A ClusterNode that uses locks and an election as lock_cases.py commands. The environment sets its options.
//
//   quern_lock_node history=FILE [first=NAME]   prints "ready", after it has tried the lock NAME
//   quern_lock_node gate=FILE                   prints the writes of a history that a FenceGate admits
//
// Each command on standard input is answered by a line that begins with "=>":
//   acquire NAME MS   release NAME   held NAME   leader   observe   eligible yes|no
//   compete COUNT     three threads take three locks until the node has had COUNT more grants, and continue
//   stand             a thread stands in the election
//   stall             the next holder stops the process between its check and its write
//
// All processes append to one history, so the order of its lines is that of a store:
//   held NAME TOKEN TIME   the guard was held at that time of the machine's monotonic clock
//   write NAME TOKEN       a holder writes, some time after it has checked

#include <fcntl.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <fstream>
#include <iostream>
#include <map>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include <absl/strings/str_cat.h>

#include "options.h"
#include "quern/cluster/wake_event.h"
#include "quern/cluster_node.h"
#include "quern/election.h"
#include "quern/locks.h"

namespace quern::faults {
namespace {

using namespace std::chrono_literals;

constexpr int kLocks = 3;

void Pause(Duration length) { cluster::WakeEvent().Wait(length); }

class LockUser {
 public:
  LockUser(System& system, const std::string& history)
      : system_(system),
        history_(open(history.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600)) {}

  ~LockUser() {
    stop_.request_stop();
    for (std::thread& thread : threads_) thread.join();
    close(history_);
  }

  std::string Follow(const std::string& line) {
    std::string command;
    std::string word;
    int milliseconds = 0;
    std::istringstream(line) >> command >> word >> milliseconds;
    if (command == "acquire") return Acquire(word, milliseconds * 1ms);
    if (command == "release") return guards_[word].Release().ToString();
    if (command == "held") return guards_[word].status().ToString();
    if (command == "leader") return Describe(election_.HealthyLeader(10s));
    if (command == "observe") return Observe();
    if (command == "compete") Compete(std::stoi(word));
    if (command == "stand") threads_.emplace_back([this] { Stand(); });
    if (command == "eligible") eligible_ = word == "yes";
    if (command == "stall") stalls_ = true;
    return "OK";
  }

 private:
  static std::string Describe(const StatusOr<Leader>& leader) {
    return leader.ok() ? leader->node + " " + leader->term.ToSortable()
                       : leader.status().ToString();
  }

  std::string Acquire(const std::string& name, Duration timeout) {
    StatusOr<LockGuard> guard = ClusterLock(system_, name).Acquire({.timeout = timeout});
    if (!guard.ok()) return guard.status().ToString();
    guards_[name] = *std::move(guard);
    return "OK " + guards_[name].token().ToSortable();
  }

  std::string Observe() {
    const StatusOr<LeaderEvent> event = observer_.Next(1min);
    if (!event.ok()) return event.status().ToString();
    return (event->kind == LeaderEvent::Kind::kElected ? "elected " : "lost ") +
           Describe(event->leader);
  }

  void Append(const std::string& line) const {
    if (write(history_, line.data(), line.size()) != std::ssize(line)) std::abort();
  }

  // The time is read before the check, so the guard was held at that time whenever the process is paused.
  bool NoteHeld(const std::string& name, const LockGuard& guard) const {
    const int64_t now = SystemClock().Now().time_since_epoch() / 1us;
    if (!guard.held()) return false;
    Append(absl::StrCat("held ", name, " ", guard.token().ToSortable(), " ", now, "\n"));
    return true;
  }

  void Work(const std::string& name, const LockGuard& guard) {
    if (!NoteHeld(name, guard)) return;
    if (name != "leader" && stalls_.exchange(false)) {
      std::cout << "stalls with " + name + "\n" << std::flush;
      (void)raise(SIGSTOP);
    }
    Pause(2ms);
    Append(absl::StrCat("write ", name, " ", guard.token().ToSortable(), "\n"));
    NoteHeld(name, guard);
  }

  void TakeLocks(int first) {
    for (int turn = first; !stop_.stop_requested(); ++turn) {
      const ClusterLock lock(system_, "k" + std::to_string(turn % kLocks));
      if (const auto guard = lock.Acquire({.timeout = turn % 4 * 100ms, .stop = stop_.get_token()});
          guard.ok()) {
        Work(lock.name(), *guard);
        ++grants_;
      }
      Pause(10ms);
    }
  }

  void Compete(int count) {
    for (; takers_ < kLocks; ++takers_) threads_.emplace_back(&LockUser::TakeLocks, this, takers_);
    for (const int enough = grants_ + count; grants_ < enough;) Pause(10ms);
  }

  void Stand() {
    const auto lead = [this](const LockGuard& term) {
      do {
        Work("leader", term);
      } while (term.HoldFor(20ms).ok());
    };
    const Status ended = election_.KeepLeading(
        lead, {.stop = stop_.get_token(), .eligible = [this] { return eligible_.load(); }});
    std::cout << "stands no more: " << ended << std::endl;
  }

  System& system_;
  const int history_;
  const Election election_{system_, "leader"};
  LeaderObserver observer_ = election_.Observe();
  std::map<std::string, LockGuard> guards_;
  std::stop_source stop_;
  std::atomic<bool> eligible_{true};
  std::atomic<bool> stalls_{false};
  std::atomic<int> grants_{0};
  int takers_ = 0;
  std::vector<std::thread> threads_;
};

int PassThroughGates(const std::string& path) {
  std::ifstream history(path);
  std::map<std::string, FenceGate> gates;
  for (std::string line; std::getline(history, line);) {
    std::string kind;
    std::string name;
    std::string token;
    std::istringstream(line) >> kind >> name >> token;
    if (kind != "write" || gates[name].Admit(FencingToken::Parse(token).value()).ok()) {
      std::cout << line << "\n";
    }
  }
  return 0;
}

int Run(const Options& arguments) {
  if (!arguments.Text("gate").empty()) return PassThroughGates(arguments.Text("gate"));
  const auto node = ClusterNode::Start({.cluster = "faults"});
  if (!node.ok()) {
    std::cout << "refused " << node.status() << std::endl;
    return 1;
  }
  LockUser user((*node)->system(), arguments.Text("history"));
  const std::string first = arguments.Text("first");
  std::cout << "ready " + (first.empty() ? "now" : user.Follow("acquire " + first + " 0")) + "\n"
            << std::flush;
  for (std::string line; std::getline(std::cin, line) && line != "end";) {
    std::cout << "\n=> " + user.Follow(line) + "\n" << std::flush;
  }
  std::cout << "=> ends" << std::endl;
  return 0;
}

}  // namespace
}  // namespace quern::faults

int main(int argc, char** argv) { return quern::faults::Run({argc, argv}); }

// A member that sends asks to counters all the time. It records every ask, reads
// the stored state of the grains at the end, and writes both to a file, which history.py checks.
//
// Prints "joined", then one line for each line on its standard input:
//   check          waits until every grain has answered an ask that began after now; "all answered"
//   work COUNT     waits until COUNT further asks were answered; "worked"
//   tell KEY WORDS sends a Command to the blob KEY; "told MILLISECONDS ok SIZE" or "told .. STATUS"
//   now            "now MICROSECONDS", on the clock of the history
//   follow NODE    finds a grain on NODE, "following"; asks it until another activation answers,
//                  "moved NANOSECONDS" on the monotonic clock of the machine
//   end            stops asking, writes the history; "written"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <fstream>
#include <iostream>
#include <mutex>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "member.h"

namespace quern::faults {
namespace {

using namespace std::chrono_literals;

constexpr Duration kPause = 5ms;
constexpr Duration kCheckTimeout = 1s;
constexpr Duration kAuditTimeout = 5s;
constexpr int kAuditTries = 6;
constexpr int kFollowKeysMax = 1000;
constexpr Duration kFollowMax = 2min;

std::string OneLine(const Status& status) {
  std::string text = status.ToString();
  std::replace_if(text.begin(), text.end(), [](char c) { return c == '\n' || c == '\t'; }, ' ');
  return text;
}

// Asks random grains from several threads until it is stopped, and records the replies.
class Load {
 public:
  Load(System& system, int grains, int threads, Duration timeout, bool reads_only)
      : system_(system),
        grains_(grains),
        timeout_(timeout),
        reads_only_(reads_only),
        started_(SystemClock().Now()) {
    histories_.resize(threads);
    for (int i = 0; i < threads; ++i) threads_.emplace_back([this, i] { Run(i); });
  }

  // Blocks the thread. Idempotent.
  void Stop() {
    {
      std::lock_guard lock(mutex_);
      stopping_ = true;
    }
    stopped_.notify_all();
    for (std::thread& thread : threads_) thread.join();
    threads_.clear();
  }

  // Returns when every grain has answered an ask that began after this call.
  void AwaitAll() {
    std::string last;
    for (int grain = 0; grain < grains_; ++grain) {
      StatusOr<Answer> answer = Grain(grain).Ask(Read{}, kCheckTimeout);
      for (; !answer.ok(); answer = Grain(grain).Ask(Read{}, kCheckTimeout)) {
        const std::string why = "g" + std::to_string(grain) + ": " + OneLine(answer.status());
        if (why != last) std::cout << "waits for " << why << std::endl;
        last = why;
        Pause();
      }
    }
  }

  // Returns when `count` further asks were answered, or at once if no thread asks.
  void AwaitAnswers(uint64_t count) {
    const uint64_t enough = answers_ + count;
    while (!threads_.empty() && answers_ < enough) Pause();
  }

  // Writes lines of tab-separated fields: the asks in the order of their replies, then the stored
  // state.
  void Write(const std::string& path) {
    std::ofstream out(path);
    for (const std::vector<std::string>& history : histories_) {
      for (const std::string& line : history) out << line << "\n";
    }
    for (int grain = 0; grain < grains_; ++grain) {
      StatusOr<std::string> kept = Grain(grain).Ask(Dump{}, kAuditTimeout);
      for (int i = 1; i < kAuditTries && !kept.ok(); ++i) {
        kept = Grain(grain).Ask(Dump{}, kAuditTimeout);
      }
      out << (kept.ok() ? "kept\t" : "unread\t") << grain << "\t"
          << (kept.ok() ? *kept : OneLine(kept.status())) << "\n";
    }
  }

  // Asks a grain of `node` until another node answers for it. The grain is not in the history.
  void Follow(const std::string& node) {
    for (int i = 0; i < kFollowKeysMax; ++i) {
      const Ref<CounterApi> grain = Grain(grains_ + followed_++);
      StatusOr<Answer> answer = grain.Ask(Add{0}, timeout_);
      if (!answer.ok() || answer->node != node) continue;
      std::cout << "following" << std::endl;
      const Time deadline = SystemClock().Now() + kFollowMax;
      const std::string epoch = answer->epoch;
      while (!answer.ok() || answer->epoch == epoch) {
        if (SystemClock().Now() > deadline || !Pause(1ms)) return;
        answer = grain.Ask(Read{}, timeout_);
      }
      const auto now = std::chrono::steady_clock::now().time_since_epoch();
      std::cout << "moved " << std::chrono::nanoseconds(now).count() << std::endl;
      return;
    }
  }

  // Returns the time of the history, in microseconds.
  int64_t Now() const {
    return std::chrono::duration_cast<std::chrono::microseconds>(SystemClock().Now() - started_)
        .count();
  }

 private:
  Ref<CounterApi> Grain(int grain) {
    return system_.Grain<CounterApi>("g" + std::to_string(grain));
  }

  // Returns false once stopped.
  bool Pause(Duration length = kPause) {
    std::unique_lock lock(mutex_);
    return !stopped_.wait_for(lock, length, [this] { return stopping_; });
  }

  void Run(int thread) {
    std::mt19937 random(static_cast<uint32_t>(thread));
    while (Pause()) {
      const int grain = static_cast<int>(random() % grains_);
      const bool reads = random() % 4 == 0 || reads_only_;
      const uint64_t id = ++last_id_;
      const int64_t sent = Now();
      const StatusOr<Answer> answer =
          reads ? Grain(grain).Ask(Read{}, timeout_) : Grain(grain).Ask(Add{id}, timeout_);
      std::string line = std::string(reads ? "read" : "add") + "\t" + std::to_string(grain) + "\t" +
                         std::to_string(id) + "\t" + std::to_string(sent) + "\t" +
                         std::to_string(Now()) + "\t";
      if (answer.ok()) {
        ++answers_;
        line += "OK\t" + std::to_string(answer->count) + "\t" + answer->epoch + "\t" + answer->node;
      } else {
        line +=
            absl::StatusCodeToString(answer.status().code()) + "\t0\t\t" + OneLine(answer.status());
      }
      histories_[thread].push_back(std::move(line));
    }
  }

  System& system_;
  const int grains_;
  const Duration timeout_;
  const bool reads_only_;
  const Time started_;
  int followed_ = 0;
  std::atomic<uint64_t> last_id_{0};
  std::atomic<uint64_t> answers_{0};
  std::vector<std::vector<std::string>> histories_;  // one per thread
  std::mutex mutex_;
  std::condition_variable stopped_;
  bool stopping_ = false;
  std::vector<std::thread> threads_;
};

void Tell(System& system, const std::string& key, const std::string& words, Duration timeout) {
  const Time sent = SystemClock().Now();
  const StatusOr<int64_t> size = system.Grain<BlobApi>(key).Ask(Command{words}, timeout);
  const Duration took = SystemClock().Now() - sent;
  std::cout << "told " << std::chrono::duration_cast<std::chrono::milliseconds>(took).count() << " "
            << (size.ok() ? "ok " + std::to_string(*size) : OneLine(size.status())) << std::endl;
}

}  // namespace

// Takes the options of a member, and: history=FILE [grains=N] [threads=N] [timeout_ms=N]
// [host=yes: it hosts counters, too] [reads_only=yes: its threads save nothing]
int RunClient(const Options& options) {
  auto member = Member::Connect(options);
  Status ready = member.status();
  if (ready.ok() && options.Text("host") == "yes") {
    ready = (*member)->system().Host<Counter>({}, (*member)->id());
  }
  if (ready.ok()) {
    ready = (*member)->Join([](const Status& why) { std::cout << "evicted " << why << std::endl; });
  }
  if (!ready.ok()) {
    std::cout << "refused " << ready << std::endl;
    return 1;
  }
  const Duration timeout = std::chrono::milliseconds(options.Number("timeout_ms", 2000));
  Load load((*member)->system(), options.Number("grains", 50), options.Number("threads", 8),
            timeout, options.Text("reads_only") == "yes");
  std::cout << "joined" << std::endl;
  for (std::string line; std::getline(std::cin, line) && line != "end";) {
    if (line == "check") {
      load.AwaitAll();
      std::cout << "all answered" << std::endl;
    } else if (line.starts_with("work ")) {
      load.AwaitAnswers(std::stoull(line.substr(5)));
      std::cout << "worked" << std::endl;
    } else if (line == "now") {
      std::cout << "now " << load.Now() << std::endl;
    } else if (line.starts_with("follow ")) {
      load.Follow(line.substr(7));
    } else if (line.starts_with("tell ")) {
      const size_t end = line.find(' ', 5);
      Tell((*member)->system(), line.substr(5, end - 5), line.substr(end + 1), 10s);
    }
  }
  load.Stop();
  load.Write(options.Text("history"));
  std::cout << "written" << std::endl;
  (*member)->Leave().IgnoreError();
  return 0;
}

}  // namespace quern::faults

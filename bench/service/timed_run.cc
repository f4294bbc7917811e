#include "timed_run.h"

#include <numeric>
#include <thread>
#include <vector>

#include "must.h"
#include "quern/bench/print_run.h"
#include "quern/runtime/fiber_group.h"

namespace quern::bench {

void InThreads(int callers, const std::function<void(int)>& run) {
  std::vector<std::jthread> threads;
  for (int caller = 0; caller < callers; ++caller) threads.emplace_back(run, caller);
}

void Pause(Duration duration) {
  const Status slept = SleepFor(duration);
  if (absl::IsFailedPrecondition(slept)) return std::this_thread::sleep_for(duration);
  Must(slept);
}

TimedRun::TimedRun(const Trial& trial) : trial_(trial) {
  trial.database->BeginCounting();
  began_ = SystemClock().Now();
}

void TimedRun::Repeat(const std::function<void(int64_t)>& operation) {
  for (Time before = SystemClock().Now(); before - began_ < trial_.length;) {
    operation(next_++);
    const Time now = SystemClock().Now();
    const auto window = static_cast<size_t>((now - began_) * kWindows / trial_.length);
    const std::lock_guard lock(mutex_);
    if (window < ended_.size()) ++ended_[window];
    latencies_.Add(std::chrono::nanoseconds(now - before).count());
    before = now;
  }
}

void TimedRun::Print(Duration settle) {
  if (count() == 0) FailRun("the run was too short for one operation");
  Pause(settle);
  const Written written = trial_.database->Counted();
  const auto per_second = [&](int64_t sum) {
    return static_cast<double>(sum) / std::chrono::duration<double>(trial_.length).count();
  };
  const auto each = [&](int64_t sum) {
    return static_cast<double>(sum) / static_cast<double>(count());
  };
  PrintRun("timed", {{"rate", per_second(std::reduce(ended_.begin(), ended_.end()))},
                     {"first", per_second(ended_.front() * kWindows)},
                     {"last", per_second(ended_.back() * kWindows)},
                     {"p99_ms", latencies_.Quantile(0.99) / 1e6},
                     {"rows", each(written.rows)},
                     {"kib", each(written.bytes) / 1024},
                     {"commits", each(written.commits)}});
}

}  // namespace quern::bench

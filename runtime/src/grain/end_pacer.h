// Asks many activations to end, only some at a time. A grain may save in OnDeactivate, and a store that
// got all those saves at once would answer most of them after their timeout. The others serve until it
// is their turn. One thread uses it at a time.

#ifndef QUERN_RUNTIME_SRC_GRAIN_END_PACER_H_
#define QUERN_RUNTIME_SRC_GRAIN_END_PACER_H_

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <utility>
#include <vector>

#include "grain/activation.h"
#include "grain/idle_ends.h"

namespace quern::internal {

// The part of an EndPacer that other threads see.
struct EndPace {
  std::atomic<bool> holds_back{false};  // activations wait for their turn
  std::atomic<bool> cancels{false};     // in its turn, each also has its waits cancelled
};

class EndPacer {
 public:
  // After this time an activation holds up the next ones only while it waits for the store.
  static constexpr Duration kPatience = std::chrono::milliseconds(50);

  // `pace` lives as long as the activations.
  EndPacer(const Clock& clock, EndPace& pace, std::vector<CellPtr<Activation>> activations,
           Status why, Deactivation::Cause cause = Deactivation::Cause::kRequest)
      : clock_(clock),
        pace_(pace),
        why_(std::move(why)),
        cause_(cause),
        left_(std::move(activations)) {
    std::ranges::reverse(left_);
    pace_.cancels = false;
    pace_.holds_back = !left_.empty();
  }
  ~EndPacer() {
    if (!left_.empty()) pace_.holds_back = false;
  }
  EndPacer(const EndPacer&) = delete;
  EndPacer& operator=(const EndPacer&) = delete;

  // Returns how many activations are still to be asked.
  size_t EndMore() {
    const Time now = clock_.Now();
    std::erase_if(ending_, [now](const Ending& ending) {
      return ending.activation->closed() || (now >= ending.until && !ending.activation->in_store());
    });
    for (; ending_.size() < kEndsAtOnce && !left_.empty(); left_.pop_back()) {
      left_.back()->RequestEnd(why_, cause_);
      if (pace_.cancels) left_.back()->RequestStop();
      ending_.push_back({std::move(left_.back()), TimeAfter(now, kPatience)});
    }
    pace_.holds_back = !left_.empty();
    return left_.size();
  }

 private:
  struct Ending {
    CellPtr<Activation> activation;
    Time until;
  };

  const Clock& clock_;
  EndPace& pace_;
  const Status why_;
  const Deactivation::Cause cause_;
  std::vector<CellPtr<Activation>> left_;  // the last one is next
  std::vector<Ending> ending_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_END_PACER_H_

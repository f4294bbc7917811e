// HandlerCosts estimates for how long a message of each type keeps the next one waiting. That includes
// the waits of its handler, and those of the cell for a processor.
//
// Not thread-safe.

#ifndef QUERN_RUNTIME_SRC_CELL_HANDLER_COSTS_H_
#define QUERN_RUNTIME_SRC_CELL_HANDLER_COSTS_H_

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/internal/signature.h"

namespace quern::internal {

class HandlerCosts {
 public:
  static constexpr size_t kSamplesMin = 4;

  void Note(const Signature* type, Duration took, Time now) {
    auto known = std::ranges::find(types_, type, &Type::signature);
    if (known == types_.end()) known = types_.insert(known, {.signature = type});
    if (now > known->valid_until) *known = {.signature = type};
    Duration& slot = known->samples[known->count++ % kSamplesMax];
    known->sum += took - slot;
    slot = took;
    known->valid_until = TimeAfter(now, kValidFor + 4 * std::max(took, known->cost));
    if (known->count < kSamplesMin) return;
    const auto others = static_cast<Duration::rep>(std::min(known->count, kSamplesMax) - 1);
    known->cost = (known->sum - std::ranges::max(known->samples)) / others;
  }

  // Returns the mean of the recent samples without the longest, so that one stall predicts nothing.
  // Returns zero if there are too few.
  Duration Of(const Signature* type, Time now) const {
    const auto known = std::ranges::find(types_, type, &Type::signature);
    return known == types_.end() || now > known->valid_until ? Duration::zero() : known->cost;
  }

 private:
  static constexpr size_t kSamplesMax = 32;
  // A type that is refused for its cost gets no samples, so the old ones must expire.
  static constexpr Duration kValidFor = std::chrono::seconds(10);

  struct Type {
    const Signature* signature = nullptr;
    Duration cost{};
    Time valid_until = kNever;
    size_t count = 0;
    Duration sum{};
    std::array<Duration, kSamplesMax> samples{};  // a ring buffer
  };

  std::vector<Type> types_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CELL_HANDLER_COSTS_H_

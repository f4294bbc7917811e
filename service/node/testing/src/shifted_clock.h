// The clock of one node of a TestCluster. Its wall clock may differ from those of the others.

#ifndef QUERN_NODE_TESTING_SRC_SHIFTED_CLOCK_H_
#define QUERN_NODE_TESTING_SRC_SHIFTED_CLOCK_H_

#include <cstdint>
#include <functional>
#include <utility>

#include "quern/runtime/clock.h"

namespace quern::testing::internal {

class ShiftedClock final : public Clock {
 public:
  explicit ShiftedClock(Clock& common) : common_(common) {}

  void SetAhead(Duration ahead) { ahead_ = ahead; }

  Time Now() const override { return common_.Now(); }
  WallTime WallNow() const override {
    const Time common(common_.WallNow().time_since_epoch());
    return WallTime(TimeAfter(common, ahead_).time_since_epoch());
  }
  uint64_t AddListener(std::function<void()> moved) override {
    return common_.AddListener(std::move(moved));
  }
  void RemoveListener(uint64_t id) override { common_.RemoveListener(id); }

 private:
  Clock& common_;
  Duration ahead_ = Duration::zero();
};

}  // namespace quern::testing::internal

#endif  // QUERN_NODE_TESTING_SRC_SHIFTED_CLOCK_H_

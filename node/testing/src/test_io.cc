#include "test_io.h"

#include <utility>

namespace quern::testing::internal {

TestIo::TestIo(TestWorld& world, const std::string& node)
    : world_(world),
      executor_(world.time().NewExecutor()),
      transport_(world.network().NewTransport(node, *this)) {}

Executor::TimerId TestIo::PostAfter(Duration delay, Closure closure) {
  if (executor_ == nullptr) return ~TimerId{0};
  return executor_->PostAfter(delay, [this, closure = std::move(closure)] { Run(closure); });
}

bool TestIo::Run(const std::function<void()>& closure) {
  if (executor_ == nullptr) return false;
  const bool was_inside = std::exchange(inside_, true);
  closure();
  inside_ = was_inside;
  return true;
}

}  // namespace quern::testing::internal

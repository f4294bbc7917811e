#include "test_io.h"

#include <algorithm>
#include <utility>

#include "quern/runtime/internal/await_call.h"

namespace quern::testing::internal {

TestIo::TestIo(TestWorld& world, const std::string& node)
    : world_(world),
      node_(node),
      executor_(world.time().NewNodeExecutor()),
      transport_(world.network().NewTransport(node, *this)) {}

void TestIo::EndExclusive() {
  exclusive_ = false;
  for (Closure& closure : std::exchange(*held_, {})) executor_->Post(std::move(closure));
}

void TestIo::SetInterlude(std::function<bool()> is_due, std::function<void()> work) {
  interlude_is_due_ = std::move(is_due);
  interlude_ = std::move(work);
}

bool TestIo::RunUntil(const std::function<bool()>& done, Duration limit) {
  if (interlude_ == nullptr) return world_.RunUntil(done, limit);
  const Time deadline = TimeAfter(world_.clock().Now(), limit);
  if (!world_.RunUntil([&] { return done() || interlude_is_due_(); }, limit)) return false;
  if (!done()) std::exchange(interlude_, nullptr)();
  return done() ||
         world_.RunUntil(done, std::max(deadline - world_.clock().Now(), Duration::zero()));
}

void TestIo::Post(Closure closure) {
  if (executor_ == nullptr) return;
  Closure inside = [this, closure = std::move(closure)] { Run(closure); };
  exclusive_ ? held_->push_back(std::move(inside)) : executor_->Post(std::move(inside));
}

remoting::Streams::Wait TestIo::NewWait() {
  return [&world = world_, held = held_](Duration timeout, const auto& arm) {
    if (quern::internal::OnFiber()) return quern::internal::AwaitCall(timeout, arm);
    const auto woken = std::make_shared<bool>(false);  // it may be set after the wait
    arm([woken] { *woken = true; });
    while (!*woken && !held->empty()) {
      const Closure next = std::move(held->front());
      held->pop_front();
      next();
    }
    // The driver gives up a wait without a limit in the end, which then counts as cancelled.
    return world.RunUntil([&woken] { return *woken; }, timeout) || timeout != Duration::max();
  };
}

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

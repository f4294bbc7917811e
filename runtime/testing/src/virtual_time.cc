#include "quern/testing/virtual_time.h"

#include <algorithm>
#include <utility>

#include "quern/runtime/check.h"

namespace quern::testing {
namespace {

constexpr int kIndexBits = 26;
constexpr size_t kCancelledKept = 64;

uint32_t IndexOf(uint64_t id) { return static_cast<uint32_t>(id % (uint64_t{1} << kIndexBits)); }

}  // namespace

std::unique_ptr<VirtualExecutor> VirtualTime::NewExecutor() {
  return std::unique_ptr<VirtualExecutor>(new VirtualExecutor(this));
}

std::unique_ptr<VirtualExecutor> VirtualTime::NewNodeExecutor() {
  std::unique_ptr<VirtualExecutor> executor = NewExecutor();
  executor->is_node_ = true;
  return executor;
}

uint64_t VirtualTime::Schedule(VirtualExecutor* owner, Time due, Executor::Closure closure) {
  if (free_.empty()) {
    QUERN_CHECK(events_.size() < (size_t{1} << kIndexBits));
    free_.push_back(static_cast<uint32_t>(events_.size()));
    events_.emplace_back();
  }
  const uint64_t id = (++posted_ << kIndexBits) | free_.back();
  free_.pop_back();
  events_[IndexOf(id)] = {id, owner, std::move(closure)};
  Push({due, id});
  return id;
}

void VirtualTime::Push(Due due) {
  if (heap_.size() > 2 * (events_.size() - free_.size()) + kCancelledKept) {
    std::erase_if(heap_, [this](const Due& each) { return !IsPending(each.id); });
    std::ranges::make_heap(heap_, std::greater());
  }
  heap_.push_back(due);
  std::ranges::push_heap(heap_, std::greater());
}

void VirtualTime::Pop() {
  std::ranges::pop_heap(heap_, std::greater());
  heap_.pop_back();
}

bool VirtualTime::IsPending(uint64_t id) const {
  return id != 0 && IndexOf(id) < events_.size() && events_[IndexOf(id)].id == id;
}

// The caller destroys the closure, whose destructor may post or cancel others.
Executor::Closure VirtualTime::Take(uint64_t id) {
  free_.push_back(IndexOf(id));
  return std::exchange(events_[IndexOf(id)], {}).closure;
}

Time VirtualTime::NextDue() {
  while (!heap_.empty() && !IsPending(heap_.front().id)) Pop();
  return heap_.empty() ? kNever : heap_.front().at;
}

bool VirtualTime::Step() {
  const Time due = NextDue();
  if (heap_.empty()) return false;
  const uint64_t id = heap_.front().id;
  Pop();
  now_ = std::max(now_, due);
  if (VirtualExecutor& owner = *events_[IndexOf(id)].owner; owner.frozen_) {
    owner.held_.push_back(id);
  } else {
    const auto* const outer = std::exchange(running_node_, owner.is_node_ ? &owner : nullptr);
    Take(id)();
    running_node_ = outer;
  }
  return true;
}

void VirtualTime::RunFor(Duration duration) {
  const Time end = TimeAfter(now_, duration);
  while (NextDue() <= end && Step()) {
  }
  now_ = end;
}

bool VirtualTime::RunUntil(const std::function<bool()>& done, Duration limit) {
  const Time end = TimeAfter(now_, limit);
  while (!done()) {
    if (NextDue() > end || !Step()) return false;
  }
  return true;
}

VirtualExecutor::~VirtualExecutor() {
  for (bool found = true; std::exchange(found, false);) {
    // NOLINTNEXTLINE(modernize-loop-convert): destructors of closures may add events
    for (size_t i = 0; i < time_->events_.size(); ++i) {
      if (time_->events_[i].owner != this) continue;
      time_->Take(time_->events_[i].id);
      found = true;
    }
  }
}

void VirtualExecutor::Post(Closure closure) {
  time_->Schedule(this, time_->now_, std::move(closure));
}

Executor::TimerId VirtualExecutor::PostAfter(Duration delay, Closure closure) {
  return time_->Schedule(this, TimeAfter(time_->now_, std::max(delay, Duration::zero())),
                         std::move(closure));
}

bool VirtualExecutor::Cancel(TimerId id) {
  if (!time_->IsPending(id)) return false;
  time_->Take(id);
  return true;
}

bool VirtualExecutor::IsCallerSerialized() const {
  return !is_node_ || time_->running_node_ == nullptr || time_->running_node_ == this;
}

void VirtualExecutor::Thaw() {
  frozen_ = false;
  // They keep their ids, which give their order, and because one of them may cancel another.
  for (const TimerId id : std::exchange(held_, {})) time_->Push({time_->now_, id});
}

}  // namespace quern::testing

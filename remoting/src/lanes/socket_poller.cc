#include "lanes/socket_poller.h"

#include <sys/eventfd.h>

#include <algorithm>
#include <utility>

#include "quern/runtime/internal/wake_batch.h"

namespace quern::remoting {

std::shared_ptr<SocketPoller> SocketPoller::New() {
  Fd event(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC));
  return event.valid() ? std::make_shared<SocketPoller>(std::move(event)) : nullptr;
}

void SocketPoller::Wait(std::vector<pollfd>& descriptors, std::optional<Duration> timeout,
                        bool may_spin) {
  if (!may_spin) return Sleep(descriptors, timeout);
  Wait(descriptors, timeout, [&] { return ::poll(descriptors.data(), descriptors.size(), 0) > 0; });
}

void SocketPoller::Wait(std::vector<pollfd>& descriptors, std::optional<Duration> timeout,
                        absl::FunctionRef<bool()> is_ready) {
  const auto has_work = [&] { return TakeWakeUp() || is_ready(); };
  const Time begin = SystemClock().Now();
  const Duration limit = std::min(spin_.Next(begin), timeout.value_or(Duration::max()));
  SpinPolicy::Wait wait = SpinUntil(has_work, begin, limit);
  if (timeout.has_value()) *timeout -= std::min(*timeout, wait.spun);
  if (wait.slept) Sleep(descriptors, timeout);
  const Time end = wait.slept ? SystemClock().Now() : TimeAfter(begin, wait.spun);
  wait.total = end - begin;
  spin_.OnEnded(wait, end);
}

// The exchange may erase a further Wake(), but it acquires the work of that, for which the caller looks
// next.
bool SocketPoller::TakeWakeUp() {
  return state_.load() != State::kAwake && state_.exchange(State::kAwake) == State::kWoken;
}

void SocketPoller::Sleep(std::vector<pollfd>& descriptors, std::optional<Duration> timeout) {
  State awake = State::kAwake;
  if (!state_.compare_exchange_strong(awake, State::kAsleep)) return (void)TakeWakeUp();
  const Duration left = timeout.value_or(Duration::zero());
  const auto whole = std::chrono::duration_cast<std::chrono::seconds>(left);
  const timespec limit{.tv_sec = static_cast<time_t>(whole.count()),
                       .tv_nsec = static_cast<long>((left - whole).count())};
  descriptors.push_back({.fd = event_.get(), .events = POLLIN, .revents = 0});
  ::ppoll(descriptors.data(), descriptors.size(), timeout.has_value() ? &limit : nullptr, nullptr);
  eventfd_t count = 0;
  if (descriptors.back().revents != 0) ::eventfd_read(event_.get(), &count);
  descriptors.pop_back();
  TakeWakeUp();
}

void SocketPoller::Wake() {
  using quern::internal::WakeBatch;
  if (state_.exchange(State::kWoken) != State::kAsleep) return;
  const auto wake = [](void* self) {
    ::eventfd_write(static_cast<SocketPoller*>(self)->event_.get(), 1);
  };
  WakeBatch* const batch = WakeBatch::OfThread(WakeBatch::Lasts::kBriefly);
  batch == nullptr ? wake(this) : batch->Add(wake, this, shared_from_this());
}

}  // namespace quern::remoting

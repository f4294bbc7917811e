#include "wait/parker.h"

#include <utility>

#include "quern/gossip/internal/wait.h"
#include "quern/support/futex.h"

// This library does not link the runtime, so it refers to this function weakly: it is null in a
// program without actors.
namespace quern::internal {
[[gnu::weak]] const RuntimeWaits* WaitsOfCaller();
}  // namespace quern::internal

namespace quern::channel {
namespace {

using internal::RuntimeWaits;

// The bits of Parker::word_.
constexpr uint32_t kUnparked = 1;
constexpr uint32_t kClockMoved = 2;
constexpr uint32_t kSleeps = 4;

const RuntimeWaits* RuntimeOfCaller() {
  return internal::WaitsOfCaller == nullptr ? nullptr : internal::WaitsOfCaller();
}

const RuntimeWaits* RuntimeFor(const WaitContext& context) {
  const RuntimeWaits* runtime = RuntimeOfCaller();
  return runtime != nullptr && !runtime->on_fiber && context.simulated_wait ? nullptr : runtime;
}

}  // namespace

Time WaitContext::Now() const {
  if (clock != nullptr) return clock->Now();
  const RuntimeWaits* runtime = RuntimeOfCaller();
  return runtime != nullptr ? runtime->now() : SystemClock().Now();
}

Status BeginSend() {
  const RuntimeWaits* const runtime = RuntimeOfCaller();
  return runtime == nullptr ? Status() : runtime->begin_effect();
}

Status AwaitSaves() {
  const RuntimeWaits* const runtime = RuntimeOfCaller();
  return runtime == nullptr ? Status() : runtime->await_saves();
}

bool SavesAwaitReply() {
  const RuntimeWaits* const runtime = RuntimeOfCaller();
  return runtime != nullptr && runtime->awaits_reply();
}

void RunAfterSaves(std::function<void()> effect) {
  RuntimeOfCaller()->after_saves(std::move(effect));
}

std::unique_ptr<internal::HandlerLocal>* LocalOfHandler() {
  const RuntimeWaits* const runtime = RuntimeOfCaller();
  return runtime == nullptr ? nullptr : runtime->handler_local();
}

Status CancelledWait() {
  return WithReason(absl::CancelledError("the actor was asked to stop"), Reason::kCancelled);
}

// NOLINTNEXTLINE(*-member-init): the runtime constructs waiter_, and nothing else reads it
Parker::Parker(const WaitContext& context) : context_(context), runtime_(RuntimeFor(context)) {
  if (runtime_ != nullptr) runtime_->construct(waiter_);
}

Parker::~Parker() {
  if (runtime_ != nullptr) runtime_->destroy(waiter_);
}

WaitEnd Parker::Park(Time deadline, bool cancellable, size_t slack) {
  if (runtime_ == nullptr) {
    return context_.simulated_wait ? ParkSimulated(deadline, cancellable) : ParkThread(deadline);
  }
  if (deadline != kNever && context_.clock != nullptr) {  // it may not be the clock of this System
    const Time now = context_.clock->Now();
    deadline = TimeAfter(runtime_->now(), deadline > now ? deadline - now : Duration::zero());
  }
  static_assert(static_cast<WaitEnd>(RuntimeWaits::End::kTimedOut) == WaitEnd::kTimedOut &&
                static_cast<WaitEnd>(RuntimeWaits::End::kCancelled) == WaitEnd::kCancelled);
  return static_cast<WaitEnd>(runtime_->wait(waiter_, deadline, cancellable, slack));
}

void Parker::Unpark() {
  if (runtime_ != nullptr) return runtime_->wake(waiter_);
  const std::function<void()> end_simulated_wait = std::exchange(end_simulated_wait_, nullptr);
  // The Parker may be destroyed as soon as its thread reads kUnparked, so only the address of the
  // word is used afterwards. Release makes the waker's writes visible to that thread.
  std::atomic<uint32_t>* const word = &word_;
  if ((word->fetch_or(kUnparked, std::memory_order_release) & kSleeps) != 0)
    support::FutexWake(word);
  if (end_simulated_wait) end_simulated_wait();
}

WaitEnd Parker::ParkThread(Time deadline) {
  // The other side of a busy channel often answers sooner than the kernel could switch threads.
  constexpr int kSpins = 128;
  for (int i = 0; i < kSpins; ++i) {
    if ((word_.load(std::memory_order_acquire) & kUnparked) != 0) return WaitEnd::kWoken;
    support::CpuPause();
  }
  // The sleep runs within this call so that a handler of a Gossip gives up its turn meanwhile.
  WaitEnd end = WaitEnd::kWoken;
  gossip::SuspendOrBlock(Duration::max(), [&](const std::function<void()>& wake) {
    end = Sleep(deadline);
    wake();
  });
  return end;
}

WaitEnd Parker::Sleep(Time deadline) {
  Clock& clock = context_.clock != nullptr ? *context_.clock : SystemClock();
  const auto moved = [this] {
    word_.fetch_or(kClockMoved, std::memory_order_release);
    support::FutexWake(&word_);
  };
  const uint64_t listener = deadline == kNever ? 0 : clock.AddListener(moved);
  WaitEnd end = WaitEnd::kWoken;
  while ((word_.fetch_and(~kClockMoved, std::memory_order_acquire) & kUnparked) == 0) {
    Duration timeout = Duration::max();
    if (deadline != kNever) {
      const Time now = clock.Now();
      if (now >= deadline) {
        end = WaitEnd::kTimedOut;
        break;
      }
      if (listener == 0) timeout = deadline - now;  // else the clock is moved by hand
    }
    // If a bit was set since the last look, the word is not kSleeps, and the sleep ends at once.
    uint32_t none = 0;
    word_.compare_exchange_strong(none, kSleeps, std::memory_order_relaxed);
    support::FutexWait(word_, kSleeps,
                       timeout == Duration::max() ? std::nullopt : std::optional(timeout));
  }
  if (listener != 0) clock.RemoveListener(listener);
  return end;
}

// A simulation has one thread, which runs the code that calls Unpark() within the wait.
WaitEnd Parker::ParkSimulated(Time deadline, bool cancellable) {
  const auto unparked = [this] { return (word_.load(std::memory_order_acquire) & kUnparked) != 0; };
  const auto arm = [this](std::function<void()> wake) { end_simulated_wait_ = std::move(wake); };
  while (!unparked()) {
    const Time now = context_.Now();
    if (now >= deadline) return WaitEnd::kTimedOut;
    const bool continues =
        context_.simulated_wait(deadline == kNever ? Duration::max() : deadline - now, arm);
    end_simulated_wait_ = nullptr;
    if (!continues && cancellable && !unparked()) return WaitEnd::kCancelled;
  }
  return WaitEnd::kWoken;
}

}  // namespace quern::channel

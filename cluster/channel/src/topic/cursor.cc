#include "topic/cursor.h"

#include <thread>
#include <utility>

#include <absl/strings/str_cat.h>

#include "local/channel_core.h"
#include "topic/signals.h"

namespace quern::topic {
namespace {

// A reader keeps at most about this much of what it has handled. All readers write to the count of a
// link, so a new reference for each message would cost more than its handler.
constexpr ChainPlace kPinnedMax{.number = 32, .bytes = 1U << 20};

constexpr int kSpinsBeforeYield = 100;

}  // namespace

CloseReason TooSlow(size_t capacity) {
  return {.cause = CloseCause::kTooSlow,
          .status = absl::ResourceExhaustedError(
              absl::StrCat("the subscriber is too slow for its buffer of ", capacity))};
}

inline Cursor::State Cursor::Lock() {
  for (;;) {
    const State state = state_.exchange(kLocked, std::memory_order_seq_cst);
    if (state != kLocked) [[likely]]
      return state;
    for (int spins = 0; state_.load(std::memory_order_relaxed) == kLocked; ++spins) {
      if (spins >= kSpinsBeforeYield) std::this_thread::yield();
    }
  }
}

inline void Cursor::StepTo(ChainLink& link) {
  at_ = &link;
  current_ = link.message.get();
  current_counters_ = counters_;
  next_number_.store(link.end.number, std::memory_order_relaxed);
  next_bytes_.store(link.end.bytes, std::memory_order_relaxed);
}

Cursor::State Cursor::FallBehind(State state, const ChainLink* before) {
  if (state != kInStep) return state;
  queue_ = std::make_unique<Queue>(at_->message->Share());
  for (ChainLink* link = at_->next.load(); link != before; link = link->next.load()) {
    queue_->messages.push_back({link->message->Share(), counters_});
    queue_->bytes += link->message->bytes();
  }
  ChainLink::Release(std::exchange(pin_, nullptr));
  return kBehind;
}

Cursor::Queued Cursor::Dequeue() {
  Queued first = std::move(queue_->messages.front());
  queue_->messages.pop_front();
  queue_->bytes -= first.message->bytes();
  return first;
}

bool Cursor::Enqueue(SharedMessage& message, Tally* tally) {
  while (!HasRoomInQueue()) {
    ++counters_.lost;
    ++tally->lost;
    if (when_full_ != SlowSubscriber::kDropOldest) return false;
    Dequeue();
  }
  queue_->messages.push_back({message.Share(), counters_});
  queue_->bytes += message.bytes();
  return true;
}

// --- The hub ----------------------------------------------------------------------------------

void Cursor::Bind(std::shared_ptr<Signals> signals, uint64_t id) {
  signals_ = std::move(signals);
  id_ = id;
}

void Cursor::Leave() {
  const State state = FallBehind(Lock());
  if (state == kBehind) queue_->self = shared_from_this();
  Unlock(state);
}

// A reader that is in step may have taken the message already, and may even be asleep again.
void Cursor::OfferUnderLock(ChainLink& link, Tally* tally) {
  State state = Lock();
  if (next_number_.load(std::memory_order_relaxed) == link.end.number) return Unlock(state);
  const bool is_open = !halted_.load(std::memory_order_relaxed) && !ended();
  if (state == kAsleep && is_open) [[likely]] {
    StepTo(link);
    pin_ = &link;
    ++tally->woken;
    Unlock(kInStep);
    return Wake();
  }
  if (state == kInStep && HasRoomBefore(link.begin)) return Unlock(state);
  state = FallBehind(state, &link);
  const bool is_queued = is_open && Enqueue(*link.message, tally);
  Unlock(state);
  if (is_queued) return;
  ++refused_;
  ++tally->refused;
  if (!is_open || when_full_ != SlowSubscriber::kDisconnect) return;
  End(TooSlow(capacity_));
  signals_->Wake(id_);
}

bool Cursor::IsFullUnderLock(ChainPlace end) {
  const State state = Lock();
  const bool has_room =
      state == kAsleep || (state == kInStep ? HasRoomBefore(end) : HasRoomInQueue());
  const bool is_full = !has_room && !halted_.load(std::memory_order_relaxed);
  is_awaited_ |= is_full;
  Unlock(state);
  return is_full;
}

void Cursor::Count(const Counters& more) {
  const State state = FallBehind(Lock());
  counters_.lost += more.lost;
  counters_.interruptions += more.interruptions;
  Unlock(state);
}

void Cursor::End(const CloseReason& reason) {
  if (ended()) return;
  auto ending = std::make_unique<const CloseReason>(reason);
  const State state = FallBehind(Lock());
  ending_ = std::move(ending);
  Unlock(state);
  if (state == kAsleep) end_->core->Shut(reason);
}

void Cursor::AddTo(ChainPlace end, TopicStats::Subscription* stats) {
  stats->capacity = capacity_;
  stats->delivered = end.number - first_number_ - refused_;
  const State state = Lock();
  stats->lost = counters_.lost;
  stats->queued = state == kAsleep   ? 0
                  : state == kBehind ? queue_->messages.size()
                                     : end.number - next_number_.load(std::memory_order_relaxed);
  Unlock(state);
}

// --- The reader -------------------------------------------------------------------------------

// The destructors of messages run outside the lock. A cursor that is asleep belongs to the hub.
void Cursor::Advance() {
  if (own_copy_ != nullptr) [[unlikely]]
    own_copy_.reset();
  const State state = Lock();
  if (state != kInStep || halted_.load(std::memory_order_relaxed)) [[unlikely]] {
    return AdvanceInQueue(state);
  }
  ChainLink* const next = at_->next.load(std::memory_order_seq_cst);
  ChainLink* passed = pin_;
  if (next == nullptr) {
    Unlock(kAsleep);
    return ChainLink::Release(passed);
  }
  StepTo(*next);
  if (next->begin.number - passed->begin.number < kPinnedMax.number &&
      next->begin.bytes - passed->begin.bytes < kPinnedMax.bytes) {
    passed = nullptr;
  } else {
    next->refs.fetch_add(1, std::memory_order_relaxed);
    pin_ = next;
  }
  const bool was_awaited = std::exchange(is_awaited_, false);
  Unlock(kInStep);
  ChainLink::Release(passed);
  if (was_awaited) [[unlikely]]
    signals_->Wake(id_);
  Wake();
}

[[gnu::noinline]] void Cursor::AdvanceInQueue(State state) {
  const bool was_awaited = std::exchange(is_awaited_, false);
  if (state == kBehind && !queue_->messages.empty() && !halted_.load(std::memory_order_relaxed)) {
    Queued next = Dequeue();
    current_ = next.message.get();
    current_counters_ = next.counters;
    queue_->current.swap(next.message);
    Unlock(kBehind);
    next.message.reset();
    if (was_awaited) signals_->Wake(id_);
    return Wake();
  }
  const std::shared_ptr<Cursor> self = shared_from_this();
  const std::unique_ptr<Queue> rest = std::move(queue_);
  ChainLink* const passed = state == kInStep ? pin_ : nullptr;
  const CloseReason* const ending = ending_.get();
  Unlock(kAsleep);
  ChainLink::Release(passed);
  if (was_awaited) signals_->Wake(id_);
  if (ending != nullptr) end_->core->Shut(*ending);
}

}  // namespace quern::topic

// A Cursor is the buffer of a subscription whose reader gets SharedMessages (docs/internals/wire.md). The
// reader has one *current* message at a time, which no longer counts as buffered. A cursor is
//
//   asleep    without a current message. The next one wakes it.
//   in step   its buffer is the rest of the Chain, and the publisher only checks that there is room.
//   behind    its buffer is a queue of its own, because it was full or its counters have changed. The
//             publisher applies the policy there. The cursor falls asleep when that queue is empty.
//
// The lock of the Broker orders the calls of the hub. The reader's calls follow each other, on any thread.
// Nothing waits.

#ifndef QUERN_CHANNEL_SRC_TOPIC_CURSOR_H_
#define QUERN_CHANNEL_SRC_TOPIC_CURSOR_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>

#include "quern/channel/close_reason.h"
#include "quern/channel/topic_options.h"
#include "quern/channel/topic_stats.h"
#include "topic/chain_link.h"

namespace quern::channel {
struct ReceiveEnd;
}

namespace quern::topic {

class Signals;

// Returns the reason with which SlowSubscriber::kDisconnect ends a subscription.
CloseReason TooSlow(size_t capacity);

class Cursor : public std::enable_shared_from_this<Cursor> {
 public:
  // The counts of one message among the cursors of a Chain.
  struct Tally {
    size_t woken = 0;    // each has taken a reference to its link
    size_t refused = 0;  // they do not get it
    size_t lost = 0;     // this message, or older ones
  };

  virtual ~Cursor() = default;
  Cursor(const Cursor&) = delete;
  Cursor& operator=(const Cursor&) = delete;

  // ---- For the hub

  // Sets the channel of the subscription, which End() closes.
  void Attach(std::shared_ptr<channel::ReceiveEnd> end) { end_ = std::move(end); }
  // Sets where the cursor announces room, and that it has ended.
  void Bind(std::shared_ptr<Signals> signals, uint64_t id);
  void Join(ChainPlace end) { first_number_ = end.number; }
  // Leaves the chain for good. The reader still gets its buffer.
  void Leave();

  // Takes the message that has just been appended to the chain.
  void Offer(ChainLink& link, Tally* tally) {
    if (!HasRoomInStep(link.begin)) OfferUnderLock(link, tally);
  }
  // Returns true if a message at `end` would find no room. A signal follows when that has changed.
  bool IsFull(ChainPlace end) {
    return state_.load(std::memory_order_relaxed) != kAsleep && !HasRoomInStep(end) &&
           IsFullUnderLock(end);
  }
  // Raises the counters that later messages have.
  void Count(const Counters& more);
  // Refuses further messages, and closes the channel after the buffered ones.
  void End(const CloseReason& reason);

  bool ended() const { return ending_ != nullptr; }
  SlowSubscriber when_full() const { return when_full_; }
  void AddTo(ChainPlace end, TopicStats::Subscription* stats);

  // ---- For any thread

  // Discards the buffer and all later messages. The current one stays.
  void Halt() { halted_.store(true, std::memory_order_relaxed); }

 protected:
  explicit Cursor(const SubscriptionOptions& options)
      : when_full_(options.when_full),
        capacity_(static_cast<uint32_t>(options.buffer)),
        bytes_max_(options.buffer_bytes) {}

  // Says that there is a new current message. Advance() must follow, at once or later.
  virtual void Wake() = 0;
  // Returns that message, or null if the copy for its counters has thrown.
  SharedMessage* current() { return current_->With(current_counters_, &own_copy_); }
  // Ends the current message. The cursor lives until this call, and may be destroyed within it.
  void Advance();

  channel::ReceiveEnd& end() const { return *end_; }

 private:
  // kLocked guards the members that are not atomic. It is held for a few instructions, unless the
  // cursor falls behind.
  enum State : uint8_t { kAsleep, kInStep, kBehind, kLocked };

  struct Queued {
    SharedMessage::Ptr message;
    Counters counters;
  };
  struct Queue {
    SharedMessage::Ptr current;
    std::deque<Queued> messages{};
    size_t bytes = 0;
    std::shared_ptr<Cursor> self{};  // after Leave()
  };

  // The chain appends a link and then loads the state. The reader locks the state and then looks for
  // that link. All four are seq_cst, so the reader finds the link, or the hub finds it no longer in step.
  // The place is a hint here: an old one only makes the buffer look fuller.
  bool HasRoomInStep(ChainPlace end) const {
    return state_.load(std::memory_order_seq_cst) == kInStep && HasRoomBefore(end);
  }
  bool HasRoomBefore(ChainPlace end) const {
    return end.number - next_number_.load(std::memory_order_relaxed) < capacity_ &&
           end.bytes - next_bytes_.load(std::memory_order_relaxed) < bytes_max_;
  }
  bool HasRoomInQueue() const {
    return queue_->messages.size() < capacity_ && queue_->bytes < bytes_max_;
  }

  State Lock();
  void Unlock(State state) { state_.store(state, std::memory_order_release); }

  void OfferUnderLock(ChainLink& link, Tally* tally);
  bool IsFullUnderLock(ChainPlace end);
  void AdvanceInQueue(State state);

  // These need the lock.
  void StepTo(ChainLink& link);
  // Moves the buffer of a cursor that is in step into a queue, up to the link `before` if it is not null.
  // Returns the new state.
  State FallBehind(State state, const ChainLink* before = nullptr);
  // Returns false if the policy refuses the message.
  bool Enqueue(SharedMessage& message, Tally* tally);
  Queued Dequeue();

  std::atomic<State> state_{kAsleep};
  std::atomic<bool> halted_{false};
  bool is_awaited_ = false;  // a publisher waits for room
  const SlowSubscriber when_full_;
  const uint32_t capacity_;
  const size_t bytes_max_;
  // The place behind the last message that it has taken from the chain.
  std::atomic<uint64_t> next_number_{0};
  std::atomic<uint64_t> next_bytes_{0};
  ChainLink* at_ = nullptr;   // in step: the link of the current message
  ChainLink* pin_ = nullptr;  // in step: that link or an earlier one; counted
  Counters counters_;
  std::unique_ptr<Queue> queue_;  // while it is behind

  // These belong to the reader, unless it is asleep.
  SharedMessage* current_ = nullptr;
  Counters current_counters_;
  SharedMessage::Ptr own_copy_;

  std::unique_ptr<const CloseReason> ending_;  // only the hub sets it
  uint64_t first_number_ = 0;                  // these two belong to the hub
  uint64_t refused_ = 0;
  std::shared_ptr<channel::ReceiveEnd> end_;
  std::shared_ptr<Signals> signals_;
  uint64_t id_ = 0;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_CURSOR_H_

// A Subscription is the hub's side of a Subscriber: it fills the receive buffer of a channel that has
// no senders, and counts what does not arrive there. If it has a Cursor, that is its buffer, and the
// channel only carries CursorCalls and the close.
//
// One thread at a time, except for Stats() and End(), which are thread-safe. If it has a Spool, the lock of
// that orders the calls of Store(). Nothing waits.

#ifndef QUERN_CHANNEL_SRC_TOPIC_SUBSCRIPTION_H_
#define QUERN_CHANNEL_SRC_TOPIC_SUBSCRIPTION_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "local/identity.h"
#include "local/seam.h"
#include "local/value_ring.h"
#include "quern/channel/durable_store.h"
#include "quern/channel/internal/handles.h"
#include "quern/channel/internal/topic_type.h"
#include "quern/channel/topic_stats.h"
#include "quern/runtime/logger.h"
#include "topic/cursor.h"
#include "topic/interests.h"
#include "topic/publication.h"
#include "topic/spool.h"

namespace quern::topic {

// The counters that all subscriptions of a hub share.
struct Totals {
  std::atomic<uint64_t> delivered{0};
  std::atomic<uint64_t> lost{0};
  std::atomic<uint64_t> other_type{0};
  std::atomic<uint64_t> interruptions{0};
};

// Tells a feed to take over the current message of a Cursor.
struct CursorCall {};

inline bool IsDurable(const SubscriptionOptions& options) {
  return options.replay.has_value() || !options.name.empty();
}

// Returns the pause before a durable message is repeated that has failed `tries` times, from 1.
Duration RedeliveryPause(uint64_t tries);

// Returns the name of the route that replays parked messages. `subscriber` is the name of the
// subscription if it is `named`, and else the path of its actor or grain.
std::string RouteNameOf(const std::string& type, bool named, const std::string& subscriber);

class Subscription {
 public:
  struct Setup {
    channel::Identity identity;  // its name is the pattern
    const TopicType& type;
    const SubscriptionOptions& options;
    std::string name;  // for the stats
    std::shared_ptr<Totals> totals;
    Logger& logger;  // not used after the hub has stopped
    std::function<void(std::string_view, std::string_view)> on_queue{};  // as in HubHooks
    std::shared_ptr<Spool> spool{};    // shared with the feed of a stored subscription
    std::shared_ptr<Cursor> cursor{};  // shared with its reader
  };

  // Writes the subscriber's handle to `handle`.
  Subscription(Setup setup, channel::ReceiveHandle* handle);
  ~Subscription();
  Subscription(const Subscription&) = delete;
  Subscription& operator=(const Subscription&) = delete;

  const Interest& interest() const { return interest_; }
  const TopicType& type() const { return type_; }
  Cursor* cursor() const { return cursor_.get(); }  // may be null
  SlowSubscriber when_full() const { return when_full_; }
  Totals& totals() { return *totals_; }

  // Returns the buffer's side for the network: its room, its wake, its tickets and its state.
  channel::Inlet& inlet() { return *inlet_; }
  // Sets the function by which the inlet and Wake() announce room or a close.
  void Bind(std::function<void()> wake);
  void Wake() const { wake_(); }
  // Returns true if a further message would have to wait. A wake follows when that has changed.
  bool IsFull();

  // Puts a message into the buffer, or applies the policy, or counts a notice. With SlowSubscriber::kBlock,
  // a full buffer loses the message. Returns true if the message is in the buffer, or is held.
  //
  // A message with a ticket that only a newer program can decode is held, and so is each later one:
  // its ticket is never confirmed, so the saved position stays in front of it.
  bool Deliver(const Publication& publication, uint64_t interruptions, uint64_t ticket = 0);
  // Acts as Deliver() behind the Spool.
  bool Store(const Publication& publication, uint64_t interruptions, uint64_t ticket = 0);
  bool HasRoom() const;
  void Lose(uint64_t count);
  // Adds losses that another hub has counted.
  void InheritLosses(uint64_t count) { *lost_ += count; }
  uint64_t lost() const { return *lost_; }
  // Returns a thread-safe function that does Lose(1), and may outlive this object. Its owner
  // repeats or reports the messages that fail.
  std::function<void()> LossCounter();
  // Returns true if the reader of the log has to repeat a message that fails.
  bool needs_copies() const { return !has_loss_counter_ && !holding_; }
  void WarnOfRefusals(uint64_t sequence, const Status& why);

  // Returns true if messages that cannot be read are parked. A reader that has neither a name nor an
  // actor would park them at each replay.
  bool parks() const { return durable_ && !name_.empty(); }
  // Returns, once, why the last Deliver() has left a message to be parked; else OK.
  Status TakeMalformed() { return std::exchange(malformed_, Status()); }
  // Returns the dead letter for such a message.
  StoredRecord LetterOf(const StoredRecord& message, const Status& why) const;
  // Logs the result of its write, and counts the message as lost if that has failed.
  void NoteParked(const StoredRecord& letter, const Status& written);

  // Closes the buffer for the subscriber, after the messages in it.
  void End(const CloseReason& reason);
  // Logs an error, and ends with it.
  void Abort(const Status& why);
  bool ended() const {
    return ended_ || (cursor_ != nullptr && cursor_->ended()) || inlet_->state().closed;
  }

  // A Cursor has to add its own numbers.
  TopicStats::Subscription Stats() const;

 private:
  enum class Put : uint8_t { kDone, kFull, kClosed };

  // Holds or loses a message that does not decode. Returns true if it is held.
  bool HoldOrLose(const Publication& publication, uint64_t ticket, const Status& why);
  // Constructs the message in `slot` if it succeeds.
  Status Build(const Publication& publication, void* slot) const;
  Put TryPut(void* message, channel::ValueTag tag);
  void DropOldest();

  const TopicType& type_;
  const Interest interest_;
  const std::string name_;
  const SlowSubscriber when_full_;
  const bool durable_;
  const bool named_;  // else name_ is the path of its actor, or empty
  const decltype(Setup::on_queue) on_queue_;
  Logger& logger_;
  const std::shared_ptr<Totals> totals_;  // a reader of the log may outlive its hub
  std::shared_ptr<channel::ReceiveEnd> end_;
  std::shared_ptr<channel::Inlet> inlet_;
  const std::shared_ptr<Spool> spool_;    // may be null
  std::function<void()> wake_;            // set only with a spool
  const std::shared_ptr<Cursor> cursor_;  // may be null
  std::atomic<uint64_t> delivered_{0};
  // It is shared with the results of LossCounter().
  const std::shared_ptr<std::atomic<uint64_t>> lost_ = std::make_shared<std::atomic<uint64_t>>(0);
  Status malformed_;
  bool holding_ = false;
  bool has_loss_counter_ = false;
  std::atomic<bool> ended_{false};
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_SUBSCRIPTION_H_

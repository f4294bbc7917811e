// A SendWindow is the sending side of reliable delivery as a state machine without I/O: it numbers
// messages, keeps them until they are confirmed, and says which batch to send when
// (docs/internals/durable-work.md).
//
//   window.Release(window.Push(bytes));  // a durable owner saves Record() between the two calls
//   if (auto parcel = window.Next(now)) Ask(*parcel);
//   SendWindow::Outcome outcome = window.OnAnswer(answer, later);  // once for each parcel
//
// One batch is under way at a time, and it begins with the oldest unconfirmed message. So a consumer
// never sees a gap. Owner only.
//
// Several batches under way would at most double the rate, and would need rules for gaps. An
// exception names no message, so its batch is sent again in parts, down to single messages. Such a
// failure counts as a try only if an empty batch then succeeds, so a consumer that cannot activate
// costs no message. After an unknown outcome of parking, only that write is repeated.

#ifndef QUERN_DURABLE_SRC_DELIVERY_SEND_WINDOW_H_
#define QUERN_DURABLE_SRC_DELIVERY_SEND_WINDOW_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "delivery/wall_offset.h"
#include "quern/delivery/batch.h"
#include "quern/delivery/limits.h"
#include "quern/delivery/producer_options.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::delivery {

// The fields have the meaning of those in ProducerOptions.
struct WindowOptions {
  size_t messages_max = kWindowDefault;
  size_t bytes_max = kWindowBytesDefault;
  int tries = kMessageTriesDefault;
  Duration park_after = Duration::max();
  bool stored = false;  // another window may continue from its Record()
  WallOffset wall = {};
};

// A message that its owner has to park.
struct Overdue {
  uint64_t stream = 0;
  uint64_t sequence = 0;
  std::string bytes;
  int tries = 0;
  Status why;
  internal::Sign sign = {};
};

struct GivenUp {
  uint64_t sequence = 0;
  std::string bytes;
  Status why;
  internal::Sign sign = {};
};

class SendWindow {
 public:
  struct Outcome {
    uint64_t confirmed = 0;  // the last message that this answer has confirmed, or 0
    std::optional<GivenUp> given_up;
    // The consumer has a message of this stream that this window has not released, so a later owner
    // continues the stream.
    bool superseded = false;
  };

  // Continues from the Record() of a former window; all its messages count as released. A new stream
  // begins with {.stream = a random number, .first = 1}.
  SendWindow(const WindowOptions& options, Parcel record);

  // Appends a message and returns its number. The owner checks full() first.
  uint64_t Push(std::string bytes, internal::Sign sign = {});
  // Allows the messages up to `sequence` to be sent. A message that is sent before it is stored could
  // share its number with another one after a crash.
  void Release(uint64_t sequence);

  // Gives the batches tickets from now on, which follow `clock`. The owner calls it before Next() and
  // Record(). An outbox does not, because its tickets have to be stored before they are used.
  void Stamp(uint64_t clock);

  // Returns the batch to send now, if there is one. It may be empty: a probe.
  std::optional<Parcel> Next(Time now, size_t messages_max = kBatchMessagesMax);
  // Returns that batch with further messages, if it has not been sent yet.
  Parcel Extend(size_t messages_max);
  // Takes the answer to the last batch, or the error of its ask.
  Outcome OnAnswer(const StatusOr<Confirmation>& answer, Time now);
  // Returns the oldest message if it has to be parked now. No batch is sent until OnParked().
  std::optional<Overdue> NextToPark(Time now);
  // Takes the result of parking. Returns true if the message has left the window.
  bool OnParked(const Status& parked, Time now);
  void set_park_after(Duration time) { options_.park_after = time; }
  // A stored window parks a message only while its record says so, and sends only while it does not. So
  // its successor never sends what a replay would apply again. Returns the number of the message that is to be parked, or 0.
  uint64_t parks() const { return to_park_.ok() ? 0 : first_; }
  // Returns the number of the message whose time until its parking runs, or 0. Record() has that time.
  uint64_t refused() const {
    return first_try_ != kNever && options_.park_after != Duration::max() ? first_ : 0;
  }
  // Takes parks() as it was for a record that is now stored.
  void NoteStored(uint64_t parks) { stored_parks_ = parks; }
  // Returns true if nothing happens until a further record is stored.
  bool awaits_store() const {
    return options_.stored && (parks() == first_) != (stored_parks_ == first_);
  }
  // Forgets the failures so far, because the consumer has changed.
  void ForgetFailures();
  // Gives up all messages after `sequence`, and drops the others. Nothing may be pushed afterwards.
  std::vector<GivenUp> Abandon(uint64_t sequence, const Status& why);

  // Returns all unconfirmed messages, for a store.
  Parcel Record() const;

  // Returns when Next() or NextToPark() has a result without a further event; kNever if it needs one.
  Time due() const {
    return asked_ || released_ < first_ || awaits_store() ? kNever : paused_until_;
  }
  // Returns for how long all tries have failed.
  Duration stalled_for(Time now) const {
    return failures_ == 0 ? Duration() : now - failing_since_;
  }

  bool empty() const { return messages_.empty(); }
  bool full() const {
    return messages_.size() >= options_.messages_max || bytes_ >= options_.bytes_max;
  }
  uint64_t first() const { return first_; }  // the oldest unconfirmed message, or the next one
  uint64_t last() const { return first_ - 1 + messages_.size() + abandoned_; }
  uint64_t released() const { return released_; }
  uint64_t stream() const { return stream_; }
  uint64_t ticket() const { return ticket_.value_or(0); }
  bool awaits_close() const { return awaits_close_; }  // as in the last confirmation
  ProducerStats stats() const;

 private:
  struct Message {
    std::string bytes;
    internal::Sign sign;
  };

  Parcel Slice(size_t count) const;
  size_t NextBatchSize(size_t messages_max) const;
  Message PopFront();
  void OnConfirmation(const Confirmation& confirmation, Time now, Outcome* outcome);
  void OnError(const Status& error, Time now);
  // Counts a try of the oldest message, and gives it up after the last one.
  void Blame(const Status& why, Time now, Outcome* outcome);
  void Pause(const Status& why, Time now);
  void NoteProgress();

  WindowOptions options_;
  const uint64_t stream_;
  uint64_t first_;
  std::deque<Message> messages_;
  size_t bytes_ = 0;
  size_t abandoned_ = 0;  // they stay between first() and last()
  uint64_t released_ = 0;
  uint64_t sent_ = 0;               // the highest number that has been in a batch
  std::optional<uint64_t> ticket_;  // as in Parcel
  std::optional<uint64_t> since_;
  bool awaits_close_ = false;

  bool asked_ = false;
  size_t asked_messages_ = 0;

  uint64_t failures_ = 0;  // since the last progress
  Time failing_since_;
  Time paused_until_ = Time::min();

  // The search for a poison message. Messages up to `suspects_until_` travel in smaller batches. If
  // one fails alone, it is the suspect until a probe shows whether the consumer works without it.
  uint64_t suspects_until_ = 0;
  size_t suspects_per_batch_ = 1;
  bool probing_ = false;
  Status suspicion_;
  int tries_ = 0;  // of the oldest message
  Time first_try_ = kNever;

  Status to_park_;  // the error of the oldest message, if parking it is the next step
  // The store may have that message. A replay would apply it again if the consumer got it now.
  bool may_be_parked_ = false;
  uint64_t stored_parks_ = 0;  // the message of which the stored record says that it may be parked

  ProducerStats stats_;
};

}  // namespace quern::delivery

#endif  // QUERN_DURABLE_SRC_DELIVERY_SEND_WINDOW_H_

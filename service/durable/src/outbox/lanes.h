// Lanes are the unconfirmed messages of one grain, as a state machine without I/O. A lane is a
// SendWindow for one receiver and type. It exists while it has messages.
//
//   if (lanes.Fits(messages).ok()) lanes.Push(std::move(messages), wall);
//   Store(lanes.BeginWrite());
//   lanes.OnWritten();
//   for (Lanes::Send& send : lanes.Next(now)) Ask(send);
//   lanes.OnAnswer(send.to, send.lane, answer, later);  // once for each
//
// A record of another Era may lack saves whose messages have arrived. Its messages are *inherited*:
// they keep their stream and numbers, and new ones wait behind them in a new stream
// (docs/internals/durable-work.md).
//
// Owner only.

#ifndef QUERN_DURABLE_SRC_OUTBOX_LANES_H_
#define QUERN_DURABLE_SRC_OUTBOX_LANES_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "delivery/send_window.h"
#include "outbox/closings.h"
#include "outbox/record.h"
#include "quern/outbox/outbox_stats.h"
#include "quern/schedule/limits.h"

namespace quern::outbox {

struct Outgoing {
  Address to;
  std::string bytes;
  internal::Sign sign = {};
};

class Lanes {
 public:
  struct Send {
    Address to;
    uint64_t lane = 0;
    delivery::Parcel parcel;
    bool urgent = false;  // it must not wait behind the batches of other grains
  };

  struct Park {
    Address to;
    uint64_t lane = 0;
    delivery::Overdue message;
  };

  enum class Event : uint8_t {
    kNone,
    kStalled,  // the receiver has just reached kStalledWarningAfter without progress
    // The receiver has seen higher numbers than this activation has stored. Either a later activation
    // runs, or the store has lost writes. The lane begins a new stream, after the next write.
    kRenumbered,
  };

  // `stream` is a random number. Only a mirrored grain has an `era`.
  explicit Lanes(uint64_t stream, std::optional<Era> era = std::nullopt,
                 delivery::WallOffset wall = {})
      : era_(era), wall_(wall), stream_(stream) {}

  // Continues from a stored record. Call it first, if at all.
  //   DATA_LOSS  The record is malformed.
  Status Load(LanesRecord record);

  // Checks that there is room for the messages.
  //   RESOURCE_EXHAUSTED  There is none at present.
  //   INVALID_ARGUMENT    There never will be.
  Status Fits(const std::vector<Outgoing>& messages) const;

  // Numbers the messages. They are sent after the next write.
  void Push(std::vector<Outgoing> messages, WallTime now);

  // Returns the record to store. Several writes may be under way, and are numbered from 1.
  LanesRecord BeginWrite();
  uint64_t last_write() const { return last_write_; }
  // Notes that this write is stored, which stands for all earlier ones. Idempotent.
  void OnWritten(uint64_t write);
  void OnWritten() { OnWritten(last_write_); }

  // Returns the batches and the closes to send now.
  std::vector<Send> Next(Time now, size_t messages_max = kBatchMessagesMax);
  // Adds further messages to a batch that has not been sent yet, unless its lane has ended.
  void Extend(Send& send, size_t messages_max);
  bool Has(const Address& to, uint64_t lane) const;
  Event OnAnswer(const Address& to, uint64_t lane, const StatusOr<Confirmation>& answer, Time now);

  // Has the meaning of ProducerOptions::park_after, for all lanes.
  void SetParkAfter(Duration time);
  // While a save waits for room, lanes that park do so at the next try.
  void SetSaveWaits(bool waits);
  // Notes that a save has waited for room in vain, which ends the activation. Returns true if the record
  // lacks the time since which a receiver has confirmed nothing.
  bool NoteFull(Time now);
  // Returns the messages to park now. OnParked() follows for each.
  std::vector<Park> NextToPark(Time now);
  void OnParked(const Address& to, uint64_t lane, const Status& parked, Time now);

  // Drops the messages for a receiver, and returns their number.
  size_t Discard(const GrainId& receiver, Time now);
  // Drops all messages, just before a write. The closings stay.
  void DiscardAll() { lanes_.clear(); }

  // Returns true, once, when a record that is outdated() has waited long enough for a write.
  bool TakeTrim(Time now);

  // Makes later trims wait longer, if there has been one. The next save of a grain that sends every few
  // seconds does their work, and its wake-up stays.
  void DelayTrims() {
    if (has_trimmed_) trim_delay_ = kOutboxWakeEvery;
  }

  // Returns, once, the receivers whose batches have been unanswered for long.
  std::vector<Address> TakeSlow(Time now);

  // Returns when Next(), NextToPark(), TakeTrim() or TakeSlow() has a result without a further event,
  // or kNever.
  Time NextEvent() const;

  bool empty() const { return lanes_.empty(); }
  // Returns true if lanes have changed by an answer or by Discard() since BeginWrite().
  bool outdated() const { return outdated_; }
  // Returns true if a lane sends nothing until the next write.
  bool awaits_write() const;
  // Returns true if a receiver has refused or not answered for kStalledWarningAfter, over all activations.
  bool stalled(Time now) const;
  OutboxStats stats() const;

 private:
  // The content of a write under way.
  struct InWrite {
    uint64_t write = 0;
    uint64_t last = 0;   // the highest number
    uint64_t parks = 0;  // SendWindow::parks()
  };

  struct Lane {
    // `parcels` has one element per stream, and at least one.
    Lane(uint64_t its_id, std::vector<delivery::Parcel> parcels, delivery::WallOffset wall);

    size_t size() const;
    void NoteProgress();
    bool HasFailedLong(Time now) const { return failing_since <= now - kStalledWarningAfter; }
    // Returns a number of the stream that has the newest message.
    uint64_t newest() const { return later.empty() ? window.first() : later.back().first; }

    const uint64_t id;
    delivery::SendWindow window;
    std::vector<delivery::Parcel> later;  // the streams that follow when `window` is empty
    std::vector<InWrite> in_write;        // the oldest first
    bool stored = false;                  // a record has its stream
    bool renewed = false;                 // its last batch needed a new ticket
    bool stalled = false;
    Time failing_since = kNever;
    bool failure_written = false;  // a record has that time
    bool loaded = false;           // an earlier activation has left its oldest message
    Time slow_at = kNever;         // of the batch under way
    bool slow = false;
  };

  // Removes the writes up to `write`, and returns the last of them.
  static std::optional<InWrite> TakeWritten(std::vector<InWrite>& writes, uint64_t write);

  uint64_t StreamOf(const Address& to) const;
  bool IsInherited(uint64_t number) const { return number <= inherited_.value_or(0); }
  // Replaces the lane of `to`, if there is one. The new lane is sent after the next write.
  Lane& Begin(const Address& to, std::vector<delivery::Parcel> parcels);
  // Ends a lane whose window is empty, or continues it with its next stream.
  void EndStream(const Address& to, Lane& lane, Time now);
  void NoteFailure(Lane& lane, Time since, Time now);
  void Outdate(Time trim_at);

  const std::optional<Era> era_;
  const delivery::WallOffset wall_;
  uint64_t stream_;
  uint64_t last_ = 0;
  // The ticket of a batch is `last_` as it is stored. So a stale activation has none above the tickets
  // that its successor closes.
  uint64_t last_stored_ = 0;
  uint64_t last_write_ = 0;
  std::vector<InWrite> in_write_;
  std::optional<uint64_t> inherited_;
  uint64_t last_lane_ = 0;
  Duration park_after_ = Duration::max();
  bool hurried_ = false;
  std::map<Address, Lane> lanes_;
  Closings closings_;
  bool outdated_ = false;
  Time trim_at_ = kNever;
  bool has_trimmed_ = false;
  Duration trim_delay_ = kOutboxTrimDelay;
};

}  // namespace quern::outbox

#endif  // QUERN_DURABLE_SRC_OUTBOX_LANES_H_

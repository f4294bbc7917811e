// A StoredWindow keeps a SendWindow in one record of a StateStore. It decides when to write, and
// releases messages once they are stored. It does no I/O: its owner calls the store. Owner only.

#ifndef QUERN_DURABLE_SRC_DELIVERY_STORED_WINDOW_H_
#define QUERN_DURABLE_SRC_DELIVERY_STORED_WINDOW_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "delivery/send_window.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/state_store.h"
#include "quern/runtime/status.h"

namespace quern::delivery {

// The kind under which the queues are stored; the key is the name of the producer.
inline constexpr std::string_view kQueueKind = "quern.producer";

// Returns the record of a queue whose messages have the name `type`. `consumers` are the grains, as
// "kind/key", for which it may be opened; the last one gets its messages. With none, it opens for all.
StateSnapshot EncodeQueue(Parcel window, std::string_view type,
                          std::vector<std::string> consumers = {});

// The type and the consumers of the messages in a queue, as given to EncodeQueue().
struct QueueUse {
  // Returns FAILED_PRECONDITION if a producer with these must not take the messages over.
  Status Admit(std::string_view next_type, const std::string& consumer) const;

  std::string type;
  std::vector<std::string> consumers;
};

// `consumer` is empty unless it is a grain.
//   DATA_LOSS            The record is malformed.
//   FAILED_PRECONDITION  A newer version has written it, or it holds messages of another type, or for
//                        another grain.
StatusOr<Parcel> DecodeQueue(const StateSnapshot& snapshot, std::string_view type,
                             const std::string& consumer = {});

class StoredWindow {
 public:
  // `window` is as it was read under `claim`.
  StoredWindow(StateClaim claim, const SendWindow& window);

  // Returns the record to save now, if there is one. With `hurry`, confirmed messages are removed
  // from the store without a delay.
  std::optional<Parcel> Next(const SendWindow& window, Time now, bool hurry);
  // Causes a save at once, because the consumer has changed.
  void Outdate() { outdated_ = true; }
  // Takes the result of the last save. Returns an error if no further save can succeed.
  Status OnSaved(StatusOr<StateClaim> saved, SendWindow& window, Time now);

  // Returns when Next() has a record without a further event; kNever if it needs one.
  Time due() const { return saving_ ? kNever : due_; }
  // Returns true if the store holds exactly the messages of `window`.
  bool Holds(const SendWindow& window) const;

  bool saving() const { return saving_; }
  const StateClaim& claim() const { return claim_; }
  const Status& last_error() const { return last_error_; }

 private:
  StateClaim claim_;
  uint64_t stored_first_;
  uint64_t written_refused_;  // SendWindow::refused() in the last record
  bool outdated_ = false;
  bool saving_ = false;
  uint64_t saving_first_ = 0;
  uint64_t saving_last_ = 0;
  uint64_t saving_parks_ = 0;
  uint64_t failures_ = 0;
  Status last_error_;
  Time due_ = kNever;
};

}  // namespace quern::delivery

#endif  // QUERN_DURABLE_SRC_DELIVERY_STORED_WINDOW_H_

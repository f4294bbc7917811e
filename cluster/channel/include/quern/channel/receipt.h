// A Receipt says what became of a value that was sent on a channel. It may be ignored. Send()
// returns as soon as the value is on its way, so the outcome may still be pending; Wait() returns
// the final one.
//
// Thread-safe. Copies show the same outcome. A Receipt may outlive its channel and its hub.

#ifndef QUERN_CHANNEL_RECEIPT_H_
#define QUERN_CHANNEL_RECEIPT_H_

#include <cstddef>
#include <cstdint>
#include <iosfwd>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern {

enum class SendOutcome : uint8_t {
  kAccepted,  // it is in the buffer of a receiver, or was received
  kRejected,  // it was refused, and no receiver has it
  kExpired,   // the wait for room has ended, and no receiver has it
  kUnknown,   // it has left, and no answer came: a receiver may have it
  kPending,   // it waits in the sender's buffer, or the answer is on its way
};

// Returns "accepted", "rejected", "expired", "unknown" or "pending".
std::string_view SendOutcomeName(SendOutcome outcome);
std::ostream& operator<<(std::ostream& out, SendOutcome outcome);

namespace channel {

class Parcel;

// The name of a node, which all receipts from that node share. Null stands for no name.
using NodeName = std::shared_ptr<const std::string>;

// The outcome of one send.
struct Verdict {
  SendOutcome outcome = SendOutcome::kAccepted;
  uint32_t copies = 0;  // receivers that have accepted it; 0 counts as 1 if it was accepted
  NodeName node{};
  Status status{};
};

}  // namespace channel

class Receipt {
 public:
  // For channels themselves.
  explicit Receipt(channel::Verdict verdict) : verdict_(std::move(verdict)) {}
  explicit Receipt(const channel::NodeName& accepted_by) : verdict_{.node = accepted_by} {}
  explicit Receipt(std::shared_ptr<channel::Parcel> parcel)
      : verdict_{.outcome = SendOutcome::kPending}, parcel_(std::move(parcel)) {}

  // Returns the outcome as far as it is known. A broadcast is accepted if every receiver has
  // accepted it; otherwise it has the worst outcome of its copies, and copies() may be above 0.
  SendOutcome outcome() const { return verdict().outcome; }
  bool accepted() const { return outcome() == SendOutcome::kAccepted; }
  // Returns true if the value is accepted or pending.
  bool ok() const { return verdict().status.ok(); }

  // Returns OK if the value is accepted or pending. For a rejected value:
  //   FAILED_PRECONDITION  The channel is closed; the message has the reason.
  //   RESOURCE_EXHAUSTED   TrySend() found no room.
  //   INVALID_ARGUMENT     It is too large, or the receivers have opened the name with another type.
  //   DATA_LOSS            The receiver cannot decode it.
  //   Other codes          The receiver has passed this status to Nack().
  // For an expired one:
  //   RESOURCE_EXHAUSTED   The receivers stayed full.
  //   UNAVAILABLE          There was no receiver, or the deadline had passed before the call.
  //   CANCELLED            The sending actor was asked to stop.
  // For an unknown outcome:
  //   DEADLINE_EXCEEDED    The message says why no answer came.
  Status status() const { return verdict().status; }

  // Returns the name of the node that has answered. It is empty if none has, and for a receiver in
  // a process that belongs to no cluster.
  std::string node() const {
    const channel::Verdict& known = verdict();
    return known.node == nullptr ? std::string() : *known.node;
  }

  // Returns how many receivers have accepted the value.
  size_t copies() const {
    const channel::Verdict& known = verdict();
    return known.copies == 0 && known.outcome == SendOutcome::kAccepted ? 1 : known.copies;
  }

  // Waits for the final outcome, which comes soon after the deadline of the send at the latest, and
  // returns this receipt. It is still pending after `timeout`, and if the calling actor is asked to
  // stop. Suspends; blocks a plain thread.
  Receipt Wait(Duration timeout = Duration::max()) const;

 private:
  const channel::Verdict& verdict() const { return parcel_ == nullptr ? verdict_ : Latest(); }
  const channel::Verdict& Latest() const;

  channel::Verdict verdict_;
  std::shared_ptr<channel::Parcel> parcel_;  // shared with the channel, which writes the outcome
};

}  // namespace quern

#endif  // QUERN_CHANNEL_RECEIPT_H_

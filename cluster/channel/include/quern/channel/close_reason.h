// A CloseReason tells one end of a channel why no more values pass.
//
// A plain value.

#ifndef QUERN_CHANNEL_CLOSE_REASON_H_
#define QUERN_CHANNEL_CLOSE_REASON_H_

#include <cstdint>
#include <string>

#include "quern/runtime/status.h"

namespace quern {

// The numbers travel between nodes: add causes only at the end.
enum class CloseCause : uint8_t {
  kThisEnd,    // Close() was called on this handle
  kSenders,    // the last sender has closed, or Channel::Close() was called
  kReceivers,  // the last receiver has closed
  kOtherType,  // the receivers on other nodes have opened the name with another type
  kStopped,    // the System or the hub has stopped
  kTooSlow,    // a subscriber would miss messages, as with SlowSubscriber::kDisconnect
};

struct CloseReason {
  CloseCause cause = CloseCause::kThisEnd;
  Status status{};     // the argument of Close(); OK for a normal end
  std::string node{};  // where that was called; empty for this process

  // Returns a text like "its last sender has closed it on web-2: ABORTED: the disk is full".
  std::string ToString() const;

  friend bool operator==(const CloseReason&, const CloseReason&) = default;
};

}  // namespace quern

#endif  // QUERN_CHANNEL_CLOSE_REASON_H_

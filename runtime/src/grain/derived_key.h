// A DerivedKey is the idempotency key of a call that a handler makes under a key. It travels in a header.
// An older node passes that on to everything that its handler sends, so the header is valid only for one
// sender, target and type of message. A value type.

#ifndef QUERN_RUNTIME_SRC_GRAIN_DERIVED_KEY_H_
#define QUERN_RUNTIME_SRC_GRAIN_DERIVED_KEY_H_

#include <optional>
#include <string>
#include <string_view>

#include "quern/runtime/clock.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/internal/envelope.h"

namespace quern::internal {

inline constexpr std::string_view kDerivedKeyHeader = "quern-derived-key";

struct DerivedKey {
  struct Call {
    const GrainId& sender;
    const GrainId& target;
    std::string_view type;
  };

  // Returns nothing if the message has no such header, or one that is malformed or belongs to another call.
  static std::optional<DerivedKey> Of(const Envelope& envelope, const GrainId& target,
                                      std::string_view type);
  // Returns false if the headers of the message are full.
  bool AddTo(Envelope& envelope, const Call& call) const;

  std::string id;    // of its stored reply
  WallTime expires;  // with the sender's key, which then names a new request
  // Set if the call is known to have been sent before, at this time or later. A receiver that might not
  // remember it refuses the call.
  std::optional<WallTime> sent_since = {};
};

inline WallTime WallTimeAfter(WallTime now, Duration time) {
  return WallTime(TimeAfter(Time(now.time_since_epoch()), time).time_since_epoch());
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_DERIVED_KEY_H_

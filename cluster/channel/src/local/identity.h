// The Identity of a channel is the part that never changes: its name, its type, and how its callers
// wait. It also words the errors, which all begin with the name. Thread-safe.

#ifndef QUERN_CHANNEL_SRC_LOCAL_IDENTITY_H_
#define QUERN_CHANNEL_SRC_LOCAL_IDENTITY_H_

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include <absl/functional/function_ref.h>

#include "quern/channel/close_reason.h"
#include "quern/channel/internal/value_type.h"
#include "quern/channel/receipt.h"
#include "quern/runtime/status.h"
#include "wait/parker.h"

namespace quern::channel {

// Calls its argument so that the Refs which that decodes belong to a System.
using DecodeScope = std::function<void(absl::FunctionRef<void()>)>;

struct Identity {
  const ValueType& type;
  std::string name{};  // empty for a channel without one
  WaitContext context{};
  DecodeScope decode_scope{};  // may be null

  // Returns an error like `channel "orders": it is closed`.
  Status Error(absl::StatusCode code, std::string_view text) const;

  // Return the outcomes of a send that has not left.
  Verdict Closed(const CloseReason& reason) const;
  Verdict Expired(bool has_receivers) const;

  // Appends the encoded value.
  //   INVALID_ARGUMENT  It is too large, or nested too deeply.
  Status Encode(const void* value, std::string* out) const;

  // Constructs a value in `slot` if it succeeds.
  //   DATA_LOSS  The codec has refused the bytes or has thrown, or the number needs the sign of its writer.
  Status Decode(std::string_view bytes, internal::Sign writer, void* slot) const;
};

// Returns the name of a type as C++ writes it.
std::string CppName(const ValueType& type);

// Returns the text in quotes, with control characters and quotes escaped.
std::string Quoted(std::string_view text);

// Returns the reason of a Close() with its text cut to kCloseReasonBytesMax.
Status BoundedReason(const Status& reason);

// Returns Outgoing::key_hash, which all processes agree on.
uint64_t HashOfKey(std::string_view key);

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_LOCAL_IDENTITY_H_

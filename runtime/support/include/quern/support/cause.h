// Carries the causes of an error (quern/runtime/internal/cause.h) to another node.
//
//   frame.causes = CausesToWire(error);
//   Status error = WithWireCauses(Status(frame.code, frame.text), frame.causes);
//
// Thread-safe.

#ifndef QUERN_SUPPORT_CAUSE_H_
#define QUERN_SUPPORT_CAUSE_H_

#include <cstddef>
#include <string>
#include <string_view>

#include "quern/runtime/internal/cause.h"
#include "quern/runtime/status.h"

namespace quern::support {

inline constexpr size_t kWireCausesBytesMax = 1024;

// Returns at most kWireCausesBytesMax bytes. They are empty only for OK.
std::string CausesToWire(const Status& status);

// Returns a peer's `status` with the causes in `wire`, which is not trusted, and is empty if the peer
// has sent nothing. Unknown causes of a newer peer have no effect, and are passed on.
Status WithWireCauses(Status status, std::string_view wire);

// Returns `status` as it is shown to a user. ToString() would print the causes.
inline Status WithoutCauses(Status status) {
  status.ErasePayload(quern::internal::kCausePayload);
  return status;
}

}  // namespace quern::support

#endif  // QUERN_SUPPORT_CAUSE_H_

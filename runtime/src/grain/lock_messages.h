// The messages between a transaction and its grains. Every grain takes them, like WakeState. These structs and
// their fields are the format on the wire.

#ifndef QUERN_RUNTIME_SRC_GRAIN_LOCK_MESSAGES_H_
#define QUERN_RUNTIME_SRC_GRAIN_LOCK_MESSAGES_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "quern/runtime/protocol.h"
#include "quern/runtime/state_store.h"

namespace quern::transaction {

struct Lock {
  uint64_t id = 0;        // random, and new for each attempt
  Duration beyond = {};   // the lock ends this long after the deadline of this ask
  uint64_t first_id = 0;  // of the first attempt, if this is a later one

  uint64_t Ticket() const { return first_id == 0 ? id : first_id; }
};
struct Locked {
  Epoch epoch = {};
  uint64_t revision = 0;
  std::string scope = {};  // of StateStore::CommitScopeOf()
};

// It wraps its message, so that no activation without the lock can take that for a plain call.
struct Call {
  uint64_t id = 0;
  std::string type = {};
  std::string message = {};  // with its layout
  bool has_key = false;      // the commit also stores that the caller's request has run
  uint8_t message_sort = 0;  // each a WireSort of the caller's program
  uint8_t reply_sort = 0;
};
struct Called {
  int32_t code = 0;        // an absl::StatusCode
  std::string bytes = {};  // the reply with its layout, or the text of the error
  std::map<std::string, std::string> payloads = {};
  bool has_saved = false;  // in any call so far
  bool has_sent = false;
};

// A snapshot that might exceed the size of a message is encoded, and fetched in parts.
struct Prepare {
  uint64_t id = 0;
  bool takes_parts = false;
  uint64_t offset = 0;
};
struct Prepared {
  StateSnapshot snapshot = {};
  bool must_wait = false;
  std::string part = {};
  uint64_t size = 0;  // of all parts, or 0
};

enum class Outcome : uint8_t { kUnknown, kAborted, kCommitted };
struct Release {
  uint64_t id = 0;
  Outcome outcome = Outcome::kUnknown;
  uint64_t revision = 0;
  bool begins_again = false;
  bool was_granted = false;  // otherwise it must follow the request for the lock
};

struct LockApi : Protocol<Locked(Lock), Called(Call), Prepared(Prepare), void(Release)> {
  static constexpr std::string_view kKind = "quern.lock";  // never used: each grain has its own
};

}  // namespace quern::transaction

#endif  // QUERN_RUNTIME_SRC_GRAIN_LOCK_MESSAGES_H_

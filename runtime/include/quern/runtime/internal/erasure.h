// The messages and calls with which the runtime and the higher modules erase a grain
// (docs/internals/stores.md). Users never include this header.

#ifndef QUERN_RUNTIME_INTERNAL_ERASURE_H_
#define QUERN_RUNTIME_INTERNAL_ERASURE_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/history_reads.h"

namespace quern::workflow {

// Lets a grain forget its replies to steps that are recorded (step_calls.h).
struct ForgetReplies {
  static constexpr std::string_view kQuernName = "quern.ForgetReplies";
  std::vector<std::string> ids = {};
};

}  // namespace quern::workflow

namespace quern::internal {

// A message that every grain takes, like WakeState. These two structs are the format on the wire.
struct EraseRecord {
  static constexpr std::string_view kQuernName = "quern.EraseRecord";
};
struct ErasedRecord {
  static constexpr std::string_view kQuernName = "quern.ErasedRecord";
  uint64_t home_term = 0;   // of the activation that has erased it
  bool has_events = false;  // they are deleted, but the store has not removed them yet
};

// All messages that the record of a grain handles. It begins with those of WakeStateApi.
struct RecordApi : Protocol<bool(WakeState), bool(AddLayout), ErasedRecord(EraseRecord),
                            HistoryPage(ReadHistory), void(workflow::ForgetReplies)> {
  static constexpr std::string_view kKind = WakeStateApi::kKind;
};

// Erases the record of the calling grain and its copies, and ends the activation after the handler. It waits
// for the removal of events for half of the time until `deadline`. Returns nothing unless the caller runs
// on the turn of that grain. Suspends.
std::optional<StatusOr<ErasedRecord>> EraseOwnRecord(const GrainId& id, Time deadline);

// Erases what this datacenter keeps from the time when it held the home of a grain that was erased in
// `home_term`. Suspends; blocks a plain thread.
Status EraseFormerCopies(System& system, const GrainId& id, uint64_t home_term, Time deadline);

// A member of a grain whose content outlasts a Clear(). It also derives from RecordPart. Owner only.
class ErasablePart {
 public:
  // Drops the unsaved changes. Returns a function that drops the saved content, and that runs as
  // PartChange::apply does. Neither suspends.
  virtual std::function<void()> Erase() = 0;

 protected:
  ~ErasablePart() = default;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_ERASURE_H_

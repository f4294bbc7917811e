#include "grain/eager_note.h"

#include <string>
#include <utility>

#include "grain/store_call.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/logger.h"

namespace quern::internal {
namespace {

// Makes the note exist or not, and returns the claim of its record.
StatusOr<StateClaim> SetEagerNote(Activation& activation, bool exists) {
  StateStore& store = *activation.services().options().state_store;
  const Duration timeout = activation.kind().options.state_timeout;
  const GrainId& grain = activation.grain_id();
  const GrainId id(DerivedKind(kEagerNotePrefix, grain.kind), grain.key);
  const StatusOr<ClaimedState> note = AwaitStore<ClaimedState>(activation, timeout, [&](auto done) {
    store.Claim(id, activation.epoch(), timeout, std::move(done));
  });
  if (!note.ok()) return note.status();
  if (note->exists == exists) return note->claim;
  return AwaitStore<StateClaim>(activation, timeout, [&](auto done) {
    if (!exists) return store.Clear(note->claim, timeout, std::move(done));
    store.Save(note->claim, {.data = {}, .schema_version = 1, .marks = {}}, timeout,
               std::move(done));
  });
}

}  // namespace

Status WriteEagerNote(Activation& activation) {
  const Status written = SetEagerNote(activation, /*exists=*/true).status();
  if (absl::IsUnavailable(written) || absl::IsDeadlineExceeded(written)) {
    return WithReason(absl::UnavailableError(std::string(written.message())),
                      Reason::kStorageUnavailable);
  }
  if (!written.ok()) {
    activation.services().logger().Log(
        LogLevel::kWarn, "an eager grain may not return after a restore: its note was not stored",
        {{"grain", activation.grain_id()}, {"why", written.ToString()}});
  }
  return absl::OkStatus();
}

void DeleteEagerNote(Activation& activation) {
  const StatusOr<StateClaim> cleared = SetEagerNote(activation, /*exists=*/false);
  if (cleared.ok() && activation.services().retires_records().load(std::memory_order_relaxed)) {
    activation.services().options().state_store->Retire(*cleared);
  }
}

}  // namespace quern::internal

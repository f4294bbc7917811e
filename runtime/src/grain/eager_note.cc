#include "grain/eager_note.h"

#include <string>
#include <utility>

#include "grain/store_call.h"
#include "quern/runtime/internal/found_eager_notes.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/system.h"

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
  // A successor may only have read the note, so the claim does not show that there is none.
  if (!exists && !activation.MayServe()) return activation.FencedError(activation.Path());
  return AwaitStore<StateClaim>(activation, timeout, [&](auto done) {
    if (!exists) return store.Clear(note->claim, timeout, std::move(done));
    store.Save(note->claim, {.data = {}, .schema_version = 1, .marks = {}}, timeout,
               std::move(done));
  });
}

}  // namespace

Status WriteEagerNote(Activation& activation) {
  System* const system = SystemOf(activation);
  if (system != nullptr &&
      system->Service<FoundEagerNotes>().Take(activation.grain_id(), activation.epoch())) {
    return absl::OkStatus();
  }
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
  // The lease has ended during the deletion, which may have followed the read of a successor.
  if (cleared.ok() && !activation.MayServe())
    return SetEagerNote(activation, /*exists=*/true).IgnoreError();
  if (cleared.ok()) activation.services().options().state_store->Retire(*cleared);
}

}  // namespace quern::internal

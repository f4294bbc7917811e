#include "state_store/store_choice.h"

#include <algorithm>
#include <chrono>
#include <vector>

#include <absl/functional/function_ref.h>

#include "control_plane/consent.h"
#include "control_plane/region_notes.h"
#include "quern/cluster/control_plane_state_catalog.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/cluster/internal/restore_note.h"
#include "quern/cluster/internal/state_store_note.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/internal/state_row.h"

namespace quern::internal {

// Stored. The fields are numbered by their order.
struct StateStoreNote {
  uint64_t store_id = 0;
  std::string name = {};
};

namespace {

// With more records, a control plane is taken to have states, without a look at them.
constexpr uint64_t kRecordsListedMax = 10'000;

constexpr char kOrStartEmpty[] = "; to start without that state";
constexpr char kOthersMayRun[] =
    ": other nodes may still run with another state store. Stop all of them; if none runs";

// Each change of the store writes the note, so no later one has this revision. `store_id` is that of the new store.
Occasion ChangeOfStore(const cluster::Record& note, uint64_t store_id) {
  return {note.key, note.value, std::to_string(note.revision), std::to_string(store_id)};
}

StateStoreNote NoteIn(const cluster::Record& record) {
  StateStoreNote note;
  if (!Codec<StateStoreNote>::Decode(record.value, &note).ok())
    note = {.name = "an unknown database"};
  return note;
}

// Returns OK if the cluster has no state outside the database, or if an operator has dealt with that.
Status CheckNothingIsHidden(const StoreChoice& choice, const cluster::Record& note,
                            const Occasion& change) {
  if (note.revision != 0) {
    return RefuseUnlessAccepted(
        choice.options,
        choice.option + ": " + choice.database_name +
            " is empty, or not the store that this cluster has used (" + NoteIn(note).name +
            "). Correct the setting, restore a backup, or run: " + choice.migrate +
            " --from FORMER_URL --to NEW_URL" + kOrStartEmpty,
        change);
  }
  if (!choice.region.empty()) return absl::OkStatus();
  const StatusOr<bool> has_states =
      choice.has_state_file ? true : HasStates(choice.plane, choice.cluster, choice.timeout);
  if (!has_states.ok() || !*has_states) return has_states.status();
  return RefuseUnlessAccepted(
      choice.options,
      choice.option + ": the grains have state in " + choice.own_store +
          ", which this setting would hide. Stop all nodes, and run: " + choice.migrate +
          " --from " + choice.own_store + " --to DATABASE_URL" + kOrStartEmpty,
      change);
}

// The nodes of a region never open the global database, so they cannot have another setting for it.
Status CheckNoOtherUsers(const StoreChoice& choice, const cluster::Record& note, uint64_t identity,
                         const Occasion& change) {
  if (choice.is_global && note.revision == 0) {
    const StatusOr<bool> is_unused =
        RegionNotes{choice.plane, choice.cluster, choice.timeout}.OnlyRegionsHaveRun(identity);
    if (!is_unused.ok() || *is_unused) return is_unused.status();
    const StatusOr<cluster::Record> again = ReadControl(choice.plane, note.key, choice.timeout);
    if (!again.ok()) return again.status();
    if (again->revision != 0) return absl::AbortedError("another node has just noted its database");
  }
  return RefuseUnlessGone(choice.options, choice.option + kOthersMayRun, change);
}

Status CheckRestoreIsComplete(const std::string& store, Time deadline,
                              absl::FunctionRef<StatusOr<StoredState>(Duration)> find_note) {
  constexpr Duration kReadTimeout = std::chrono::seconds(2);
  constexpr Duration kReadPause = std::chrono::milliseconds(100);
  StatusOr<StoredState> note = find_note(kReadTimeout);
  // A slow store gets more time with each attempt.
  for (int attempt = 2; !note.ok() && !absl::IsDataLoss(note.status()); ++attempt) {
    const Duration left = deadline - SystemClock().Now();
    if (left <= Duration::zero()) {
      return absl::UnavailableError("cannot check whether a restore into " + store +
                                    " is unfinished: " + std::string(note.status().message()));
    }
    PauseThread(kReadPause);
    note = find_note(std::min(left, attempt * kReadTimeout));
  }
  if (!note.ok() || !note->exists) return note.status();
  if (note->id == cluster::internal::BecameGlobalNoteId()) {
    return absl::FailedPreconditionError(
        store + " is the global one of datacenters since quern migrate --into-datacenter " +
        note->snapshot.data + ": set QUERN_DATACENTER, or copy the states into another store");
  }
  return absl::FailedPreconditionError(store +
                                       cluster::internal::RestoreNoteProblem(note->snapshot.data));
}

}  // namespace

StatusOr<bool> HasStates(cluster::ControlPlane& plane, const std::string& cluster,
                         Duration timeout) {
  const auto count = BlockFor<cluster::RecordCount>(
      timeout, [&](auto done) { plane.CountRecords(cluster::Table::kState, timeout, done); });
  if (count.ok() && count->records > kRecordsListedMax) return true;
  const auto states = BlockFor<std::vector<StoredState>>(
      timeout, [&](auto done) { cluster::ListStoredStates(plane, cluster, "", timeout, done); });
  if (!states.ok()) return states.status();
  return !states->empty();
}

StatusOr<bool> HasStates(StateCatalog& database, Duration timeout, const std::string& kind) {
  bool has_states = false;
  const Status read = database.ForEach(kind, timeout, [&](const StoredState& state) {
    has_states = state.id.kind != kStoreKind;
    return has_states ? absl::CancelledError("one is enough") : absl::OkStatus();
  });
  return has_states || read.ok() ? StatusOr<bool>(has_states) : read;
}

Status StoreChoice::ConfirmControlPlane() const {
  StatusOr<cluster::Record> note =
      ReadControl(plane, cluster::internal::StateStoreNoteKey(cluster), timeout);
  if (!note.ok() || note->revision == 0) return note.status();
  const Occasion change = ChangeOfStore(*note, 0);
  Status status = RefuseUnlessAccepted(
      options,
      option + " is missing: this cluster keeps the state of its grains in " + NoteIn(*note).name +
          ". Set it, or stop all nodes and run: " + migrate +
          " --replace --from DATABASE_URL --to " + own_store + kOrStartEmpty,
      change);
  if (status.ok()) status = RefuseUnlessGone(options, option + kOthersMayRun, change);
  return status.ok() ? WriteControl(plane, {note->key, "", note->revision}, timeout) : status;
}

Status StoreChoice::ConfirmDatabase(StateCatalog& database, uint64_t store_id,
                                    const PlaneEpochs::Sight& sight) const {
  // The order matters: the node that notes the database removes the mark of an import afterwards.
  const GrainId mark_id(kStoreKind, kStoreRestoredKey);
  const auto mark =
      BlockFor<StoredState>(timeout, [&](auto done) { database.Find(mark_id, timeout, done); });
  if (!mark.ok()) return mark.status();
  StatusOr<cluster::Record> note =
      ReadControl(plane, cluster::internal::StateStoreNoteKey(cluster, region), timeout);
  if (!note.ok()) return note.status();
  const bool may_have_members = region.empty() ? sight.may_have_members : note->revision != 0;
  if (NoteIn(*note).store_id != store_id) {
    const Occasion change = ChangeOfStore(*note, store_id);
    if (Status safe = mark->exists ? Status() : CheckNothingIsHidden(*this, *note, change);
        !safe.ok())
      return safe;
    if (may_have_members) {
      if (Status alone = CheckNoOtherUsers(*this, *note, sight.mark.id, change); !alone.ok())
        return alone;
    }
  }
  if (first != nullptr) {
    if (Status settled = first->Settle(store_id, database_name, sight); !settled.ok())
      return settled;
  }
  if (NoteIn(*note).store_id != store_id) {
    note->value.clear();
    Codec<StateStoreNote>::Encode({store_id, database_name}, &note->value);
    if (Status noted = WriteControl(plane, *note, timeout); !noted.ok()) return noted;
  }
  // A control plane in memory needs the mark again at each start.
  if (!mark->exists || !plane_is_durable) return absl::OkStatus();
  StateStore& store = database.store();
  const auto claimed =
      BlockFor<ClaimedState>(timeout, [&](auto done) { store.Claim(mark_id, {}, timeout, done); });
  if (!claimed.ok()) return claimed.status();
  const auto cleared =
      BlockFor<StateClaim>(timeout, [&](auto done) { store.Clear(claimed->claim, timeout, done); });
  return cleared.status();
}

Status CheckRestoresAreComplete(const cluster::internal::StoredGrains& stores, Duration timeout) {
  const Time deadline = TimeAfter(SystemClock().Now(), timeout);
  const GrainId id = cluster::internal::RestoreNoteId();
  Status status;
  for (const GrainId& own : {id, cluster::internal::BecameGlobalNoteId()}) {
    if (!status.ok() || !stores.has_own()) break;
    status = CheckRestoreIsComplete("the state store", deadline,
                                    [&](Duration left) { return stores.FindOwn(own, left); });
  }
  if (!status.ok() || !stores.has_global()) return status;
  return CheckRestoreIsComplete("the global state store", deadline,
                                [&](Duration left) { return stores.FindGlobal(id, left); });
}

}  // namespace quern::internal

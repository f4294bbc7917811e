#include "tools/backup/store.h"

#include <iostream>

#include "quern/cluster/internal/blocking_calls.h"
#include "quern/cluster/internal/restore_note.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/internal/history_archive.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/restore_target.h"
#include "quern/runtime/internal/row_store.h"
#include "quern/runtime/internal/state_row.h"
#include "state/home_record.h"
#include "tools/output/text.h"

namespace quern::tools {

StatusOr<StoredState> Store::Find(const GrainId& id) {
  return quern::internal::BlockFor<StoredState>(
      kStoreCallTimeout, [&](auto done) { catalog().Find(id, kStoreCallTimeout, done); });
}

StatusOr<bool> Store::ReadMoment(bool /*must_agree*/, const RecordVisitor& visit) {
  if (Status read = ForEach(visit); !read.ok()) return read;
  return true;
}

StatusOr<quern::internal::StoreUser> Store::ReadUser() {
  const auto record = Find({quern::internal::kStoreKind, quern::internal::kStoreUserKey});
  if (!record.ok()) return record.status();
  quern::internal::StoreUser user;
  const Status read = Codec<quern::internal::StoreUser>::Decode(record->snapshot.data, &user);
  if (!read.ok()) return read;
  return user;
}

Status Store::CheckUserIsSilent() {
  constexpr Duration kUserPollEvery = std::chrono::milliseconds(100);
  constexpr int kWaitsPerLease = 3;  // nodes renew the record four times in a lease
  const auto first = ReadUser();
  if (!first.ok() || first->released) return first.status();
  std::cerr << Printable("quern: " + first->node + " has used " + name_ +
                         "; waiting for a sign of life")
            << "\n";
  const Time deadline = TimeAfter(SystemClock().Now(), first->lease / kWaitsPerLease);
  while (SystemClock().Now() < deadline) {
    quern::internal::PauseThread(kUserPollEvery);
    const auto user = ReadUser();
    if (!user.ok() || user->released) return user.status();
    if (user->renewal == first->renewal) continue;
    return absl::FailedPreconditionError("nodes run on " + name_ + " (" + user->node +
                                         "): stop all of them first");
  }
  return absl::OkStatus();
}

Status Store::KeepsHistory() {
  const auto* const archive = quern::internal::HistoryArchive::Of(catalog().store());
  if (archive != nullptr) return archive->KeepsHistory();
  return absl::FailedPreconditionError("only SQLite and PostgreSQL keep those");
}

bool Store::KeepsRows() { return catalog().store().row_store() != nullptr; }

// It deletes all states first, because finding those that `states` lacks would need all ids in memory.
// The record of an erased grain stays until it is replaced, so that a repetition still knows that erasure.
Status Store::Replace(StateCatalog& through, const RecordSource& states) {
  const auto deletions = [this](const RecordVisitor& visit) {
    const Status emptied =
        KeepsHistory().ok() ? visit(quern::internal::RecordOfPart({})) : Status();
    if (!emptied.ok()) return emptied;
    return ForEach([&](const StoredState& old) {
      const bool is_erased =
          quern::internal::LastErasureOf(old.snapshot) != 0 && !datacenter::IsWorkingCopy(old.id);
      return is_erased ? absl::OkStatus() : visit({.id = old.id, .exists = false});
    });
  };
  for (const RecordSource& records : {RecordSource(deletions), states}) {
    const Status written = quern::internal::WriteRecords(records, through, kStoreCallTimeout);
    if (!written.ok()) return written;
  }
  auto* const target = dynamic_cast<quern::internal::RestoreTarget*>(&through);
  return target == nullptr ? absl::OkStatus() : target->OnRestored(kStoreCallTimeout);
}

StatusOr<std::optional<std::string>> Store::ReadRestoreNote() {
  const StatusOr<StoredState> note = Find(cluster::internal::RestoreNoteId());
  if (!note.ok()) return note.status();
  return note->exists ? std::optional(note->snapshot.data) : std::nullopt;
}

Status Store::WriteRestoreNote(const std::optional<std::string>& note) {
  return WriteNote(cluster::internal::RestoreNoteId(), note);
}

Status Store::WriteNote(const GrainId& id, const std::optional<std::string>& data) {
  using quern::internal::BlockFor;
  const StatusOr<StoredState> old = Find(id);
  if (!old.ok()) return old.status();
  StateStore& store = catalog().store();
  const auto claimed = BlockFor<ClaimedState>(kStoreCallTimeout, [&](auto done) {
    store.Claim(old->id, old->epoch, kStoreCallTimeout, done);
  });
  if (!claimed.ok()) return claimed.status();
  const auto written = BlockFor<StateClaim>(kStoreCallTimeout, [&](auto done) {
    if (!data.has_value()) return store.Clear(claimed->claim, kStoreCallTimeout, done);
    store.Save(claimed->claim, {*data, 1, {}}, kStoreCallTimeout, done);
  });
  return written.status();
}

}  // namespace quern::tools

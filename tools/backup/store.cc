#include "tools/backup/store.h"

#include "quern/cluster/internal/blocking_calls.h"
#include "quern/cluster/internal/restore_note.h"
#include "quern/runtime/internal/restore_target.h"
#include "quern/runtime/state_transfer.h"

namespace quern::tools {
namespace {

// Lists other states than those of the catalog to which it writes. It is no RestoreTarget, so a copy into
// it does not make nodes accept a store that is half done.
class Changes final : public StateCatalog {
 public:
  Changes(StateCatalog& target, RecordSource source)
      : target_(target), source_(std::move(source)) {}

  // Saves each state that exists, and deletes the others.
  Status Apply() {
    return CopyStates(*this, *this, {.replace = true, .timeout = kStoreCallTimeout}).status();
  }

  StateStore& store() override { return target_.store(); }
  void Find(const GrainId& id, Duration timeout,
            std::function<void(StatusOr<StoredState>)> done) override {
    target_.Find(id, timeout, std::move(done));
  }
  Status ForEach(std::string_view /*kind*/, Duration /*timeout*/, const Visitor& visit) override {
    return source_(visit);
  }

 private:
  StateCatalog& target_;
  const RecordSource source_;
};

StatusOr<StoredState> FindRestoreNote(StateCatalog& catalog) {
  return quern::internal::BlockFor<StoredState>(kStoreCallTimeout, [&](auto done) {
    catalog.Find(cluster::internal::RestoreNoteId(), kStoreCallTimeout, done);
  });
}

}  // namespace

StatusOr<bool> Store::ReadMoment(bool /*must_agree*/, const RecordVisitor& visit) {
  if (Status read = ForEach(visit); !read.ok()) return read;
  return true;
}

// It deletes all states first, because finding those that `states` lacks would need all ids in memory.
Status Store::Replace(StateCatalog& through, const RecordSource& states) {
  const auto deletions = [this](const RecordVisitor& visit) {
    return ForEach([&](const StoredState& old) { return visit({.id = old.id, .exists = false}); });
  };
  if (Status deleted = Changes(through, deletions).Apply(); !deleted.ok()) return deleted;
  if (Status saved = Changes(through, states).Apply(); !saved.ok()) return saved;
  auto* const target = dynamic_cast<quern::internal::RestoreTarget*>(&through);
  return target == nullptr ? absl::OkStatus() : target->OnRestored(kStoreCallTimeout);
}

StatusOr<std::optional<std::string>> Store::ReadRestoreNote() {
  const StatusOr<StoredState> note = FindRestoreNote(catalog());
  if (!note.ok()) return note.status();
  return note->exists ? std::optional(note->snapshot.data) : std::nullopt;
}

Status Store::WriteRestoreNote(const std::optional<std::string>& note) {
  using quern::internal::BlockFor;
  const StatusOr<StoredState> old = FindRestoreNote(catalog());
  if (!old.ok()) return old.status();
  StateStore& store = catalog().store();
  const auto claimed = BlockFor<ClaimedState>(kStoreCallTimeout, [&](auto done) {
    store.Claim(old->id, old->epoch, kStoreCallTimeout, done);
  });
  if (!claimed.ok()) return claimed.status();
  const auto written = BlockFor<StateClaim>(kStoreCallTimeout, [&](auto done) {
    if (!note.has_value()) return store.Clear(claimed->claim, kStoreCallTimeout, done);
    store.Save(claimed->claim, {*note, 1, {}}, kStoreCallTimeout, done);
  });
  return written.status();
}

}  // namespace quern::tools

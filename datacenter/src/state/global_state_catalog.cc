#include "quern/datacenter/global_state_catalog.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "quern/cluster/internal/restore_note.h"
#include "quern/runtime/internal/history_archive.h"
#include "state/home_record.h"

namespace quern::datacenter {
namespace {

using Saved = std::function<void(StatusOr<StateClaim>)>;

StoredState Shown(StoredState stored) {
  HomeRecord record = HomeRecord::Decode(stored.exists, std::move(stored.snapshot));
  stored.exists = record.content == HomeRecord::Content::kState;
  stored.snapshot = std::move(record.snapshot);
  return stored;
}

// Replaces one global record. It first clears the grain's working copies, which fences its activation,
// and makes the next one read the global record.
class Replacement : public std::enable_shared_from_this<Replacement> {
 public:
  Replacement(StateStore& global, std::vector<StateCatalog*> datacenters, StateClaim claim,
              HomeRecord record, Duration timeout, Saved done)
      : global_(global),
        left_(std::move(datacenters)),
        claim_(std::move(claim)),
        record_(std::move(record)),
        timeout_(timeout),
        done_(std::move(done)) {}

  void Next() {
    if (left_.empty()) return global_.Save(claim_, std::move(record_).Encode(), timeout_, done_);
    Outrank(claim_.epoch);
    left_.back()->Find(WorkingCopyOf(claim_.id), timeout_, Then(&Replacement::OnFound));
  }

 private:
  template <typename T>
  std::function<void(StatusOr<T>)> Then(void (Replacement::*step)(const T&)) {
    return [self = shared_from_this(), step](const StatusOr<T>& result) {
      result.ok() ? ((*self).*step)(*result) : self->done_(result.status());
    };
  }

  // Keeps the pending copies of that activation, and of all earlier ones, from overwriting the record.
  void Outrank(const Epoch& epoch) {
    const SaveVersion above{epoch, UINT64_MAX};
    record_.version = std::max(record_.version.value_or(above), above);
  }

  void OnFound(const StoredState& working) {
    Outrank(working.epoch);
    if (!working.exists) return OnCleared({});
    left_.back()->store().Claim(working.id, working.epoch, timeout_, Then(&Replacement::OnClaimed));
  }

  void OnClaimed(const ClaimedState& working) {
    left_.back()->store().Clear(working.claim, timeout_, Then(&Replacement::OnCleared));
  }

  void OnCleared(const StateClaim& /*working*/) {
    left_.pop_back();
    Next();
  }

  StateStore& global_;
  std::vector<StateCatalog*> left_;
  const StateClaim claim_;
  HomeRecord record_;
  const Duration timeout_;
  const Saved done_;
};

}  // namespace

class GlobalStateCatalog::Store final : public StateStore, public quern::internal::HistoryArchive {
 public:
  Store(StateCatalog& records, std::vector<StateCatalog*> datacenters)
      : records_(records), global_(records.store()), datacenters_(std::move(datacenters)) {}

  Status KeepsHistory() const override {
    if (const HistoryArchive* const archive = Of(global_)) return archive->KeepsHistory();
    return absl::FailedPreconditionError(
        "import states: the global store cannot keep events or JSON: import into PostgreSQL");
  }

  Status ExportAll(std::string_view kind, Duration timeout, const Visitor& visit) override {
    const auto show = [&](const StoredState& stored) {
      const StoredState state = Shown(stored);
      return state.exists ? visit(state) : absl::OkStatus();
    };
    HistoryArchive* const archive = Of(global_);
    return archive != nullptr ? archive->ExportAll(kind, timeout, show)
                              : records_.ForEach(kind, timeout, show);
  }

  Status ImportParts(const std::vector<quern::internal::HistoryPart>& parts,
                     Duration timeout) override {
    return Of(global_)->ImportParts(parts, timeout);
  }

  void Claim(const GrainId& id, const Epoch& epoch, Duration timeout,
             std::function<void(StatusOr<ClaimedState>)> done) override {
    global_.Claim(id, epoch, timeout, [this, id, done](StatusOr<ClaimedState> state) {
      if (!state.ok()) return done(state.status());
      HomeRecord record = HomeRecord::Decode(state->exists, std::move(state->snapshot));
      if (!record.version.has_value() || !datacenters_.empty()) {
        return done(std::move(record).Granted(state->claim, state->keeps_rows));
      }
      done(absl::FailedPreconditionError(
          "change the state of " + id.ToString() +
          ": the grain is mirrored, and would continue with its working copy: give the "
          "GlobalStateCatalog the catalogs of the datacenters"));
    });
  }

  // An export of a datacenter's own store also has working copies, and former states that are out of
  // date. Neither is imported.
  void Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
            Saved done) override {
    if (claim.id == cluster::internal::RestoreNoteId())
      return global_.Save(claim, std::move(snapshot), timeout, std::move(done));
    HomeRecord record = HomeRecord::Decode(/*exists=*/true, std::move(snapshot));
    if (record.moved || claim.id.kind.starts_with(kMirrorKind)) return done(claim);
    record.version.reset();
    Write(claim, std::move(record), timeout, std::move(done));
  }

  void Clear(const StateClaim& claim, Duration timeout, Saved done) override {
    if (claim.id == cluster::internal::RestoreNoteId())
      return global_.Clear(claim, timeout, std::move(done));
    HomeRecord cleared{.content = HomeRecord::Content::kCleared};
    if (KeepsHistory().ok()) cleared.snapshot.delete_events_to = quern::internal::kEventNumberMax;
    Write(claim, std::move(cleared), timeout, std::move(done));
  }

  uint64_t refused_writes() const override { return global_.refused_writes(); }
  quern::internal::RowStore* row_store() override { return global_.row_store(); }

 private:
  void Write(const StateClaim& claim, HomeRecord record, Duration timeout, Saved done) {
    std::make_shared<Replacement>(global_, datacenters_, claim, std::move(record), timeout,
                                  std::move(done))
        ->Next();
  }

  StateCatalog& records_;
  StateStore& global_;
  const std::vector<StateCatalog*> datacenters_;
};

GlobalStateCatalog::GlobalStateCatalog(cluster::ControlPlane& global, Executor& executor,
                                       const cluster::ControlPlaneStateStoreOptions& options,
                                       std::vector<StateCatalog*> datacenters)
    : own_records_(std::make_unique<cluster::ControlPlaneStateCatalog>(global, executor, options)),
      records_(*own_records_),
      store_(std::make_unique<Store>(records_, std::move(datacenters))) {}

GlobalStateCatalog::GlobalStateCatalog(StateCatalog& global, std::vector<StateCatalog*> datacenters)
    : records_(global), store_(std::make_unique<Store>(records_, std::move(datacenters))) {}

GlobalStateCatalog::~GlobalStateCatalog() = default;

StateStore& GlobalStateCatalog::store() { return *store_; }

void GlobalStateCatalog::Find(const GrainId& id, Duration timeout,
                              std::function<void(StatusOr<StoredState>)> done) {
  records_.Find(id, timeout, [done = std::move(done)](StatusOr<StoredState> stored) {
    stored.ok() ? done(Shown(*std::move(stored))) : done(stored.status());
  });
}

Status GlobalStateCatalog::ForEach(std::string_view kind, Duration timeout, const Visitor& visit) {
  return records_.ForEach(kind, timeout, [&](const StoredState& stored) {
    const StoredState state = Shown(stored);
    return state.exists ? visit(state) : absl::OkStatus();
  });
}

Status GlobalStateCatalog::OnRestored(Duration timeout) {
  auto* const target = dynamic_cast<quern::internal::RestoreTarget*>(&records_);
  return target == nullptr ? absl::OkStatus() : target->OnRestored(timeout);
}

StatusOr<std::string> GlobalStateCatalog::ReadLossInCensus(Duration timeout) {
  auto* const target = dynamic_cast<quern::internal::RestoreTarget*>(&records_);
  if (target == nullptr) return std::string();
  return target->ReadLossInCensus(timeout);
}

}  // namespace quern::datacenter

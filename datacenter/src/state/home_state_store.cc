#include "quern/datacenter/home_state_store.h"

#include <atomic>
#include <optional>
#include <utility>

#include "quern/cluster/internal/store_guards.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/encoded_target.h"
#include "quern/runtime/internal/history_tables.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/system.h"
#include "state/copy_eraser.h"
#include "state/former_wake_ups.h"
#include "state/home_claim.h"
#include "state/home_rows.h"
#include "state/mirror.h"
#include "state/mirror_metrics.h"
#include "state/reconciliation.h"

namespace quern::datacenter {
namespace {

using Claimed = std::function<void(StatusOr<ClaimedState>)>;
using Saved = std::function<void(StatusOr<StateClaim>)>;
using SavedAll = std::function<void(StatusOr<std::vector<StateClaim>>)>;

Status MovedAway(const GrainId& id) {
  return absl::FailedPreconditionError(
      "claim " + id.ToString() +
      ": the grain was global, and its state is in the global control plane: make the kind global "
      "again (with a home rule that needs GrainScope::kGlobal), or stop the nodes and call "
      "CopyStates(global, own, {.kind = \"" +
      id.kind + "\", .replace = true}) (docs/use/state-stores.md)");
}

}  // namespace

class HomeStateStore::Impl final : public HistoryStore {
 public:
  Impl(Executor& executor, HomeStateStoreOptions options) : options_(std::move(options)) {
    QUERN_CHECK(options_.own != nullptr);
    if (options_.global == nullptr && options_.global_store == nullptr) return;
    QUERN_CHECK(options_.own_plane != nullptr || options_.list_own != nullptr);
    context_.emplace(executor, options_);
    mirror_.emplace(*context_);
    rows_.emplace(*context_);
    former_wake_ups_.emplace(*context_);
  }
  ~Impl() override {
    if (metrics_ != nullptr) metrics_->Set(nullptr);
    if (context_.has_value()) context_->executor->Stop();
  }

  void Attach(System& system) {
    system_ = &system;
    if (context_.has_value()) context_->health = GlobalPlaneHealth::Of(system);
    metrics_ = MirrorMetrics::Of(system);
    metrics_->Set([this] { return stats(); });
    if (!context_.has_value()) return;
    context_->own_guard = system.Service<cluster::internal::StoreGuards>().Own();
    system.Service<quern::internal::OwedWakeUpsSlot>().Set(context_->owed_wake_ups);
    // The System may outlive this object, whose executor then drops the request.
    system.Service<quern::internal::StateCopies>().Set(
        [this, &system, executor = context_->executor](const CopyEraser::Request& request,
                                                       const std::function<void(Status)>& done) {
          const auto& stores = system.Service<cluster::internal::StoredGrains>().stores();
          executor->Post([this, request, stores, done] {
            CopyEraser(*context_, mirror_->queue(), request, stores)
                .Start(IsMirrored(request.id.kind), done);
          });
        });
  }

  void Claim(const GrainId& id, const Epoch& epoch, Duration timeout, Claimed done);
  void Write(const StateClaim& claim, HomeRecord record, Duration timeout, Saved done);
  StatusOr<std::string> CommitScopeOf(const StateClaim& claim);
  void WriteAll(std::vector<StateWrite> writes, Duration timeout, SavedAll done);

  // Runs `work` on the executor. Without a global control plane there is nothing to copy.
  void WithQueue(Done done, std::function<void(StateContext&, MirrorQueue&, Done)> work) {
    if (!context_.has_value()) return done(absl::OkStatus());
    context_->executor->Post([this, done = std::move(done), work = std::move(work)] {
      work(*context_, mirror_->queue(), done);
    });
  }

  bool IsOwn(const Epoch& epoch) const { return epoch.home_term == 0 || !context_.has_value(); }
  const HomeStateStoreOptions& options() const { return options_; }
  StateStore& own() const { return *options_.own; }
  uint64_t refused_globally() const { return context_ ? context_->global.refused_writes() : 0; }
  MirrorStats stats() const { return mirror_ ? mirror_->queue().stats() : MirrorStats(); }
  quern::internal::RowStore* rows() {
    if (!rows_.has_value()) return own().row_store();
    return rows_->has_store() ? &*rows_ : nullptr;
  }

  Status Admits(const GrainPlacement& placement) const override;
  void ReadEvents(const StateClaim& claim, EventRange range, Duration timeout,
                  std::function<void(StatusOr<std::vector<StoredEvent>>)> done) override {
    StateStore& store = IsOwn(claim.epoch) ? own() : context_->global;
    if (store.history() == nullptr) return done(AdmittedBy(store, {}));
    store.history()->ReadEvents(claim, range, timeout, std::move(done));
  }
  std::vector<quern::internal::HistoryTables*> Tables() override;

 private:
  Status AdmittedBy(StateStore& store, const GrainPlacement& placement) const;
  bool IsMirrored(std::string_view kind) const;
  bool KeepsJson(std::string_view kind) const;
  void WriteChecked(const StateClaim& claim, HomeRecord record, Duration timeout, Saved done);
  void ClaimOwn(const GrainId& id, const Epoch& epoch, Duration timeout, Claimed done);
  void ComeBack(const ClaimedState& state, Time deadline, const Claimed& done);
  void GrantUnlessLost(const ClaimedState& state, Time deadline, const Claimed& done) const;

  const HomeStateStoreOptions options_;
  std::atomic<System*> system_{nullptr};
  std::shared_ptr<MirrorMetrics> metrics_;  // shared with the System, which may end before or after
  std::optional<StateContext> context_;
  std::optional<Mirror> mirror_;
  std::optional<HomeRows> rows_;
  std::optional<FormerWakeUps> former_wake_ups_;
};

Status HomeStateStore::Impl::AdmittedBy(StateStore& store, const GrainPlacement& placement) const {
  if (store.history() != nullptr) return store.history()->Admits(placement);
  return absl::FailedPreconditionError(
      &store == &own()
          ? "the store of the datacenter keeps only states: set state_store "
            "(QUERN_STATE_STORE) to a PostgreSQL database"
          : "the global store keeps only states: set global_state_store "
            "(QUERN_GLOBAL_STATE_STORE) to a PostgreSQL database, or placement.scope to "
            "kDatacenter");
}

Status HomeStateStore::Impl::Admits(const GrainPlacement& placement) const {
  if (!context_.has_value() || placement.scope == GrainScope::kDatacenter) {
    return AdmittedBy(own(), placement);
  }
  if (placement.home_state == HomeState::kMirrored) {
    return absl::FailedPreconditionError(
        "a mirror copies only states: set placement.home_state to kGlobalStore");
  }
  // With kAutomatic the home rule decides for each grain, so it may use either store.
  Status admitted =
      placement.scope == GrainScope::kGlobal ? Status() : AdmittedBy(own(), placement);
  admitted.Update(AdmittedBy(context_->global, placement));
  return admitted;
}

std::vector<quern::internal::HistoryTables*> HomeStateStore::Impl::Tables() {
  std::vector<quern::internal::HistoryTables*> all;
  for (StateStore* store : {&own(), context_.has_value() ? &context_->global : nullptr}) {
    if (store == nullptr || store->history() == nullptr) continue;
    for (auto* tables : store->history()->Tables()) all.push_back(tables);
  }
  return all;
}

bool HomeStateStore::Impl::IsMirrored(std::string_view kind) const {
  if (options_.home_state) return options_.home_state(kind) == HomeState::kMirrored;
  const System* const system = system_;
  const GrainPlacement* const placement =
      system == nullptr ? nullptr : quern::internal::PlacementOf(*system, kind);
  return placement != nullptr && placement->home_state == HomeState::kMirrored;
}

bool HomeStateStore::Impl::KeepsJson(std::string_view kind) const {
  System* const system = system_;
  const GrainOptions* const hosted =
      system == nullptr ? nullptr : quern::internal::EncodedTarget::OptionsOfKind(*system, kind);
  return hosted != nullptr && hosted->keep_json;
}

void HomeStateStore::Impl::Claim(const GrainId& id, const Epoch& epoch, Duration timeout,
                                 Claimed done) {
  if (!context_.has_value()) return own().Claim(id, WithoutTerm(epoch), timeout, std::move(done));
  if (epoch.home_term == 0) return ClaimOwn(id, epoch, timeout, std::move(done));
  auto granted = [this, done = std::move(done)](StatusOr<ClaimedState> state) {
    if (state.ok()) former_wake_ups_->OnClaimed(*state);
    done(std::move(state));
  };
  const auto claim =
      std::make_shared<HomeClaim>(*context_, *mirror_,
                                  HomeClaim::Request{id, epoch, TimeAfter(context_->Now(), timeout),
                                                     std::move(granted), KeepsJson(id.kind)});
  context_->executor->Post([claim, mirrored = IsMirrored(id.kind)] {
    mirrored ? claim->StartMirrored() : claim->StartGlobal();
  });
}

// Only a grain that has been global depends on the executor and the global control plane.
void HomeStateStore::Impl::ClaimOwn(const GrainId& id, const Epoch& epoch, Duration timeout,
                                    Claimed done) {
  own().Claim(id, epoch, timeout,
              [this, executor = context_->executor, deadline = TimeAfter(context_->Now(), timeout),
               reads_rows = own().row_store() != nullptr,
               done = std::move(done)](StatusOr<ClaimedState> state) {
                if (state.ok() && !reads_rows) state->keeps_rows = false;
                if (!state.ok() || !HasMoved(state->snapshot)) return done(std::move(state));
                executor->Post([this, state, deadline, done] { ComeBack(*state, deadline, done); });
              });
}

// The grain continues here only if the global record has no state that it would miss.
void HomeStateStore::Impl::ComeBack(const ClaimedState& state, Time deadline, const Claimed& done) {
  const auto read = [this, state, deadline, done](const StatusOr<StoredState>& stored) {
    if (!stored.ok()) {
      return done(WithReason(
          absl::UnavailableError("claim " + state.claim.id.ToString() +
                                 ": the grain was global, and its record there cannot be read: " +
                                 std::string(stored.status().message())),
          Reason::kStorageUnavailable));
    }
    const HomeRecord global = HomeRecord::Decode(stored->exists, stored->snapshot);
    const bool is_erased = quern::internal::HasOnlyErasure(global.snapshot);
    switch (is_erased ? HomeRecord::Content::kCleared : global.content) {
      case HomeRecord::Content::kState:
        return done(MovedAway(state.claim.id));
      case HomeRecord::Content::kCleared:
        // Only a save without rows is certain to delete those of the former state.
        return done(HomeRecord().Granted(
            state.claim, state.keeps_rows && !quern::internal::HasRows(state.snapshot)));
      case HomeRecord::Content::kNeverSaved:
        return GrantUnlessLost(state, deadline, done);
    }
  };
  context_->FindGlobal(state.claim.id, deadline - context_->Now(),
                       context_->executor->Wrap<StatusOr<StoredState>>(read));
}

// The state in the own store is outdated if the global control plane has lost a later one.
void HomeStateStore::Impl::GrantUnlessLost(const ClaimedState& state, Time deadline,
                                           const Claimed& done) const {
  const auto grant = [state, done](const Status& verdict) {
    if (!verdict.ok()) return done(verdict);
    done(HomeRecord::Decode(state.exists, state.snapshot).Granted(state.claim, state.keeps_rows));
  };
  if (options_.global_guard == nullptr) return grant(absl::OkStatus());
  options_.global_guard->Verify(deadline - context_->Now(), grant);
}

void HomeStateStore::Impl::Write(const StateClaim& claim, HomeRecord record, Duration timeout,
                                 Saved done) {
  if (Status valid = CheckMarks(claim.id, record.snapshot); !valid.ok()) return done(valid);
  if (quern::internal::HasHistory(record.snapshot) &&
      (IsMirrored(claim.id.kind) || context_->global.history() == nullptr)) {
    return done(absl::FailedPreconditionError(
        "save " + claim.id.ToString() +
        ": it is mirrored, or the global store keeps no events and JSON"));
  }
  if ((record.snapshot.rows.has_value() || record.snapshot.wake_at.has_value()) &&
      (context_->global.row_store() == nullptr || IsMirrored(claim.id.kind))) {
    return done(absl::FailedPreconditionError(
        "save " + claim.id.ToString() +
        ": it is mirrored, or the global store keeps no rows and wake-ups"));
  }
  if (!former_wake_ups_->IsNoted(claim.id))
    return WriteChecked(claim, std::move(record), timeout, std::move(done));
  // Most of the time is left for the write, which does not depend on the own store.
  former_wake_ups_->Delete(
      claim, timeout / 4,
      [this, claim, record = std::make_shared<HomeRecord>(std::move(record)),
       deadline = TimeAfter(context_->Now(), timeout), done = std::move(done)] {
        WriteChecked(claim, std::move(*record), deadline - context_->Now(), done);
      });
}

void HomeStateStore::Impl::WriteChecked(const StateClaim& claim, HomeRecord record,
                                        Duration timeout, Saved done) {
  if (!IsMirrored(claim.id.kind)) {
    return context_->global.Save(claim, std::move(record).Encode(), timeout, std::move(done));
  }
  // A closure may be copied, and the state should not be.
  context_->executor->Post(
      [this, claim, record = std::make_shared<HomeRecord>(std::move(record)),
       deadline = TimeAfter(context_->Now(), timeout),
       done = std::move(done)] { mirror_->Save(claim, std::move(*record), deadline, done); });
}

StatusOr<std::string> HomeStateStore::Impl::CommitScopeOf(const StateClaim& claim) {
  const bool is_own = IsOwn(claim.epoch);
  if (!is_own && IsMirrored(claim.id.kind))
    return absl::FailedPreconditionError("its kind is mirrored");
  StatusOr<std::string> scope = (is_own ? own() : context_->global).CommitScopeOf(claim);
  if (!scope.ok()) return scope;
  if (is_own) return *scope + " of the datacenter " + options_.datacenter;
  return *scope +
         (options_.region.empty() ? " of all datacenters" : " of the region " + options_.region);
}

// A former wake-up stays until the grain's next plain save. It only wakes the grain in vain.
void HomeStateStore::Impl::WriteAll(std::vector<StateWrite> writes, Duration timeout,
                                    SavedAll done) {
  if (writes.empty() || IsOwn(writes.front().claim.epoch))
    return own().SaveAll(std::move(writes), timeout, std::move(done));
  for (auto& [claim, snapshot] : writes) {
    if (Status valid = CheckMarks(claim.id, snapshot); !valid.ok()) return done(valid);
    snapshot = HomeRecord{.content = HomeRecord::Content::kState, .snapshot = std::move(snapshot)}
                   .Encode();
  }
  context_->global.SaveAll(std::move(writes), timeout, std::move(done));
}

// ---- HomeStateStore

HomeStateStore::HomeStateStore(Executor& executor, HomeStateStoreOptions options)
    : impl_(std::make_unique<Impl>(executor, std::move(options))) {}

HomeStateStore::~HomeStateStore() = default;

void HomeStateStore::Attach(System& system) { impl_->Attach(system); }

void HomeStateStore::Claim(const GrainId& id, const Epoch& epoch, Duration timeout, Claimed done) {
  impl_->Claim(id, epoch, timeout, std::move(done));
}

void HomeStateStore::Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
                          Saved done) {
  if (impl_->IsOwn(claim.epoch)) {
    return impl_->own().Save(claim, std::move(snapshot), timeout, std::move(done));
  }
  impl_->Write(claim, {.content = HomeRecord::Content::kState, .snapshot = std::move(snapshot)},
               timeout, std::move(done));
}

void HomeStateStore::Clear(const StateClaim& claim, Duration timeout, Saved done) {
  if (impl_->IsOwn(claim.epoch)) return impl_->own().Clear(claim, timeout, std::move(done));
  impl_->Write(claim, {.content = HomeRecord::Content::kCleared}, timeout, std::move(done));
}

StatusOr<std::string> HomeStateStore::CommitScopeOf(const StateClaim& claim) {
  return impl_->CommitScopeOf(claim);
}

void HomeStateStore::SaveAll(std::vector<StateWrite> writes, Duration timeout, SavedAll done) {
  impl_->WriteAll(std::move(writes), timeout, std::move(done));
}

void HomeStateStore::BeginRun(Duration timeout, std::function<void(StatusOr<uint64_t>)> done) {
  impl_->own().BeginRun(timeout, std::move(done));
}

void HomeStateStore::Retire(const StateClaim& claim) {
  if (impl_->IsOwn(claim.epoch)) impl_->own().Retire(claim);
}

uint64_t HomeStateStore::refused_writes() const {
  return impl_->own().refused_writes() + impl_->refused_globally();
}

bool HomeStateStore::seen_by_other_processes() const {
  return impl_->own().seen_by_other_processes();
}

HistoryStore* HomeStateStore::history() { return impl_.get(); }

quern::internal::RowStore* HomeStateStore::row_store() { return impl_->rows(); }

void HomeStateStore::Flush(uint64_t term, Done done) {
  impl_->WithQueue(std::move(done), [term](StateContext&, MirrorQueue& queue, Done flushed) {
    queue.Flush(term, std::move(flushed));
  });
}

void HomeStateStore::FlushAll(Done done) {
  impl_->WithQueue(std::move(done), [](StateContext&, MirrorQueue& queue, Done flushed) {
    queue.Flush(std::nullopt, std::move(flushed));
  });
}

void HomeStateStore::Reconcile(uint64_t term, Done done) {
  impl_->WithQueue(std::move(done), [term](StateContext& context, MirrorQueue& queue, Done copied) {
    std::make_shared<Reconciliation>(context, queue, term, std::move(copied))->Start();
  });
}

void HomeStateStore::NoteClaimCreated(uint64_t revision) {
  const HomeStateStoreOptions& options = impl_->options();
  // The store of a region has no claims.
  if (options.global_guard != nullptr && options.region.empty())
    options.global_guard->NoteCreated(revision);
}

MirrorStats HomeStateStore::mirror_stats() const { return impl_->stats(); }

}  // namespace quern::datacenter

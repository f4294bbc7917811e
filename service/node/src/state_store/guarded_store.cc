#include "state_store/guarded_store.h"

#include <algorithm>
#include <string>
#include <utility>

#include "quern/cluster/internal/store_loss_texts.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/state_row.h"
#include "quern/runtime/state_catalog.h"

namespace quern::internal {
namespace {

// Returns OK unless the guard has found a loss.
Status RefusalBy(const SeparateGuard& guard) {
  return guard.finding() == cluster::StoreGuard::Finding::kLost ? guard.LastVerdict() : Status();
}

class GuardedStore : public StateStore {
 public:
  using Claimed = std::function<void(StatusOr<ClaimedState>)>;
  using Saved = std::function<void(StatusOr<StateClaim>)>;
  using SavedAll = std::function<void(StatusOr<std::vector<StateClaim>>)>;

  GuardedStore(StateStore& store, std::shared_ptr<SeparateGuard> guard)
      : store_(store), guard_(std::move(guard)) {}

  void Claim(const GrainId& id, const Epoch& epoch, Duration timeout, Claimed done) override {
    if (id.kind == kStoreKind) return store_.Claim(id, epoch, timeout, std::move(done));
    if (MayWrite(id).ok()) return ClaimAndVerify(id, epoch, timeout, std::move(done));
    // An audit also notices that another node has accepted the loss.
    const Time deadline = TimeAfter(SystemClock().Now(), timeout);
    guard_->Verify(timeout, [this, id, epoch, deadline, done](const Status& verdict) {
      if (!verdict.ok()) return done(Refusal("claim", id, verdict));
      ClaimAndVerify(id, epoch, Until(deadline), done);
    });
  }
  void Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
            Saved done) override {
    if (Status lost = MayWrite(claim.id); !lost.ok()) return done(Refusal("save", claim.id, lost));
    if (FirstSaves* const first = guard_->first_saves())
      done = first->Confirming(claim.id, timeout, std::move(done));
    store_.Save(claim, std::move(snapshot), timeout,
                Noted(claim, /*clears=*/false, std::move(done)));
  }
  void Clear(const StateClaim& claim, Duration timeout, Saved done) override {
    if (Status lost = MayWrite(claim.id); !lost.ok()) return done(Refusal("clear", claim.id, lost));
    if (FirstSaves* const first = guard_->first_saves()) first->Note(claim.id, /*is_empty=*/true);
    if (LastSave* const last = guard_->last_save()) last->NoteClearing(claim.id);
    store_.Clear(claim, timeout, Noted(claim, /*clears=*/true, std::move(done)));
  }
  StatusOr<std::string> CommitScopeOf(const StateClaim& claim) override {
    return store_.CommitScopeOf(claim);
  }
  void SaveAll(std::vector<StateWrite> writes, Duration timeout, SavedAll done) override {
    if (Status lost = writes.empty() ? Status() : MayWrite(writes.front().claim.id); !lost.ok())
      return done(std::move(lost));
    if (FirstSaves* const first = guard_->first_saves())
      done = first->Confirming(writes, timeout, std::move(done));
    const uint64_t revision = writes.empty() ? 0 : writes.front().claim.revision;
    store_.SaveAll(std::move(writes), timeout,
                   [guard = guard_, revision,
                    done = std::move(done)](StatusOr<std::vector<StateClaim>> written) {
                     if (written.ok()) {
                       for (const StateClaim& claim : *written) guard->audit().NoteWrite(claim);
                       if (LastSave* const last = written->empty() ? nullptr : guard->last_save())
                         last->NoteWrite(written->back(), /*is_cleared=*/false);
                       guard->NoteWrite(cluster::CasOutcome::kApplied, /*creates=*/false);
                     } else if (absl::IsAborted(written.status())) {
                       guard->NoteVanished(revision);
                       written = WithLoss(written.status(), guard->health().loss);
                     }
                     done(std::move(written));
                   });
  }
  void Retire(const StateClaim& claim) override {
    guard_->audit().NoteRetirement(claim.id);
    if (FirstSaves* const first = guard_->first_saves()) first->Note(claim.id, /*is_empty=*/false);
    store_.Retire(claim);
  }

  void BeginRun(Duration timeout, std::function<void(StatusOr<uint64_t>)> done) override {
    store_.BeginRun(timeout, std::move(done));
  }
  uint64_t refused_writes() const override { return store_.refused_writes(); }
  bool seen_by_other_processes() const override { return store_.seen_by_other_processes(); }
  HistoryStore* history() override { return store_.history(); }
  RowStore* row_store() override { return store_.row_store(); }

 private:
  static Duration Until(Time deadline) {
    return std::max(deadline - SystemClock().Now(), Duration(1));
  }

  static Status Refusal(const char* verb, const GrainId& id, const Status& why) {
    return Reworded(why, verb + (" " + id.ToString()) + ": " + std::string(why.message()));
  }

  Status MayWrite(const GrainId& id) const {
    return id.kind == kStoreKind ? absl::OkStatus() : RefusalBy(*guard_);
  }

  void ClaimAndVerify(const GrainId& id, const Epoch& epoch, Duration timeout, Claimed done) const {
    done = UnlessLost(timeout, std::move(done));
    if (!guard_->audit().HasUncheckedWrite(id))
      return store_.Claim(id, epoch, timeout, std::move(done));
    const Time deadline = TimeAfter(SystemClock().Now(), timeout);
    guard_->Flush(timeout, [&store = store_, id, epoch, deadline, done](const Status& checked) {
      checked.ok() ? store.Claim(id, epoch, Until(deadline), done) : done(checked);
    });
  }

  // A state that exists may be an old one, so it needs the audit as a missing one does.
  Claimed UnlessLost(Duration timeout, Claimed done) const {
    return [guard = guard_, began = SystemClock().Now(), timeout,
            done = std::move(done)](StatusOr<ClaimedState> state) {
      if (FirstSaves* const first = state.ok() ? guard->first_saves() : nullptr)
        first->Note(state->claim.id, !state->exists);
      if (!state.ok() || guard->Vouches(began)) return done(std::move(state));
      guard->Verify(Until(TimeAfter(began, timeout)), [state, done](const Status& verdict) {
        verdict.ok() ? done(state) : done(Refusal("claim", state->claim.id, verdict));
      });
    };
  }

  // A store cannot tell a record that has gone back from one that a newer owner has.
  Saved Noted(const StateClaim& claim, bool clears, Saved done) const {
    return [guard = guard_, revision = claim.revision, clears,
            done = std::move(done)](StatusOr<StateClaim> written) {
      if (written.ok()) {
        guard->audit().NoteWrite(*written);
        if (LastSave* const last = guard->last_save()) last->NoteWrite(*written, clears);
        guard->NoteWrite(cluster::CasOutcome::kApplied, /*creates=*/false);
      } else if (absl::IsAborted(written.status())) {
        guard->NoteVanished(revision);
        written = WithLoss(written.status(), guard->health().loss);
      }
      done(std::move(written));
    };
  }

  static Status WithLoss(const Status& refusal, const std::string& loss) {
    if (loss.empty()) return refusal;
    return Reworded(refusal, std::string(refusal.message()) + "; " +
                                 std::string(cluster::internal::LossRefusal(loss).message()));
  }

  StateStore& store_;
  const std::shared_ptr<SeparateGuard> guard_;
};

class GuardedCatalog final : public GuardedStore, public StateCatalog {
 public:
  GuardedCatalog(StateStore& states, StateCatalog& catalog,
                 const std::shared_ptr<SeparateGuard>& guard)
      : GuardedStore(states, guard), catalog_(catalog), guard_(guard) {}

  StateStore& store() override { return *this; }
  void Find(const GrainId& id, Duration timeout,
            std::function<void(StatusOr<StoredState>)> done) override {
    if (id.kind == kStoreKind) return catalog_.Find(id, timeout, std::move(done));
    catalog_.Find(id, timeout,
                  [guard = guard_, done = std::move(done)](StatusOr<StoredState> found) {
                    const Status lost = RefusalBy(*guard);
                    lost.ok() ? done(std::move(found)) : done(lost);
                  });
  }
  Status ForEach(std::string_view kind, Duration timeout, const Visitor& visit) override {
    Status status = RefusalBy(*guard_);
    if (status.ok()) status = catalog_.ForEach(kind, timeout, visit);
    return status.ok() ? RefusalBy(*guard_) : status;
  }

 private:
  StateCatalog& catalog_;
  const std::shared_ptr<SeparateGuard> guard_;
};

}  // namespace

std::unique_ptr<StateStore> GuardStore(StateStore& store, std::shared_ptr<SeparateGuard> guard) {
  if (auto* const catalog = dynamic_cast<StateCatalog*>(&store)) {
    return std::make_unique<GuardedCatalog>(store, *catalog, guard);
  }
  return std::make_unique<GuardedStore>(store, std::move(guard));
}

}  // namespace quern::internal

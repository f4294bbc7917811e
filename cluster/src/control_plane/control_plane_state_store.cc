#include "quern/cluster/control_plane_state_store.h"

#include <algorithm>
#include <utility>

#include "joint_save.h"
#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/internal/full_store.h"
#include "quern/cluster/keys.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/internal/cause.h"
#include "state_operation.h"

namespace quern::cluster {
namespace {

using Finding = StoreGuard::Finding;

// Returns what the guard has found, as far as it concerns this store.
Finding FindingFor(const ControlPlaneStateStoreOptions& options) {
  const bool asks = options.guard != nullptr && !options.replaces_lost_records;
  return asks ? options.guard->finding() : Finding::kIntact;
}

// Returns true if a record that exists may be claimed without an audit.
bool IsTrusted(const ControlPlaneStateStoreOptions& options) {
  if (options.guard == nullptr || options.replaces_lost_records) return true;
  return options.guard->finding() == Finding::kIntact && !options.guard->AwaitsWitnesses();
}

// Claims the state for an epoch: reads the record and rewrites it under that epoch until that
// succeeds. All attempts use the same nonce, so the claim is ours whichever of them is applied.
//
// Tells activate grains at any rate, however slow the store is. Only `claims_max` claims run at
// once. The others wait for their turn, and keep enough of their time for the requests themselves.
class ClaimOperation : public StateOperation {
 public:
  ClaimOperation(std::shared_ptr<Core> core, const GrainId& id, const Epoch& epoch,
                 Duration timeout, std::function<void(StatusOr<ClaimedState>)> done)
      : StateOperation(std::move(core), "claim", id, epoch, timeout), done_(std::move(done)) {}

  void Start() {
    const auto self = std::static_pointer_cast<ClaimOperation>(shared_from_this());
    core_->claims.Enter([weak = std::weak_ptr(self)] {
      const auto waiting = weak.lock();
      return waiting != nullptr && waiting->TakeTurn();
    });
    if (turn_ != Turn::kWaiting) return;
    const Duration wait = Left() - std::min(Left() / 2, kStoreAttemptMax);
    core_->executor.PostAfter(wait, [self] { self->GiveUpTurn(); });
  }

 private:
  enum class Turn : uint8_t { kWaiting, kRunning, kOver };

  // Returns true if the claim has begun.
  bool TakeTurn() {
    Turn waiting = Turn::kWaiting;
    if (!turn_.compare_exchange_strong(waiting, Turn::kRunning)) return false;
    const Status may_begin = MayBegin();
    if (may_begin.ok()) {
      ReadIfIntact();
      return true;
    }
    turn_ = Turn::kOver;
    Fail(may_begin);
    return false;
  }

  // An audit also notices that another node has accepted the loss.
  void ReadIfIntact() {
    if (IsTrusted(core_->options)) return Read();
    AskGuard(Left(), [this](const Status& verdict) { verdict.ok() ? Read() : Refuse(verdict); });
  }

  void Refuse(const Status& verdict) {
    Fail(quern::internal::Reworded(verdict, Tried() + ": " + std::string(verdict.message())));
  }

  Status MayBegin() const {
    // Checked first, because the plane may be gone once the store is closed.
    if (core_->closed) return Closed();
    // A claim that is out of time would end within Read(), and begin the next one from there.
    if (Left() <= Duration::zero()) return OutOfTime();
    if (!core_->plane.store_recreated()) return absl::OkStatus();
    return absl::FailedPreconditionError(
        Tried() +
        ": claims are frozen, for the store has lost acknowledged writes: if the cluster does not "
        "recover by itself, stop every node, then start them again");
  }

  void GiveUpTurn() {
    Turn waiting = Turn::kWaiting;
    if (!turn_.compare_exchange_strong(waiting, Turn::kOver)) return;
    last_error_ = "earlier claims of this process still wait for the store";
    Fail(core_->closed ? Closed() : OutOfTime());
  }

  void OnRead(GrainStateRecord record) override {
    if (record.revision() != 0 && record.nonce() == nonce_) return Granted(record);
    if (epoch_ < record.epoch()) return Fail(Refused(record.epoch()));
    // The store may have been rebuilt since the claim began. This epoch would block all lower ones there.
    if (Status may_write = MayBegin(); !may_write.ok()) return Fail(std::move(may_write));
    if (refused_ && record.revision() == tried_at_) {  // the read is older than the refusal
      refused_ = tried_at_ != 0;                       // or the record was retired since
      return Later([this] { Read(); });
    }
    if (record.exists() && IsTrusted(core_->options)) return OfferClaim(record);
    // A store that loses a grain's first save may show the empty record of the claim before it.
    AskGuard(Left(), [this, record](const Status& verdict) { OnVerdict(record, verdict); });
  }

  void OnVerdict(const GrainStateRecord& record, const Status& verdict) {
    const bool replaces = absl::IsDataLoss(verdict) && core_->options.replaces_lost_records;
    if (!verdict.ok() && !replaces) return Refuse(verdict);
    if (Status may_write = MayBegin(); !may_write.ok()) return Fail(std::move(may_write));
    OfferClaim(record);
  }

  void OfferClaim(const GrainStateRecord& record) {
    tried_at_ = record.revision();
    refused_ = false;
    offered_ = record.Claimed();
    Offer(offered_, tried_at_);
  }

  void OnOffered(const CasResult& result) override {
    if (result.outcome == CasOutcome::kApplied) {
      offered_.set_revision(result.revision);
      return Granted(offered_);
    }
    // Retries would outlast the callers of the grain, which would then never learn the cause.
    if (IsStoreFull(result)) {
      return Fail(WithReason(absl::UnavailableError(Tried() + ": " + result.detail),
                             Reason::kStorageUnavailable));
    }
    if (result.outcome == CasOutcome::kUnsent) return Later([this] { Read(); });
    Read();
  }

  void Granted(const GrainStateRecord& record) {
    core_->Remember(id_, record);
    ClaimedState state{{id_, epoch_, record.revision()}, record.exists(), record.snapshot()};
    if (IsTrusted(core_->options)) return End(std::move(state));
    AskGuard(Left(),
             [this, state](const Status& verdict) { verdict.ok() ? End(state) : Refuse(verdict); });
  }

  void Fail(Status status) override {
    if (!absl::IsInvalidArgument(status) || !offered_.exists()) return End(std::move(status));
    End(absl::InvalidArgumentError(std::string(status.message()) +
                                   "; an activation rewrites the stored state, so restore the "
                                   "limit under which it was saved"));
  }

  void End(StatusOr<ClaimedState> result) {
    done_(std::move(result));
    if (turn_.exchange(Turn::kOver) == Turn::kRunning) core_->claims.Leave();
  }

  const std::function<void(StatusOr<ClaimedState>)> done_;
  std::atomic<Turn> turn_{Turn::kWaiting};
  uint64_t tried_at_ = 0;
  GrainStateRecord offered_;
};

// Saves or clears the state with one compare-and-set at the claim's revision. If it is refused, the
// operation ends. If the answer is lost, the same write is repeated at the same revision, where it
// can succeed only once. If the store has lost the record, it is written again.
class WriteOperation : public StateOperation {
 public:
  WriteOperation(std::shared_ptr<Core> core, const StateClaim& claim,
                 std::optional<StateSnapshot> snapshot, Duration timeout,
                 std::function<void(StatusOr<StateClaim>)> done)
      : StateOperation(std::move(core), snapshot ? "save" : "clear", claim.id, claim.epoch,
                       timeout),
        claimed_(claim.revision),
        expected_(claim.revision),
        snapshot_(std::move(snapshot)),
        done_(std::move(done)) {}

  // An audit also notices that another node has accepted the loss.
  void Start() {
    if (FindingFor(core_->options) == Finding::kIntact) return Begin();
    const auto judged = [this](const Status& verdict) {
      if (verdict.ok()) return Begin();
      Fail(quern::internal::Reworded(verdict, Tried() + ": " + std::string(verdict.message())));
    };
    AskGuard(Left(), judged, &StoreGuard::VerifyForSave);
  }

 private:
  void Begin() {
    if (const std::string excess = snapshot_ ? core_->ExcessOf(*snapshot_) : ""; !excess.empty())
      return Fail(absl::InvalidArgumentError(Tried() + ": " + excess));
    const std::optional<GrainStateRecord> base = core_->Base(id_, expected_);
    if (base.has_value()) return OfferOver(*base);
    Read();
  }

  void OfferOver(const GrainStateRecord& base) {
    offered_ = snapshot_ ? base.Saved(*snapshot_) : base.Cleared();
    has_offer_ = true;
    Offer(offered_, expected_);
  }

  void OnRead(GrainStateRecord record) override {
    if (claimed_ == 0) return Fail(Refused(record.epoch()));
    if (record.revision() == 0) return PutBack();
    lost_ = false;
    if (WentBack(record)) return WriteAt(record.revision(), record);
    expected_ = claimed_;
    switch (record.Resolve({.expected = claimed_, .version = claimed_, .nonce = nonce_})) {
      case ResolvedWrite::kApplied:
        return Applied(record.revision());
      case ResolvedWrite::kOverwritten:
        // Our write was applied, and then another activation claimed the state. Report success; the
        // next write of this activation is refused.
        core_->Forget(id_);
        return done_(StateClaim{id_, epoch_, expected_});
      case ResolvedWrite::kNotApplied:
        return Fail(Refused(record.epoch()));
      case ResolvedWrite::kForgotten:
        if (record.created_by_its_owner() && record.epoch() != epoch_) {
          return AskCensus(claimed_, [this, stored = record.epoch()](bool is_retired) {
            Fail(is_retired ? TakenOver(stored) : BegunWithoutIt(stored));
          });
        }
        return Fail(TakenOver(record.epoch()));
      case ResolvedWrite::kStale:
        return Later([this] { Read(); });
      case ResolvedWrite::kOpen:
        return StillOpen(record);
    }
  }

  // Returns the error for a record that no longer shows what became of this write.
  Status TakenOver(const Epoch& stored) {
    if (!in_doubt_) return Refused(stored);
    return absl::DeadlineExceededError(Tried() + ": outcome unknown; stored epoch " +
                                       stored.ToString());
  }

  void StillOpen(const GrainStateRecord& record) {
    if (!has_offer_) return OfferOver(record);
    if (refused_) return Later([this] { Read(); });  // the read is older than the refusal
    Later([this] { Offer(offered_, expected_); });
  }

  // If the store has lost the record, the state is still in memory: write it again. Do not write
  // into a store that was rebuilt: epochs start again there, and a record with an old, higher epoch
  // would block all new claims. The guard counts first, because the new record would hide the loss.
  void PutBack() {
    if (core_->plane.store_recreated()) {
      return Fail(absl::DataLossError(Tried() + ": the store has lost the record"));
    }
    const auto put_back = [this](bool is_retired) {
      if (is_retired) return Fail(TakenOver(Epoch()));
      lost_ = true;
      WriteAt(0, has_offer_ ? offered_ : GrainStateRecord());
    };
    const auto judged = [this, put_back](const Status& verdict) {
      absl::IsDataLoss(verdict) ? put_back(false) : AskCensus(claimed_, put_back);
    };
    AskGuard(Left() / 2, judged, &StoreGuard::VerifyForSave);
  }

  void ReportVanished() const {
    if (core_->options.guard != nullptr) core_->options.guard->NoteVanished(claimed_);
  }

  // Returns true if the store has lost its newest writes, including the one that this claim is
  // based on. The record then holds an older state of this activation. One of a lower epoch
  // may belong to an activation that began after the loss, and must not be overwritten.
  bool WentBack(const GrainStateRecord& record) const {
    return core_->plane.store_recreated() && record.revision() < claimed_ &&
           record.epoch() == epoch_;
  }

  // Writes at once the first time. A second attempt at the same revision means that the read was
  // stale, so it waits first.
  void WriteAt(uint64_t revision, const GrainStateRecord& base) {
    const bool again = has_offer_ && expected_ == revision;
    expected_ = revision;
    if (!again) return OfferOver(base);
    Later([this] { Offer(offered_, expected_); });
  }

  // The record was created after this activation's last write, so the store must have lost that
  // write.
  Status BegunWithoutIt(const Epoch& stored) {
    core_->Forget(id_);
    ReportVanished();
    return absl::DataLossError(Tried() +
                               ": the store had lost the record, and the activation of epoch " +
                               stored.ToString() + " has begun without it");
  }

  void OnOffered(const CasResult& result) override {
    // A read without the record may be stale, so only its creation proves that it had vanished.
    if (result.outcome == CasOutcome::kApplied && expected_ == 0) ReportVanished();
    if (result.outcome == CasOutcome::kApplied) return Applied(result.revision);
    if (result.outcome != CasOutcome::kUnsent) return Read();
    Later([this] { Offer(offered_, expected_); });
  }

  Status OutOfTime() const override {
    if (!lost_) return StateOperation::OutOfTime();
    return absl::DataLossError(
        Tried() + ": the store has lost the record and does not take it again: " + last_error_);
  }

  void Applied(uint64_t revision) {
    offered_.set_revision(revision);
    core_->Remember(id_, offered_);
    if (core_->options.guard != nullptr) core_->options.guard->NoteSaved(revision);
    done_(StateClaim{id_, epoch_, revision});
  }

  void Fail(Status status) override { done_(std::move(status)); }

  const uint64_t claimed_;  // the revision of the claim
  uint64_t expected_;       // revision to write at; 0 if the record is gone
  const std::optional<StateSnapshot> snapshot_;
  const std::function<void(StatusOr<StateClaim>)> done_;
  bool has_offer_ = false;
  bool lost_ = false;  // the store has lost the record
  GrainStateRecord offered_;
};

// Counts the runs of the store, in a record with the format of a grain's state.
class RunOperation : public std::enable_shared_from_this<RunOperation> {
 public:
  using Done = std::function<void(StatusOr<uint64_t>)>;

  RunOperation(std::shared_ptr<ControlPlaneStateStore::Core> core, Duration timeout, Done done)
      : core_(std::move(core)),
        deadline_(TimeAfter(core_->options.clock->Now(), timeout)),
        done_(std::move(done)) {}

  void Start() {
    auto took = [self = shared_from_this()](StatusOr<ClaimedState> claimed) {
      self->OnClaimed(std::move(claimed));
    };
    const GrainId record(kRunsKind, "runs");
    std::make_shared<ClaimOperation>(core_, record, Epoch{.counter = 1}, Left(), std::move(took))
        ->Start();
  }

 private:
  Duration Left() const { return deadline_ - core_->options.clock->Now(); }

  void OnClaimed(StatusOr<ClaimedState> claimed) {
    if (!claimed.ok()) return done_(claimed.status());
    int64_t run = 0;
    if (claimed->exists) {
      if (Status read = Codec<int64_t>::Decode(claimed->snapshot.data, &run); !read.ok()) {
        return done_(std::move(read));
      }
    }
    ++run;
    StateSnapshot next;
    Codec<int64_t>::Encode(run, &next.data);
    next.schema_version = 1;
    auto took = [self = shared_from_this(), run](const StatusOr<StateClaim>& saved) {
      if (saved.ok()) return self->done_(static_cast<uint64_t>(run));
      // Another system started a run at the same time. Read the counter again.
      const bool lost_race = ReasonOf(saved.status()) == Reason::kStaleEpoch;
      if (lost_race && self->Left() > Duration::zero()) return self->Start();
      self->done_(saved.status());
    };
    std::make_shared<WriteOperation>(core_, claimed->claim, std::move(next), Left(),
                                     std::move(took))
        ->Start();
  }

  const std::shared_ptr<ControlPlaneStateStore::Core> core_;
  const Time deadline_;
  const Done done_;
};

}  // namespace

ControlPlaneStateStore::ControlPlaneStateStore(ControlPlane& plane, Executor& executor,
                                               ControlPlaneStateStoreOptions options)
    : core_(std::make_shared<Core>(plane, executor, std::move(options))) {}

ControlPlaneStateStore::~ControlPlaneStateStore() {
  core_->closed = true;
  core_->eraser->Stop();
}

void ControlPlaneStateStore::Claim(const GrainId& id, const Epoch& epoch, Duration timeout,
                                   std::function<void(StatusOr<ClaimedState>)> done) {
  std::make_shared<ClaimOperation>(core_, id, epoch, timeout, std::move(done))->Start();
}

void ControlPlaneStateStore::Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
                                  std::function<void(StatusOr<StateClaim>)> done) {
  std::make_shared<WriteOperation>(core_, claim, std::move(snapshot), timeout, std::move(done))
      ->Start();
}

void ControlPlaneStateStore::Clear(const StateClaim& claim, Duration timeout,
                                   std::function<void(StatusOr<StateClaim>)> done) {
  std::make_shared<WriteOperation>(core_, claim, std::nullopt, timeout, std::move(done))->Start();
}

StatusOr<std::string> ControlPlaneStateStore::CommitScopeOf(const StateClaim& /*claim*/) {
  if (Status able = core_->plane.CheckUpdateAll(); !able.ok()) return able;
  return "the control plane";
}

void ControlPlaneStateStore::SaveAll(std::vector<StateWrite> writes, Duration timeout,
                                     std::function<void(StatusOr<std::vector<StateClaim>>)> done) {
  const auto noted = [guard = core_->options.guard,
                      done = std::move(done)](StatusOr<std::vector<StateClaim>> saved) {
    if (guard != nullptr && saved.ok()) {
      for (const StateClaim& claim : *saved) guard->NoteSaved(claim.revision);
    }
    done(std::move(saved));
  };
  const auto save = std::make_shared<JointSave>(core_, std::move(writes), timeout, noted);
  if (FindingFor(core_->options) == Finding::kIntact) return save->Start();
  core_->options.guard->VerifyForSave(timeout, [save, noted](const Status& verdict) {
    verdict.ok() ? save->Start() : noted(verdict);
  });
}

void ControlPlaneStateStore::BeginRun(Duration timeout,
                                      std::function<void(StatusOr<uint64_t>)> done) {
  std::make_shared<RunOperation>(core_, timeout, std::move(done))->Start();
}

void ControlPlaneStateStore::Retire(const StateClaim& claim) {
  core_->Forget(claim.id);
  core_->eraser->Add(StateKey(core_->options.cluster, claim.id), claim.revision);
}

uint64_t ControlPlaneStateStore::refused_writes() const { return core_->refused; }

}  // namespace quern::cluster

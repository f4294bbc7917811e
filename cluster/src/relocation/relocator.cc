#include "relocation/relocator.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "quern/runtime/activation_outcome.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/found_eager_notes.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/lifecycle_events.h"
#include "quern/support/backoff.h"

namespace quern::cluster {
namespace {

constexpr Duration kActivateTimeout = std::chrono::seconds(10);
constexpr Duration kMovesCheckEvery = std::chrono::milliseconds(50);
constexpr Duration kWarnEvery = std::chrono::seconds(10);
constexpr Duration kReviveEvery = std::chrono::seconds(1);

Status NoHomeLease(const std::string& what) {
  return WithReason(absl::UnavailableError(what + ": this datacenter has no lease for its home"),
                    Reason::kDcStale);
}

}  // namespace

// Takes the requests of the runtime to the executor. It may outlive the Relocator.
class Relocator::Keeper final : public quern::internal::NameKeeper {
 public:
  explicit Keeper(Relocator& relocator)
      : relocator_(relocator),
        takes_new_(!relocator.context_.options.disable_relocation),
        reads_state_store_(relocator.catalog_.has_stores()),
        io_(relocator.context_.scoped_io) {}

  void Keep(const GrainId& id, const Epoch& epoch, bool is_new,
            std::function<void(bool)> done) override {
    if (is_new && !takes_new_) return done(false);
    io_->PostUnguarded([&to = relocator_, id, epoch, done = std::move(done)] {
      quern::internal::IsNamedKind(id.kind)
          ? to.KeepName(id, epoch, done)
          : to.heir_.WhenReady([=, &to] { to.KeepGrain(id, epoch, done); });
    });
  }
  void Release(const GrainId& id) override {
    io_->PostUnguarded([&to = relocator_, id] { to.ReleaseName(id); });
  }
  bool ReadsStateStore() const override { return reads_state_store_; }

 private:
  Relocator& relocator_;
  const bool takes_new_;
  const bool reads_state_store_;
  const std::shared_ptr<support::ScopedExecutor> io_;  // stops before the Relocator ends
};

Relocator::Relocator(NodeContext& context, System& system, GrainDirectory& directory,
                     ControlPlane& records, uint64_t store_id)
    : context_(context),
      system_(system),
      directory_(directory),
      report_(system.Service<ClusterReport>()),
      store_id_(store_id),
      records_(records, KeySpace(context.options.cluster_id, store_id), *context.io),
      lists_(records_, context.process_id, *context.options.clock,
             {.activate = [this](const GrainId& id, auto done) { Activate(id, std::move(done)); },
              .report = [this](const GrainId& id,
                               const Status& result) { Report(id, MoveCause::kLoss, result); }},
             [this] { return !context_.fence.IsUp(); }),
      catalog_({.self = context.process_id,
                .stores = system.Service<StoredKeys>().Listers(context.simulated),
                .activate = [this](const GrainId& id, auto done) { Activate(id, std::move(done)); },
                .executor = context.scoped_io,
                .logger = *context.options.logger}) {
  quern::internal::SetNameKeeper(system, std::make_shared<Keeper>(*this));
}

void Relocator::OnView(const View* before) {
  report_.OnView(before, *context_.view, context_.process_id);
  lists_.OnView(context_.view);  // also with disable_relocation: the lists are those of others
  if (before != nullptr && !context_.options.disable_relocation)
    heir_.OnView(*before, *context_.view);
  catalog_.OnView(*context_.view);
}

void Relocator::OnServingUntil(Time until) {
  serving_until_ = until;
  const Time now = context_.options.clock->Now();
  if (until == kNever) return;
  records_.After(until > now ? until - now : Duration::zero(), [this, until] {
    if (serving_until_ == until) StopNamedActors();
  });
}

void Relocator::OnPeerLease(Time latest_end) {
  directory_.SetOutage(latest_end != Time::min());
  report_.OnPeerLease(latest_end);
}

void Relocator::OnHomeArrived(const std::string& home, uint64_t term, ControlPlane& global) {
  QUERN_DCHECK(context_.io->IsCallerSerialized());
  const EagerRecords::Home tenure{context_.options.cluster_id, home, term, store_id_};
  lists_.Hold(term, EagerRecords(global, tenure, *context_.io));
}

// The lists of the former holder are in its own control plane, so the notes in the region's store stand in for them.
void Relocator::OnRegionalHomeArrived(const std::string& home, uint64_t term) {
  QUERN_DCHECK(context_.io->IsCallerSerialized());
  const EagerRecords::Home tenure{context_.options.cluster_id, home, term, store_id_,
                                  /*is_regional=*/true};
  lists_.Hold(term, EagerRecords(records_.plane(), tenure, *context_.io));
  catalog_.BeginAgain();
  if (context_.view != nullptr) catalog_.OnView(*context_.view);
}

// Without this, an actor that gets no message would outlive the lease, and hold what it holds.
void Relocator::OnHomeServingUntil(uint64_t term, Time until) {
  lists_.SetServingUntil(term, until);
  const Time now = context_.options.clock->Now();
  records_.After(until > now ? until - now : Duration::zero(), [this, term, until] {
    if (lists_.ServingUntil(term) == until) StopNamedActors(term);
  });
}

void Relocator::OnHomeGone(uint64_t term) {
  lists_.Drop(term);
  std::erase_if(names_, [term](const auto& name) { return name.second.home_term == term; });
}

void Relocator::StopNamedActors(std::optional<uint64_t> term) {
  for (const ActivationInfo& activation : context_.port.Activations()) {
    if (!quern::internal::IsNamedKind(activation.id.kind)) continue;
    if (term.has_value() && activation.epoch.home_term != *term) continue;
    const std::string what = activation.id.ToString();
    context_.port.Deactivate(activation.id, term ? NoHomeLease(what) : context_.fence.Why(what));
  }
}

void Relocator::KeepName(const GrainId& id, const Epoch& epoch,
                         const std::function<void(bool)>& done) {
  QUERN_DCHECK(context_.io->IsCallerSerialized());
  EagerList* const list = lists_.Of(epoch.home_term);
  if (list == nullptr) return;  // evicted, or its home has moved: the activation is about to end
  const uint64_t former =
      std::exchange(names_.try_emplace(id, epoch).first->second, epoch).home_term;
  list->AddNow(id, [this, id, former, moved = former != epoch.home_term, done] {
    if (moved) lists_.Remove(former, id);  // it has run here before its kind had claims
    done(true);
  });
}

void Relocator::ReleaseName(const GrainId& id) {
  const auto kept = names_.extract(id);
  if (!kept.empty()) lists_.Remove(kept.mapped().home_term, id);
}

bool Relocator::KeepsName(const GrainId& id, const Epoch& epoch) const {
  const auto kept = names_.find(id);
  return kept != names_.end() && kept->second == epoch;
}

// An activation is located only after its own node has listed it, so the name is always in a list.
void Relocator::Revive(const GrainId& id, const Epoch& epoch, MoveCause cause) {
  if (!KeepsName(id, epoch) || self() == nullptr || context_.fence.evicted()) return;
  if (!lists_.Stays(epoch.home_term)) return;  // the next holder of its home starts it
  const auto again = [=, this] {
    records_.After(kReviveEvery, [=, this] { Revive(id, epoch, cause); });
  };
  const bool has_leases = !context_.fence.IsUp() && lists_.Serves(epoch.home_term);
  if (!has_leases || (self()->departs() && !directory_.CanMove(id))) return again();
  ++handing_over_[id.kind];
  Locate(id, epoch, [=, this](const StatusOr<Location>& location) {
    --handing_over_[id.kind];
    if (!KeepsName(id, epoch)) return;  // it is active here again
    // The owner may have answered before it had learned of the end.
    if (location.ok() && location->epoch <= epoch) return Revive(id, epoch, cause);
    Report(id, cause, location.status());
    location.ok() ? ReleaseName(id) : again();
  });
}

bool Relocator::IsEager(const GrainId& id) const {
  if (quern::internal::IsNamedKind(id.kind))
    return false;  // listed by KeepName(), if it has an actor
  const GrainPlacement* const placement = quern::internal::PlacementOf(system_, id.kind);
  return placement != nullptr && placement->relocation == Relocation::kEager &&
         !context_.options.disable_relocation && !RelocationIsDisabled(*placement, id);
}

void Relocator::KeepGrain(const GrainId& id, const Epoch& epoch,
                          const std::function<void(bool)>& done) {
  EagerList* const list = IsEager(id) ? lists_.Of(epoch.home_term) : nullptr;
  if (list == nullptr) return done(false);
  WatchFailures();
  if (!list->IsReserved(id)) return list->AddNow(id, [done] { done(true); });
  // A read may be stale. But the last host of this grain has been gone since before its eviction.
  list->AddNow(id, [this, id, epoch, done] {
    using namespace quern::internal;
    const auto read = [this, id, epoch, done](bool exists) {
      if (exists) system_.Service<FoundEagerNotes>().Add(id, epoch);
      done(true);
    };
    system_.Service<StoredKeys>().Exists({DerivedKind(kEagerNotePrefix, id.kind), id.key},
                                         records_.Posted(read));
  });
}

void Relocator::OnHosted(const GrainId& id) {
  if (!IsEager(id) || self() == nullptr) return;
  WatchFailures();
  const std::optional<GrainInfo> grain = quern::internal::PeekGrain(system_.core(), id);
  if (EagerList* list = grain ? lists_.Of(grain->epoch.home_term) : nullptr) list->Add(id);
}

// The event reaches the executor before OnDeactivated(). Stateless workers have no epoch, and no such call.
void Relocator::WatchFailures() {
  if (failures_.has_value()) return;
  auto subscribed = system_.events().Subscribe<GrainDeactivated>(
      [this, io = context_.scoped_io](const GrainDeactivated& end) {
        if (end.why.ok() || end.epoch.IsZero()) return;
        io->PostUnguarded([this, id = end.id] { failed_.insert(id); });
      });
  if (subscribed.ok()) failures_ = *std::move(subscribed);
}

// A grain that is not restarted here stays in the list, from which the coordinator restores it.
void Relocator::Restart(const GrainId& id, const Epoch& epoch, int64_t failures) {
  records_.After(support::Backoff(kReviveEvery, kEagerRetryPauseMax).At(failures), [=, this] {
    const uint64_t term = epoch.home_term;
    if (self() == nullptr || self()->departs() || context_.fence.evicted()) return;
    if (!lists_.Stays(term) || !lists_.Contains(term, id)) return;
    if (context_.fence.IsUp() || !lists_.Serves(term)) return Restart(id, epoch, failures);
    Locate(id, epoch, [=, this](const StatusOr<Location>& location) {
      if (!location.ok()) Report(id, MoveCause::kLoss, location.status());
      OnLocated(id, epoch, location, failures);
    });
  });
}

void Relocator::OnLocated(const GrainId& id, const Epoch& ended, const StatusOr<Location>& location,
                          int64_t failures) {
  if (!location.ok()) {
    return Restart(id, ended, EagerRestorer::MayPass(location.status()) ? 0 : failures + 1);
  }
  if (location->epoch <= ended) return Restart(id, ended);
  if (location->is_local) return;
  const std::optional<GrainInfo> here = quern::internal::PeekGrain(system_.core(), id);
  const bool is_back = here.has_value() && location->epoch < here->epoch;
  if (!is_back) lists_.Remove(ended.home_term, id);
}

void Relocator::OnMoving(const GrainId& id) {
  moving_[id] = self()->drained ? MoveCause::kDrain : MoveCause::kJoin;
}

void Relocator::OnDeactivated(const GrainId& id, const Epoch& epoch) {
  QUERN_DCHECK(context_.io->IsCallerSerialized());
  const auto moved = moving_.extract(id);
  const bool has_failed = failed_.erase(id) > 0;
  if (context_.view == nullptr || self() == nullptr || context_.fence.evicted()) return;
  if (quern::internal::IsNamedKind(id.kind)) {
    const MoveCause otherwise = self()->departs() ? MoveCause::kLeave : MoveCause::kLoss;
    return Revive(id, epoch, moved.empty() ? otherwise : moved.mapped());
  }
  if (!lists_.Stays(epoch.home_term)) return;
  const bool moves = !moved.empty() || self()->departs();
  const bool is_eager = (moves || has_failed) && IsEager(id);
  // It may have ended before OnHosted() could list it, and its former host has unlisted it.
  if (EagerList* list = is_eager ? lists_.Of(epoch.home_term) : nullptr) list->Add(id);
  if (!moves) return is_eager ? Restart(id, epoch) : lists_.Remove(epoch.home_term, id);
  if (context_.options.disable_relocation || !directory_.CanMove(id)) {
    if (is_eager && (has_failed || !moved.empty())) Restart(id, epoch);
    return;
  }
  const MoveCause cause = moved.empty() ? MoveCause::kLeave : moved.mapped();
  is_eager ? HandOver(id, epoch, cause) : Report(id, cause, absl::OkStatus());
}

void Relocator::HandOver(const GrainId& id, const Epoch& epoch, MoveCause cause) {
  ++handing_over_[id.kind];
  Locate(id, epoch, [this, id, epoch, cause](const StatusOr<Location>& location) {
    --handing_over_[id.kind];
    Report(id, cause, location.status());
    OnLocated(id, epoch, location);
  });
}

void Relocator::Locate(const GrainId& id, const Epoch& stale, GrainDirectory::LocateDone done) {
  const Time deadline = TimeAfter(context_.options.clock->Now(), kActivateTimeout);
  NodeExtension* const extension = context_.options.extension.get();
  if (extension == nullptr || !extension->NeedsTerm(id)) {
    return directory_.Locate(id, stale, deadline, std::move(done));
  }
  extension->Locate(id, stale, deadline, records_.Posted(std::move(done)));
}

// An activation here under a former term is about to end, and nothing would start it again.
void Relocator::Activate(const GrainId& id, std::function<void(const Status&)> done) {
  Locate(id, Epoch(), [this, id, done = std::move(done)](const StatusOr<Location>& location) {
    if (!location.ok() || lists_.Stays(location->epoch.home_term) ||
        context_.view->Find(location->peer.process_id) == nullptr) {
      return done(location.status());
    }
    done(WithReason(absl::AbortedError("activate " + id.ToString() + ": its home is moving"),
                    Reason::kMoved));
  });
}

void Relocator::Report(const GrainId& id, MoveCause cause, const Status& result) {
  report_.OnMove(id, cause, WithoutOutcomeMark(result));
  const Time now = context_.options.clock->Now();
  if (result.ok() || now - kWarnEvery < warned_at_) return;
  warned_at_ = now;
  context_.options.logger->Log(LogLevel::kWarn, "an eager grain could not be activated elsewhere",
                               {{"grain", id.ToString()}, {"why", WithoutOutcomeMark(result)}});
}

// When all nodes leave at once, a grain may lose its last host on the way. It is still in the list.
size_t Relocator::HandOversWithAHost() const {
  size_t count = 0;
  for (const auto& [kind, grains] : handing_over_) {
    const auto can_host = [&kind](const Member& member) {
      return member.state == MemberState::kActive && member.Hosts(kind);
    };
    if (std::ranges::any_of(context_.view->members, can_host)) count += grains;
  }
  return count;
}

void Relocator::AwaitDrained(Time deadline, std::function<void(Status)> done) {
  const std::string what = "drain " + context_.options.node_id + ": ";
  if (self() == nullptr || !self()->drained) {
    return done(absl::FailedPreconditionError(what + "it has left, or serves again"));
  }
  const auto can_move = [this](const ActivationInfo& grain) {
    return directory_.CanMove(grain.id);
  };
  const size_t left =
      HandOversWithAHost() + (context_.options.disable_relocation
                                  ? 0
                                  : std::ranges::count_if(directory_.hosted(), can_move));
  if (left == 0) return done(absl::OkStatus());
  if (context_.options.clock->Now() >= deadline) {
    const auto& hosted = directory_.hosted();
    const auto one = std::ranges::find_if(hosted, can_move);
    return done(absl::DeadlineExceededError(
        what + std::to_string(left) + " grains are still here" +
        (one == hosted.end() ? "" : ", such as " + one->id.ToString()) +
        "; the drain continues, and `quern waits` shows handlers that hold it up"));
  }
  // Counting takes time, so it is rare while there are many.
  const size_t per_check = std::max(context_.options.moves_per_second / 4, 1);
  records_.After(left > per_check ? 5 * kMovesCheckEvery : kMovesCheckEvery,
                 [this, deadline, done = std::move(done)] { AwaitDrained(deadline, done); });
}

}  // namespace quern::cluster

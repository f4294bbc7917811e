#include "state_store/store_lease.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/internal/state_row.h"
#include "quern/runtime/random.h"
#include "quern/support/backoff.h"

namespace quern::internal {
namespace {

using Verdict = StoreUserWatch::Verdict;

constexpr int kRenewalsPerLease = 4;
constexpr int kRetriesPerLease = 16;  // after the claim of another node has come between
constexpr Duration kStepPauseMin = std::chrono::milliseconds(1);
constexpr Duration kStepPauseMax = std::chrono::milliseconds(250);
constexpr Duration kLeaseCallTimeout = std::chrono::seconds(5);  // a slow store is no failing one

uint64_t NewStoreId() { return std::max<uint64_t>(SystemRandom().Next(), 1); }

}  // namespace

StatusOr<std::unique_ptr<StoreLease>> StoreLease::Acquire(Options options, Duration timeout) {
  auto thread = remoting::AsioIo::Start({.name = "quern-store", .spin = Duration::zero()});
  if (!thread.ok()) return thread.status();
  std::unique_ptr<StoreLease> lease(new StoreLease(std::move(options), *std::move(thread)));
  const Options& given = lease->options_;
  support::Backoff backoff(kStepPauseMin, kStepPauseMax);
  for (Time deadline = TimeAfter(SystemClock().Now(), timeout);;) {
    const StatusOr<bool> acquired = lease->TryToAcquire();
    lease->is_held_ = acquired.value_or(false);
    if (lease->is_held_) return lease;
    if (given.confirm == nullptr && lease->store_has_failed_) {
      given.plane.logger.Log(LogLevel::kWarn,
                             "the state store does not take the record of its cluster",
                             {{"kind", kStoreKind}, {"why", acquired.status()}});
      return lease;
    }
    if (absl::IsFailedPrecondition(acquired.status())) return acquired.status();
    const Time now = SystemClock().Now();
    if (acquired.ok())
      deadline = TimeAfter(now, timeout);  // waiting for the former user does not count
    if (now > deadline) {
      return absl::UnavailableError("cannot begin to use " + given.name + ": " +
                                    std::string(acquired.status().message()));
    }
    PauseThread(support::Jittered(backoff.Next(), SystemRandom()));
  }
}

StoreLease::StoreLease(Options options, std::unique_ptr<remoting::AsioIo> thread)
    : options_(std::move(options)), thread_(std::move(thread)), timeout_(kLeaseCallTimeout) {}

StoreLease::~StoreLease() {
  StopRenewing();
  if (own_.id == 0) return;
  timeout_ = options_.plane.timeout;
  const StatusOr<Claimed> claimed = Claim();
  if (!claimed.ok()) return;
  const StoreUser user = claimed->user.value_or(StoreUser());
  if (user.plane.id != 0 && user.plane.id != own_.id) return;
  const StatusOr<PlaneEpochs::Sight> plane = epochs_.Read();
  if (!plane.ok() || plane->may_have_members || plane->mark.id != own_.id) return;
  own_.view_version = std::max(user.plane.view_version, plane->mark.view_version);
  SaveOwn(claimed->claim, /*released=*/true).IgnoreError();  // the record expires otherwise
}

StatusOr<bool> StoreLease::TryToAcquire() {
  const StatusOr<Claimed> claimed = Claim();
  if (!claimed.ok()) return claimed.status();
  const auto step = [this](const Status& taken, bool is_save) -> StatusOr<bool> {
    store_has_failed_ = is_save && !taken.ok() && !absl::IsAborted(taken);
    return taken.ok() ? StatusOr<bool>(false) : taken;
  };
  if (!claimed->user.has_value())
    return step(Save(claimed->claim, {.store_id = NewStoreId()}), true);
  const StoreUser& user = *claimed->user;
  const StatusOr<PlaneEpochs::Sight> plane = epochs_.Read();
  if (absl::IsAborted(plane.status())) return step(epochs_.RaiseAbove({}), false);
  if (!plane.ok()) return plane.status();
  const Verdict verdict = JudgeAtStart(user, plane->mark);
  if (verdict == Verdict::kTaken) return TakenBy(user);
  if (verdict == Verdict::kWait) {
    if (!std::exchange(has_logged_wait_, true)) {
      options_.plane.logger.Log(
          LogLevel::kInfo,
          "the state store was used with another control plane; waiting until that lease has ended",
          {{"store", options_.name},
           {"node", user.node},
           {"at_most_s", user.lease / std::chrono::seconds(1)}});
    }
    return false;
  }
  if (options_.confirm != nullptr) {
    if (Status confirmed = options_.confirm(user.store_id, *plane); !confirmed.ok())
      return confirmed;
  }
  const bool is_above = user.plane.id == 0 || plane->mark.number > user.plane.number;
  if (verdict == Verdict::kFree && options_.raises_epochs && (plane->mark.id == 0 || !is_above)) {
    return step(epochs_.RaiseAbove(user.plane), false);
  }
  store_id_ = user.store_id;
  own_ = plane->mark;
  const Status saved = SaveOwn(claimed->claim);
  // Another node of this cluster has claimed a record that is as good as this one.
  if (saved.ok() || (absl::IsAborted(saved) && verdict == Verdict::kOwn && !user.released))
    return true;
  own_ = {};
  return step(saved, true);
}

Verdict StoreLease::JudgeAtStart(const StoreUser& user, const PlaneMark& plane) {
  const Verdict verdict = watch_.Judge(user, plane, SystemClock().Now());
  std::set<uint64_t>* const silent = options_.silent_planes;
  if (silent == nullptr || user.released || user.plane.id == plane.id) return verdict;
  if (verdict == Verdict::kFree) silent->insert(user.plane.id);
  return verdict == Verdict::kWait && silent->contains(user.plane.id) ? Verdict::kFree : verdict;
}

void StoreLease::Renew(cluster::internal::StoreGuards& guards,
                       std::function<void(const Status&)> on_lost) {
  guards_ = &guards;
  ReportHealth(absl::OkStatus(), SystemClock().Now());
  on_lost_ = std::move(on_lost);
  RenewLater(is_held_ ? kRenewalsPerLease : kRetriesPerLease);
}

void StoreLease::RenewLater(int per_lease) {
  const Duration pause = support::Jittered(options_.plane.lease / per_lease, SystemRandom());
  thread_->PostAfter(pause, [this] {
    const Time began = SystemClock().Now();
    const Status renewed = RenewOnce();
    ReportHealth(renewed, began);
    if (absl::IsFailedPrecondition(renewed) && !store_has_failed_) return on_lost_(renewed);
    const bool hurries = absl::IsAborted(renewed) || failing_since_ != kNever || !is_held_;
    RenewLater(hurries ? kRetriesPerLease : kRenewalsPerLease);
  });
}

// A store of the program's own may refuse the record and still serve its grains.
void StoreLease::ReportHealth(const Status& renewed, Time began) {
  if (options_.setting.empty()) return;
  failing_since_ = store_has_failed_ ? std::min(failing_since_, began) : kNever;
  const bool fails = SystemClock().Now() >= TimeAfter(failing_since_, cluster::kStoreFailingAfter);
  guards_->SetFailure(options_.setting, fails ? std::string(renewed.message()) : "");
}

Status StoreLease::RenewOnce() {
  const StatusOr<Claimed> claimed = Claim();
  if (!claimed.ok()) return claimed.status();
  const StoreUser user = claimed->user.value_or(StoreUser());
  if (options_.confirm == nullptr) store_id_ = user.store_id != 0 ? user.store_id : NewStoreId();
  const bool is_unknown = options_.confirm != nullptr && user.store_id != store_id_;
  if (is_unknown && user.plane.id != 0) {
    return absl::FailedPreconditionError(
        options_.name + " has been replaced: restore it, then start the nodes again");
  }
  // The guard reports an emptied database. Older nodes have none, and must see that the record is missing.
  const Time now = SystemClock().Now();
  empty_since_ = is_unknown ? std::min(empty_since_, now) : kNever;
  if (is_unknown && now - empty_since_ < options_.plane.lease / 2) return absl::OkStatus();
  const StatusOr<PlaneEpochs::Sight> plane = epochs_.Read();
  if (plane.ok() && plane->mark.id != 0) {
    const Verdict verdict = watch_.Judge(user, plane->mark, SystemClock().Now());
    const bool is_above = user.plane.id == 0 || plane->mark.number > user.plane.number;
    const bool is_adopted =
        verdict == Verdict::kFree && !is_above && user.plane.id != plane->mark.id;
    if (verdict == Verdict::kTaken || is_adopted) return TakenBy(user);
    if (verdict == Verdict::kOwn || is_above) own_ = plane->mark;
  }
  // While the control plane is away or behind, the record keeps its mark.
  if (own_.id == 0 ||
      (user.plane.id != 0 && user.plane.id != own_.id && own_.number <= user.plane.number)) {
    return absl::OkStatus();
  }
  if (user.plane.id == own_.id) {
    own_.number = std::max(own_.number, user.plane.number);
    own_.view_version = std::max(own_.view_version, user.plane.view_version);
  }
  Status saved = SaveOwn(claimed->claim);
  store_has_failed_ = !saved.ok() && !absl::IsAborted(saved);
  if (saved.ok()) is_held_ = true;
  return saved;
}

// A store has no plain read. The claim may make a renewal of another node fail, which is repeated.
StatusOr<StoreLease::Claimed> StoreLease::Claim() {
  const Duration timeout = timeout_;
  const auto claimed = BlockFor<ClaimedState>(timeout, [&](auto done) {
    options_.store.Claim({kStoreKind, options_.key}, Epoch{.counter = 1}, timeout, done);
  });
  store_has_failed_ = !claimed.ok() && !absl::IsAborted(claimed.status());
  if (store_has_failed_) watch_.OnStoreFailed();
  if (!claimed.ok()) return claimed.status();
  if (!claimed->exists) return Claimed{claimed->claim, std::nullopt};
  StoreUser user;
  if (Status read = Codec<StoreUser>::Decode(claimed->snapshot.data, &user); !read.ok())
    return read;
  return Claimed{claimed->claim, std::move(user)};
}

Status StoreLease::Save(const StateClaim& claim, StoreUser user) const {
  user.renewal = SystemRandom().Next();
  StateSnapshot snapshot{.data = {}, .schema_version = 1, .marks = {}};
  Codec<StoreUser>::Encode(user, &snapshot.data);
  const Duration timeout = timeout_;
  return BlockFor<StateClaim>(
             timeout, [&](auto done) { options_.store.Save(claim, snapshot, timeout, done); })
      .status();
}

Status StoreLease::SaveOwn(const StateClaim& claim, bool released) const {
  return Save(claim, {.store_id = store_id_,
                      .plane = own_,
                      .lease = options_.plane.lease,
                      .released = released,
                      .node = options_.node,
                      .plane_is_embedded = options_.plane_is_embedded});
}

Status StoreLease::TakenBy(const StoreUser& user) const {
  return absl::FailedPreconditionError(
      options_.name + " is used by a cluster with another control plane, whose node \"" +
      user.node +
      "\" has renewed it: stop that cluster, or give each cluster a store or a name of its own");
}

}  // namespace quern::internal

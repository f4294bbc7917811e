#include "state/mirror.h"

#include <memory>
#include <string>
#include <utility>

#include "quern/runtime/check.h"

namespace quern::datacenter {
namespace {

constexpr Duration kRoomPause = std::chrono::milliseconds(20);
constexpr uint64_t kAnnouncePauseMsMax = 50;

}  // namespace

void Mirror::Save(const StateClaim& claim, HomeRecord record, Time deadline,
                  std::function<void(StatusOr<StateClaim>)> done) {
  QUERN_DCHECK(context_.executor->IsCallerSerialized());
  if (Status fits = CheckSize(claim.id, record); !fits.ok()) return done(std::move(fits));
  record.version = SaveVersion{claim.epoch, claim.revision};
  record.term = claim.epoch.home_term;
  record.grain = claim.id;
  // The callbacks of both steps share it.
  const auto copy = std::make_shared<MirrorQueue::Copy>(
      MirrorQueue::Copy{claim.id, claim.epoch, std::move(record)});
  // A save with an unknown outcome is not copied. If it was applied, the next claim finds it.
  const auto saved = [this, claim, copy, done](const StatusOr<StateClaim>& next) {
    if (!next.ok()) return done(next.status());
    queue_.Add(std::move(*copy));
    done(StateClaim{claim.id, claim.epoch, next->revision});
  };
  AwaitRoom(claim.id, deadline, [this, claim, copy, deadline, saved, done](const Status& room) {
    if (!room.ok()) return done(room);
    context_.options.own->Save({WorkingCopyOf(claim.id), claim.epoch, claim.revision},
                               copy->record.Encode(), deadline - context_.Now(),
                               context_.executor->Wrap<StatusOr<StateClaim>>(saved));
  });
}

// A state that only the own store takes would keep its home from ever moving.
Status Mirror::CheckSize(const GrainId& id, const HomeRecord& record) const {
  const size_t limit = context_.GlobalBytesMax();
  if (limit <= cluster::kStateClaimBytes || record.bytes() <= limit - cluster::kStateClaimBytes) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      "save " + id.ToString() + ": the state has " + std::to_string(record.bytes()) +
      " bytes, the global control plane takes " +
      std::to_string(limit - cluster::kStateClaimBytes) +
      ": keep less in one grain, or raise the limit of the store (max_payload of NATS, up to 32 "
      "MiB; "
      "--max-request-bytes of etcd, and max_request_bytes in its URL) and restart the node");
}

// The last pause is left for the operation itself.
void Mirror::AwaitRoom(const GrainId& id, Time deadline, Done done) {
  if (!queue_.full()) return done(absl::OkStatus());
  if (deadline - context_.Now() < 2 * kRoomPause) {
    return done(WithReason(
        absl::UnavailableError("the state of " + id.ToString() +
                               " was not written: the mirror is full, because the global control "
                               "plane does not take its copies fast enough"),
        Reason::kStorageUnavailable));
  }
  context_.executor->PostAfter(
      kRoomPause, [this, id, deadline, done = std::move(done)] { AwaitRoom(id, deadline, done); });
}

void Mirror::Announce(Done done) {
  if (announced_) return done(absl::OkStatus());
  announcing_.push_back(std::move(done));
  if (announcing_.size() == 1) WriteAnnouncement(context_.Now() + kMirrorTimeout);
}

void Mirror::WriteAnnouncement(Time deadline) {
  const auto saved = [this, deadline](const StatusOr<StateClaim>& claim) {
    OnAnnounced(claim.status(), deadline);
  };
  const auto claimed = [this, deadline, saved](const StatusOr<ClaimedState>& state) {
    if (!state.ok() || state->exists) return OnAnnounced(state.status(), deadline);
    context_.options.own->Save(state->claim, {}, deadline - context_.Now(),
                               context_.executor->Wrap<StatusOr<StateClaim>>(saved));
  };
  context_.options.own->Claim(GrainId(kMirrorKind, "used"), Epoch{.counter = 1},
                              deadline - context_.Now(),
                              context_.executor->Wrap<StatusOr<ClaimedState>>(claimed));
}

void Mirror::OnAnnounced(const Status& status, Time deadline) {
  if (absl::IsAborted(status) && context_.Now() < deadline) {  // another node does the same
    const std::chrono::milliseconds pause(context_.options.random->Next() % kAnnouncePauseMsMax);
    context_.executor->PostAfter(pause, [this, deadline] { WriteAnnouncement(deadline); });
    return;
  }
  announced_ = status.ok();
  for (const Done& done : std::exchange(announcing_, {})) done(status);
}

}  // namespace quern::datacenter

// Implements Erase() (docs/internals/stores.md).

#include "quern/erase.h"

#include <algorithm>
#include <atomic>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "delivery/retry.h"
#include "erasure/unhosted_schedules.h"
#include "quern/channel/internal/parking.h"
#include "quern/erasure/internal/serve.h"
#include "quern/runtime/internal/await_result.h"
#include "quern/runtime/internal/erasure.h"
#include "quern/runtime/internal/helper_actor.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/internal/remote_erasures.h"
#include "quern/runtime/internal/state_copies.h"
#include "quern/runtime/system.h"
#include "schedule/shard_protocol.h"

namespace quern {
namespace {

using internal::RemoteErasures;

// One call of Erase(). Each of its steps may be repeated.
class Erasure {
 public:
  Erasure(System& system, GrainId id, Time deadline)
      : system_(system), id_(std::move(id)), deadline_(deadline) {}

  // Schedules go first, because a tick may bring its data. They go again, because the grain may set one
  // until it is erased. Parked messages go last, when none of their sources is left.
  StatusOr<Erased> Run(const std::vector<std::string>& deleted_datacenters) {
    if (Status cancelled = CancelSchedules(); !cancelled.ok()) return cancelled;
    const StatusOr<internal::ErasedRecord> record = EraseRecord();
    if (!record.ok()) return record.status();
    erased_.is_global = record->home_term != 0;
    Status status = EraseRemains(record->home_term).status();
    if (status.ok())
      status = EraseElsewhere({id_, record->home_term, deadline_, deleted_datacenters});
    if (!status.ok()) return status;
    if (!record->has_events) return erased_;
    return absl::DeadlineExceededError(
        "all else is erased, but the store and its backups still hold its events: a projection of "
        "the kind has not read them yet, or a long deletion continues; repeat the call, after "
        "resuming or removing a projection that stands still");
  }

  // Removes what this datacenter keeps beside the erased record.
  StatusOr<RemoteErasures::Counts> EraseRemains(uint64_t home_term) {
    Status status = CancelSchedules();
    if (status.ok()) status = DiscardParked();
    if (status.ok()) status = EraseCopies(home_term);
    if (status.ok()) status = NoteInDatacenter();
    if (!status.ok()) return status;
    return RemoteErasures::Counts{erased_.schedules, erased_.parked_messages};
  }

 private:
  Duration Left() const { return std::max(deadline_ - system_.clock().Now(), Duration(1)); }

  Status CancelSchedules() {
    const auto shard = schedule::ShardAt(system_, schedule::ShardNumberOf(id_));
    schedule::ListRequest request{{id_.kind, id_.key}, /*same_receiver=*/true};
    for (;;) {
      const StatusOr<schedule::Listing> listing = shard.Ask(request, Left());
      if (absl::IsNotFound(listing.status()))
        return CheckNoUnhostedSchedules(system_, id_, deadline_);
      if (!listing.ok()) return delivery::Prefixed("list its schedules", listing.status());
      std::vector<Pending<void>> cancels;  // they share the writes of their pages
      for (const schedule::ListedEntry& row : listing->rows) {
        cancels.push_back(shard.AskAsync(schedule::CancelRequest{row.entry.id}, Left()));
      }
      Status cancelled;
      for (Pending<void>& cancel : cancels) cancelled.Update(cancel.Await());
      if (!cancelled.ok()) return delivery::Prefixed("cancel its schedules", cancelled);
      erased_.schedules += cancels.size();
      if (cancels.size() < schedule::kRowsPerAnswer) return absl::OkStatus();
      request.after = listing->rows.back().entry.id;
    }
  }

  // PostgreSQL may store the erasure of a mirrored grain as a patch, but not the first write of an activation.
  StatusOr<internal::ErasedRecord> EraseRecord() {
    if (auto own = internal::EraseOwnRecord(id_, deadline_)) return *std::move(own);
    const auto grain = system_.Grain<internal::RecordApi>(id_.key, id_.kind);
    StatusOr<internal::ErasedRecord> erased = grain.Ask(internal::EraseRecord{}, Left());
    if (!erased.ok() || erased->home_term == 0 || erased->has_events) return erased;
    return grain.Ask(internal::EraseRecord{}, Left());
  }

  Status DiscardParked() {
    const StatusOr<size_t> count =
        system_.Service<durable::Parking>().DiscardOfGrain(id_.ToString(), deadline_);
    if (!count.ok()) return delivery::Prefixed("discard its parked messages", count.status());
    erased_.parked_messages = *count;
    return absl::OkStatus();
  }

  Status EraseCopies(uint64_t home_term) {
    const Status erased = internal::EraseFormerCopies(system_, id_, home_term, deadline_);
    return erased.ok() ? erased : delivery::Prefixed("remove its copy in this datacenter", erased);
  }

  // The erased record may be in another store, which a restore of this datacenter does not read.
  Status NoteInDatacenter() {
    const Status noted =
        system_.Service<internal::StateCopies>().Erase({id_, Epoch(), false, deadline_});
    return noted.ok() ? noted : delivery::Prefixed("note it in this datacenter", noted);
  }

  Status EraseElsewhere(const RemoteErasures::Request& request) {
    const RemoteErasures::Call elsewhere = system_.Service<RemoteErasures>().Get().elsewhere;
    if (elsewhere == nullptr) return absl::OkStatus();
    const auto counts = internal::AwaitResult<StatusOr<RemoteErasures::Counts>>(
        system_, deadline_, [&](auto done) { elsewhere(request, done); });
    if (!counts.ok()) return counts.status();
    erased_.schedules += counts->schedules;
    erased_.parked_messages += counts->parked_messages;
    return absl::OkStatus();
  }

  System& system_;
  const GrainId id_;
  const Time deadline_;
  Erased erased_;
};

// Serves one request of another datacenter, whose steps suspend.
class RemainsEraser : public Actor<Protocol<>> {
 public:
  using Done = std::function<void(StatusOr<RemoteErasures::Counts>)>;

  RemainsEraser(RemoteErasures::Request request, Done done)
      : request_(std::move(request)), done_(std::move(done)) {}

  void OnStart(Context& context) {
    done_(
        Erasure(context.system(), request_.id, request_.deadline).EraseRemains(request_.home_term));
    context.Stop();
  }

 private:
  const RemoteErasures::Request request_;
  const Done done_;
};

struct ErasureRole final : SystemService {
  explicit ErasureRole(System& /*system*/) {}
  void Stop() override {}

  std::atomic<bool> is_client{false};
  std::atomic<uint64_t> requests{0};  // of other datacenters
};

Status CheckErasure(System& system, const GrainId& id, const EraseOptions& options) {
  if (system.Service<ErasureRole>().is_client) {
    return absl::FailedPreconditionError(
        "a client reaches neither parked messages nor copies: call Erase() on a node, as in a "
        "handler of the grain, or run quern erase");
  }
  if (Status valid = id.Validate(); !valid.ok()) return valid;
  if (!internal::IsProgramKind(id.kind)) {
    return absl::InvalidArgumentError("named actors and Quern's own grains cannot be erased");
  }
  if (options.timeout > Duration::zero()) return absl::OkStatus();
  return absl::InvalidArgumentError("the timeout must be positive");
}

}  // namespace

StatusOr<Erased> Erase(System& system, const GrainId& id, const EraseOptions& options) {
  const Status valid = CheckErasure(system, id, options);
  const Time deadline = TimeAfter(system.clock().Now(), options.timeout);
  StatusOr<Erased> erased =
      valid.ok() ? Erasure(system, id, deadline).Run(options.deleted_datacenters) : valid;
  if (erased.ok()) return erased;
  return delivery::Prefixed("erase " + id.ToString(), erased.status());
}

void internal::ServeErasures(System& system) {
  const auto serve = [&system](const RemoteErasures::Request& request,
                               const RemainsEraser::Done& done) {
    const std::string name =
        "quern.erasure." + std::to_string(++system.Service<ErasureRole>().requests);
    const auto spawned = system.Spawn<RemainsEraser>(HelperOptions(), name, request, done);
    if (!spawned.ok()) done(spawned.status());
  };
  system.Service<RemoteErasures>().Set(&RemoteErasures::Calls::here, serve);
}

void internal::RefuseErasures(System& system) { system.Service<ErasureRole>().is_client = true; }

}  // namespace quern

// All transitions of a directory entry are in this one file. Each of them changes the phase, the
// ticket and the waiters of the entry together, so they have to be read and checked together.

#include "directory/partition_owner.h"

#include <algorithm>
#include <utility>

#include "fault_injection.h"
#include "quern/cluster/limits.h"
#include "quern/cluster/process_id.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/cause.h"
#include "view/view_record.h"

namespace quern::cluster::internal {

// ---- Views

void PartitionOwner::OnView(bool continuous) {
  OwnedPartitions::Processes hosts;
  for (const Member& member : core_.view->members) {
    if (MayHost(member)) hosts.insert(member.process_id);
  }
  const std::vector<bool> kept = partitions_.OnView(continuous, hosts);
  hosts_.OnView(*core_.view);
  barrier_.OnView();
  for (auto it = entries_.begin(); it != entries_.end();) {
    Entry& entry = it->second;
    if (!partitions_.Owns(it->first)) {
      waiting_.Fail(it->first,
                    NotOwner("locate " + it->first.ToString() + ": this member no longer owns it"));
      entries_.Free(entry);
      it = entries_.Erase(it);
      continue;
    }
    const bool lives = entry.phase != Phase::kUnplaced && hosts.contains(entry.host);
    if (!kept[PartitionOf(it->first, *core_.view)] || !lives) entries_.Free(entry);
    entry.refused_by.clear();
    ++it;
  }
  AdvanceAll();
  partitions_.RequestReports();
}

void PartitionOwner::AdvanceAll() {
  for (const GrainId& id : entries_.ids()) Advance(id);
}

void PartitionOwner::Reset() {
  for (auto& [id, entry] : entries_) {
    waiting_.Fail(
        id, absl::UnavailableError("locate " + id.ToString() + ": this member has left the view"));
  }
  waiting_.Reset();
  entries_.Clear();
  partitions_.Reset();
  barrier_.Reset();
}

// ---- Reports

void PartitionOwner::OnReport(const remoting::NodeIdentity& from, const v1::ReportRequest& report,
                              const ReplyTo<v1::ReportReply>& reply) {
  if (report.view_version() != core_.version()) {
    return reply(NotOwner("report under view " + std::to_string(report.view_version()) +
                          ", here is view " + std::to_string(core_.version())));
  }
  if (core_.view->Find(from.process_id) == nullptr) {
    return reply(absl::AbortedError("report of " + from.node_id + ": not in the view"));
  }
  v1::ReportReply answer;
  answer.set_view_version(core_.version());
  for (const v1::Activation& activation : report.activations()) {
    Merge(from.process_id, activation, &answer);
  }
  if (from.process_id != core_.self) {
    for (const auto& announced : report.forwarded()) forwarders_.OnForwarding(from, announced);
  }
  const bool opens = report.serves_grains() && !barrier_.open();
  if (opens) barrier_.Open();
  bool completed = false;
  for (const uint32_t number : report.partitions()) {
    completed |= partitions_.AddReport(number, from.process_id);
  }
  reply(std::move(answer));
  if (completed) AdvanceAll();
  if (completed || opens) on_reported_();
}

void PartitionOwner::Merge(const remoting::ProcessId& host, const v1::Activation& activation,
                           v1::ReportReply* reply) {
  const StatusOr<GrainId> id = FromProto(activation.grain());
  if (!id.ok() || !partitions_.Owns(*id)) return;
  const Epoch epoch = FromProto(activation.epoch());
  if (epoch.view_version == core_.version()) core_.local->RaiseCounter(epoch.counter);
  Entry& entry = entries_.Of(*id);
  const bool known = entry.phase != Phase::kUnplaced;
  if (known && entry.epoch > epoch) {
    if (entry.host == host) return;  // older than our own order to that host
    ++core_.stats.surplus;
    ToProto(*id, reply->add_surplus());
    return;
  }
  if (known && entry.host != host) TellSurplus(entry.host, *id);
  if (known && entry.host == host && entry.epoch == epoch) return;
  entries_.Free(entry);
  entries_.SetHost(entry, host, epoch);
  entry.phase = Phase::kActive;
  entry.confirmed = activation.state() == v1::ACTIVATION_STATE_ACTIVE;
}

void PartitionOwner::Adopt(const GrainId& id, const LocalActivations::Record& record) {
  Entry& entry = entries_.Of(id);
  QUERN_DCHECK(entry.phase == Phase::kUnplaced);
  entries_.SetHost(entry, record.host, record.epoch);
  entry.phase = Phase::kActive;
  entry.confirmed = record.is_active;
  if (record.is_active) return;
  entry.ordered = core_.clock.Now();
  // A caller on another member may have crashed, and would then never ask.
  core_.After(Duration::zero(), [this, id, ticket = entries_.NewTicket(entry)] {
    if (entries_.Awaiting(id, ticket) != nullptr) Advance(id);
  });
}

void PartitionOwner::TellSurplus(const remoting::ProcessId& host, const GrainId& id) {
  const Member* member = core_.view->Find(host);
  if (member == nullptr) return;
  ++core_.stats.surplus;
  v1::ReportReply message;
  message.set_view_version(core_.version());
  ToProto(id, message.add_surplus());
  core_.Send(member->peer(), std::move(message));
}

void PartitionOwner::OnUnregister(const remoting::NodeIdentity& from,
                                  const v1::UnregisterRequest& request,
                                  const ReplyTo<v1::UnregisterReply>& reply) {
  const StatusOr<GrainId> id = FromProto(request.grain());
  if (!id.ok()) return reply(id.status());
  if (!partitions_.Owns(*id)) {
    return reply(NotOwner("unregister " + id->ToString() + ": not the owner"));
  }
  core_.local->HandOver(*id);
  Entry* const entry = entries_.Find(*id);
  const bool ours =
      entry != nullptr && entry->phase != Phase::kUnplaced && entry->host == from.process_id &&
      (entry->epoch <= FromProto(request.epoch()) || Injected(ProtocolFault::kUnregisterAnyEpoch));
  if (ours) {
    entries_.Free(*entry);
    Advance(*id);
  }
  v1::UnregisterReply answer;
  answer.set_view_version(core_.version());
  reply(std::move(answer));
}

// ---- Locating

void PartitionOwner::OnLocate(const remoting::NodeIdentity& from, const v1::LocateRequest& request,
                              const ReplyTo<v1::LocateReply>& reply) {
  const StatusOr<GrainId> id = FromProto(request.grain());
  if (!id.ok()) return reply(id.status());
  if (!partitions_.Owns(*id)) {
    return reply(NotOwner("locate " + id->ToString() + ": not the owner in view " +
                          std::to_string(core_.version())));
  }
  if (core_.fenced()) {
    return reply(absl::UnavailableError("locate " + id->ToString() + ": its owner is fenced"));
  }
  if (waiting_.size() >= core_.options.locates_waiting_max) {
    return reply(absl::ResourceExhaustedError("locate " + id->ToString() + ": " +
                                              std::to_string(waiting_.size()) + " locates wait"));
  }
  Entry& entry = entries_.Of(*id);
  const Epoch stale = FromProto(request.stale_epoch());
  if (entry.phase == Phase::kActive && !stale.IsZero() && stale >= entry.epoch) {
    entry.confirmed = false;
    entry.claimed_gone = stale;
    entry.ordered.reset();
    if (Injected(ProtocolFault::kTrustCaller)) entries_.Free(entry);
  }
  waiting_.Add(*id, from.process_id, reply);
  Advance(*id);
}

void PartitionOwner::OnInspect(const remoting::NodeIdentity&, const v1::InspectRequest& request,
                               const ReplyTo<v1::LocateReply>& reply) {
  const StatusOr<GrainId> id = FromProto(request.grain());
  if (!id.ok()) return reply(id.status());
  if (!partitions_.Owns(*id) || !partitions_.Serves(PartitionOf(*id, *core_.view))) {
    return reply(absl::UnavailableError("its partition is being handed over"));
  }
  core_.local->HandOver(*id);
  const Entry* const entry = entries_.Find(*id);
  reply(entry == nullptr ? LocationOf(*id, {}) : LocationOf(*id, *entry));
}

void PartitionOwner::OnMoveAnnounced(const remoting::NodeIdentity&, const v1::MoveAnnounced& move) {
  const StatusOr<GrainId> id = FromProto(move.grain());
  if (id.ok() && partitions_.Owns(*id)) hosts_.Prefer(*id, ProcessIdFromBytes(move.process_id()));
}

void PartitionOwner::Advance(const GrainId& id) {
  Entry* const found = entries_.Find(id);
  if (found == nullptr) return;
  Entry& entry = *found;
  if (!partitions_.Serves(PartitionOf(id, *core_.view))) return;
  switch (entry.phase) {
    case Phase::kActive:
      // An unconfirmed activation may not exist. Ask its host until it confirms or leaves the view.
      if (!entry.confirmed) return Ask(id, entry);
      if (waiting_.Has(id)) Answer(id, entry);
      return;
    case Phase::kUnplaced:
      return waiting_.Has(id) ? Place(id, entry) : entries_.Erase(id);
    case Phase::kOrdered:
    case Phase::kAsking:
      return;  // their answers call Advance() again
  }
}

// ---- Placing, and asking whether an activation has ended

void PartitionOwner::Place(const GrainId& id, Entry& entry) {
  if (entry.choosing) return;
  PlacementRule rule(core_, id.kind);
  std::erase_if(rule.candidates, [&](const Member* member) {
    return entry.refused_by.contains(member->process_id);
  });
  if (core_.frozen || !barrier_.open() || rule.candidates.empty()) {
    Status why = entry.refusal.ok() ? hosts_.WhyNone(id, rule) : entry.refusal;
    if (!barrier_.open()) why = absl::UnavailableError(barrier_.WhyClosed());
    if (core_.frozen) {
      why = absl::UnavailableError("place " + id.ToString() +
                                   ": the control plane has lost writes; nothing is claimed");
    }
    waiting_.Fail(id, why);
    return Advance(id);  // removes the entry, which has no waiters now
  }
  if (entry.term == 0 && core_.port->NeedsTerm(id)) return AskForTerm(id, entry);
  if (rule.chooser != nullptr) return AskChooser(id, entry, rule);
  PlaceOn(id, entry, *hosts_.Choose(id, rule, waiting_.FirstAsker(id)));
}

// The term may be out of date when the host gets the order. The host then has no lease for it.
void PartitionOwner::AskForTerm(const GrainId& id, Entry& entry) {
  entry.choosing = true;
  const uint64_t ticket = entries_.NewTicket(entry);
  core_.port->FindTerm(id, [this, id, ticket](const StatusOr<uint64_t>& term) {
    Entry* const asked = entries_.Awaiting(id, ticket);
    if (asked == nullptr) return;
    asked->choosing = false;
    if (term.ok()) asked->term = *term;
    if (term.ok() || !waiting_.Has(id)) return Advance(id);
    v1::ActivationFailure failure;
    ToProto(term.status(), &failure);
    OnFailed(id, *asked, failure);
  });
}

// A new view frees the entry, so an answer that counts belongs to the present one.
void PartitionOwner::AskChooser(const GrainId& id, Entry& entry, const PlacementRule& rule) {
  v1::ChooseRequest request;
  request.set_view_version(core_.version());
  ToProto(id, request.mutable_grain());
  for (const Member* member : rule.candidates) request.add_candidates(ToBytes(member->process_id));
  entry.choosing = true;
  const uint64_t ticket = entries_.NewTicket(entry);
  const auto done = [this, id, ticket](const StatusOr<v1::ChooseReply>& reply) {
    Entry* const asked = entries_.Awaiting(id, ticket);
    if (asked == nullptr) return;
    asked->choosing = false;
    const Member* const host =
        reply.ok() ? core_.view->Find(ProcessIdFromBytes(reply->process_id())) : nullptr;
    const bool may_place = partitions_.Serves(PartitionOf(id, *core_.view)) && !core_.frozen;
    if (host != nullptr && may_place) return PlaceOn(id, *asked, *host);
    if (absl::IsFailedPrecondition(reply.status())) waiting_.Fail(id, reply.status());
    Pause(id, *asked);
  };
  core_.Call<v1::ChooseReply>(rule.chooser->peer(), std::move(request), done);
}

void PartitionOwner::PlaceOn(const GrainId& id, Entry& entry, const Member& host) {
  // An epoch is minted only by the owner, once it knows that no member runs the grain.
  QUERN_DCHECK(entry.phase == Phase::kUnplaced && partitions_.Owns(id) && !core_.frozen);
  QUERN_DCHECK(partitions_.missing(PartitionOf(id, *core_.view)).empty() ||
               Injected(ProtocolFault::kPlaceBeforeReports));
  const uint64_t counter =
      Injected(ProtocolFault::kMintSameEpoch) ? core_.local->counter() : core_.local->NextCounter();
  ++core_.stats.placements;
  entry.phase = Phase::kOrdered;
  entry.ordered = core_.clock.Now();
  entries_.SetHost(entry, host.process_id,
                   {entry.term, core_.view->control_plane_incarnation, core_.version(), counter});
  Order(id, entry);
}

void PartitionOwner::Order(const GrainId& id, Entry& entry) {
  const Member* host = core_.view->Find(entry.host);
  if (host == nullptr) return entries_.Free(entry);
  v1::ActivateRequest request;
  request.set_view_version(core_.version());
  ToProto(id, request.mutable_grain());
  ToProto(entry.epoch, request.mutable_epoch());
  request.set_reads_failure(true);  // for members of level 5
  const uint64_t ticket = entries_.NewTicket(entry);
  const auto done = [this, id, ticket](const StatusOr<v1::ActivateReply>& reply) {
    if (Entry* entry_now = entries_.Awaiting(id, ticket)) OnOrdered(id, *entry_now, reply);
  };
  core_.Call<v1::ActivateReply>(host->peer(), std::move(request), done);
}

void PartitionOwner::OnOrdered(const GrainId& id, Entry& entry,
                               const StatusOr<v1::ActivateReply>& reply) {
  QUERN_DCHECK(entry.phase == Phase::kOrdered);
  if (!reply.ok()) return OnRefused(id, entry, reply.status());
  if (reply->has_failure()) return OnFailed(id, entry, reply->failure());
  if (!reply->has_activation()) {
    // The activation has ended there already, or the host remembers a higher epoch. The next epoch
    // must be higher than that.
    const Epoch below = FromProto(reply->refused_below());
    if (below.view_version == core_.version()) core_.local->RaiseCounter(below.counter);
    return PlaceAgain(id, entry);
  }
  entry.phase = Phase::kActive;
  entry.epoch = FromProto(reply->activation().epoch());
  entry.confirmed = reply->activation().state() == v1::ACTIVATION_STATE_ACTIVE;
  entry.refused_by.clear();
  entry.refusal = absl::OkStatus();
  if (entry.confirmed) return Advance(id);
  Pause(id, entry);
}

void PartitionOwner::OnRefused(const GrainId& id, Entry& entry, const Status& status) {
  if (absl::IsAborted(status)) {
    // The host is in another view and has started nothing. Place the grain again.
    core_.port->FetchView(core_.version() + 1);
    // A state with a higher epoch may refuse every claim. The callers try again, and can report it.
    if (ReasonOf(status) == Reason::kStaleEpoch) waiting_.Fail(id, status);
    entries_.Free(entry);
    return Pause(id, entry);
  }
  if (absl::IsDeadlineExceeded(status) && !Injected(ProtocolFault::kTimeoutIsRefusal)) {
    // The grain may be running there, now or later. Only that host can tell, until it leaves the
    // view.
    return Ask(id, entry);
  }
  // The program of that member cannot host the grain, for example because a newer one has written
  // its state. During an upgrade a single member may be able to, so all are tried.
  const bool other_program = absl::IsFailedPrecondition(status);
  const bool elsewhere =
      other_program || ((absl::IsUnavailable(status) || absl::IsNotFound(status)) &&
                        entry.refused_by.size() + 1 < static_cast<size_t>(kPlacementAttemptsMax));
  entry.refused_by.insert(entry.host);
  entry.refusal = status;
  entries_.Free(entry);
  if (!elsewhere) {
    entry.refused_by.clear();
    waiting_.Fail(id, std::exchange(entry.refusal, absl::OkStatus()));
  }
  Advance(id);
}

// The grain itself failed, and would fail on any other member too. All waiting callers get the
// error, and the next call tries again. A lack of memory is reported in the same way, so that callers keep
// their tells, but other members are tried first.
void PartitionOwner::OnFailed(const GrainId& id, Entry& entry,
                              const v1::ActivationFailure& failure) {
  if (!waiting_.Has(id)) return ForgetLater(id, entry);
  entries_.Free(entry);
  if (HasCause(FromProto(failure), quern::internal::ErrorCause::kNoMemory)) {
    entry.refused_by.insert(entry.host);
    const size_t hosts = PlacementRule(core_, id.kind).candidates.size();
    if (entry.refused_by.size() < std::min<size_t>(hosts, kPlacementAttemptsMax))
      return Advance(id);
  }
  entry.refused_by.clear();
  entry.refusal = absl::OkStatus();
  waiting_.Fail(id, failure);
  Advance(id);
}

// No caller waits at this moment, because the callers are between two requests. Keep the entry for
// a while: the next request then asks the host, which remembers the reason for just as long.
void PartitionOwner::ForgetLater(const GrainId& id, Entry& entry) {
  entry.phase = Phase::kActive;
  entry.confirmed = false;
  entries_.NewTicket(entry);
  core_.After(core_.options.call_timeout, [this, id, ticket = entry.ticket] {
    Entry* unasked = entries_.Awaiting(id, ticket);
    if (unasked == nullptr) return;
    entries_.Free(*unasked);
    Advance(id);
  });
}

void PartitionOwner::Ask(const GrainId& id, Entry& entry) {
  const Member* host = core_.view->Find(entry.host);
  if (host == nullptr) return entries_.Free(entry);
  v1::ActivationQuery query;
  query.set_view_version(core_.version());
  ToProto(id, query.mutable_grain());
  ToProto(entry.claimed_gone, query.mutable_claimed_gone());
  ToProto(entry.epoch, query.mutable_refuse_up_to());
  entry.phase = Phase::kAsking;
  const uint64_t ticket = entries_.NewTicket(entry);
  const auto done = [this, id, ticket](const StatusOr<v1::Redirect>& reply) {
    if (Entry* entry_now = entries_.Awaiting(id, ticket)) OnAnswered(id, *entry_now, reply);
  };
  core_.Call<v1::Redirect>(host->peer(), std::move(query), done);
}

void PartitionOwner::OnAnswered(const GrainId& id, Entry& entry,
                                const StatusOr<v1::Redirect>& reply) {
  QUERN_DCHECK(entry.phase == Phase::kAsking);
  entry.phase = Phase::kActive;
  if (!reply.ok()) return Pause(id, entry);
  if (reply->has_failure()) return OnFailed(id, entry, reply->failure());
  if (!reply->has_activation()) return PlaceAgain(id, entry);
  entry.epoch = FromProto(reply->activation().epoch());
  entry.confirmed = reply->activation().state() == v1::ACTIVATION_STATE_ACTIVE;
  entry.claimed_gone = {};
  if (entry.confirmed) return Advance(id);
  Pause(id, entry);
}

// ---- Waiting callers

v1::LocateReply PartitionOwner::LocationOf(const GrainId& id, const Entry& entry) const {
  v1::LocateReply answer;
  answer.set_view_version(core_.version());
  const Member* host = entry.phase == Phase::kUnplaced ? nullptr : core_.view->Find(entry.host);
  if (host == nullptr) return answer;
  v1::Activation& activation = *answer.mutable_activation();
  ToProto(id, activation.mutable_grain());
  ToProto(entry.epoch, activation.mutable_epoch());
  activation.set_node_id(host->node_id);
  activation.set_node_incarnation(host->incarnation);
  activation.set_state(v1::ACTIVATION_STATE_ACTIVE);
  activation.set_address(host->address);
  activation.set_process_id(ToBytes(host->process_id));
  forwarders_.AddTo(id, &answer);
  return answer;
}

void PartitionOwner::Answer(const GrainId& id, Entry& entry) {
  QUERN_DCHECK(entry.phase == Phase::kActive && entry.confirmed);
  v1::LocateReply answer = LocationOf(id, entry);
  if (!answer.has_activation()) return entries_.Free(entry);
  entry.retries = 0;
  entry.placed_again = false;
  waiting_.Answer(id, std::move(answer));
}

void PartitionOwner::Pause(const GrainId& id, Entry& entry) {
  entries_.NewTicket(entry);
  core_.After(core_.NextBackoff(&entry.retries), [this, id, ticket = entry.ticket] {
    if (entries_.Awaiting(id, ticket) != nullptr) Advance(id);
  });
}

// Places the grain again: at once the first time, then with growing pauses until it is active
// somewhere. This limits the cost of a failure that repeats.
void PartitionOwner::PlaceAgain(const GrainId& id, Entry& entry) {
  entries_.Free(entry);
  if (std::exchange(entry.placed_again, true) || entry.retries > 0) return Pause(id, entry);
  Advance(id);
}

void PartitionOwner::FillStats(DirectoryStats* stats) const {
  partitions_.FillStats(stats);
  stats->entries = entries_.size();
  stats->locates_waiting += waiting_.size();
}

}  // namespace quern::cluster::internal

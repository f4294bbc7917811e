#include "directory/activation_host.h"

#include <functional>
#include <map>
#include <memory>
#include <utility>

#include "fault_injection.h"
#include "quern/cluster/process_id.h"
#include "quern/runtime/activation_outcome.h"
#include "quern/runtime/check.h"
#include "view/view_record.h"

namespace quern::cluster::internal {
namespace {

v1::ActivationState ToWireState(ActivationState state) {
  if (state == ActivationState::kActivating) return v1::ACTIVATION_STATE_ACTIVATING;
  return state == ActivationState::kActive ? v1::ACTIVATION_STATE_ACTIVE
                                           : v1::ACTIVATION_STATE_DEACTIVATING;
}

// Returns true if this member cannot run the grain, but another one may. All other errors come from
// the grain itself.
bool IsRefusal(const Status& status) {
  return !IsActivationOutcome(status) &&
         (absl::IsUnavailable(status) || absl::IsNotFound(status) || absl::IsAborted(status) ||
          absl::IsFailedPrecondition(status));
}

}  // namespace

// ---- Views and reports

void ActivationHost::OnView(const PartitionMap* before) {
  unanswered_.clear();
  const Member* self = core_.self_member();
  if (self == nullptr || !MayHost(*self)) return;
  std::map<remoting::ProcessId, std::set<uint32_t>> moved;
  for (uint32_t partition = 0; partition < core_.map.size(); ++partition) {
    const Member* owner = core_.map.Owner(partition);
    if (owner == nullptr) continue;
    const Member* old_owner = before == nullptr ? nullptr : before->Owner(partition);
    const bool same = old_owner != nullptr && old_owner->process_id == owner->process_id;
    if (!same) moved[owner->process_id].insert(partition);
  }
  for (const auto& [owner, partitions] : moved) Report(*core_.view->Find(owner), partitions);
  for (auto& [id, unregistering] : unregistering_) {
    ++unregistering.attempt;  // ignore the reply of the previous owner
    core_.After(Duration::zero(), [this, gone = id] { Unregister(gone); });
  }
}

// Reports the activations here to the owner of their partitions. This member is in the view.
void ActivationHost::Report(const Member& owner, const std::set<uint32_t>& partitions) {
  const Member& self = *core_.self_member();
  if (core_.local->count(LocalActivations::Part::kHost) > 0) {
    core_.local->HandOverIf([&](const GrainId& id, const LocalActivations::Record& record) {
      return record.part == LocalActivations::Part::kHost &&
             partitions.contains(PartitionOf(id, *core_.view));
    });
  }
  std::map<uint32_t, std::vector<v1::Activation>> by_partition;
  for (const auto& [id, hosted] : hosted_) {
    const uint32_t partition = PartitionOf(id, *core_.view);
    if (partitions.contains(partition)) by_partition[partition].push_back(Describe(id, hosted));
  }
  auto forwarded = forwarders_.OwnByPartition();
  const auto open = std::make_shared<const OpenReport>();
  if (hosted_.size() > kReportActivationsMax) unanswered_[owner.process_id] = open;
  v1::ReportRequest report;
  const auto start = [&] {
    report.set_view_version(core_.version());
    report.set_node_id(self.node_id);
    report.set_node_incarnation(self.incarnation);
    report.set_serves_grains(size() > 0);
  };
  start();
  for (const uint32_t partition : partitions) {
    std::vector<v1::Activation>& more = by_partition[partition];
    const size_t so_far = static_cast<size_t>(report.activations_size()) +
                          static_cast<size_t>(report.forwarded_size());
    if (so_far > 0 && so_far + more.size() + forwarded[partition].size() > kReportActivationsMax) {
      SendReport(owner, std::exchange(report, {}), open);
      start();
    }
    report.add_partitions(partition);
    for (v1::Activation& activation : more) *report.add_activations() = std::move(activation);
    for (auto& announced : forwarded[partition]) *report.add_forwarded() = std::move(announced);
  }
  SendReport(owner, std::move(report), open);
}

// A lost report needs no retry here: the owner knows which reports it lacks and asks for them. A
// report is refused if the owner is in another view; one of the two sides will soon receive the
// newer one.
void ActivationHost::SendReport(const Member& owner, v1::ReportRequest report,
                                std::shared_ptr<const OpenReport> open) {
  auto took = [this, open = std::move(open)](const StatusOr<v1::ReportReply>& reply) mutable {
    open.reset();
    if (reply.ok()) OnSurplus({}, *reply);
    if (absl::IsAborted(reply.status())) core_.port->FetchView(core_.version() + 1);
  };
  core_.Call<v1::ReportReply>(owner.peer(), std::move(report), std::move(took));
}

void ActivationHost::OnReportWanted(const remoting::NodeIdentity& from,
                                    const v1::ReportWanted& wanted) {
  if (wanted.view_version() != core_.version()) return;  // the view of an older request is over
  const Member* owner = core_.view->Find(from.process_id);
  const Member* self = core_.self_member();
  if (owner == nullptr || self == nullptr || !MayHost(*self)) return;
  // A large report takes longer than the pause between two requests. Answering each of them would
  // leave this thread no time for anything else, such as its lease.
  if (!unanswered_[from.process_id].expired()) return;
  std::set<uint32_t> partitions;
  for (const uint32_t partition : wanted.partitions()) {
    if (core_.map.Owner(partition) == owner) partitions.insert(partition);
  }
  if (!partitions.empty()) Report(*owner, partitions);
}

void ActivationHost::OnSurplus(const remoting::NodeIdentity&, const v1::ReportReply& surplus) {
  for (const wire::v1::GrainIdentity& identity : surplus.surplus()) {
    const StatusOr<GrainId> id = FromProto(identity);
    if (!id.ok() || !Hosts(*id)) continue;
    core_.local->HandOver(*id);  // waits for a thread that is starting it
    core_.port->Deactivate(*id, WithReason(absl::AbortedError("activation of " + id->ToString() +
                                                              ": a newer one serves elsewhere"),
                                           Reason::kStaleEpoch));
  }
}

// ---- Orders

void ActivationHost::OnActivate(const remoting::NodeIdentity& from,
                                const v1::ActivateRequest& request,
                                const ReplyTo<v1::ActivateReply>& reply) {
  const StatusOr<GrainId> id = FromProto(request.grain());
  if (!id.ok()) return reply(id.status());
  const Epoch epoch = FromProto(request.epoch());
  const auto what = [&] {
    return "activate " + id->ToString() + " at epoch " + epoch.ToString() + ": ";
  };
  const Member* owner = core_.map.Owner(PartitionOf(*id, *core_.view));
  const bool of_this_view = request.view_version() == core_.version() && owner != nullptr &&
                            owner->process_id == from.process_id;
  if (!of_this_view && !Injected(ProtocolFault::kAcceptOldOrders)) {
    // The order is older than our report to the new owner, or its sender does not own the
    // partition.
    return reply(NotOwner(what() + "ordered under view " + std::to_string(request.view_version()) +
                          ", here is view " + std::to_string(core_.version())));
  }
  LocalActivations::Claim claim = core_.local->Take(*id);
  const Member* self = core_.self_member();
  if (core_.fenced() || core_.retired || self == nullptr ||
      !TakesGrains(*core_.view, *self, id->kind)) {
    // The owner places the grain elsewhere, so a copy of this order must not start it later.
    if (!hosted_.contains(*id)) ended_.Add(*id, epoch);
    return reply(absl::UnavailableError(what() + "this member may not serve"));
  }
  Order order{epoch, reply};
  if (const auto found = hosted_.find(*id); found != hosted_.end()) {
    if (found->second.state == ActivationState::kActive) return Answer(*id, order);
    order.epoch = found->second.epoch;  // the order gets the result of the activation in progress
    found->second.settling.push_back([this, id = *id, order] { Answer(id, order); });
    return;
  }
  const bool ended_before = epoch <= ended_.Below(*id, epoch.home_term) &&
                            !Injected(ProtocolFault::kForgetEndedEpochs) &&
                            !Injected(ProtocolFault::kMintSameEpoch);
  if (ended_before) return Answer(*id, order);
  Start(*id, std::move(order), std::move(claim));
}

void ActivationHost::Start(const GrainId& id, Order order, LocalActivations::Claim claim) {
  QUERN_DCHECK(!hosted_.contains(id) && !core_.retired);
  Hosted& hosted = hosted_[id];
  hosted.epoch = order.epoch;
  hosted.ordered_in = core_.version();
  hosted.claim = std::move(claim);
  unregistering_.erase(id);
  const Epoch epoch = order.epoch;
  if (const auto starts = before_start_.extract(id)) (*starts.mapped())(epoch);
  core_.port->Activate(id, epoch,
                       core_.lifetime.Guard(std::bind_front(&ActivationHost::OnStarted, this, id,
                                                            std::move(order))));
}

void ActivationHost::Adopt(const GrainId& id, const Epoch& epoch, bool is_active) {
  QUERN_DCHECK(!hosted_.contains(id));
  Hosted& hosted = hosted_[id];
  hosted.epoch = epoch;
  hosted.state = is_active ? ActivationState::kActive : ActivationState::kActivating;
  hosted.ordered_in = epoch.view_version;
  hosted.claim = core_.local->Take(id);
}

// No order waits for the result. The owner asks for it, as for any activation that it has not confirmed.
void ActivationHost::OnAdoptedStarted(const GrainId& id, const Epoch& epoch,
                                      const StatusOr<ActivationInfo>& info) {
  OnStarted(id, {epoch, [](const StatusOr<v1::ActivateReply>&) {}}, info);
}

void ActivationHost::OnStarted(const GrainId& id, const Order& order,
                               const StatusOr<ActivationInfo>& info) {
  const auto found = hosted_.find(id);
  if (found == hosted_.end() || found->second.epoch != order.epoch) {
    return Answer(id, order);  // ended before its start was reported
  }
  Status status = info.status();
  if (info.ok() && info->epoch != order.epoch) {
    // An activation that this member has forgotten, of its former incarnation, is still running.
    status = absl::UnavailableError("activate " + id.ToString() + ": epoch " +
                                    info->epoch.ToString() + " is still on its way out");
    core_.port->Deactivate(id, status);
  }
  if (!status.ok()) return OnNotStarted(id, order, status);
  found->second.state = ActivationState::kActive;
  core_.port->OnHosted(id);
  Answer(id, order);
  for (const Callback& callback : std::exchange(found->second.settling, {})) callback();
}

void ActivationHost::OnNotStarted(const GrainId& id, const Order& order, const Status& why) {
  // Another owner may have taken over since the order, and learned of this activation from a
  // report.
  const bool was_reported = hosted_.find(id)->second.ordered_in != core_.version();
  const bool refused = IsRefusal(why);
  core_.port->OnNotHosted(id, order.epoch);
  if (!refused) {
    const Time until = TimeAfter(core_.clock.Now(), core_.options.call_timeout);
    failed_.Add(id, {order.epoch, WithoutOutcomeMark(why), until});
  }
  End(id);
  if (refused) {
    order.reply(why);
  } else {
    Answer(id, order);
  }
  // This comes last: an owner that has received the reason does not place the grain again.
  if (!was_reported) return;
  unregistering_[id].epoch = order.epoch;
  Unregister(id);
}

void ActivationHost::End(const GrainId& id) {
  const auto node = hosted_.extract(id);
  if (node.empty()) return;
  quern::internal::ShrinkIfSparse(hosted_);
  ended_.Add(id, node.mapped().epoch);
  for (const Callback& callback : node.mapped().settling) callback();
  for (const Callback& callback : node.mapped().ending) callback();
}

void ActivationHost::OnDeactivated(const GrainId& id, const Epoch& epoch) {
  if (mass_end_.HasFallen(size())) ended_.Shrink(quern::internal::kKeptAfterMassEnd);
  // No role has an entry for an activation that this member has placed itself, and never handed over.
  if (core_.local->End(id, epoch)) return ended_.Add(id, epoch);
  core_.local->HandOver(id);  // it may have ended before its start was reported
  const auto found = hosted_.find(id);
  if (found == hosted_.end() || found->second.epoch != epoch) return;
  End(id);
  to_unregister_.emplace_back(id, epoch);
  UnregisterNext();
}

void ActivationHost::WhenWanted(const GrainId& id, const Epoch& epoch, Callback wanted) {
  core_.local->HandOver(id);
  const auto found = hosted_.find(id);
  if (found == hosted_.end() || found->second.epoch != epoch) return;
  if (!found->second.ending.empty()) return (void)core_.After(Duration::zero(), std::move(wanted));
  found->second.wanted = std::move(wanted);
}

void ActivationHost::BeforeNextStart(const GrainId& id, std::function<void(const Epoch&)> starts) {
  const auto own = before_start_[id] = std::make_shared<decltype(starts)>(std::move(starts));
  core_.After(core_.options.call_timeout, [this, id, own] {
    const auto found = before_start_.find(id);
    if (found != before_start_.end() && found->second == own) before_start_.erase(found);
  });
}

// The owner would keep the entry of a grain that is not called again, so no end is left out.
void ActivationHost::UnregisterNext() {
  while (!to_unregister_.empty() && unregistering_.size() < kUnregistersMax) {
    const auto [id, epoch] = std::move(to_unregister_.front());
    to_unregister_.pop_front();
    if (hosted_.contains(id)) continue;
    Epoch& last = unregistering_[id].epoch;
    last = std::max(last, epoch);
    Unregister(id);
  }
}

void ActivationHost::Unregister(const GrainId& id) {
  const auto found = unregistering_.find(id);
  if (found == unregistering_.end() || core_.view == nullptr) return;
  const Member* owner = core_.map.Owner(PartitionOf(id, *core_.view));
  if (owner == nullptr) return;
  v1::UnregisterRequest request;
  request.set_view_version(core_.version());
  ToProto(id, request.mutable_grain());
  ToProto(found->second.epoch, request.mutable_epoch());
  const uint64_t attempt = ++found->second.attempt;
  core_.Call<v1::UnregisterReply>(
      owner->peer(), std::move(request),
      [this, id, attempt](const StatusOr<v1::UnregisterReply>& reply) {
        const auto pending = unregistering_.find(id);
        if (pending == unregistering_.end() || pending->second.attempt != attempt) return;
        if (reply.ok()) {
          unregistering_.erase(pending);
          quern::internal::ShrinkIfSparse(unregistering_);
          return UnregisterNext();
        }
        core_.After(core_.NextBackoff(&pending->second.retries), [this, id, attempt] {
          const auto again = unregistering_.find(id);
          if (again != unregistering_.end() && again->second.attempt == attempt) Unregister(id);
        });
      });
}

// ---- Questions

void ActivationHost::OnQuery(const remoting::NodeIdentity&, const v1::ActivationQuery& query,
                             const ReplyTo<v1::Redirect>& reply) {
  const StatusOr<GrainId> id = FromProto(query.grain());
  if (!id.ok()) return reply(id.status());
  const Epoch claimed = FromProto(query.claimed_gone());
  const Epoch asked = FromProto(query.refuse_up_to());
  const LocalActivations::Claim claim = core_.local->Take(*id);  // until the epoch is refused
  const auto found = hosted_.find(*id);
  if (found == hosted_.end()) {
    if (!asked.IsZero()) ended_.Add(*id, asked);
    return ReplyToQuery(*id, asked, reply);
  }
  if (found->second.epoch > claimed && found->second.state == ActivationState::kActive) {
    return ReplyToQuery(*id, asked, reply);
  }
  // A caller did not find it here, so the activation is starting or ending. Answer when that is
  // over, or shortly before the owner stops waiting.
  auto answered = std::make_shared<bool>(false);
  Callback answer = [this, id = *id, asked, reply, answered] {
    if (!std::exchange(*answered, true)) ReplyToQuery(id, asked, reply);
  };
  auto& waiting = found->second.epoch > claimed ? found->second.settling : found->second.ending;
  waiting.push_back(answer);
  if (Callback& wanted = found->second.wanted; wanted && !found->second.ending.empty())
    core_.After(Duration::zero(), std::exchange(wanted, nullptr));
  core_.After(core_.options.call_timeout / 2, std::move(answer));
}

v1::Activation ActivationHost::Describe(const GrainId& id, const Hosted& hosted) const {
  v1::Activation activation;
  ToProto(id, activation.mutable_grain());
  ToProto(hosted.epoch, activation.mutable_epoch());
  activation.set_state(ToWireState(hosted.state));
  activation.set_process_id(ToBytes(core_.self));
  if (const Member* self = core_.self_member()) {
    activation.set_node_id(self->node_id);
    activation.set_node_incarnation(self->incarnation);
    activation.set_address(self->address);
  }
  return activation;
}

void ActivationHost::Answer(const GrainId& id, const Order& order) const {
  v1::ActivateReply answer;
  answer.set_view_version(core_.version());
  const auto found = hosted_.find(id);
  if (found != hosted_.end()) {
    *answer.mutable_activation() = Describe(id, found->second);
  } else if (const Status* why = failed_.Find(id, order.epoch, core_.clock.Now()); why == nullptr) {
    ToProto(ended_.Below(id, order.epoch.home_term), answer.mutable_refused_below());
  } else {
    ToProto(*why, answer.mutable_failure());
  }
  order.reply(std::move(answer));
}

void ActivationHost::ReplyToQuery(const GrainId& id, const Epoch& asked,
                                  const ReplyTo<v1::Redirect>& reply) const {
  v1::Redirect answer;
  answer.set_view_version(core_.version());
  ToProto(ended_.Last(id), answer.mutable_last_epoch());
  const auto found = hosted_.find(id);
  if (found != hosted_.end()) {
    *answer.mutable_activation() = Describe(id, found->second);
  } else if (const Status* why = failed_.Find(id, asked, core_.clock.Now())) {
    ToProto(*why, answer.mutable_failure());
  }
  reply(std::move(answer));
}

// ---- The rest

Epoch ActivationHost::EpochOf(const GrainId& id) const {
  const auto found = hosted_.find(id);
  return found == hosted_.end() ? core_.local->EpochOf(id) : found->second.epoch;
}

std::vector<ActivationInfo> ActivationHost::hosted() const {
  std::vector<ActivationInfo> all;
  for (const auto& [id, hosted] : hosted_) all.push_back({id, hosted.epoch, hosted.state});
  core_.local->ForEach([&all](const GrainId& id, const LocalActivations::Record& record) {
    if (record.part == LocalActivations::Part::kOwner) return;
    using enum ActivationState;
    all.push_back({id, record.epoch, record.is_active ? kActive : kActivating});
  });
  return all;
}

}  // namespace quern::cluster::internal

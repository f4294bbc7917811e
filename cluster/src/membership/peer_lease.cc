#include "membership/peer_lease.h"

#include <algorithm>

#include "fault_injection.h"
#include "quern/cluster/protocol_message.h"
#include "quern/runtime/check.h"
#include "view/voters.h"

namespace quern::cluster::internal {
namespace {

// So many rounds begin within the time that one of them grants.
constexpr int kRoundsPerGrant = 4;

}  // namespace

// Voters report an acknowledgement for a whole lease length, which leaves a fifth as the margin.
Duration PeerLease::grant() const {
  const LeaseTimes& times = context_.options.lease;
  return std::min(times.fence_at, times.length / 5 * 4);
}

void PeerLease::OnRenewed(Time sent) {
  if (context_.options.self.outage_max == Duration::zero()) return;
  const LeaseTimes& times = context_.options.lease;
  round_.reset();
  AskAt(sent + std::max(times.fence_at / 2, times.renew_every + times.renew_timeout));
}

void PeerLease::AskAt(Time when) {
  context_.executor.Cancel(timer_);
  timer_ =
      context_.After(std::max(when - context_.clock.Now(), Duration::zero()), [this] { Ask(); });
}

// Begins a round, or repeats its request to the members that have not answered.
void PeerLease::Ask() {
  const Time now = context_.clock.Now();
  if (context_.phase == Phase::kOut || now >= switch_.latest_end()) return;
  AskAt(TimeAfter(now, context_.options.lease.renew_every / 2));
  if (!switch_.IsOn()) return;
  const bool continues = round_ && round_->members_digest == switch_.members_digest() &&
                         now < round_->began + grant() / kRoundsPerGrant;
  if (!continues) round_ = Round{++rounds_, now, switch_.members_digest(), {context_.self()}};
  v1::PeerLeaseRequest request;
  request.set_view_version(context_.view->version);
  request.set_members(round_->members_digest);
  request.set_round(round_->number);
  const remoting::SystemBody body = Pack(request);
  for (const Member& member : context_.view->members) {
    if (round_->acknowledged.contains(member.process_id)) continue;
    context_.port->SendToMember(member.peer(), body);
  }
}

void PeerLease::OnReply(const remoting::NodeIdentity& from, const v1::PeerLeaseReply& reply) {
  const Member* const voter =
      context_.view == nullptr ? nullptr : context_.view->Find(from.process_id);
  if (voter == nullptr) return;
  if (reply.round() == 0) {
    if (reply.view_version() < context_.view->version) tracker_.SendTo(voter->peer());
    return;
  }
  if (!round_ || reply.round() != round_->number) return;
  if (round_->members_digest != switch_.members_digest() || !switch_.IsOn()) return;
  round_->acknowledged.insert(from.process_id);
  for (const std::string& process : reply.barred()) {
    round_->barred.insert(ProcessIdFromBytes(process));
  }
  Count();
}

// A barred member may have been removed from a view that none of this majority knows. Its evictor then
// counts on its silence.
void PeerLease::Count() {
  for (const remoting::ProcessId& process : voter_.barred()) round_->barred.insert(process);
  if (Injected(ProtocolFault::kCountBarredVoters)) round_->barred.clear();
  const auto count = std::ranges::count_if(round_->acknowledged, [this](const auto& process) {
    return !round_->barred.contains(process);
  });
  if (!IsMajority(static_cast<size_t>(count), context_.view->members.size())) return;
  QUERN_DCHECK(std::ranges::all_of(round_->acknowledged, [this](const auto& voter) {
    return context_.view->Find(voter) != nullptr;
  }));
  const Time began = std::exchange(round_, std::nullopt)->began;
  AskAt(began + grant() / kRoundsPerGrant);
  won_(std::min(began + grant(), switch_.latest_end()));
}

}  // namespace quern::cluster::internal

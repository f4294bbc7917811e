#include "membership/peer_voter.h"

#include <algorithm>

#include "fault_injection.h"
#include "quern/cluster/protocol_message.h"

namespace quern::cluster::internal {

void PeerVoter::OnView(const View& view) {
  std::erase_if(promises_, [this](const auto& entry) { return IsVoid(entry.first, entry.second); });
  std::erase_if(acknowledged_until_,
                [&](const auto& entry) { return view.Find(entry.first) == nullptr; });
}

bool PeerVoter::IsVoid(const remoting::ProcessId& process, const Promised& promised) const {
  if (context_.view == nullptr || context_.view->version <= promised.view_version) return false;
  const Member* const member = context_.view->Find(process);
  return member == nullptr || member->lease_id != promised.lease_id;
}

void PeerVoter::OnRequest(const remoting::NodeIdentity& from, const v1::PeerLeaseRequest& request) {
  if (context_.view == nullptr) return;
  const remoting::PeerAddress asker{from.advertised_address, from.process_id};
  v1::PeerLeaseReply reply;
  reply.set_view_version(context_.view->version);
  const bool same_members = request.members() == switch_.members_digest();
  if (!same_members && !Injected(ProtocolFault::kAcknowledgeAnyView)) {
    // The control plane cannot be asked, so the one with the newer view sends it.
    if (request.view_version() < context_.view->version) return tracker_.SendTo(asker);
    return context_.port->SendToMember(asker, Pack(reply));
  }
  const Member* const member = context_.view->Find(from.process_id);
  const bool barred = Bars(from.process_id) && !Injected(ProtocolFault::kBreakPromise);
  if (member == nullptr || barred || !switch_.IsOn() || !switch_.SeesOutage()) return;
  acknowledged_until_[from.process_id] =
      TimeAfter(context_.clock.Now(), context_.LeaseLengthOf(*member));
  reply.set_round(request.round());
  for (const auto& [process, promised] : promises_) {
    if (process != from.process_id) reply.add_barred(ToBytes(process));
  }
  context_.port->SendToMember(asker, Pack(reply));
}

std::optional<Duration> PeerVoter::Promise(const v1::PromiseRequest& request) {
  const StatusOr<remoting::ProcessId> process = ParseProcessId(request.process_id());
  if (!process.ok() || (promises_.size() >= kMembersMax && !Bars(*process))) return std::nullopt;
  const Promised promised{request.view_version(), request.lease_id()};
  if (!IsVoid(*process, promised)) {
    // Only the later of two leases of one member can still be used to remove it.
    Promised& kept = promises_[*process];
    if (promised.view_version >= kept.view_version) kept = promised;
  }
  const auto found = acknowledged_until_.find(*process);
  if (found == acknowledged_until_.end()) return Duration::zero();
  return std::max(found->second - context_.clock.Now(), Duration::zero());
}

std::vector<remoting::ProcessId> PeerVoter::barred() const {
  std::vector<remoting::ProcessId> processes;
  processes.reserve(promises_.size());
  for (const auto& [process, promised] : promises_) processes.push_back(process);
  return processes;
}

}  // namespace quern::cluster::internal

#include "carrier/link_pool.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace quern::gossip {
namespace {

constexpr Problem kNotAMember{
    "not_a_member",
    "a client, or a node of another datacenter, has tried to gossip; a member needs a key or "
    "certificate with the role node"};
constexpr Problem kMalformedFrame{
    "malformed_frame",
    "a member has sent a malformed frame and was disconnected; check that it runs this program"};
constexpr Problem kBacklog{"backlog",
                           "a packet was dropped because too much is queued for its connection; "
                           "send less, or look for a member that has stalled"};

Peer KeyOf(const Peer& peer) {
  return peer.process_id == remoting::ProcessId{} ? peer : Peer{"", peer.process_id};
}

// An answer to a packet of a connection takes a connection, too: its sender may have no UDP.
Peer SenderOf(const remoting::Link& link) {
  const remoting::NodeIdentity& peer = link.peer();
  StatusOr<MemberAddress> address = MemberAddress::Parse(peer.advertised_address, 0);
  if (!address.ok()) return {peer.advertised_address, peer.process_id};
  address->tcp_only = true;
  return {address->ToString(), peer.process_id};
}

}  // namespace

LinkPool::LinkPool(const Parts& parts)
    : parts_(parts), idle_alarm_(parts.executor, [this] { CloseIdle(); }) {}

std::shared_ptr<PeerLink> LinkPool::NewLink(const Peer& peer) {
  return std::make_shared<PeerLink>(
      PeerLink::Parts{*this, parts_.executor, parts_.clock, parts_.packet_bytes_max}, peer);
}

void LinkPool::Accept(std::unique_ptr<remoting::Link> link) {
  const remoting::NodeIdentity& peer = link->peer();
  if (peer.role != remoting::NodeRole::kNode || peer.datacenter != parts_.self.datacenter) {
    return parts_.problems.Report(kNotAMember, link->peer_address());
  }
  const Peer sender = SenderOf(*link);
  accepted_.emplace(sender.process_id, NewLink(sender))->second->Open(std::move(link), sender);
}

// Such a packet may be lost, so it can also take a link that the peer has dialled.
void LinkPool::Send(const Peer& to, Channel channel, std::string_view bytes) {
  const auto dialled = dialled_.find(KeyOf(to));
  const auto [first, end] = accepted_.equal_range(to.process_id);
  const bool has_own = dialled != dialled_.end() && dialled->second->is_open();
  const bool takes_accepted = !has_own && first != end && bytes.size() <= parts_.packet_bytes_max;
  const StatusOr<PeerLink*> link =
      takes_accepted ? std::prev(end)->second.get() : LinkFor(to, bytes.size());
  if (link.ok() && (*link)->backlog_bytes() <= limits::kBestEffortBacklogBytesMax) {
    return (*link)->Send(channel, bytes);
  }
  parts_.problems.Report(kBacklog, link.ok() ? to.address : std::string(link.status().message()));
}

Status LinkPool::SendReliable(const Peer& to, Channel channel, std::string_view bytes) {
  const StatusOr<PeerLink*> link = LinkFor(to, bytes.size());
  if (link.ok()) (*link)->Send(channel, bytes);
  return link.status();
}

void LinkPool::Call(const Peer& to, Channel channel, std::string_view bytes, Duration timeout,
                    Carrier::OnReply done) {
  const StatusOr<PeerLink*> link = LinkFor(to, bytes.size());
  if (link.ok()) return (*link)->Call(channel, bytes, timeout, std::move(done));
  parts_.executor.Post(
      lifetime_.Guard([done = std::move(done), why = link.status()] { done(why); }));
}

StatusOr<PeerLink*> LinkPool::LinkFor(const Peer& to, size_t bytes) {
  const auto refused = [&](absl::StatusCode code, const std::string& why) {
    return Status(code, "cannot send to " + to.address + ": " + why);
  };
  if (lifetime_.ended()) return refused(absl::StatusCode::kUnavailable, "this member has stopped");
  if (bytes > parts_.packet_bytes_max) {
    return refused(absl::StatusCode::kInvalidArgument,
                   "the packet has " + std::to_string(bytes) +
                       " bytes, and wire.message_bytes_max is " +
                       std::to_string(parts_.packet_bytes_max));
  }
  const auto found = dialled_.find(KeyOf(to));
  PeerLink* const known = found == dialled_.end() ? nullptr : found->second.get();
  const size_t backlog = known == nullptr ? 0 : known->backlog_bytes();
  if (backlog >= limits::kLinkBacklogBytesMax || !HasRoomFor(backlog + bytes) ||
      (known != nullptr && known->calls() >= limits::kLinkCallsMax)) {
    return refused(absl::StatusCode::kResourceExhausted, "too much is queued; try again later");
  }
  if (known != nullptr) return known;
  if (dialled_.size() >= limits::kDialledLinksMax && !CloseLongestIdle()) {
    return refused(absl::StatusCode::kResourceExhausted,
                   "all connections are busy; try again later");
  }
  const std::shared_ptr<PeerLink> link = dialled_[KeyOf(to)] = NewLink(to);
  parts_.dialler.Dial(to, [this, link](StatusOr<std::unique_ptr<remoting::Link>> dialled) {
    if (!dialled.ok()) return link->Fail(dialled.status());
    const Peer sender = SenderOf(**dialled);
    link->Open(*std::move(dialled), sender);
    FileUnderId(link, sender);
  });
  idle_alarm_.SetIfIdle(parts_.idle_timeout);
  return link.get();
}

// A link that was dialled without an id then serves that member, which saves a join one handshake.
void LinkPool::FileUnderId(const std::shared_ptr<PeerLink>& link, const Peer& member) {
  if (HasStopped() || !dialled_.try_emplace(KeyOf(member), link).second) return;
  dialled_.erase(KeyOf(link->peer()));
  link->set_peer(member);
}

// Adds up the backlogs only for a link that would have more than its share of the whole.
bool LinkPool::HasRoomFor(size_t bytes) const {
  if (bytes <= limits::kPoolBacklogBytesMax / limits::kDialledLinksMax) return true;
  size_t total = 0;
  for (const auto& [key, link] : dialled_) total += link->backlog_bytes();
  return total < limits::kPoolBacklogBytesMax;
}

bool LinkPool::CloseLongestIdle() {
  const auto longest = std::ranges::min_element(dialled_, {}, [](const auto& entry) {
    return entry.second->IsBusy() ? kNever : entry.second->used_at();
  });
  if (longest->second->IsBusy()) return false;
  longest->second->SayGoodbye();
  dialled_.erase(longest);
  return true;
}

void LinkPool::CloseIdle() {
  const Time now = parts_.clock.Now();
  Duration next = parts_.idle_timeout;
  std::erase_if(dialled_, [&](const auto& entry) {
    PeerLink& link = *entry.second;
    if (link.IsBusy()) return false;
    const Duration left = parts_.idle_timeout - (now - link.used_at());
    if (left > Duration::zero()) {
      next = std::min(next, left);
      return false;
    }
    link.SayGoodbye();
    return true;
  });
  if (!dialled_.empty()) idle_alarm_.Set(std::max(next, parts_.idle_timeout / 8));
}

void LinkPool::Stop() {
  lifetime_.End();
  idle_alarm_.Cancel();
  for (const auto& [key, link] : std::exchange(dialled_, {})) link->Close();
  for (const auto& [key, link] : std::exchange(accepted_, {})) link->Close();
}

void LinkPool::Deliver(uint8_t channel, const Packet& packet, Respond respond) {
  parts_.sink.Deliver(channel, packet, std::move(respond));
}

void LinkPool::OnLinkEnd(PeerLink& link, const Status& why) {
  const Peer& peer = link.peer();
  const auto dialled = dialled_.find(KeyOf(peer));
  if (dialled != dialled_.end() && dialled->second.get() == &link) dialled_.erase(dialled);
  const auto [first, end] = accepted_.equal_range(peer.process_id);
  const auto accepted =
      std::find_if(first, end, [&](const auto& entry) { return entry.second.get() == &link; });
  if (accepted != end) accepted_.erase(accepted);
  if (!why.ok() && peer.process_id != remoting::ProcessId{}) parts_.sink.OnPeerReset(peer);
}

void LinkPool::OnMalformed(const PeerLink& link) {
  parts_.problems.Report(kMalformedFrame, link.peer().address);
}

}  // namespace quern::gossip

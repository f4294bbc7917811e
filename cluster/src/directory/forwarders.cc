#include "directory/forwarders.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <ranges>
#include <utility>

#include "quern/cluster/call_limits.h"

namespace quern::cluster::internal {
namespace {

// An owner that has not confirmed an announcement after this time may be of an older version.
constexpr Duration kConfirmedWithin = std::chrono::milliseconds(100);

}  // namespace

void Forwarders::Announce(const GrainId& id, const Epoch& epoch, std::function<void()> done) {
  const Member* const self = core_.self_member();
  Remember(id, self != nullptr ? self->peer() : remoting::PeerAddress{"", core_.self}, epoch);
  SendToOwner(id, epoch, std::move(done));
}

void Forwarders::KeepAnnounced(const GrainId& id, const Epoch& epoch) {
  if (Host* const host = Find(id, epoch)) return (void)(host->is_renewed = true);
  Announce(id, epoch, [] {});
}

void Forwarders::OnView(const PartitionMap* before) {
  ForEachOwn([this, before](const GrainId& id, const Epoch& epoch) {
    const uint32_t partition = PartitionOf(id, *core_.view);
    const Member* const owner = core_.map.Owner(partition);
    const Member* const former = before == nullptr ? nullptr : before->Owner(partition);
    if (owner == nullptr || former == nullptr || owner->peer() != former->peer())
      SendToOwner(id, epoch, [] {});
  });
}

void Forwarders::OnForwarding(const remoting::NodeIdentity& from,
                              const v1::ForwardingAnnounced& announced) {
  const StatusOr<GrainId> id = FromProto(announced.grain());
  if (id.ok())
    Remember(*id, {from.advertised_address, from.process_id}, FromProto(announced.epoch()));
}

void Forwarders::AddTo(const GrainId& id, v1::LocateReply* reply) const {
  const auto found = entries_.find(id);
  if (found == entries_.end()) return;
  std::vector<Location> hosts;
  for (const Host& host : std::views::reverse(found->second.hosts)) {
    if (!host.peer.address.empty()) hosts.push_back(host);
  }
  SetForwarders(hosts, reply);
}

void Forwarders::ForEachOwn(const std::function<void(const GrainId&, const Epoch&)>& visit) const {
  for (const auto& [id, entry] : entries_) {
    for (const Host& host : entry.hosts) {
      if (host.peer.process_id == core_.self) visit(id, host.epoch);
    }
  }
}

std::map<uint32_t, std::vector<v1::ForwardingAnnounced>> Forwarders::OwnByPartition() const {
  std::map<uint32_t, std::vector<v1::ForwardingAnnounced>> by_partition;
  ForEachOwn([&](const GrainId& id, const Epoch& epoch) {
    v1::ForwardingAnnounced& announced = by_partition[PartitionOf(id, *core_.view)].emplace_back();
    ToProto(id, announced.mutable_grain());
    ToProto(epoch, announced.mutable_epoch());
  });
  return by_partition;
}

Forwarders::Host* Forwarders::Find(const GrainId& id, const Epoch& epoch) {
  const auto entry = entries_.find(id);
  if (entry == entries_.end()) return nullptr;
  const auto host = std::ranges::find(entry->second.hosts, epoch, &Location::epoch);
  return host == entry->second.hosts.end() ? nullptr : &*host;
}

void Forwarders::Remember(const GrainId& id, const remoting::PeerAddress& peer,
                          const Epoch& epoch) {
  if (Host* const host = Find(id, epoch)) return (void)(host->is_renewed = true);
  const auto [entry, is_new] = entries_.try_emplace(id);
  if (is_new) entry->second.claim = core_.local->Take(id);
  std::vector<Host>& hosts = entry->second.hosts;
  hosts.insert(std::ranges::upper_bound(hosts, epoch, {}, &Location::epoch),
               Host{{.peer = peer, .epoch = epoch}});
  FlushLater(id, epoch);
  if (std::ranges::count(hosts, peer, &Location::peer) <= 2) return;
  const auto first = std::ranges::find(hosts, peer, &Location::peer);
  first->is_renewed = true;
  hosts.erase(std::ranges::find(first + 1, hosts.end(), peer, &Location::peer));
}

void Forwarders::FlushLater(const GrainId& id, const Epoch& epoch) {
  core_.After(kTellPatience, [this, id, epoch] {
    Host* const host = Find(id, epoch);
    if (host == nullptr) return;
    host->is_renewed = false;
    core_.port->FlushForwarder(id, Location(*host),
                               core_.lifetime.Guard([this, id, epoch] { OnFlushed(id, epoch); }));
  });
}

void Forwarders::OnFlushed(const GrainId& id, const Epoch& epoch) {
  const Host* const host = Find(id, epoch);
  if (host == nullptr) return;
  if (host->is_renewed) return FlushLater(id, epoch);
  std::vector<Host>& hosts = entries_[id].hosts;
  hosts.erase(hosts.begin() + (host - hosts.data()));
  if (hosts.empty()) entries_.erase(id);
}

// An older owner confirms nothing. Its answer to a later request shows as much, because a broken
// connection would have failed the announcement first.
void Forwarders::SendToOwner(const GrainId& id, const Epoch& epoch, std::function<void()> done,
                             int64_t retries) {
  const Member* const owner =
      core_.view == nullptr ? nullptr : core_.map.Owner(PartitionOf(id, *core_.view));
  if (owner == nullptr || owner->process_id == core_.self) return done();
  v1::ForwardingAnnounced announced;
  announced.set_view_version(core_.version());
  ToProto(id, announced.mutable_grain());
  ToProto(epoch, announced.mutable_epoch());
  const auto is_open = std::make_shared<bool>(true);
  const auto end = [=, this](bool has_arrived) {
    if (!std::exchange(*is_open, false)) return;
    if (has_arrived || core_.fenced() || Find(id, epoch) == nullptr) return done();
    int64_t next = retries;
    const Duration pause = core_.NextBackoff(&next);
    core_.After(pause, [=, this] { SendToOwner(id, epoch, done, next); });
  };
  core_.port->Call(owner->peer(), Pack(announced), core_.options.call_timeout,
                   core_.lifetime.Guard([end](const StatusOr<remoting::SystemBody>& answer) {
                     const Status& status = answer.status();
                     end(!absl::IsUnavailable(status) && !absl::IsDeadlineExceeded(status));
                   }));
  core_.After(kConfirmedWithin, [=, this, peer = owner->peer()] {
    if (!*is_open) return;
    const Member* const now = core_.map.Owner(PartitionOf(id, *core_.view));
    if (now == nullptr || now->peer() != peer || core_.fenced()) return end(false);
    v1::InspectRequest request;
    request.set_view_version(core_.version());
    ToProto(id, request.mutable_grain());
    core_.port->Call(peer, Pack(request), core_.options.call_timeout,
                     core_.lifetime.Guard([end](const StatusOr<remoting::SystemBody>& answer) {
                       if (answer.ok()) end(true);
                     }));
  });
}

}  // namespace quern::cluster::internal

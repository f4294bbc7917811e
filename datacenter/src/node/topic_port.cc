#include "node/topic_port.h"

#include <utility>

#include "quern/cluster/process_id.h"
#include "quern/datacenter/v1/topic_relay.pb.h"
#include "registry/authorship.h"

namespace quern::datacenter {
namespace {

constexpr size_t kProcessBytes = std::tuple_size_v<remoting::ProcessId>;

std::string ToText(const remoting::PeerAddress& peer) {
  return cluster::ToBytes(peer.process_id) + peer.address;
}

std::string AddressOf(const remoting::NodeIdentity& node) {
  return ToText({node.advertised_address, node.process_id});
}

void Send(remoting::Network& network, const std::string& address, std::string packet) {
  if (address.size() <= kProcessBytes) return;
  v1::TopicRelay relay;
  relay.set_packet(std::move(packet));
  network.SendSystem({address.substr(kProcessBytes),
                      cluster::ProcessIdFromBytes(address.substr(0, kProcessBytes))},
                     cluster::Pack(relay));
}

}  // namespace

TopicPort::TopicPort(const internal::TopicBridge::Factory& open, remoting::Network& network,
                     MessageTable& messages, Executor& executor, Random& random)
    : self_(network.identity()),
      bridge_(open({.datacenter = self_.datacenter,
                    .node = self_.node_id,
                    .address = AddressOf(self_),
                    .executor = executor,
                    .random = random,
                    .send = std::bind_front(&Send, std::ref(network))})) {
  messages.Handle<v1::TopicRelay>(
      Senders::kNodes, [this](const auto& from, const auto& relay, const auto&) {
        bridge_->OnPacket(from.datacenter, AddressOf(from), relay.packet());
      });
}

void TopicPort::OnView(const cluster::ViewInfo& view) {
  std::string bridge;
  if (const cluster::MemberInfo* const member = BridgeIn(view)) {
    bridge =
        member->address.process_id == self_.process_id ? AddressOf(self_) : ToText(member->address);
  }
  if (std::exchange(layout_.bridge, bridge) != bridge) bridge_->SetLayout(layout_);
}

// A datacenter that is stale or drained may still have subscribers.
void TopicPort::OnDatacenters(const std::vector<DatacenterInfo>& datacenters) {
  decltype(layout_.gateways) gateways;
  for (const DatacenterInfo& other : datacenters) {
    if (other.id == self_.datacenter || other.state == DatacenterState::kInactive) continue;
    std::vector<std::string>& addresses = gateways[other.id];
    for (const remoting::PeerAddress& gateway : other.gateways)
      addresses.push_back(ToText(gateway));
  }
  if (gateways == layout_.gateways) return;
  layout_.gateways = std::move(gateways);
  bridge_->SetLayout(layout_);
}

}  // namespace quern::datacenter

#include "topic/topic_network.h"

#include <algorithm>

#include "quern/channel/internal/topic_pattern.h"
#include "quern/runtime/check.h"

namespace quern::topic {

void TopicNetwork::OnStart(gossip::ExtensionPort& port) {
  port_ = &port;
  broker_->ChooseOrigin(port.random());
  for (const gossip::Member* peer : port.LivePeers()) {
    broker_->OnMember(attachment_, *peer, port.random());
  }
  Serve();
}

void TopicNetwork::OnPacket(const gossip::MemberId& from, std::string_view bytes) {
  QUERN_DCHECK(port_->executor().IsCallerSerialized());
  channel::v1::TopicPacket packet;
  if (!packet.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) ||
      (!packet.has_ack() && !InStreams::IsValid(packet))) {
    return port_->Report("malformed packet of topics", "check the version of the peer",
                         from.ToString());
  }
  std::vector<PacketTo> answers;
  broker_->OnPacket(attachment_, from, packet, &answers);
  Send(answers);
  broker_->signals().Poke();
}

void TopicNetwork::OnMemberChange(gossip::MemberChange change, const gossip::Member& member) {
  if (member.id == port_->self().id || change == gossip::MemberChange::kRemoved) return;
  broker_->OnMember(attachment_, member, port_->random());
  broker_->signals().Poke();
}

bool TopicNetwork::Serve(bool tick) {
  QUERN_DCHECK(port_->executor().IsCallerSerialized());
  const Broker::Work work = broker_->Serve({.attachment = attachment_,
                                            .node = port_->self().name,
                                            .packet_bytes = port_->packet_bytes_max(),
                                            .first = !std::exchange(served_, true),
                                            .tick = tick});
  Send(work.packets);
  if (work.interests.has_value()) {
    if (Status announced = Announce(*work.interests); !announced.ok()) {
      port_->Report("no room for topics in the metadata",
                    "the member now asks for all messages; make its own metadata smaller",
                    std::string(announced.message()));
      std::vector<Interest> widest{{.pattern = TopicPattern::kEverything}};
      if (std::ranges::any_of(*work.interests,
                              [](const Interest& one) { return one.processes > 0; })) {
        widest.push_back({.pattern = TopicPattern::kEverything, .processes = 1});
      }
      Announce(widest).IgnoreError();
    }
    port_->FlushMetadata();
  }
  if (work.busy && !std::exchange(ticking_, true)) {
    port_->executor().PostAfter(topic_limits::kProbeInterval, [this] {
      ticking_ = false;
      Serve(/*tick=*/true);
    });
  }
  return work.flushed;
}

// A packet that cannot be sent counts as lost on its way, and a probe finds that out.
void TopicNetwork::Send(const std::vector<PacketTo>& packets) {
  for (const PacketTo& packet : packets) port_->Send(packet.to, packet.bytes).IgnoreError();
}

// The changes of one closure travel together, so peers never see a state between them.
Status TopicNetwork::Announce(const std::vector<Interest>& interests) {
  std::erase_if(keys_, [&](const auto& entry) {
    if (std::ranges::binary_search(interests, entry.first)) return false;
    port_->EraseMetadata(entry.second);
    return true;
  });
  for (const Interest& interest : interests) {
    if (keys_.contains(interest)) continue;
    std::string key = std::to_string(++last_key_);
    if (Status set = port_->SetMetadata(key, interest.Encode()); !set.ok()) return set;
    keys_[interest] = std::move(key);
  }
  return absl::OkStatus();
}

}  // namespace quern::topic

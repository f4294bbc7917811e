// The TopicNetwork runs a Broker on a Gossip: it announces the broker's interests in the member's
// metadata, and moves its packets.
//
// Executor only.

#ifndef QUERN_CHANNEL_SRC_TOPIC_TOPIC_NETWORK_H_
#define QUERN_CHANNEL_SRC_TOPIC_TOPIC_NETWORK_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "quern/gossip/internal/extension.h"
#include "topic/broker.h"

namespace quern::topic {

class TopicNetwork final : public gossip::Extension {
 public:
  TopicNetwork(std::shared_ptr<Broker> broker, uint64_t attachment)
      : broker_(std::move(broker)), attachment_(attachment) {}

  // Does the broker's pending work. Returns true if reachable members have acknowledged everything.
  bool Serve(bool tick = false);

  void OnStart(gossip::ExtensionPort& port) override;
  void OnPacket(const gossip::MemberId& from, std::string_view bytes) override;
  void OnMemberChange(gossip::MemberChange change, const gossip::Member& member) override;
  bool Drain() override { return Serve(); }
  void OnStop(const Status&) override { broker_->EndAttachment(attachment_); }

 private:
  void Send(const std::vector<PacketTo>& packets);
  Status Announce(const std::vector<Interest>& interests);

  const std::shared_ptr<Broker> broker_;  // the Gossip may stop this after the hub is gone
  const uint64_t attachment_;
  gossip::ExtensionPort* port_ = nullptr;
  std::map<Interest, std::string> keys_;  // in the metadata
  uint64_t last_key_ = 0;
  bool served_ = false;
  bool ticking_ = false;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_TOPIC_NETWORK_H_

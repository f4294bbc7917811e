// The BridgeNetwork runs a Broker's links to other datacenters on the executor of its node.
//
// Executor only.

#ifndef QUERN_CHANNEL_SRC_TOPIC_BRIDGE_NETWORK_H_
#define QUERN_CHANNEL_SRC_TOPIC_BRIDGE_NETWORK_H_

#include <memory>
#include <string>
#include <string_view>

#include "quern/runtime/internal/topic_bridge.h"
#include "quern/support/lifetime.h"
#include "topic/broker.h"

namespace quern::topic {

class BridgeNetwork final : public internal::TopicBridge {
 public:
  BridgeNetwork(std::shared_ptr<Broker> broker, internal::BridgeHost host);
  ~BridgeNetwork() override;

  void SetLayout(const internal::BridgeLayout& layout) override;
  void OnPacket(const std::string& datacenter, const std::string& address,
                std::string_view bytes) override;

 private:
  Executor::Closure ServeLater(bool tick);
  void Serve(bool tick);
  void Send(DatacenterLinks::Packets packets) const;

  const std::shared_ptr<Broker> broker_;  // the node may end after the hub
  const internal::BridgeHost host_;
  bool is_bridge_ = false;
  bool ticking_ = false;
  support::Lifetime lifetime_;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_BRIDGE_NETWORK_H_

#include "topic/bridge_network.h"

#include <utility>

#include "quern/runtime/check.h"

namespace quern::topic {

BridgeNetwork::BridgeNetwork(std::shared_ptr<Broker> broker, internal::BridgeHost host)
    : broker_(std::move(broker)), host_(std::move(host)) {
  broker_->OpenBridge(host_);
}

BridgeNetwork::~BridgeNetwork() {
  broker_->signals().SetBridge(nullptr);
  broker_->CloseBridge();
  broker_->signals().PokeNetwork();
}

// Only the bridge itself, and one that retires, has work when its hub has news.
void BridgeNetwork::SetLayout(const internal::BridgeLayout& layout) {
  is_bridge_ = layout.bridge == host_.address;
  if (is_bridge_) {
    broker_->signals().SetBridge(
        [&executor = host_.executor, serve = ServeLater(/*tick=*/false)] { executor.Post(serve); });
  }
  broker_->SetLayout(layout);
  Serve(/*tick=*/false);
}

void BridgeNetwork::OnPacket(const std::string& datacenter, const std::string& address,
                             std::string_view bytes) {
  channel::v1::BridgePacket packet;
  if (!packet.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return;
  Send(broker_->OnBridgePacket(datacenter, address, packet));
  Serve(/*tick=*/false);
}

Executor::Closure BridgeNetwork::ServeLater(bool tick) {
  return lifetime_.Guard([this, tick] { Serve(tick); });
}

void BridgeNetwork::Serve(bool tick) {
  QUERN_DCHECK(host_.executor.IsCallerSerialized());
  if (tick) ticking_ = false;
  Broker::BridgeWork work = broker_->ServeBridge(tick);
  Send(std::move(work.packets));
  if (!is_bridge_ && !work.busy) broker_->signals().SetBridge(nullptr);
  if (work.busy && !std::exchange(ticking_, true)) {
    host_.executor.PostAfter(topic_limits::kProbeInterval, ServeLater(/*tick=*/true));
  }
}

void BridgeNetwork::Send(DatacenterLinks::Packets packets) const {
  for (BridgePacketTo& packet : packets) host_.send(packet.address, std::move(packet.bytes));
}

}  // namespace quern::topic

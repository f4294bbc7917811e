#include "wire/node_channels.h"

#include <utility>

#include "quern/channel/system_channels.h"
#include "quern/channel/system_topics.h"
#include "quern/runtime/logger.h"

namespace quern::internal {

void UseDurableStore(System& system, const StatusOr<std::shared_ptr<DurableStore>>& store) {
  Status used = store.status();
  if (store.ok() && *store != nullptr) {
    system.Service<SystemChannels>().SetDurableStore(*store);
    used = system.topics().SetDurableStore(*store);
  }
  if (used.ok()) return;
  system.logger().Log(LogLevel::kWarn, "durable channels and topics have no store on this node",
                      {{"why", used}});
}

cluster::NodeGossipOptions WithChannels(System& system, cluster::NodeGossipOptions options) {
  options.on_start = [&system, programs = std::move(options.on_start)](gossip::Gossip& gossip) {
    system.Service<SystemChannels>().Attach(gossip).IgnoreError();  // it logs each end that fails
    system.topics().Attach(gossip);
    if (programs) programs(gossip);
  };
  return options;
}

TopicBridge::Factory TopicBridgeOf(System& system) {
  return
      [&topics = system.topics()](BridgeHost host) { return topics.OpenBridge(std::move(host)); };
}

void FinishChannelWork(System& system) { system.Service<SystemChannels>().FinishFeeds(); }

}  // namespace quern::internal

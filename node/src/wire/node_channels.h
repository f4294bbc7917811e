// Connects the channels and the topics of a node's System to its cluster.

#ifndef QUERN_NODE_SRC_WIRE_NODE_CHANNELS_H_
#define QUERN_NODE_SRC_WIRE_NODE_CHANNELS_H_

#include <memory>

#include "quern/channel/durable_store.h"
#include "quern/cluster/node_gossip_options.h"
#include "quern/runtime/internal/topic_bridge.h"
#include "quern/runtime/system.h"

namespace quern::internal {

// Gives both the store, if there is one. An error is logged, because most programs need no store.
void UseDurableStore(System& system, const StatusOr<std::shared_ptr<DurableStore>>& store);

// Returns `options` with an on_start that first attaches both to the Gossip.
cluster::NodeGossipOptions WithChannels(System& system, cluster::NodeGossipOptions options);

// Returns the function that joins the topics to those of other datacenters.
TopicBridge::Factory TopicBridgeOf(System& system);

// Lets the handlers of channel values finish, which may need the cluster. Blocks the thread.
void FinishChannelWork(System& system);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_WIRE_NODE_CHANNELS_H_

// Sends one ask to many grains of one node as an AskBatch, and takes the answers apart.
//
// Thread-safe. Never blocks, never suspends.

#ifndef QUERN_CLUSTER_SRC_BATCH_BATCH_SENDER_H_
#define QUERN_CLUSTER_SRC_BATCH_BATCH_SENDER_H_

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "quern/remoting/network.h"

namespace quern::cluster {

struct BatchTarget {
  std::string key;
  Epoch epoch;
};

struct OutgoingBatch {
  remoting::PeerAddress peer;
  remoting::UserMessage ask;  // as it would be sent to the first target
  std::vector<BatchTarget> targets;

  // One of these is called once per target, with its index. `on_reply` runs on the executor. After
  // `on_unsent`, on any thread, the ask is guaranteed not to have run, and has to be sent by itself:
  // the batch is too large, or the node does not know batches.
  std::function<void(size_t target, const remoting::UserReply& reply)> on_reply;
  std::function<void(size_t target)> on_unsent;
};

// `network` must live until it has ended the asks that it has accepted.
void SendBatch(remoting::Network& network, OutgoingBatch batch);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_BATCH_BATCH_SENDER_H_

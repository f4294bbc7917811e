// A DurableStore on NATS JetStream, 2.9 or later (docs/use/channels/durable.md). Link
// quern::channel_nats.
//
// The store connects at its first call; until then it has no thread. A connection that ends is
// replaced, and calls are repeated until their timeout, which never stores a record twice unless the
// server has restarted and that job was already done. A record that was accepted survives the death
// of the server; quern/cluster/nats_control_plane.h says when it survives a power failure.
//
// Thread-safe.

#ifndef QUERN_CHANNEL_JETSTREAM_STORE_H_
#define QUERN_CHANNEL_JETSTREAM_STORE_H_

#include <functional>
#include <memory>
#include <string>

#include "quern/channel/durable_store.h"
#include "quern/cluster/nats_control_plane.h"
#include "quern/runtime/logger.h"

namespace quern {

namespace durable {
class StreamWitness;
}

struct JetStreamStoreOptions {
  std::string url;                // as cluster::NatsControlPlaneOptions::url
  std::string cluster = "quern";  // stores with the same name share their queues and logs
  int replicas = 0;               // of new streams; 0: as in NatsControlPlaneOptions
  Logger* logger = nullptr;       // null: warnings and errors to standard error
  cluster::NatsSecurity security = {};
  // Lets the store refuse a queue or log that the server has lost. A ClusterNode sets it for its own store.
  std::shared_ptr<durable::StreamWitness> witness = nullptr;
  // While it returns true, the subjects of new streams name no JetStream domain, which the last release would refuse. A
  // ClusterNode sets it for its own store. It is called on the store's thread.
  std::function<bool()> may_roll_back = nullptr;
};

// Returns a store. Never waits for a server.
//   INVALID_ARGUMENT    An option, or a file that it names, is invalid.
//   RESOURCE_EXHAUSTED  The process may not start a thread.
StatusOr<std::shared_ptr<DurableStore>> JetStreamStore(JetStreamStoreOptions options);

}  // namespace quern

#endif  // QUERN_CHANNEL_JETSTREAM_STORE_H_

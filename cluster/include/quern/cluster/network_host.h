// The steps that nodes and both kinds of clients take for their Network. Users never include this
// header.

#ifndef QUERN_CLUSTER_NETWORK_HOST_H_
#define QUERN_CLUSTER_NETWORK_HOST_H_

#include <memory>
#include <string>

#include "quern/remoting/asio_io.h"
#include "quern/remoting/network.h"

namespace quern {
class System;
}

namespace quern::cluster {

// Starts the I/O threads for a Network. Fails as WireOptions::Validate() and AsioIo::Start().
StatusOr<std::unique_ptr<remoting::AsioIo>> StartIoFor(const remoting::Network::Options& options);

// Logs the event, and publishes it on the event stream of `system`.
void PublishUnsure(const remoting::UnsureMessages& messages, System& system, Logger& logger);

// Waits until the peers have received all accepted messages, for 5 s at most, so that a program may
// end right after a Tell(). Logs a warning if they have not. Blocks the thread.
void AwaitDelivery(remoting::Network& network, remoting::AsioIo& io, Logger& logger);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_NETWORK_HOST_H_

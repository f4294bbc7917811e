// The I/O thread, the resolver, the carrier and the streams of a Gossip that has them for itself.

#ifndef QUERN_GOSSIP_SRC_NODE_OWN_IO_H_
#define QUERN_GOSSIP_SRC_NODE_OWN_IO_H_

#include <memory>
#include <utility>

#include "carrier/network_carrier.h"
#include "node/gossip_parts.h"
#include "quern/gossip/options.h"

namespace quern::gossip {

class OwnIo {
 public:
  explicit OwnIo(std::unique_ptr<remoting::AsioIo> io) : io_(std::move(io)) {}
  // Stops the thread. Close() must have run.
  ~OwnIo() { io_->Stop(); }

  Executor& executor() { return *io_; }

  // Listens, and returns the parts. Fails as Gossip::Start(). Executor only.
  StatusOr<GossipParts> Open(const GossipOptions& options, Logger& logger);

  // Ends the streams and the listeners, before the carrier stops. Idempotent. Executor only.
  void EndStreams();
  // Closes the sockets. Idempotent. Executor only.
  void Close();

 private:
  const std::unique_ptr<remoting::AsioIo> io_;
  std::unique_ptr<Resolver> resolver_;
  std::unique_ptr<remoting::Transport> transport_;  // of the program, or null
  std::unique_ptr<NetworkCarrier> carrier_;
  std::unique_ptr<remoting::Streams> streams_;  // stays after Close(), because any thread uses it
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_NODE_OWN_IO_H_

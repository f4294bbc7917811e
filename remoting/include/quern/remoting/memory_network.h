// Transports that connect executors of one process without sockets: written strings move to the
// peer's executor, and are not copied. It suits programs and tests that run several nodes on real
// threads. For faults and virtual time there is quern/testing/sim_transport.h.
//
//   quern::remoting::MemoryNetwork memory;
//   std::unique_ptr<quern::remoting::Transport> first = memory.NewTransport(*first_executor);
//   std::unique_ptr<quern::remoting::Transport> second = memory.NewTransport(*second_executor);
//
// An address is NAME:PORT with any name, and is known within one MemoryNetwork. Port 0 picks a free
// one.
//
// Thread-safe. A transport may outlive its MemoryNetwork, but not its executor. Destroy it after
// its listeners and streams: on that executor, or after the executor has stopped.

#ifndef QUERN_REMOTING_MEMORY_NETWORK_H_
#define QUERN_REMOTING_MEMORY_NETWORK_H_

#include <memory>

#include "quern/remoting/transport.h"
#include "quern/runtime/executor.h"

namespace quern::remoting {

class MemoryPorts;

class MemoryNetwork {
 public:
  MemoryNetwork();

  std::unique_ptr<Transport> NewTransport(Executor& executor);

 private:
  std::shared_ptr<MemoryPorts> ports_;  // shared with the transports
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_MEMORY_NETWORK_H_

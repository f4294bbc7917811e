// The I/O thread of a process: an Executor that runs its closures on one thread, and the Transport
// that belongs to it. One AsioIo serves all network traffic of a node.
//
//   auto io = AsioIo::Start({.name = "node-1-io"}).value();
//   io->Run([&] {
//     network =
//         Network::Start(options, io->transport(), *io, SystemClock(), SystemRandom(), &h).value();
//   });
//
//   io->Run([&] { network.reset(); });
//   io->Stop();
//
// Timers include the time for which the machine is suspended, as Clock::Now() does.
//
// The thread sleeps when there is no work, and one wake-up covers everything that was posted
// meanwhile.
//
// An address is one of these:
//
//   10.0.0.5:7000, [fe80::1%eth0]:7000    0.0.0.0 listens on all IPv4 addresses, [::] on IPv6, too
//   web-1:7000                            looked up for each connection, because names move
//   unix:/run/shop/web-1.sock             on this machine; only the same user can connect
//   ws://web-1:7000/quern, wss://..       a WebSocket (docs/use/transports.md)
//
// Without Options::beyond_loopback, all but loopback addresses and Unix sockets are refused with
// FAILED_PRECONDITION, and connections stay among the processes of one user. Every socket is CLOEXEC. Unless Options::sockets says otherwise, it has
// TCP_NODELAY, and a listener has its port or path exclusively.
//
// Post, PostAfter, Cancel and Run are thread-safe. transport() may only be used on the I/O thread.
// Destroy objects that use the thread on the thread itself (Run), or after Stop().

#ifndef QUERN_REMOTING_ASIO_IO_H_
#define QUERN_REMOTING_ASIO_IO_H_

#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "quern/remoting/socket_options.h"
#include "quern/remoting/transport.h"
#include "quern/remoting/websocket_options.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/status.h"

namespace quern::remoting {

class DatagramTransport;

class AsioIo : public Executor {
 public:
  struct Options {
    std::string name = "quern-io";  // thread name; the kernel shows 15 bytes
    // How long the thread polls for work before it sleeps. Waking a thread on another core costs
    // more than most exchanges, so short pauses in a conversation avoid it. The thread adapts:
    // where polling finds nothing, or other threads need the core, it soon sleeps at once, and in a
    // conversation it polls up to ten times as long, for 4 % of the time. 0 disables polling.
    Duration spin = std::chrono::microseconds(50);
    // Allows connections to and from other users and machines. Set it only if they are encrypted and
    // authenticated, or the network is trusted (SecurityOptions::beyond_loopback()).
    bool beyond_loopback = false;
    // With 1, the executor's thread does everything. With more, connections are spread over the
    // other threads, which read, write, encrypt and compress.
    int io_threads = 1;
    SocketOptions sockets{};
    WebSocketOptions websocket{};
  };

  // Starts the threads.
  //   INVALID_ARGUMENT    io_threads or sockets.acceptors is not between 1 and 64.
  //   RESOURCE_EXHAUSTED  No thread or no file descriptor is available.
  static StatusOr<std::unique_ptr<AsioIo>> Start(Options options);

  // Calls Stop().
  ~AsioIo() override = default;

  // Runs `closure` on the I/O thread and waits for its end; runs it directly when called there.
  // Returns false if the thread was stopped and `closure` did not run. Blocks the thread, so fibers
  // must not call it.
  virtual bool Run(const std::function<void()>& closure) = 0;

  virtual bool OnIoThread() const = 0;

  // Ends the thread after the closure that it is running. Other posted closures are destroyed
  // without running. Must not be called on the I/O thread. Idempotent. Blocks the thread.
  virtual void Stop() = 0;

  // Valid as long as this object.
  virtual Transport& transport() = 0;

  // Returns the UDP sockets of this thread, or null if it has none. Valid as long as this object.
  virtual DatagramTransport* datagrams() { return nullptr; }
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_ASIO_IO_H_

// An interface for byte streams between nodes. In production they are TCP connections and Unix
// sockets (asio_io.h). In tests it is a simulation (quern/testing/sim_transport.h) that delays, cuts and splits streams as
// determined by a seed.
//
// A Transport belongs to one Executor: its methods are called there, and all callbacks run there.

#ifndef QUERN_REMOTING_TRANSPORT_H_
#define QUERN_REMOTING_TRANSPORT_H_

#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "quern/remoting/security.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::remoting {

// How a stream ended.
enum class StreamEnd {
  kFin,      // the peer closed it properly
  kReset,    // the peer's process or host refuses further bytes
  kLocal,    // this side closed it
  kTimeout,  // the kernel gave up
};

// Work on the bytes of a stream that may be done on another thread than the executor, such as
// compression. One thread at a time uses it.
class StreamFilter {
 public:
  virtual ~StreamFilter() = default;

  // Appends to `out` what is sent instead of `bytes`, which are one or more whole writes.
  virtual void Outgoing(std::string_view bytes, std::string* out) = 0;

  // Consumes at least one of the received `bytes`, returns their number, and appends to `out` what
  // is delivered instead. One call appends a few MiB at most.
  virtual size_t Incoming(std::string_view bytes, std::string* out) = 0;
};

// A byte stream. Its destructor closes it without further callbacks, and may run inside one of its
// callbacks.
class Stream {
 public:
  virtual ~Stream() = default;

  // Queues bytes without a limit; see unsent_bytes(). Once that has returned more than 0,
  // OnWritable() is called when the queue is empty again.
  virtual void Write(std::string bytes) = 0;

  // Writes the concatenation of `parts`, which are valid during the call. A socket copies only what
  // it does not send at once.
  virtual void WriteGathered(std::span<const std::string_view> parts) {
    std::string bytes;
    for (const std::string_view part : parts) bytes.append(part);
    Write(std::move(bytes));
  }

  // Passes all bytes through `filter`, if the stream has a thread of its own to run it. Returns
  // false otherwise. Call it in the callback that provides the stream, before the first write.
  virtual bool Offload(const std::shared_ptr<StreamFilter>& /*filter*/) { return false; }

  virtual size_t unsent_bytes() const = 0;

  // Sends what is queued, then FIN. No further callbacks.
  virtual void Close() = 0;

  virtual std::string peer_address() const = 0;

  // Returns the address of this end; empty if the transport has none.
  virtual std::string local_address() const { return {}; }

  // Returns the identity that the peer has proved, or null if the stream is not authenticated.
  virtual const PeerIdentity* peer_identity() const { return nullptr; }

  // Says why the stream ended, for error messages. Empty if StreamEnd says everything.
  virtual std::string end_reason() const { return {}; }
};

// Receives the events of a stream.
class StreamEvents {
 public:
  virtual ~StreamEvents() = default;

  virtual void OnBytes(std::string_view bytes) = 0;
  virtual void OnWritable() = 0;
  virtual void OnEnd(StreamEnd end) = 0;  // the last callback
};

class Listener {
 public:
  virtual ~Listener() = default;
  virtual std::string bound_address() const = 0;  // "127.0.0.1:40123"

  // Returns an address that other nodes can dial: one of this machine's if it listens on all of
  // them (0.0.0.0, [::]), else the bound one.
  virtual std::string reachable_address() const { return bound_address(); }
};

class Transport {
 public:
  // Called for each accepted connection. The callee keeps the stream and returns the object that
  // receives its events, or nullptr to refuse the connection.
  using AcceptCallback = std::function<StreamEvents*(std::unique_ptr<Stream>)>;

  virtual ~Transport() = default;

  // Starts to listen on an address as described in asio_io.h. "127.0.0.1:0" picks a free port. If
  // it has the name of a host, the call blocks until that is looked up, for 10 s at most.
  //   UNAVAILABLE          The port or the path is taken; the message names it.
  //   FAILED_PRECONDITION  `address` is not on this machine, and that is not allowed.
  //   DEADLINE_EXCEEDED    The name of the host was not found.
  virtual StatusOr<std::unique_ptr<Listener>> Listen(const std::string& address,
                                                     AcceptCallback on_accept) = 0;

  // Connects to `address`. If it has the name of a host, all addresses of that are tried in turn.
  // `done` is called once, never inside this call. `events` receives nothing before `done`, and is
  // not used if `done` drops the stream.
  //   UNAVAILABLE          The host refuses the connection: no process listens there. This includes
  //                        a connection of the socket to itself, which can happen when a dead
  //                        ephemeral port is dialled.
  //   DEADLINE_EXCEEDED    No answer came, the host cannot be reached, or its name was not found.
  //   INVALID_ARGUMENT     `address` is malformed.
  //   FAILED_PRECONDITION  `address` is not on this machine, and that is not allowed.
  //   RESOURCE_EXHAUSTED   No file descriptor or local port is available.
  //   PERMISSION_DENIED    One side refuses the other's key, certificate or token.
  virtual void Connect(const std::string& address, Duration timeout, StreamEvents* events,
                       std::function<void(StatusOr<std::unique_ptr<Stream>>)> done) = 0;

  // Makes a Stream of a connected TCP or Unix socket. If it succeeds, it owns the descriptor and has
  // made it non-blocking. `events` receives nothing inside this call.
  //   INVALID_ARGUMENT  `descriptor` is no such socket.
  //   UNIMPLEMENTED     This transport has no sockets.
  virtual StatusOr<std::unique_ptr<Stream>> Adopt(int /*descriptor*/, StreamEvents* /*events*/) {
    return absl::UnimplementedError("this transport has no sockets; use the one of an AsioIo");
  }
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_TRANSPORT_H_

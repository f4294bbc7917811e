// The byte streams of one process: opens them, and listens for them by name. ClusterNode and
// ClusterClient have one; a program with a bare Network makes its own, and needs no actor runtime.
//
// It is attached to one Network at a time. Streams end when that is detached. Listeners stay, and
// get the streams of the next Network.
//
// Thread-safe, except for Attach() and Detach().

#ifndef QUERN_REMOTING_STREAMS_H_
#define QUERN_REMOTING_STREAMS_H_

#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "quern/remoting/byte_stream.h"
#include "quern/remoting/network.h"
#include "quern/remoting/stream_listener.h"
#include "quern/remoting/stream_options.h"

namespace quern::remoting {

class Streams {
 public:
  // A Wait passes a function to `arm`, and returns when that is called or `timeout` has passed, or
  // earlier. Any thread may call the function, also twice or later. The result is false if the caller is cancelled.
  using Arm = std::function<void(std::function<void()> wake)>;
  using Wait = std::function<bool(Duration timeout, const Arm& arm)>;
  static bool BlockThread(Duration timeout, const Arm& arm);

  struct Options {
    // A client that has proved a role needs a rule "ROLE stream NAME".
    std::vector<ClientRule> client_rules{};
    Wait wait = BlockThread;
    const Clock* clock = &SystemClock();  // must outlive all streams and listeners
  };

  // The parts of a running Network. They must exist until Detach().
  struct Attachment {
    Links& links;           // Network::links()
    NodeIdentity identity;  // Network::identity()
    Executor& executor;
    Transport& transport;  // for WrapSocket()
  };

  explicit Streams(Options options);
  // Closes the listeners. Destroying attached Streams is a bug and terminates the program.
  ~Streams();
  Streams(const Streams&) = delete;
  Streams& operator=(const Streams&) = delete;

  // Executor only. Detach() is idempotent, and passes bytes that were written to their connections.
  void Attach(const Attachment& attachment);
  void Detach();

  // Opens a stream to the listener `name` of a node, which may be this one. Waits.
  //   INVALID_ARGUMENT    The name or an option is invalid.
  //   NOT_FOUND           The node has no such listener.
  //   PERMISSION_DENIED   No client rule allows it.
  //   RESOURCE_EXHAUSTED  The backlog is full, or one side has limits::kStreamsMax streams.
  //   UNAVAILABLE         The node cannot be reached, or no Network is attached.
  //   DEADLINE_EXCEEDED   open_timeout has passed.
  //   CANCELLED           The actor was asked to stop.
  StatusOr<ByteStream> Open(const PeerAddress& peer, std::string_view name,
                            const StreamOptions& options = {});

  // As Open(), but never waits. Reads and writes return its errors, within their own deadlines.
  ByteStream StartOpen(const PeerAddress& peer, std::string_view name,
                       const StreamOptions& options = {});

  // Listens under a name of 1 to 255 bytes without spaces or control characters. Never waits.
  //   INVALID_ARGUMENT  The name or an option is invalid.
  //   ALREADY_EXISTS    Another listener has the name.
  //   UNAVAILABLE       CloseListeners() was called.
  StatusOr<StreamListener> Listen(std::string_view name, const StreamOptions& options = {});

  // Closes all listeners, and refuses new ones.
  void CloseListeners();

  // Runs a stream on a connected socket, whose other end is wrapped, too. Owns the descriptor, also
  // if it fails. It adds no encryption, authentication or pings. Waits, but not for the peer.
  //   INVALID_ARGUMENT  `socket` is not a connected stream socket, or an option is invalid.
  //   UNAVAILABLE       No Network is attached.
  //   UNIMPLEMENTED     The transport has no sockets.
  StatusOr<ByteStream> WrapSocket(int socket, const StreamOptions& options = {});

 private:
  class Impl;

  const std::unique_ptr<Impl> impl_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_STREAMS_H_

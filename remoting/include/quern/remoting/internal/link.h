// A Link is an extra connection between two nodes that carries opaque frames. It has the handshake,
// the keys, the compression and the pings of every other connection. Byte streams are built on it.
//
// Executor only.

#ifndef QUERN_REMOTING_INTERNAL_LINK_H_
#define QUERN_REMOTING_INTERNAL_LINK_H_

#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "quern/remoting/network.h"

namespace quern::remoting {

// Receives the events of a link. They are never called from inside a method of the link.
class LinkEvents {
 public:
  virtual ~LinkEvents() = default;

  // `body` is valid during the call. Any result but kNone closes the link with that reason.
  virtual CloseReason OnFrame(std::string_view body) = 0;
  // Called when unsent_bytes() has become 0.
  virtual void OnWritable() = 0;
  // The last call. `why` is never OK.
  virtual void OnEnd(const Status& why) = 0;
};

// The destructor sends what is queued and closes the connection, without further events. It may run
// inside an event, and after the end of the Network. After OnEnd(), Send() has no effect.
class Link {
 public:
  enum class Compress { kAsMessages, kYes, kNo };  // kYes also if the node's messages are not

  virtual ~Link() = default;

  // Sets the receiver of the events. Call it at once; it may be changed later.
  virtual void SetEvents(LinkEvents* events) = 0;

  // Sends one frame, whose body is the concatenation of at most 8 `parts`, with at most 1 MiB.
  virtual void Send(std::span<const std::string_view> parts, Compress compress) = 0;
  virtual size_t unsent_bytes() const = 0;

  virtual const NodeIdentity& peer() const = 0;
  virtual std::string peer_address() const = 0;  // of the socket
  virtual std::string local_address() const = 0;
};

// The links of a Network (Network::links()).
class Links {
 public:
  using Dialled = std::function<void(StatusOr<std::unique_ptr<Link>>)>;
  using Accepted = std::function<void(std::unique_ptr<Link>)>;

  // Opens a link. `done` is called once, never inside this call.
  //   UNAVAILABLE  The peer cannot be reached or refuses, or the Network stops.
  virtual void Dial(const PeerAddress& peer, Dialled done) = 0;

  // Sets the function that gets the links that peers open. Without one they are closed.
  virtual void SetAcceptor(Accepted on_link) = 0;

 protected:
  ~Links() = default;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_INTERNAL_LINK_H_

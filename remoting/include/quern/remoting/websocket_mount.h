// Lets a node share the port of an HTTP server in the same program. The server hands over the
// sockets of requests for the node's path, before or after it has answered them. Any server that
// can release a file descriptor will do (docs/use/transports.md).
//
//   auto mount = std::make_shared<quern::remoting::WebSocketMount>();
//   quern::remoting::WireOptions wire{.websocket = {.mount = mount}};
//   // In the server, for a request to /quern:
//   quern::Status taken = mount->Upgrade(descriptor, received);
//
// The node's listen address is then the URL at which others reach the server, such as
// ws://10.0.0.5:8080/quern. A mount serves one node at a time.
//
// Thread-safe. No function blocks.

#ifndef QUERN_REMOTING_WEBSOCKET_MOUNT_H_
#define QUERN_REMOTING_WEBSOCKET_MOUNT_H_

#include <memory>
#include <string>

#include "quern/runtime/status.h"

namespace quern::remoting {

class MountPoint;

class WebSocketMount {
 public:
  // The state of a connection that the server has upgraded, without any WebSocket extension.
  struct Upgraded {
    std::string authorization{};  // the values of these two headers of the request, if it had them
    std::string origin{};
    std::string read_ahead{};  // bytes that the server has read beyond the request
  };

  WebSocketMount();
  ~WebSocketMount();

  // Hands over a TCP or Unix socket whose request has not been answered. `received` is all that the
  // server has read of the request and beyond it. The node checks the path and the token, and
  // answers. The mount closes `descriptor` in any case.
  //   UNAVAILABLE          No node listens on this mount.
  //   INVALID_ARGUMENT     `descriptor` is not a connected socket.
  //   FAILED_PRECONDITION  The peer is on another machine, and the node does not allow that.
  Status Upgrade(int descriptor, std::string received);

  // Hands over a socket on which the server has sent "101 Switching Protocols", and nothing since.
  // The node closes it if the token is wrong. Fails as Upgrade().
  Status TakeOver(int descriptor, Upgraded upgraded);

 private:
  friend class MountPoint;

  const std::unique_ptr<MountPoint> point_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_WEBSOCKET_MOUNT_H_

// Options of the TCP sockets of a node. Plain values.

#ifndef QUERN_REMOTING_SOCKET_OPTIONS_H_
#define QUERN_REMOTING_SOCKET_OPTIONS_H_

namespace quern::remoting {

struct SocketOptions {
  bool no_delay = true;  // TCP_NODELAY
  // TCP_FASTOPEN, on the listener only. A dial with TCP_FASTOPEN_CONNECT would report success
  // before the peer has answered, and so hide the refusal that proves the exit of a node.
  bool fast_open = false;
  bool defer_accept = false;  // TCP_DEFER_ACCEPT
  // Listening sockets. More than one share the port by SO_REUSEPORT. Another process could then
  // share it, too, so the exit of this node cannot be proved: it is evicted when its lease ends.
  int acceptors = 1;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SOCKET_OPTIONS_H_

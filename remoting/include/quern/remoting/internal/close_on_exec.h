// Keeps a socket that a library has opened from being inherited by programs that the process starts.
// Such a program would hold the connection open after the process has died.
//
// Thread-safe.

#ifndef QUERN_REMOTING_INTERNAL_CLOSE_ON_EXEC_H_
#define QUERN_REMOTING_INTERNAL_CLOSE_ON_EXEC_H_

#include <cstdlib>
#include <string_view>

namespace quern::remoting {

// Sets FD_CLOEXEC on the sockets with this local address, for a library that does not show its
// descriptors. `ip` is written as by inet_ntop(3). Looks at every descriptor of the process, and does
// nothing without /proc.
void CloseOnExec(std::string_view ip, int port);

// Does the same for a connection of libnats, which opens its socket without SOCK_CLOEXEC (nats.c
// 3.4.1, natsSock_ConnectTcp). `local_address` is natsConnection_GetLocalIPAndPort; it is an argument
// because this module does not link libnats.
template <typename Connection, typename Result>
void CloseOnExec(Connection* connection, Result (*local_address)(Connection*, char**, int*)) {
  char* ip = nullptr;
  int port = 0;
  if (local_address(connection, &ip, &port) != Result{}) return;
  CloseOnExec(ip, port);
  std::free(ip);
}

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_INTERNAL_CLOSE_ON_EXEC_H_

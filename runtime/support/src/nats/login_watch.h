// A LoginWatch ends a connection of the client library of NATS whose server greets and then falls
// silent. The library repeats that read after its time limit, in a loop that uses a core and fills
// memory (nats.c 3.4.1, conn.c, _readProto). TlsWatch does the same after a handshake.
//
// Keep it during natsConnection_Connect(). It has a thread, and does nothing if it gets none.
// Owner only.

#ifndef QUERN_SUPPORT_SRC_NATS_LOGIN_WATCH_H_
#define QUERN_SUPPORT_SRC_NATS_LOGIN_WATCH_H_

#include <future>
#include <string_view>
#include <thread>

#include "quern/runtime/clock.h"

namespace quern::support {

class LoginWatch {
 public:
  // `address` ends with the server's port. `patience` is how long the server may take.
  LoginWatch(std::string_view address, Duration patience);
  ~LoginWatch();
  LoginWatch(const LoginWatch&) = delete;
  LoginWatch& operator=(const LoginWatch&) = delete;

 private:
  std::promise<void> ended_;
  std::thread thread_;
};

}  // namespace quern::support

#endif  // QUERN_SUPPORT_SRC_NATS_LOGIN_WATCH_H_

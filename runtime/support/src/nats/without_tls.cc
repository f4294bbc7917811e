// Built instead of tls_watch.cc if there is no OpenSSL.

#include "nats/tls_watch.h"

namespace quern::support {

// The client library then waits without a time limit for the end of a handshake.
void WatchTlsOfThisThread(TlsWatch*) {}

}  // namespace quern::support

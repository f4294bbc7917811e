// The nats-server for tests of what Debian's lacks. `./dev test` builds one if Go is there.

#ifndef QUERN_TESTS_CLUSTER_CURRENT_NATS_SERVER_H_
#define QUERN_TESTS_CLUSTER_CURRENT_NATS_SERVER_H_

#include <cstdlib>
#include <string>

namespace quern::cluster {

// Returns the program in CURRENT_NATS_SERVER, or "" for that of all other tests.
inline std::string CurrentNatsServer() {
  const char* const program = std::getenv("CURRENT_NATS_SERVER");
  return program == nullptr ? "" : program;
}

}  // namespace quern::cluster

#endif  // QUERN_TESTS_CLUSTER_CURRENT_NATS_SERVER_H_

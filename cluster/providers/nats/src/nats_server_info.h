// Reads the greetings of NATS servers. The client library does not report a server's version, but
// every server starts each connection with a greeting that contains it, in clear text, before TLS
// and authentication.
//
// Pure functions, except where an address is an argument.

#ifndef QUERN_CLUSTER_SRC_NATS_SERVER_INFO_H_
#define QUERN_CLUSTER_SRC_NATS_SERVER_INFO_H_

#include <string>
#include <string_view>
#include <vector>

#include "jetstream_wire.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/status.h"

namespace quern::cluster {

// Connects to "host:port", reads the first line and disconnects. Blocks the thread.
//   UNAVAILABLE  Nothing arrived in time.
//   DATA_LOSS    The line is not the greeting of a nats-server.
StatusOr<ServerInfo> ReadServerInfo(const std::string& address, Duration timeout);

// Connects to "host:port" and returns the text of an -ERR that follows the greeting unprompted, such
// as "maximum connections exceeded"; "" if there is none. Blocks the thread.
std::string ReadRefusal(const std::string& address, Duration timeout);

// Returns true if `version` ("2.9.21") is `major.minor.patch` or later, and false if it is
// malformed.
bool IsVersionFrom(std::string_view version, int major, int minor, int patch);

// Returns true if servers of this version compare and set replicated records atomically.
bool HasAtomicReplicas(std::string_view version);

// Checks that the servers at `addresses`, and the servers that those name, compare and set
// replicated writes atomically. FAILED_PRECONDITION names a server that does not. Servers without
// an answer are skipped, because a cluster also works without one of them; `logger` gets a warning.
// Blocks the thread.
Status CheckReplicatedWrites(std::vector<std::string> addresses, Logger& logger);

// Returns FAILED_PRECONDITION if two of `addresses` lead to single servers, each of which has its own
// data. Blocks the thread.
Status CheckOneStore(const std::vector<std::string>& addresses);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NATS_SERVER_INFO_H_

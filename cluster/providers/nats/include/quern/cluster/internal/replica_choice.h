// Chooses the number of replicas of new streams. Users never include this header.
//
// A number that the user has given is never changed. Otherwise a stream is requested with three
// replicas, and gets fewer only if the servers cannot hold three:
//
//   a single server, or an account without limits for replicas   1
//   servers that do not compare and set replicas atomically      1
//   a cluster of two                                             2
//
// A cluster of two refuses three replicas with the same error as one whose third server is late, and
// only the system account may ask for its size. So it counts as a cluster of two if neither the URL
// nor the servers name a third one, and the refusals have lasted for a grace period.
//
// It has no I/O of its own. For a single thread.

#ifndef QUERN_CLUSTER_INTERNAL_REPLICA_CHOICE_H_
#define QUERN_CLUSTER_INTERNAL_REPLICA_CHOICE_H_

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "quern/cluster/internal/nats_servers.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/logger.h"

namespace quern::cluster {

class ReplicaChoice {
 public:
  static constexpr int kUsual = 3;
  static constexpr int kNoPeers = 10005;  // nats-server, server/errors.json
  static constexpr std::string_view kNoPeersAdvice =
      "too few servers of the NATS cluster can take the replicas: start the missing ones, or ask "
      "for fewer with QUERN_REPLICAS (QUERN_GLOBAL_CONTROL_PLANE_REPLICAS for the global control "
      "plane)";

  struct Options {
    int asked = 0;                        // by the user; 0: no number
    Duration grace = Duration::zero();    // for a third server that nothing names
    std::function<NatsServers()> survey;  // called only if `asked` is 0
  };

  ReplicaChoice(Options options, const Clock& clock, Logger& logger);

  // Returns the number with which each attempt to create a stream begins.
  int First();

  // Returns the number to request at once after the server has answered the request for `tried`
  // replicas with `error_code`, which is 0 for a success. Returns nothing if that answer stands.
  std::optional<int> After(const std::string& stream, int tried, int error_code);

 private:
  const Options options_;
  const Clock& clock_;
  Logger& logger_;
  std::optional<NatsServers> servers_;
  std::optional<Time> refused_since_;  // for lack of peers, without a success in between
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_INTERNAL_REPLICA_CHOICE_H_

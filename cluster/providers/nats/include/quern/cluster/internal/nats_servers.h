// The NATS servers behind a URL, as their greetings describe them, and the names of a cluster's
// streams on them. Users never include this header.

#ifndef QUERN_CLUSTER_INTERNAL_NATS_SERVERS_H_
#define QUERN_CLUSTER_INTERNAL_NATS_SERVERS_H_

#include <cstddef>
#include <string>
#include <vector>

#include "quern/runtime/clock.h"

namespace quern::cluster {

struct NatsServers {
  struct Server {
    std::string name;
    std::string address;  // "host:port"
    std::string version;

    // Returns true before 2.15.2. Such a server compacts blocks without a sync, even with
    // `sync_interval: always`, so a power failure can lose records (nats-server, commit 1f459ae1d).
    bool MayLoseWrites() const;
  };

  // Reads the greetings of the servers in `url`, and of those that they announce. An invalid URL has
  // none. Blocks the thread for up to half a second per address.
  static NatsServers Survey(const std::string& url);
  // The same with another time per address.
  static NatsServers Survey(const std::string& url, Duration timeout);

  // Returns false if a server is too old to compare and set replicated records atomically.
  bool CanReplicate() const;

  // Returns the number of servers that there are at least, once all of the URL run.
  size_t Expected() const { return running.size() + silent; }

  std::vector<Server> running = {};  // each once, even if it has several addresses
  size_t silent = 0;                 // addresses in the URL without a greeting
};

// Returns the common prefix of the buckets of a cluster. A bucket's stream is KV_<prefix>-<table>.
std::string BucketOf(const std::string& cluster);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_INTERNAL_NATS_SERVERS_H_

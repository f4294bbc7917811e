// Remembers the way to each other datacenter: the gateway in use, the round trip, and a few streams that are
// opened in advance. A request takes one round trip on such a stream, two on a new one, and four or five on a new
// connection, which is too slow between continents. Thread-safe. Never waits.

#ifndef QUERN_ADMIN_SRC_CLUSTER_GATEWAY_ROUTES_H_
#define QUERN_ADMIN_SRC_CLUSTER_GATEWAY_ROUTES_H_

#include <deque>
#include <map>
#include <optional>
#include <string>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "cluster/peer_calls.h"
#include "quern/remoting/streams.h"

namespace quern::admin {

class GatewayRoutes {
 public:
  explicit GatewayRoutes(remoting::Streams& streams) : streams_(streams) {}

  // Moves the gateway in use to the front of a datacenter's addresses, and returns a stream to it if there is one.
  std::optional<remoting::ByteStream> Prepare(Destination& datacenter);

  // Learns from the outcome of a request.
  void Note(const PeerAnswer& answer);

  // Returns the shortest of the recent round trips.
  std::optional<Duration> RoundTrip(const std::string& datacenter) const;

 private:
  struct Route {
    remoting::PeerAddress gateway{};
    Time chosen_at{};
    std::deque<remoting::ByteStream> spare{};  // the oldest first
    std::deque<Duration> round_trips{};
  };

  static void Choose(Route& route, const remoting::PeerAddress& gateway);

  remoting::Streams& streams_;
  mutable absl::Mutex mutex_;
  std::map<std::string, Route> routes_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_CLUSTER_GATEWAY_ROUTES_H_

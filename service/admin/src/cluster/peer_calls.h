// Sends one request to several nodes and datacenters at the same time. Owner only.

#ifndef QUERN_ADMIN_SRC_CLUSTER_PEER_CALLS_H_
#define QUERN_ADMIN_SRC_CLUSTER_PEER_CALLS_H_

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cluster/exchange.h"
#include "quern/admin/v1/admin.pb.h"
#include "quern/remoting/streams.h"

namespace quern::admin {

// A node, or a datacenter with its gateways.
struct Destination {
  std::string name;                              // as in Unanswered
  std::vector<remoting::PeerAddress> addresses;  // the next one is tried if one cannot be reached
  std::string datacenter{};                      // if it is one
};

struct PeerAnswer {
  Destination from;
  StatusOr<v1::PeerResponse> response;  // the error is that of the connection
  size_t address = 0;                   // the index of the last one that was tried
  // Known if the stream was open before. The time that the peer took does not count.
  std::optional<Duration> round_trip{};
};

class PeerCalls {
 public:
  explicit PeerCalls(remoting::Streams& streams) : streams_(streams) {}

  // Sends a request. `stream` may be one that was opened earlier to the first address; if that fails, the request is
  // sent again, so it must change nothing. Never waits.
  void Begin(Destination to, const v1::PeerRequest& request,
             std::optional<remoting::ByteStream> stream = std::nullopt);

  // Returns when all have answered or failed, or at the deadline. Blocks the thread.
  std::vector<PeerAnswer> Await(Time deadline) &&;

 private:
  struct Pending {
    PeerAnswer answer;
    std::string request;
    size_t tried = 0;  // addresses, with new streams
    Time began{};
    std::optional<Exchange> exchange{};  // empty once it has ended
  };

  void TryNextAddress(Pending& call);
  void Continue(Pending& call);

  remoting::Streams& streams_;
  const std::shared_ptr<cluster::WakeEvent> progress_ = std::make_shared<cluster::WakeEvent>();
  std::vector<Pending> calls_;
};

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_CLUSTER_PEER_CALLS_H_

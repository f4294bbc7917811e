// The streams and the counters of a ClusterNode or ClusterClient. It outlives the Networks that are
// attached to it in turn, so listeners survive an eviction. Thread-safe.

#ifndef QUERN_NODE_SRC_WIRE_NODE_WIRE_H_
#define QUERN_NODE_SRC_WIRE_NODE_WIRE_H_

#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/cluster/node.h"
#include "quern/remoting/asio_io.h"
#include "quern/remoting/streams.h"

namespace quern::internal {

class NodeWire {
 public:
  explicit NodeWire(std::vector<remoting::ClientRule> client_rules = {});
  ~NodeWire() { Detach(); }

  // These block the thread until the network's executor, which is an AsioIo, has done the work.
  void Attach(remoting::Network& network, Executor& executor);  // of a client
  void Attach(cluster::Node& node);  // whose NodeOptions::streams is shared_streams()
  void Detach();
  void Close();  // ends the streams and the listeners for good
  remoting::NetworkStats stats();

  remoting::Streams& streams() { return *streams_; }
  const std::shared_ptr<remoting::Streams>& shared_streams() const { return streams_; }

 private:
  const std::shared_ptr<remoting::Streams> streams_;
  absl::Mutex mutex_;
  remoting::Network* network_ ABSL_GUARDED_BY(mutex_) = nullptr;
  remoting::AsioIo* io_ ABSL_GUARDED_BY(mutex_) = nullptr;
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
};

// Returns the member with the name `node`, or else the address that `node` is.
//   NOT_FOUND    It is neither; the message lists the members.
//   UNAVAILABLE  No member is known at present.
StatusOr<remoting::PeerAddress> FindNode(std::string_view node,
                                         std::span<const cluster::MemberInfo> members);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_WIRE_NODE_WIRE_H_

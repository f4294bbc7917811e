// Answers the requests of the admin ports of other nodes, on threads that it starts when they come. A stream may be
// opened long before its request (gateway_routes.h), and has no thread until then.

#ifndef QUERN_ADMIN_SRC_CLUSTER_PEER_SERVER_H_
#define QUERN_ADMIN_SRC_CLUSTER_PEER_SERVER_H_

#include <cstdint>
#include <map>
#include <memory>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "cluster/cluster_api.h"
#include "quern/remoting/stream_listener.h"
#include "server/thread_pool.h"

namespace quern::admin {

class PeerServer {
 public:
  PeerServer(remoting::StreamListener listener, ClusterApi& api);
  // Closes the listener, and waits for running requests.
  ~PeerServer();
  PeerServer(const PeerServer&) = delete;
  PeerServer& operator=(const PeerServer&) = delete;

 private:
  void AwaitStream();
  void Accept();
  void Serve(uint64_t number);

  remoting::StreamListener listener_;
  ClusterApi& api_;
  absl::Mutex mutex_;
  std::map<uint64_t, remoting::ByteStream> idle_ ABSL_GUARDED_BY(mutex_);  // the oldest first
  uint64_t accepted_ ABSL_GUARDED_BY(mutex_) = 0;
  const std::shared_ptr<http::ThreadPool>
      threads_;  // shared with the listener's callback, which may run late
};

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_CLUSTER_PEER_SERVER_H_

// Asks a nats-server whether it has a current copy of all its streams and consumers.
//
// Only the server itself knows that. The leader of a stream still reports a replica as current for some
// seconds after that has lost its disk, because it remembers the last acknowledgement.

#ifndef QUERN_CLUSTER_SRC_MEMBERS_SERVER_HEALTH_H_
#define QUERN_CLUSTER_SRC_MEMBERS_SERVER_HEALTH_H_

#include <memory>
#include <string>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/cluster/internal/nats_client.h"
#include "quern/runtime/status.h"

namespace quern::cluster {

// Waits until the server `name` is current. `login` must have a user of the system account. Blocks the thread.
//   DEADLINE_EXCEEDED  It is not current after `timeout`; the message is its last answer.
//   Other codes        It cannot be asked.
Status AwaitCurrentServer(NatsClient::Options login, const std::string& name, Duration timeout);

// A watch that asks one server each second whether it is in contact with the leader of its cluster. A
// partitioned server runs and accepts connections, so nothing else shows the fault. Thread-safe.
class ServerContact {
 public:
  // The arguments are as above. Fails as NatsClient::Create().
  static StatusOr<std::unique_ptr<ServerContact>> Start(NatsClient::Options login,
                                                        const std::string& name);

  // Returns at once.
  //   UNAVAILABLE  Several checks in a row have failed; the message is the last answer.
  Status Check() const;

  // Takes the result of a check: what the server lacks, or "".
  void Note(std::string lack);

 private:
  void Ask(NatsClient& client);

  std::string question_;
  mutable absl::Mutex mutex_;
  int failures_ ABSL_GUARDED_BY(mutex_) = 0;
  std::string lack_ ABSL_GUARDED_BY(mutex_);
  std::unique_ptr<NatsClient> client_;  // it ends first, because its loop uses the other members
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_MEMBERS_SERVER_HEALTH_H_

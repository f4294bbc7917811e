// Asks a nats-server whether it has a current copy of all its streams and consumers.
//
// Only the server itself knows that. The leader of a stream still reports a replica as current for some
// seconds after that has lost its disk, because it remembers the last acknowledgement.

#ifndef QUERN_CLUSTER_SRC_MEMBERS_SERVER_HEALTH_H_
#define QUERN_CLUSTER_SRC_MEMBERS_SERVER_HEALTH_H_

#include <string>

#include "quern/cluster/internal/nats_client.h"
#include "quern/runtime/status.h"

namespace quern::cluster {

// Waits until the server `name` is current. `login` must have a user of the system account. Blocks the thread.
//   DEADLINE_EXCEEDED  It is not current after `timeout`; the message is its last answer.
//   Other codes        It cannot be asked.
Status AwaitCurrentServer(NatsClient::Options login, const std::string& name, Duration timeout);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_MEMBERS_SERVER_HEALTH_H_

// The checks before a node of NatsMembers starts its server or connects. Each error begins with the
// name of the option at fault. All functions block the thread.

#ifndef QUERN_CLUSTER_SRC_MEMBERS_MEMBER_CHECKS_H_
#define QUERN_CLUSTER_SRC_MEMBERS_MEMBER_CHECKS_H_

#include <string>

#include "quern/cluster/nats_control_plane.h"
#include "quern/runtime/status.h"
#include "server_list.h"

namespace quern::cluster {

// Runs `program` to learn its version. FAILED_PRECONDITION if it is too old.
Status CheckProgram(const std::string& program, bool allows_old_server);

// Compares a running server with what this node expects of it.
//   UNAVAILABLE          It does not answer.
//   FAILED_PRECONDITION  It belongs to another NATS cluster, has another name, or only one of the two
//                        has a key.
//   PERMISSION_DENIED    The two have different keys.
Status CheckRunningServer(const ListedServer& server, const std::string& cluster_name,
                          const NatsSecurity& security);

// Returns "SERVER of CLUSTER" as MarkFolder() has written it, or "".
std::string OwnerOfFolder(const std::string& folder);

// Checks that the folder has no data of another server. A server deletes streams that its cluster does
// not know, and two servers with one name would both vote as it.
//   FAILED_PRECONDITION  The folder has such data.
Status CheckFolder(const std::string& folder, const std::string& owner);

// Creates the folder if it is missing, and notes its owner in it.
Status MarkFolder(const std::string& folder, const std::string& owner);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_MEMBERS_MEMBER_CHECKS_H_

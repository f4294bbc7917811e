// The file in a data folder with the addresses of the last members, one per line. A node that starts asks
// them whether it has the right control plane (quern/cluster/internal/running_members.h). Thread-safe.

#ifndef QUERN_NODE_SRC_CONTROL_PLANE_MEMBERS_FILE_H_
#define QUERN_NODE_SRC_CONTROL_PLANE_MEMBERS_FILE_H_

#include <memory>
#include <string>
#include <vector>

#include "control_plane/note_file.h"
#include "quern/cluster/node.h"

namespace quern::internal {

// Reads the file of that node in `folder`, if there is one, and asks its members. Blocks the thread, and
// fails as CheckRunningMembers(). With `global`, it is the file of the other datacenters' gateways.
StatusOr<std::unique_ptr<NoteWriter>> OpenMembersFile(const std::string& folder,
                                                      const cluster::NodeOptions& node,
                                                      cluster::ControlPlane* global = nullptr);

// Replaces the file on a thread of its own. A failure is logged. Never waits.
void KeepAddresses(const std::vector<std::string>& addresses, NoteWriter& file);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_CONTROL_PLANE_MEMBERS_FILE_H_

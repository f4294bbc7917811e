// The file in a data folder with the addresses of the last members, one per line. A node that starts asks
// them whether it has the right control plane (quern/cluster/internal/running_members.h). Thread-safe.

#ifndef QUERN_NODE_SRC_CONTROL_PLANE_MEMBERS_FILE_H_
#define QUERN_NODE_SRC_CONTROL_PLANE_MEMBERS_FILE_H_

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "quern/cluster/node.h"
#include "quern/remoting/asio_io.h"

namespace quern::internal {

class MembersFile {
 public:
  // Reads the file of that node in `folder`, if there is one, and asks its members. Blocks the thread, and
  // fails as CheckRunningMembers(). With `global`, it is the file of the other datacenters' gateways.
  static StatusOr<std::unique_ptr<MembersFile>> Open(const std::string& folder,
                                                     const cluster::NodeOptions& node,
                                                     cluster::ControlPlane* global = nullptr);

  // Writes what is pending. Blocks the thread.
  ~MembersFile();
  MembersFile(const MembersFile&) = delete;
  MembersFile& operator=(const MembersFile&) = delete;

  // Replaces the file on a thread of its own. A failure is logged. Never waits.
  void Keep(const std::vector<std::string>& addresses);

 private:
  MembersFile(std::string path, Logger& logger, std::unique_ptr<remoting::AsioIo> thread)
      : path_(std::move(path)), logger_(logger), thread_(std::move(thread)) {}

  void WritePending();

  const std::string path_;
  Logger& logger_;

  // Used by the thread only.
  std::string written_;
  std::string pending_;
  bool has_warned_ = false;

  const std::unique_ptr<remoting::AsioIo> thread_;  // last: it uses all members above
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_CONTROL_PLANE_MEMBERS_FILE_H_

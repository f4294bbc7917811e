// The Inspector answers questions about placement that change nothing: where a grain is, how it would
// be placed, what the program's strategy chooses, and how busy this member is.

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_INSPECTOR_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_INSPECTOR_H_

#include "directory/placement_rule.h"

namespace quern::cluster::internal {

class Inspector {
 public:
  explicit Inspector(DirectoryCore& core) : core_(core) {}

  // These are as in GrainDirectory.
  void Inspect(const GrainId& id, Time deadline, GrainDirectory::LocateDone done);
  Explanation Explain(const GrainId& id, const Location* where) const;

  void OnChoose(const remoting::NodeIdentity& from, const v1::ChooseRequest& request,
                const ReplyTo<v1::ChooseReply>& reply);
  void OnLoad(const remoting::NodeIdentity& from, const v1::LoadRequest& request,
              const ReplyTo<v1::LoadReply>& reply);

 private:
  struct Search;

  void Try(const std::shared_ptr<Search>& search);
  void OnReply(const std::shared_ptr<Search>& search, const StatusOr<v1::LocateReply>& reply);
  const Member* NextHost(const GrainId& id, const PlacementRule& rule) const;

  DirectoryCore& core_;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_INSPECTOR_H_

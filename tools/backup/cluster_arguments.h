// ClusterArguments are the options that name a cluster and reach its stores. A node's variables and file are
// their defaults. For a single thread.

#ifndef QUERN_TOOLS_BACKUP_CLUSTER_ARGUMENTS_H_
#define QUERN_TOOLS_BACKUP_CLUSTER_ARGUMENTS_H_

#include <memory>
#include <string>
#include <vector>

#include "quern/cluster_node.h"
#include "tools/backup/transfer.h"
#include "tools/command_line.h"

namespace quern::tools {

class ClusterArguments {
 public:
  // Only a command that `copies` has --states-only.
  void AddTo(CommandLine& line, bool copies = true);

  // Applies the defaults, after the command line was parsed.
  Status Complete();

  // Returns the data in `store`, or in the node's store if that is empty.
  StatusOr<ClusterData> DataIn(std::string store) const;

  // Returns the data of a region in `store`, or in the node's store of that region. It needs --global or --region.
  StatusOr<ClusterData> RegionData(const std::string& region, std::string store) const;

  // Acts as --global. Call it before Complete().
  void ChooseGlobal() { access_.owner.global = true; }

  // Returns the node's global store for this cluster.
  //   NOT_FOUND            It is embedded.
  //   FAILED_PRECONDITION  The settings name none.
  StatusOr<ClusterData> GlobalData() const;

  // Returns the data of each NAME=STORE.
  StatusOr<std::vector<ClusterData>> DatacentersIn(const std::vector<std::string>& stores) const;

  // Returns INVALID_ARGUMENT if --credentials-file was given, and none of these stores would use it.
  Status CheckCredentialsAreUsed(const std::vector<ClusterData>& stores) const;

  MemberServer member_server() const { return {node_.node, node_.data, node_.listen}; }

 private:
  StatusOr<StoreAddress> Parse(const std::string& store) const;

  const std::unique_ptr<Logger> logger_ =
      StderrLogger("quern", LogLevel::kWarn, LogFormat::kText, SystemClock());
  ClusterNodeOptions node_;
  StoreAccess access_;
  StoreAccess own_access_;  // with the files for a datacenter's own control plane
  std::string plane_;
  bool names_credentials_ = false;
  bool states_only_ = false;
};

}  // namespace quern::tools

#endif  // QUERN_TOOLS_BACKUP_CLUSTER_ARGUMENTS_H_

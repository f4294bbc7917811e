// The two halves of `quern backup`, `restore` and `migrate`: from a store into a file, and from a file into
// a store. Both block the thread, and print progress and warnings to standard error.

#ifndef QUERN_TOOLS_BACKUP_TRANSFER_H_
#define QUERN_TOOLS_BACKUP_TRANSFER_H_

#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "tools/backup/backup_file.h"
#include "tools/backup/open_store.h"
#include "tools/backup/parts.h"

namespace quern::tools {

// The data of a cluster: its states, and the homes and jobs in its control plane.
struct ClusterData {
  StoreAccess access;
  StoreAddress states;
  std::optional<StoreAddress> plane =
      {};                    // if `states` is PostgreSQL, and the control plane is known
  bool states_only = false;  // homes and jobs are neither read nor written
  bool allows_loss = false;  // it may have a loss that is not accepted, or the note of a restore
};

// The open stores of a ClusterData.
class OpenData {
 public:
  // `plane_use` applies to a control plane beside PostgreSQL; without a value, one that has nothing of the
  // cluster is left out. Fails as OpenStore().
  static StatusOr<OpenData> Open(const ClusterData& data, StoreUse use,
                                 std::optional<StoreUse> plane_use);

  // Fails as Store::CheckUnused().
  Status CheckUnused() const;

  // Fails as PlaneStore::CheckHoldsStates().
  Status CheckHasStates() const;

  Store& states() const { return *states_; }
  PlaneStore* plane() const { return (plane_ != nullptr ? plane_ : states_)->plane(); }  // or null

 private:
  OpenData() = default;

  std::unique_ptr<Store> states_;
  std::unique_ptr<Store> plane_;
};

// Returns true for a state or part that is copied.
using RecordFilter = std::function<StatusOr<bool>(const StoredState&)>;

// Fills a new file. `must_agree` as in Store::ReadMoment().
//   DATA_LOSS            The store has a loss that is not accepted, and `data.allows_loss` is not set.
//   FAILED_PRECONDITION  The file would lack a part of the cluster's data.
StatusOr<BackupContents> WriteBackup(const ClusterData& data, const OpenData& from, bool must_agree,
                                     BackupFile& file, const RecordFilter& keeps = nullptr);

// Reads all of a file, and fails as BackupFile::Read().
StatusOr<BackupContents> VerifyBackup(const BackupFile& file);

struct RestoreOptions {
  bool replace = false;
  // For a global store: the stores that have the working copies of mirrored grains.
  std::vector<ClusterData> datacenters = {};
  bool raises_epochs = true;  // false if the epochs of the file are not of the target's sort
};

// Writes a verified file into its target, and returns the name of that. Each message says whether the
// target has changed.
//   FAILED_PRECONDITION  Nodes run on the target, it cannot hold a part, or it has data and `replace` is
//                        not set. The data of a failed attempt with the same contents do not count.
//   other codes          Those of the stores.
StatusOr<std::string> RestoreBackup(const BackupFile& file, const BackupContents& contents,
                                    const ClusterData& to, const RestoreOptions& options);

// Returns the error with a further line.
Status WithRemark(const Status& error, const std::string& remark);
// Returns the FAILED_PRECONDITION for a store that has this note of a restore.
Status Incomplete(const Store& store, const std::string& note, const std::string& way_out);
// Returns the error with the remark that nothing was changed.
Status Unchanged(const Status& error);

}  // namespace quern::tools

#endif  // QUERN_TOOLS_BACKUP_TRANSFER_H_

// The LocalAdopter connects LocalActivations to the three roles. It gives and withdraws the permit, and takes
// the records that are handed over to the owner and the host. Executor only.

#ifndef QUERN_CLUSTER_SRC_DIRECTORY_LOCAL_ADOPTER_H_
#define QUERN_CLUSTER_SRC_DIRECTORY_LOCAL_ADOPTER_H_

#include <memory>

#include "directory/activation_host.h"
#include "directory/directory_client.h"
#include "directory/local_activations.h"
#include "directory/local_permit.h"
#include "directory/partition_owner.h"

namespace quern::cluster::internal {

class LocalAdopter final : private LocalActivations::Roles {
 public:
  LocalAdopter(DirectoryCore& core, PartitionOwner& owner, ActivationHost& host,
               DirectoryClient& client);
  ~LocalAdopter() override;
  LocalAdopter(const LocalAdopter&) = delete;
  LocalAdopter& operator=(const LocalAdopter&) = delete;

  // Gives the permit that the state of the directory allows now, or withdraws it.
  void UpdatePermit();

  // Withdraws the permit, and takes the records of the partitions that this member does not keep in the next
  // view, and of the hosts that have left. `next` and its `map` are null if nothing is kept. Call it before
  // core.view changes.
  void LeaveView(const View* next, const PartitionMap* map);

  // Withdraws the permit, and adopts the activations whose callers wait.
  void Close();

 private:
  void Adopt(const GrainId& id, const LocalActivations::Record& record) override;
  void OnStarted(const GrainId& id, const Epoch& epoch,
                 const StatusOr<ActivationInfo>& info) override;
  void OnSlowOnesAdopted() override { UpdatePermit(); }
  void Withdraw();

  DirectoryCore& core_;
  PartitionOwner& owner_;
  ActivationHost& host_;
  DirectoryClient& client_;
  std::shared_ptr<const LocalPermit> permit_;
  bool leaves_view_ = false;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_DIRECTORY_LOCAL_ADOPTER_H_

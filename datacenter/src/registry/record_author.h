// A RecordAuthor writes and renews the record of this node's datacenter. The coordinator writes its
// content. A deputy only renews it, and only while the coordinator does not.
//
// A record of another cluster with the same name is left alone as long as that cluster renews it.
// After some silence it is replaced, because the cluster may be this one before a restart.
//
// Executor only.

#ifndef QUERN_DATACENTER_SRC_REGISTRY_RECORD_AUTHOR_H_
#define QUERN_DATACENTER_SRC_REGISTRY_RECORD_AUTHOR_H_

#include <cstdint>
#include <functional>
#include <optional>

#include "registry/final_level.h"
#include "registry/record_store.h"
#include "registry/registry_context.h"

namespace quern::datacenter {

// Returns true if the record was written by another cluster than that of `author`.
bool IsOfAnotherCluster(const RecordTable::Entry& entry, const Authorship& author);

// Returns the time for which such a record must not be renewed before it is replaced.
Duration SilenceBeforeTakeOver(const Registry::Options& times);

class RecordAuthor {
 public:
  enum class Role : uint8_t { kCoordinator, kDeputy };

  RecordAuthor(RegistryContext& context, RecordStore& store);

  // Act as Registry::Author(), Yield() and Retire().
  void Author(Authorship authorship, Role role);
  void Yield();
  void Retire(DatacenterState last, std::function<void(Status)> done);

  // Sets the load that the next renewal carries.
  void SetLoad(uint32_t load);

 private:
  // Writes the record now, if this node should, and replaces the scheduled write.
  void Write();
  void WriteAfter(Duration delay);
  bool DeputyShouldRenew(const RecordTable::Entry* entry) const;
  bool MayReplaceOtherCluster(const RecordTable::Entry& entry);
  void ApplyLevels(v1::Datacenter& record);
  void OnWritten(const std::string& id, uint64_t epoch, const cluster::CasResult& result);
  void FinishRetiring(const Status& status);

  RegistryContext& context_;
  RecordStore& store_;
  std::optional<Authorship> author_;
  FinalLevel levels_;
  Role role_ = Role::kCoordinator;
  uint64_t epoch_ = 0;           // rises with each change of author_
  uint64_t last_scheduled_ = 0;  // the number of the write that is scheduled
  uint64_t last_written_ = 0;    // a revision
  bool writing_ = false;
  bool warned_ = false;
  std::function<void(Status)> retired_;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_REGISTRY_RECORD_AUTHOR_H_

// A keeper's part in the recovery of the global control plane from lost writes (docs/internals/datacenters.md).
// Once per renewal it reads the era and the own lease, and compares them with the HomeMemory. After a loss
// it closes the next era, seals the leases, waits until the old ones have ended and the other datacenters
// have appeared, and opens the era.
//
// The keepers of all datacenters do this at the same time. A read may be stale, so each step that depends
// on one is a compare-and-set at its revision. Executor only.

#ifndef QUERN_DATACENTER_SRC_HOME_GLOBAL_RECOVERY_H_
#define QUERN_DATACENTER_SRC_HOME_GLOBAL_RECOVERY_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "home/home_context.h"
#include "home/home_memory.h"
#include "home/lease_records.h"
#include "home/lease_seal.h"
#include "quern/cluster/internal/typed_records.h"

namespace quern::datacenter {

class GlobalRecovery {
 public:
  // Begins to read. `on_checked` is called when checked() has become true.
  GlobalRecovery(HomeContext& context, const LeaseRecords& records,
                 std::function<void()> on_checked);

  // Returns true if the present era is open, and the own lease was as this datacenter had left it.
  bool checked() const { return checked_ == context_.era.get(); }

  // Stores what the keeper has seen. Call it after each renewal.
  void Remember();

 private:
  using Eras = cluster::internal::TypedRecords<v1::GlobalEra>;
  using Leases = cluster::internal::TypedRecords<v1::HomeLease>;

  // The sealing of a closed era, which has been complete since a time.
  struct Sealed {
    // Both are of the era's record. A store that has gone back uses its revisions again.
    uint64_t number;
    uint64_t revision;
    Time since;
  };

  void Round();
  void RoundLater();
  void NoteRecords();
  void OnEra(const Eras::State& read);
  void Close(const Era& era, const Eras::State& read);
  void Recover(const Eras::State& read);
  bool MayOpen(const Era& era, Time sealed_at) const;
  void Write(const v1::GlobalEra& record, uint64_t revision);
  void CheckOwnLease(const Era& era);
  void ProveLoss(const Era& era, Leases::State read);
  void Complete(const Era& era);
  uint64_t LongestLease() const;

  HomeContext& context_;
  const LeaseRecords& records_;
  const std::function<void()> on_checked_;
  const std::string era_key_ = EraKey(context_.cluster);
  const std::string own_key_ = LeaseKey(context_.cluster, context_.datacenter);
  Eras eras_{context_.global, context_.executor, context_.lease.renew_every};
  Leases leases_{context_.global, context_.executor, context_.lease.renew_every};
  HomeMemory memory_{context_};
  LeaseSeal seal_{context_, memory_};
  std::optional<Era> checked_;
  std::optional<Sealed> sealed_;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_HOME_GLOBAL_RECOVERY_H_

// Renews the lease of this datacenter on its homes. This keeper gives leases while that is valid.
// Executor only.
//
// The record has the id of the datacenter's own control plane. A cluster with another id takes it
// only after a lease of silence, and raises the terms. That keeps two clusters with one name apart,
// and puts the epochs of a rebuilt cluster above the old ones.

#ifndef QUERN_DATACENTER_SRC_HOME_OWN_LEASE_H_
#define QUERN_DATACENTER_SRC_HOME_OWN_LEASE_H_

#include <cstddef>
#include <functional>
#include <optional>

#include "home/home_context.h"
#include "home/lease_records.h"
#include "quern/cluster/internal/lease_renewal.h"

namespace quern::datacenter {

class OwnLease {
 public:
  struct Hooks {
    std::function<bool()> may_renew;
    std::function<void(Tenures*)> amend;  // may add tenures to each write
    std::function<void()> renewed;        // is called after each write that was applied
  };

  OwnLease(HomeContext& context, LeaseRecords& records, Hooks hooks);

  // Sets the place of this node among the keepers: 0 for the coordinator, nothing if it is none.
  void SetRank(std::optional<size_t> rank);

  // Writes now if this keeper is the one that renews, and schedules the next renewal.
  void Renew();

  // Gives up the lease for good, and says so in the record, unless a node that has joined since has
  // renewed it. The caller makes sure that no member serves. `done` is called in either case.
  void Close(const std::function<void()>& done);

  // Returns true if the lease is valid, and this keeper has renewed it last.
  bool renews() const;
  Time valid_until() const { return renewal_.valid_until(); }
  // Returns the time since which its renewals have succeeded without a long gap.
  Time steady_since() const { return steady_since_; }

 private:
  bool WroteLast(const SeenLease& own) const;
  bool MayClose(const SeenLease& own) const;
  bool ShouldWrite(const SeenLease* own);
  v1::HomeLease NextRecord(const SeenLease* own);
  void OnWritten(bool applied);

  HomeContext& context_;
  LeaseRecords& records_;
  const Hooks hooks_;
  std::optional<size_t> rank_;
  cluster::internal::LeaseRenewal renewal_{*context_.executor, context_.clock, context_.lease,
                                           [this] { Renew(); }};
  Time steady_since_ = kNever;
  Time longer_until_ = Time::min();  // leases of another keeper's length may be valid until then
  bool write_again_ = false;
  bool warned_ = false;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_HOME_OWN_LEASE_H_

// Renews the lease of this datacenter on its homes. Each write that is applied lets this keeper give
// leases until `fence_at` after the write began. A successor waits for the longer `length` after it
// saw that write, and then needs a compare-and-set on the same record. Executor only.

#ifndef QUERN_DATACENTER_SRC_HOME_OWN_LEASE_H_
#define QUERN_DATACENTER_SRC_HOME_OWN_LEASE_H_

#include <cstddef>
#include <functional>
#include <optional>

#include "home/home_context.h"
#include "home/lease_records.h"

namespace quern::datacenter {

class OwnLease {
 public:
  // `amend` may add tenures to each write. `renewed` is called after each that was applied.
  OwnLease(HomeContext& context, LeaseRecords& records, std::function<void(Tenures*)> amend,
           std::function<void()> renewed);

  // Sets the place of this node among the keepers: 0 for the coordinator, nothing if it is none.
  void SetRank(std::optional<size_t> rank);

  // Writes now if this keeper is the one that renews, and schedules the next renewal.
  void Renew();

  // Gives up the lease for good, and says so in the record, unless a node that has joined since has
  // renewed it. The caller makes sure that no member serves. `done` is called in either case.
  void Close(const std::function<void()>& done);

  // Returns true if the lease is valid, and this keeper has renewed it last.
  bool renews() const;
  Time valid_until() const { return valid_until_; }
  // Returns the time since which its renewals have succeeded without a long gap.
  Time steady_since() const { return steady_since_; }

 private:
  bool WroteLast(const SeenLease& own) const;
  bool MayClose(const SeenLease& own) const;
  bool ShouldWrite(const SeenLease* own);
  v1::HomeLease NextRecord(const SeenLease* own);
  void OnWritten(Time began, bool applied);
  void RenewAfter(Duration delay);

  HomeContext& context_;
  LeaseRecords& records_;
  const std::function<void(Tenures*)> amend_;
  const std::function<void()> renewed_;
  std::optional<size_t> rank_;
  Executor::TimerId timer_ = 0;
  Time valid_until_ = Time::min();
  Time steady_since_ = kNever;
  Time longer_until_ = Time::min();  // leases of another keeper's length may be valid until then
  bool writing_ = false;
  bool write_again_ = false;
  bool closed_ = false;
  bool warned_ = false;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_HOME_OWN_LEASE_H_

// The leases of all datacenters, as a keeper watches them in the global control plane. It notes by its
// own clock when each has changed, and merges their tenures into the table. It ignores records of
// other eras than the present one. Executor only.

#ifndef QUERN_DATACENTER_SRC_HOME_LEASE_RECORDS_H_
#define QUERN_DATACENTER_SRC_HOME_LEASE_RECORDS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "home/home_context.h"
#include "quern/cluster/internal/typed_records.h"

namespace quern::datacenter {

// One datacenter's record, and what this node has observed of it.
struct SeenLease {
  // Returns true unless a successor or its last member has ended the lease.
  bool open() const {
    return record.state() != v1::HomeLease::STATE_LOST &&
           record.state() != v1::HomeLease::STATE_CLOSED;
  }
  Duration length() const;
  // Returns true if it has been renewed lately.
  bool AliveAt(Time now) const { return open() && now - changed < length() / 2; }
  // Return what its last writer has said about the global database. An older version says neither.
  bool fit() const { return !record.writer().empty() && record.fit_writer() == record.writer(); }
  bool unfit() const {
    return !record.writer().empty() && record.unfit_writer() == record.writer();
  }

  v1::HomeLease record{};
  uint64_t revision = 0;
  Time changed{};      // when this revision was first seen, which is after its write began
  Time alive_since{};  // it has been renewed without a long gap since then
};

// Convert between durations and the microseconds of records. Long ones are cut to a year.
uint64_t ToMicroseconds(Duration duration);
Duration FromMicroseconds(uint64_t microseconds);

// Return the key of a datacenter's lease in the global control plane, and what all such keys begin with.
std::string LeaseKey(std::string_view cluster, std::string_view datacenter);
std::string LeasePrefix(std::string_view cluster);

class LeaseRecords {
 public:
  using ByDatacenter = std::map<std::string, SeenLease, std::less<>>;
  using Done = std::function<void(bool applied)>;

  // Starts to watch. `changed` is called after each change.
  LeaseRecords(HomeContext& context, std::function<void()> changed);

  // Returns true once the records that existed at the start have been read.
  bool loaded() const { return loaded_; }
  const ByDatacenter& all() const { return leases_; }
  // Returns null if the datacenter has no record.
  const SeenLease* Find(std::string_view datacenter) const;

  // Writes the record by compare-and-set at `revision`; 0 creates it. Unless that was applied for
  // certain, it reads the record again before it calls `done`.
  void Write(v1::HomeLease record, uint64_t revision, Done done);

 private:
  using Records = cluster::internal::TypedRecords<v1::HomeLease>;

  std::string KeyOf(std::string_view datacenter) const {
    return LeaseKey(context_.cluster, datacenter);
  }
  void Watch();
  void OnEvent(const cluster::WatchEvent& event);
  void Adopt(const std::string& key, Records::State stored);

  HomeContext& context_;
  const std::function<void()> changed_;
  Records records_{context_.global, context_.executor, context_.lease.renew_every};
  ByDatacenter leases_;
  bool loaded_ = false;
  uint64_t watch_number_ = 0;  // events of earlier watches may still be queued
  std::unique_ptr<cluster::WatchHandle> watch_;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_HOME_LEASE_RECORDS_H_

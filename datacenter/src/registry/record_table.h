// A RecordTable holds what one process knows about all datacenters: their records, when each was
// renewed last, and how it is reached. A RecordStore fills it from the global control plane, a
// RelayFollower from the relays, and a Prober from its measurements.
//
//   table.Adopt(parsed, revision);
//   table.Notify();  // after a batch of changes
//
// Only the executor changes it. Find(), Check() and All() are thread-safe; all else is executor only.

#ifndef QUERN_DATACENTER_SRC_REGISTRY_RECORD_TABLE_H_
#define QUERN_DATACENTER_SRC_REGISTRY_RECORD_TABLE_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <absl/synchronization/mutex.h>

#include "quern/datacenter/registry.h"

namespace quern::datacenter {

namespace v1 {
class Datacenter;
}

// The measurements of the link to a datacenter, as in DatacenterInfo.
struct Reach {
  std::optional<Duration> round_trip{};
  bool unreachable = false;

  bool operator==(const Reach&) const = default;
};

// The time of the last renewal of a record.
struct Renewal {
  Time at{};
  // True: a renewal was seen, and the last one was not before `at`. False: none was seen, and `at` is
  // the first sight of the record.
  bool seen = false;
};

class RecordTable {
 public:
  struct Entry {
    DatacenterInfo info;  // without `stale`
    uint64_t store_id = 0;
    Renewal renewal;
    // The stored bytes. On a node that follows relays they lack the later renewals.
    std::string value;
    uint64_t revision = 0;
    uint64_t figures_revision = 0;  // of info.nodes and info.load
    // The lease counter in the latest record that was read during the present watch.
    uint64_t counter = 0;
    uint64_t counter_revision = 0;
    // For a relay: a short name that is never reused, and the values of version() at the last changes.
    uint32_t number = 0;
    uint64_t record_changed = 0;
    uint64_t condition_changed = 0;  // of the figures or the reach
    bool notified_stale = false;
    // Set by Find() and Check(), and reset by a Prober. Relaxed: it guards no other data.
    mutable std::atomic<bool> used{false};
  };
  using Entries = std::map<std::string, Entry, std::less<>>;

  RecordTable(Duration lease, Clock& clock) : lease_(lease), clock_(clock) {}

  // Act as the functions of Registry.
  StatusOr<DatacenterInfo> Find(std::string_view id, Registry::Purpose purpose) const;
  Status Check(std::string_view id, Registry::Purpose purpose) const;
  std::vector<DatacenterInfo> All() const;
  void Observe(std::function<void()> changed);

  // Returns NOT_FOUND with the names of the datacenters that there are.
  Status Unknown(std::string_view id) const;

  // Names the datacenter of this node. While the table lacks its record, the node is still reading the
  // records, and Find() and Check() answer UNAVAILABLE instead of NOT_FOUND.
  void SetOwn(std::string id);

  const Entries& entries() const { return entries_; }
  const Entry* EntryOf(std::string_view id) const;  // or null
  bool IsStale(const Entry& entry) const { return clock_.Now() - entry.renewal.at > lease_; }

  // Returns a number that rises with each change other than a renewal, and its value at the last removal.
  uint64_t version() const { return version_; }
  uint64_t removed_at() const { return removed_at_; }

  // Returns the id of the global store whose revisions the table holds; 0 before the first.
  uint64_t origin() const { return origin_; }
  // Sets that id. After a change of it, any revision replaces the known one.
  void SetOrigin(uint64_t id);
  // Lets any revision replace the known one, because the store has gone back.
  void ForgetRevisions();
  // Returns how often that has happened.
  uint64_t resets() const { return resets_; }

  // The number of the era (home/era.h) to which the revisions belong.
  uint64_t era() const { return era_; }
  void SetEra(uint64_t era) { era_ = era; }

  // Takes over a record, unless a later one is known. That is no renewal.
  void Adopt(const v1::Datacenter& record, uint64_t revision);

  // Notes the lease counter of an adopted record. A change since the last call is a renewal.
  void Count(const v1::Datacenter& record, uint64_t revision);
  // Forgets the counters. A change across a time without a watch could be of any age.
  void ForgetCounters();

  // These do nothing for an unknown datacenter.
  void MergeRenewal(std::string_view id, Renewal renewal);
  void SetFigures(std::string_view id, uint64_t revision, uint32_t nodes, uint32_t load);
  void SetReach(std::string_view id, Reach reach);
  void Remove(std::string_view id);

  // Calls the observers if there has been a change for them, which includes that a record has turned stale.
  void Notify();

 private:
  Entry* Mutable(std::string_view id);
  Status Missing(std::string_view id) const;
  Status CheckEntry(const Entry* entry, std::string_view id, Registry::Purpose purpose) const;

  const Duration lease_;
  Clock& clock_;
  uint64_t origin_ = 0;
  uint64_t era_ = 0;
  uint64_t resets_ = 0;
  uint64_t version_ = 0;
  uint64_t removed_at_ = 0;
  uint32_t last_number_ = 0;
  bool changed_ = false;
  std::vector<std::function<void()>> observers_;

  // The executor holds it to add or remove an entry, and to change `own_`, `info` or `renewal`. Other threads
  // hold it to read those.
  mutable absl::Mutex mutex_;
  Entries entries_;
  std::string own_;  // empty in a client
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_REGISTRY_RECORD_TABLE_H_

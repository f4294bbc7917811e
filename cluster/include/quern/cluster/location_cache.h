// A cache of grain locations, which senders look up for each message before they ask the directory.
//
//   LocationCache locations(1'000'000);
//   locations.Put(id, location);
//   if (auto found = locations.Find(id)) Send(found->peer, /*target_epoch=*/found->epoch);
//   locations.Erase(id, location.epoch);  // the grain was not there
//
// An entry is a hint: a message that goes to the wrong member is refused there, and the grain is
// located again. If a grain has two locations, the one with the higher epoch stays. The cache is
// bounded: each shard evicts one of its least recently used entries. Thread-safe; a lookup holds one
// of 64 locks, and reads one cache line of the grain.
//
// A remote location to which tells were sent is retired instead of erased. Find() no longer returns
// it, but its node may still forward those tells, which later messages must not overtake.

#ifndef QUERN_CLUSTER_LOCATION_CACHE_H_
#define QUERN_CLUSTER_LOCATION_CACHE_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <iosfwd>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include <absl/base/thread_annotations.h>
#include <absl/functional/function_ref.h>

#include "quern/cluster/limits.h"
#include "quern/remoting/network.h"
#include "quern/runtime/epoch.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/internal/flat_table.h"
#include "quern/runtime/internal/grain_key.h"
#include "quern/runtime/internal/short_lock.h"

namespace quern::cluster {

// An activation of a grain and the process that runs it.
struct Location {
  remoting::PeerAddress peer;
  Epoch epoch;
  bool is_local = false;
  // In an answer of the directory: the activation before, if its host may still forward messages.
  std::shared_ptr<const Location> previous{};

  bool operator==(const Location&) const = default;
};

// "127.0.0.1:40123#0a1b2c3d at epoch 0.1.7.42"
std::ostream& operator<<(std::ostream& out, const Location& location);

class LocationCache {
 public:
  using Key = quern::internal::GrainKey;

  // `capacity` is rounded up to a multiple of kLocationShards.
  explicit LocationCache(size_t capacity);
  LocationCache(const LocationCache&) = delete;
  LocationCache& operator=(const LocationCache&) = delete;

  // Returns the location and marks it as used. Thread-safe.
  std::optional<Location> Find(const Key& key);
  // The same into `out`, whose memory is reused. Returns false if there is none.
  bool Find(const Key& key, Location* out);
  // The same; with `tells` it notes that a tell is sent there.
  bool Find(const Key& key, Location* out, bool tells);

  // Begins to load what a later Find() needs. Thread-safe.
  void Prefetch(const Key& key) const { ShardOf(key).entries.Prefetch(key.table_id()); }

  // Adds or replaces the location, unless the cached one has a higher epoch. Thread-safe.
  void Put(const Key& key, const Location& location);
  void Put(const Key& key, const Location& location, bool told);
  void PutRetired(const Key& key, const Location& location);

  // Returns the location even if it is retired. Thread-safe.
  std::optional<Location> LastRoute(const Key& key) const;

  // Removes the entry. Returns its location if that is remote and tells were sent there. Thread-safe.
  std::optional<Location> TakeTold(const Key& key);

  // Removes or retires the entry unless its epoch is higher than `epoch`. Thread-safe.
  void Erase(const Key& key, const Epoch& epoch);

  // Removes all entries of a process that has left the view. Thread-safe.
  void EraseProcess(const remoting::ProcessId& process);
  // Applies Erase() to all its entries. Thread-safe.
  void RetireProcess(const remoting::ProcessId& process);
  // Likewise for the entries of one term of a home.
  void RetireTerm(uint64_t term);

  // Advances the age of one of kLocationShards, and removes its entries that were not used during more than
  // kAgeMax such calls. A small shard keeps them. Returns how many it has removed. Thread-safe.
  static constexpr uint32_t kAgeMax = 3;
  size_t Age(size_t shard);
  // Returns true if some shard was not small when it was last changed or aged. Thread-safe.
  bool is_large() const { return large_shards_.load() > 0; }

  // Returns the number of entries. Thread-safe.
  size_t size() const;

 private:
  // The fields that many entries have in common.
  struct Group {
    Epoch epoch;  // without its counter
    remoting::ProcessId process{};
    bool is_local = false;
    std::string kind;
    std::string address;

    auto operator<=>(const Group&) const = default;
  };
  using Groups = std::map<Group, size_t>;  // with the number of entries

  // With its hash, it fills one cache line.
  struct Entry {
    std::string key;
    Groups::iterator group{};
    uint64_t counter = 0;
    uint64_t used_at : 62 = 0;  // the `uses` of its shard
    bool told : 1 = false;
    bool retired : 1 = false;

    Epoch epoch() const;
    void CopyTo(Location* out) const;
    Location location() const;
    // Returns false if nothing needs the entry any more.
    bool Retire() { return retired = told && !group->first.is_local; }
  };

  struct alignas(64) Shard {
    Entry* Find(const Key& key) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex);
    Groups::iterator Join(const std::string& kind, const Location& location)
        ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex);
    void Leave(Groups::iterator group) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex);
    void Remove(const Entry* entry) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex);
    // Removes the entries for which `stays` returns false. It may see an entry twice.
    void Sift(absl::FunctionRef<bool(Entry&)> stays) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex);

    quern::internal::ShortLock mutex;
    uint64_t uses ABSL_GUARDED_BY(mutex) = 0;
    quern::internal::FlatTable<Entry> entries;  // all but Prefetch() needs the mutex
    Groups groups ABSL_GUARDED_BY(mutex);
    std::array<uint64_t, kAgeMax> aged_at ABSL_GUARDED_BY(mutex) = {};  // `uses`, oldest first
    bool is_large ABSL_GUARDED_BY(mutex) = false;
  };

  Shard& ShardOf(const Key& key) const { return shards_[(key.hash >> 48) % kLocationShards]; }
  void Put(const Key& key, const Location& location, bool told, bool retired);
  void Sift(absl::FunctionRef<bool(Entry&)> stays);

  const size_t shard_capacity_;
  mutable std::array<Shard, kLocationShards> shards_;
  std::atomic<int> large_shards_{0};
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_LOCATION_CACHE_H_

// A cache of grain locations, which senders look up for each message before they ask the directory.
//
//   LocationCache locations(1'000'000);
//   locations.Put(id, location);
//   if (auto found = locations.Find(id)) Send(found->peer, /*target_epoch=*/found->epoch);
//   locations.Erase(id, location.epoch);  // the grain was not there
//
// An entry is a hint: a message that goes to the wrong member is refused there, and the grain is
// located again. If a grain has two locations, the one with the higher epoch stays. The cache is
// bounded: each shard evicts its least recently used entry. Thread-safe; a lookup holds one of 64
// locks for one hash lookup.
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
#include <list>
#include <memory>
#include <optional>
#include <unordered_map>

#include <absl/base/thread_annotations.h>
#include <absl/functional/function_ref.h>
#include <absl/synchronization/mutex.h>

#include "quern/cluster/limits.h"
#include "quern/remoting/network.h"
#include "quern/runtime/epoch.h"
#include "quern/runtime/grain_id.h"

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
  // `capacity` is rounded up to a multiple of kLocationShards.
  explicit LocationCache(size_t capacity);
  LocationCache(const LocationCache&) = delete;
  LocationCache& operator=(const LocationCache&) = delete;

  // Returns the location and marks it as used. Thread-safe.
  std::optional<Location> Find(const GrainId& id);
  // The same into `out`, whose memory is reused. Returns false if there is none.
  bool Find(const GrainId& id, Location* out);
  // The same; with `tells` it notes that a tell is sent there.
  bool Find(const GrainId& id, Location* out, bool tells);

  // Adds or replaces the location, unless the cached one has a higher epoch. Thread-safe.
  void Put(const GrainId& id, const Location& location);
  void Put(const GrainId& id, const Location& location, bool told);
  void PutRetired(const GrainId& id, const Location& location);

  // Returns the location even if it is retired. Thread-safe.
  std::optional<Location> LastRoute(const GrainId& id) const;

  // Removes the entry. Returns its location if that is remote and tells were sent there. Thread-safe.
  std::optional<Location> TakeTold(const GrainId& id);

  // Removes or retires the entry unless its epoch is higher than `epoch`. Thread-safe.
  void Erase(const GrainId& id, const Epoch& epoch);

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
  struct Entry {
    GrainId id;
    Location location;
    bool told = false;
    bool retired = false;
    uint32_t used_at = 0;  // the age of its shard

    // Returns false if nothing needs the entry any more.
    bool Retire() { return retired = told && !location.is_local; }
  };
  using Order = std::list<Entry>;  // most recently used first

  struct Shard {
    mutable absl::Mutex mutex;
    Order order ABSL_GUARDED_BY(mutex);
    std::unordered_map<GrainId, Order::iterator, GrainIdHash> by_id ABSL_GUARDED_BY(mutex);
    uint32_t age ABSL_GUARDED_BY(mutex) = 0;
    bool is_large ABSL_GUARDED_BY(mutex) = false;
  };

  static size_t PlaceOf(const GrainId& id);
  Shard& ShardOf(const GrainId& id) { return shards_[PlaceOf(id)]; }
  void Put(Entry entry);
  // Removes the entries for which `stays` returns false.
  void Sift(absl::FunctionRef<bool(Entry&)> stays);

  const size_t shard_capacity_;
  std::array<Shard, kLocationShards> shards_;
  std::atomic<int> large_shards_{0};
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_LOCATION_CACHE_H_

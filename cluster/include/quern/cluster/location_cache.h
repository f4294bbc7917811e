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
#include <cstddef>
#include <iosfwd>
#include <list>
#include <memory>
#include <optional>
#include <unordered_map>

#include <absl/base/thread_annotations.h>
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
  // Apply Erase() to all its entries, and remove those that are retired. Thread-safe.
  void RetireProcess(const remoting::ProcessId& process);
  void EraseRetired(const remoting::ProcessId& process);

  // Returns the number of entries. Thread-safe.
  size_t size() const;

 private:
  struct Entry {
    GrainId id;
    Location location;
    bool told = false;
    bool retired = false;

    // Returns false if nothing needs the entry any more.
    bool Retire() { return retired = told && !location.is_local; }
  };
  using Order = std::list<Entry>;  // most recently used first

  struct Shard {
    mutable absl::Mutex mutex;
    Order order ABSL_GUARDED_BY(mutex);
    std::unordered_map<GrainId, Order::iterator, GrainIdHash> by_id ABSL_GUARDED_BY(mutex);
  };

  static size_t PlaceOf(const GrainId& id);
  Shard& ShardOf(const GrainId& id) { return shards_[PlaceOf(id)]; }
  void Put(Entry entry);
  // Removes the entries of a process for which `stays` returns false.
  void Sift(const remoting::ProcessId& process, bool (*stays)(Entry&));

  const size_t shard_capacity_;
  std::array<Shard, kLocationShards> shards_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_LOCATION_CACHE_H_

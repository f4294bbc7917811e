// One member's copy of a replicated map: a last-writer-wins map with tombstones (Shapiro et al., "A
// comprehensive study of Convergent and Commutative Replicated Data Types", 2011), without I/O. Keys
// lie in buckets, whose hashes show where two copies differ.
//
// One differing key costs a 256th of the map. A deeper tree of hashes would pay only for maps above
// the limit.
//
// Its owner provides the lock.

#ifndef QUERN_GOSSIP_SRC_MAP_REPLICA_H_
#define QUERN_GOSSIP_SRC_MAP_REPLICA_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/hybrid_clock.h"
#include "map/agreed_clock.h"
#include "quern/gossip/member.h"
#include "quern/gossip/v1/messaging.pb.h"

namespace quern::gossip {

class Replica {
 public:
  static constexpr uint32_t kBuckets = 256;

  Replica(const MemberId& self, const Clock& clock, Duration tombstone_retention)
      : self_(self), clock_(clock), retention_(tombstone_retention), stamps_(clock_) {}
  Replica(const Replica&) = delete;
  Replica& operator=(const Replica&) = delete;

  // Sets a key, or erases it without a value. Returns the entry for the peers. Fails as
  // ReplicatedMap::Set().
  StatusOr<v1::MapEntries> Write(std::string_view key, std::optional<std::string> value,
                                 uint32_t sign = 0);

  // Merges the entry of a peer. Returns true if the key's value has changed.
  //   INVALID_ARGUMENT     The entry is malformed.
  //   FAILED_PRECONDITION  Its stamp is too far in the future.
  //   RESOURCE_EXHAUSTED   The map is full.
  StatusOr<bool> Merge(const v1::MapEntries::Entry& entry);

  // Takes a fresh reading of a peer's wall clock. If that confirms a step of this machine's clock,
  // corrects the stamps that were wrong, and returns the own writes among them for the peers.
  std::optional<v1::MapEntries> CompareClocks(WallTime peer);
  AgreedClock& clock() { return clock_; }

  v1::MapDigest Digest(uint32_t first_bucket) const;
  // Returns the entries of the buckets that differ from `digest`, which has kBuckets hashes.
  v1::MapEntries Differences(const v1::MapDigest& digest) const;

  void DropExpiredTombstones();

  const std::string* Find(std::string_view key) const;
  uint32_t SignAt(std::string_view key) const;  // as in the entry for the peers
  std::vector<std::string> Keys() const;        // sorted
  size_t size() const { return entries_ - tombstones_; }

 private:
  struct Entry {
    std::optional<std::string> value;
    uint64_t stamp = 0;
    MemberId writer;

    // These are local, and serve to correct the stamp.
    Time stored_at{};
    std::optional<Time> stamped_at{};  // when this copy chose the stamp, if it did
    bool written_here = false;
    uint64_t overwritten = 0;  // the stamp of the last merged entry that an own write replaced

    uint32_t sign = 0;  // of the value
  };
  struct Bucket {
    std::map<std::string, Entry, std::less<>> entries;
    uint64_t hash = 0;
  };

  static size_t BytesOf(std::string_view key, const Entry& entry);
  static void Append(std::string_view key, const Entry& entry, v1::MapEntries& out);
  const Entry* FindEntry(std::string_view key) const;
  Status CheckRoom(std::string_view key, const Entry& entry, size_t bytes_max) const;
  bool IsExpired(const Entry& entry) const;
  uint64_t CorrectedStamp(const Entry& entry, const AgreedClock::Step& step) const;
  void Restamp(std::string_view key, Entry& entry, uint64_t stamp);
  void Store(std::string_view key, Entry entry);
  // Adds an entry to the hash and the counts with `sign` 1, and takes it out with -1.
  void Count(std::string_view key, const Entry& entry, int sign);

  const MemberId self_;
  AgreedClock clock_;
  const Duration retention_;
  HybridClock stamps_;
  std::array<Bucket, kBuckets> buckets_;
  size_t entries_ = 0;
  size_t tombstones_ = 0;
  size_t bytes_ = 0;
  size_t tombstone_bytes_ = 0;  // a part of bytes_
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_MAP_REPLICA_H_

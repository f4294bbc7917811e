// The records of all known members, with what is derived from them: the live peers in a random
// order, the tombstones, a digest, and the neighbors. It has no rules; those are the View's.
//
// Executor only.

#ifndef QUERN_GOSSIP_SRC_SWIM_MEMBER_TABLE_H_
#define QUERN_GOSSIP_SRC_SWIM_MEMBER_TABLE_H_

#include <array>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "quern/gossip/member.h"
#include "quern/runtime/random.h"

namespace quern::gossip {

struct MemberEntry {
  // A shunned member's record is kept and passed on, but the member is neither listed nor contacted.
  enum class Shun : uint8_t { kNo, kDisconnected, kVersion, kBanned };

  bool usable() const { return member.live() && shun == Shun::kNo; }

  Member member;
  uint64_t run = 0;
  uint32_t protocol_min = 0;
  Shun shun = Shun::kNo;
  bool listed = false;  // observers have seen kJoined, and no kRemoved since
  Time ended{};         // when it failed or left
  Time reconnect_due{};
  int64_t reconnects = 0;  // that were scheduled since it became a tombstone
  Time next_exit_check{};

  // These belong to the table.
  uint64_t key = 0;  // XXH3 of the id
  uint64_t hash = 0;
  std::vector<MemberEntry*>* list = nullptr;
  size_t position = 0;  // in `list`
};

class MemberTable {
 public:
  static constexpr size_t kBuckets = 64;
  using Bucket = std::vector<std::unique_ptr<MemberEntry>>;

  MemberTable(const MemberId& self, Random& random);

  MemberEntry& self() const { return *self_; }
  MemberEntry* Find(const MemberId& id) const;
  MemberEntry& Insert(const MemberId& id);  // which must be new; Update() has to follow
  void Erase(MemberEntry& entry);

  // Brings all derived data up to date after a change of `entry`.
  void Update(MemberEntry& entry);

  size_t size() const { return index_.size(); }
  size_t live_count() const { return peers_.size() + 1; }
  std::span<MemberEntry* const> peers() const { return peers_; }  // usable, without self
  std::span<MemberEntry* const> tombstones() const { return tombstones_; }
  const std::array<Bucket, kBuckets>& buckets() const { return buckets_; }
  const std::array<uint64_t, kBuckets>& digest() const { return digest_; }
  uint64_t hash() const { return hash_; }

  void ShufflePeers();

  // Returns up to `count` different peers at random, and never `except`.
  std::vector<MemberEntry*> Sample(size_t count, const MemberEntry* except = nullptr);

  // Returns the successor and the predecessor on each of three rings, which order the members by
  // different hashes (as in Rapid: Suresh et al., 2018). The first one is a successor.
  const std::vector<MemberEntry*>& Neighbors();

 private:
  void SetHash(MemberEntry& entry, uint64_t hash);
  void MoveTo(MemberEntry& entry, std::vector<MemberEntry*>* list);
  void SwapPeers(size_t a, size_t b);

  Random& random_;
  std::array<Bucket, kBuckets> buckets_;
  absl::flat_hash_map<MemberId, MemberEntry*> index_;  // never iterated: its order is not seeded
  std::vector<MemberEntry*> peers_;
  std::vector<MemberEntry*> tombstones_;
  std::vector<MemberEntry*> neighbors_;  // empty if it has to be computed
  std::array<uint64_t, kBuckets> digest_{};
  uint64_t hash_ = 0;
  MemberEntry* const self_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_SWIM_MEMBER_TABLE_H_

#include "swim/member_table.h"

#include <algorithm>
#include <utility>

#include <xxhash.h>

namespace quern::gossip {
namespace {

// The finalizer of SplitMix64. Digests and rings depend on it, so it is part of the protocol.
uint64_t Mix(uint64_t x) {
  x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9;
  x = (x ^ (x >> 27)) * 0x94d049bb133111eb;
  return x ^ (x >> 31);
}

uint64_t HashOf(const MemberEntry& entry) {
  const Member& member = entry.member;
  const uint64_t version = Mix(Mix(entry.key ^ member.incarnation) + entry.run);
  return member.live() ? Mix(version ^ member.metadata.version())
                       : Mix(Mix(version) + static_cast<uint64_t>(member.state));
}

}  // namespace

MemberTable::MemberTable(const MemberId& self, Random& random)
    : random_(random), self_(&Insert(self)) {}

MemberEntry* MemberTable::Find(const MemberId& id) const {
  const auto found = index_.find(id);
  return found == index_.end() ? nullptr : found->second;
}

MemberEntry& MemberTable::Insert(const MemberId& id) {
  const uint64_t key = XXH3_64bits(id.bytes.data(), id.bytes.size());
  MemberEntry& entry = *buckets_[key % kBuckets].emplace_back(std::make_unique<MemberEntry>());
  entry.member.id = id;
  entry.key = key;
  index_[id] = &entry;
  return entry;
}

void MemberTable::Erase(MemberEntry& entry) {
  SetHash(entry, 0);
  MoveTo(entry, nullptr);
  index_.erase(entry.member.id);
  Bucket& bucket = buckets_[entry.key % kBuckets];
  bucket.erase(std::ranges::find(bucket, &entry, &std::unique_ptr<MemberEntry>::get));
}

void MemberTable::Update(MemberEntry& entry) {
  SetHash(entry, HashOf(entry));
  if (&entry == self_) return;
  MoveTo(entry, entry.usable() ? &peers_ : entry.member.live() ? nullptr : &tombstones_);
}

void MemberTable::SetHash(MemberEntry& entry, uint64_t hash) {
  const uint64_t change = std::exchange(entry.hash, hash) ^ hash;
  digest_[entry.key % kBuckets] ^= change;
  hash_ ^= change;
}

void MemberTable::MoveTo(MemberEntry& entry, std::vector<MemberEntry*>* list) {
  if (entry.list == list) return;
  if (entry.list == &peers_ || list == &peers_) neighbors_.clear();
  if (entry.list != nullptr) {
    entry.list->back()->position = entry.position;
    (*entry.list)[entry.position] = entry.list->back();
    entry.list->pop_back();
  }
  entry.list = list;
  if (list == nullptr) return;
  entry.position = list->size();
  list->push_back(&entry);
  if (list == &peers_) SwapPeers(entry.position, random_.Below(peers_.size()));
}

void MemberTable::SwapPeers(size_t a, size_t b) {
  std::swap(peers_[a], peers_[b]);
  peers_[a]->position = a;
  peers_[b]->position = b;
}

void MemberTable::ShufflePeers() {
  for (size_t size = peers_.size(); size > 1; --size) SwapPeers(size - 1, random_.Below(size));
}

std::vector<MemberEntry*> MemberTable::Sample(size_t count, const MemberEntry* except) {
  std::vector<MemberEntry*> sample;
  if (peers_.empty()) return sample;
  // The peers are in a random order already, so any window of them is a sample.
  const size_t start = random_.Below(peers_.size());
  for (size_t i = 0; i < peers_.size() && sample.size() < count; ++i) {
    MemberEntry* peer = peers_[(start + i) % peers_.size()];
    if (peer != except) sample.push_back(peer);
  }
  return sample;
}

const std::vector<MemberEntry*>& MemberTable::Neighbors() {
  if (!neighbors_.empty() || peers_.empty()) return neighbors_;
  for (uint64_t ring = 1; ring <= 3; ++ring) {
    const uint64_t own = Mix(self_->key + ring);
    const auto [successor, predecessor] = std::ranges::minmax(
        peers_, {}, [&](const MemberEntry* peer) { return Mix(peer->key + ring) - own; });
    for (MemberEntry* peer : {successor, predecessor}) {
      if (std::ranges::find(neighbors_, peer) == neighbors_.end()) neighbors_.push_back(peer);
    }
  }
  return neighbors_;
}

}  // namespace quern::gossip

#include "map/replica.h"

#include <xxhash.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/gossip/limits.h"
#include "quern/gossip/message_limits.h"

namespace quern::gossip {
namespace {

// A corrected stamp stays this far above the one that it has overwritten. The stamps in between may
// belong to earlier writes of the same member, and two writes must never share a stamp.
constexpr uint64_t kCorrectionGap = 1'000'000;

uint64_t StampOf(WallTime time) { return std::max(time, WallTime()).time_since_epoch().count(); }

size_t BucketOf(std::string_view key) {
  return XXH3_64bits(key.data(), key.size()) % Replica::kBuckets;
}

Status CheckSizes(std::string_view key, size_t value_bytes) {
  if (key.empty() || key.size() > limits::kMapKeyBytesMax) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the key has ", key.size(), " bytes; it needs 1 to ", limits::kMapKeyBytesMax));
  }
  if (value_bytes <= limits::kMapValueBytesMax) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "the value has ", value_bytes, " bytes, and the limit is ", limits::kMapValueBytesMax));
}

}  // namespace

size_t Replica::BytesOf(std::string_view key, const Entry& entry) {
  return key.size() + (entry.value ? entry.value->size() : 0) + limits::kMapEntryBytes;
}

void Replica::Append(std::string_view key, const Entry& entry, v1::MapEntries& out) {
  v1::MapEntries::Entry& added = *out.add_entries();
  added.set_key(std::string(key));
  if (entry.value) added.set_value(*entry.value);
  added.set_sign(entry.sign);
  added.set_stamp(entry.stamp);
  added.set_writer(std::string(entry.writer.view()));
}

StatusOr<v1::MapEntries> Replica::Write(std::string_view key, std::optional<std::string> value,
                                        uint32_t sign) {
  if (Status sizes = CheckSizes(key, value ? value->size() : 0); !sizes.ok()) return sizes;
  clock_.Poll();
  const Time now = clock_.Now();
  Entry entry{.value = std::move(value),
              .stamp = stamps_.Next(),
              .writer = self_,
              .stored_at = now,
              .stamped_at = now,
              .written_here = true,
              .sign = sign};
  if (const Entry* old = FindEntry(key)) {
    entry.stamp = std::max(entry.stamp, old->stamp + 1);
    entry.overwritten = old->written_here ? old->overwritten : old->stamp;
  }
  if (Status room = CheckRoom(key, entry, limits::kMapBytesMax); !room.ok()) return room;
  v1::MapEntries written;
  Append(key, entry, written);
  Store(key, std::move(entry));
  return written;
}

StatusOr<bool> Replica::Merge(const v1::MapEntries::Entry& entry) {
  if (Status sizes = CheckSizes(entry.key(), entry.value().size()); !sizes.ok()) return sizes;
  const std::optional<MemberId> writer = MemberId::FromBytes(entry.writer());
  if (!writer.has_value()) return absl::InvalidArgumentError("the entry has no writer");
  if (!stamps_.Observe(entry.stamp())) {
    return absl::FailedPreconditionError("the clock of " + writer->ToString() + " is far ahead");
  }
  Entry theirs{std::nullopt, entry.stamp(), *writer, clock_.Now()};
  if (entry.has_value()) theirs.value = entry.value();
  theirs.sign = entry.sign();

  const Entry* const ours = FindEntry(entry.key());
  if (ours == nullptr && IsExpired(theirs)) return false;
  if (ours != nullptr &&
      std::tie(ours->stamp, ours->writer) >= std::tie(theirs.stamp, theirs.writer)) {
    return false;
  }
  if (ours != nullptr && ours->written_here && theirs.writer == self_) {
    // This member wrote that earlier, by a clock that has since gone back.
    Entry renewed = *ours;
    renewed.stamp = theirs.stamp + 1;
    Store(entry.key(), std::move(renewed));
    return false;
  }
  // Members that each stay within the limit may exceed it together, and must still converge.
  if (Status room = CheckRoom(entry.key(), theirs, 2 * limits::kMapBytesMax); !room.ok())
    return room;
  const bool changed = ours == nullptr ? theirs.value.has_value()
                                       : ours->value != theirs.value || ours->sign != theirs.sign;
  Store(entry.key(), std::move(theirs));
  return changed;
}

std::optional<v1::MapEntries> Replica::CompareClocks(WallTime peer) {
  const std::optional<AgreedClock::Step> step = clock_.Compare(peer);
  if (!step.has_value()) return std::nullopt;
  stamps_.Reset();
  v1::MapEntries own;
  for (Bucket& bucket : buckets_) {
    for (auto& [key, entry] : bucket.entries) {
      const uint64_t stamp = CorrectedStamp(entry, *step);
      if (stamp == entry.stamp) continue;
      Restamp(key, entry, stamp);
      if (entry.written_here) Append(key, entry, own);
    }
  }
  return own;
}

// Dates an entry to the time of its write, so that it does not win over later writes of others.
// Entries of other writers are lowered too: those had a similar error, and may be gone.
uint64_t Replica::CorrectedStamp(const Entry& entry, const AgreedClock::Step& step) const {
  const WallTime shifted = WallTime(Duration(entry.stamp)) + step.size;
  const uint64_t written = StampOf(std::min(shifted, clock_.WallTimeAt(entry.stored_at)));
  const uint64_t accepted_max = StampOf(clock_.WallNow() + limits::kClockLeadMax);
  if (entry.stamp > accepted_max) {
    if (entry.overwritten > accepted_max) return written;
    return std::max(written, entry.overwritten + kCorrectionGap);
  }
  const bool too_early = entry.stamped_at.has_value() && *entry.stamped_at >= step.behind_since;
  return too_early ? std::max(written, entry.stamp) : entry.stamp;
}

void Replica::Restamp(std::string_view key, Entry& entry, uint64_t stamp) {
  Count(key, entry, -1);
  entry.stamp = stamp;
  entry.stamped_at = clock_.Now();
  Count(key, entry, 1);
}

Status Replica::CheckRoom(std::string_view key, const Entry& entry, size_t bytes_max) const {
  const Entry* const old = FindEntry(key);
  const size_t after = bytes_ + BytesOf(key, entry) - (old != nullptr ? BytesOf(key, *old) : 0);
  if (after <= std::max(bytes_max, bytes_)) return absl::OkStatus();
  std::string why =
      absl::StrCat("the map would have ", after, " bytes, and the limit is ", bytes_max);
  if (tombstones_ > 0) {
    absl::StrAppend(&why, "; erased keys (", tombstones_, ") take ", tombstone_bytes_,
                    " bytes until their tombstone_retention has passed");
  }
  return absl::ResourceExhaustedError(why);
}

void Replica::Store(std::string_view key, Entry entry) {
  if (const Entry* old = FindEntry(key)) Count(key, *old, -1);
  Count(key, entry, 1);
  buckets_[BucketOf(key)].entries.insert_or_assign(std::string(key), std::move(entry));
}

void Replica::Count(std::string_view key, const Entry& entry, int sign) {
  // The stamp and the writer identify a write, so the value need not be hashed.
  const uint64_t seed = XXH3_64bits_withSeed(entry.writer.bytes.data(), 16, entry.stamp);
  buckets_[BucketOf(key)].hash += sign * XXH3_64bits_withSeed(key.data(), key.size(), seed);
  bytes_ += sign * BytesOf(key, entry);
  entries_ += sign;
  if (entry.value) return;
  tombstones_ += sign;
  tombstone_bytes_ += sign * BytesOf(key, entry);
}

v1::MapDigest Replica::Digest(uint32_t first_bucket) const {
  v1::MapDigest digest;
  for (const Bucket& bucket : buckets_) digest.add_buckets(bucket.hash);
  digest.set_first_bucket(first_bucket);
  return digest;
}

v1::MapEntries Replica::Differences(const v1::MapDigest& digest) const {
  v1::MapEntries differences;
  size_t bytes = 0;
  for (uint32_t i = digest.first_bucket(); i < kBuckets; ++i) {
    if (buckets_[i].hash == digest.buckets(static_cast<int>(i))) continue;
    if (bytes >= limits::kMapSyncBytesMax) {
      differences.set_next_bucket(i);
      break;
    }
    for (const auto& [key, entry] : buckets_[i].entries) {
      Append(key, entry, differences);
      bytes += BytesOf(key, entry);
    }
  }
  return differences;
}

bool Replica::IsExpired(const Entry& entry) const {
  const Duration age = clock_.WallNow().time_since_epoch() - Duration(entry.stamp);
  return !entry.value && age > retention_;
}

void Replica::DropExpiredTombstones() {
  if (tombstones_ == 0) return;
  for (Bucket& bucket : buckets_) {
    std::erase_if(bucket.entries, [this](const auto& pair) {
      if (pair.second.value || !IsExpired(pair.second)) return false;
      Count(pair.first, pair.second, -1);
      return true;
    });
  }
}

const Replica::Entry* Replica::FindEntry(std::string_view key) const {
  const auto& entries = buckets_[BucketOf(key)].entries;
  const auto found = entries.find(key);
  return found == entries.end() ? nullptr : &found->second;
}

uint32_t Replica::SignAt(std::string_view key) const {
  const Entry* const entry = FindEntry(key);
  return entry != nullptr ? entry->sign : 0;
}

const std::string* Replica::Find(std::string_view key) const {
  const Entry* const entry = FindEntry(key);
  return entry != nullptr && entry->value ? &*entry->value : nullptr;
}

std::vector<std::string> Replica::Keys() const {
  std::vector<std::string> keys;
  for (const Bucket& bucket : buckets_) {
    for (const auto& [key, entry] : bucket.entries) {
      if (entry.value) keys.push_back(key);
    }
  }
  std::ranges::sort(keys);
  return keys;
}

}  // namespace quern::gossip

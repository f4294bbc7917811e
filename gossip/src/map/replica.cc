#include "map/replica.h"

#include <xxhash.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/gossip/message_limits.h"

namespace quern::gossip {
namespace {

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
  added.set_stamp(entry.stamp);
  added.set_writer(std::string(entry.writer.view()));
}

StatusOr<v1::MapEntries> Replica::Write(std::string_view key, std::optional<std::string> value) {
  if (Status sizes = CheckSizes(key, value ? value->size() : 0); !sizes.ok()) return sizes;
  Entry entry{std::move(value), stamps_.Next(), self_};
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
  Entry theirs{std::nullopt, entry.stamp(), *writer};
  if (entry.has_value()) theirs.value = entry.value();

  const Entry* const ours = FindEntry(entry.key());
  if (ours == nullptr && IsExpired(theirs)) return false;
  if (ours != nullptr &&
      std::tie(ours->stamp, ours->writer) >= std::tie(theirs.stamp, theirs.writer)) {
    return false;
  }
  // Members that each stay within the limit may exceed it together, and must still converge.
  if (Status room = CheckRoom(entry.key(), theirs, 2 * limits::kMapBytesMax); !room.ok())
    return room;
  const bool changed = ours == nullptr ? theirs.value.has_value() : ours->value != theirs.value;
  Store(entry.key(), std::move(theirs));
  return changed;
}

Status Replica::CheckRoom(std::string_view key, const Entry& entry, size_t bytes_max) const {
  const Entry* const old = FindEntry(key);
  const size_t after = bytes_ + BytesOf(key, entry) - (old != nullptr ? BytesOf(key, *old) : 0);
  if (after <= std::max(bytes_max, bytes_)) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat("the map would have ", after, " bytes, and the limit is ", bytes_max));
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
  if (!entry.value) tombstones_ += sign;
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

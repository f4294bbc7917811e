#include "swim/records.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>
#include <vector>

#include <absl/strings/str_cat.h>

#include "quern/gossip/limits.h"

namespace quern::gossip {
namespace {

// Leaves room for more refutations than can ever happen, so that an incarnation does not wrap.
constexpr uint64_t kIncarnationMax = uint64_t{1} << 63;

struct ValueWriter {
  void operator()(const std::string& text) const { out.set_text(text); }
  void operator()(bool flag) const { out.set_flag(flag); }
  void operator()(int64_t number) const { out.set_integer(number); }
  void operator()(uint64_t number) const { out.set_natural(number); }
  void operator()(double number) const { out.set_real(number); }
  void operator()(WallTime time) const { out.set_unix_ns(time.time_since_epoch().count()); }

  v1::MetadataEntry& out;
};

MetadataValue ReadValue(const v1::MetadataEntry& entry) {
  if (entry.has_flag()) return entry.flag();
  if (entry.has_integer()) return entry.integer();
  if (entry.has_natural()) return entry.natural();
  if (entry.has_real()) return entry.real();
  if (entry.has_unix_ns()) return WallTime(Duration(entry.unix_ns()));
  return entry.text();
}

}  // namespace

Status CheckRecord(const v1::MemberRecord& record) {
  size_t tags_bytes = 0;
  for (const std::string& tag : record.tags()) tags_bytes += tag.size();
  for (const auto& [what, size, limit] :
       {std::tuple("bytes in its name", record.name().size(), limits::kNameBytesMax),
        std::tuple("bytes in its address", record.address().size(), limits::kAddressBytesMax),
        std::tuple("bytes in its application version", record.application_version().size(),
                   limits::kApplicationVersionBytesMax),
        std::tuple("tags", static_cast<size_t>(record.tags_size()), limits::kTagsMax),
        std::tuple("bytes in its tags", tags_bytes, limits::kTagsBytesMax)}) {
    if (size > limit) {
      return absl::InvalidArgumentError(
          absl::StrCat("the member has ", size, " ", what, ", and the limit is ", limit));
    }
  }
  if (!MemberId::FromBytes(record.id()) || record.address().empty()) {
    return absl::InvalidArgumentError("the member lacks an id or an address");
  }
  if (record.protocol_min() == 0 || record.protocol_min() > record.protocol_max()) {
    return absl::InvalidArgumentError("protocol_min must be between 1 and protocol_max");
  }
  if (!v1::MemberRecord::State_IsValid(record.state()) || record.incarnation() > kIncarnationMax) {
    return absl::InvalidArgumentError("the member's state or incarnation is out of range");
  }
  return absl::OkStatus();
}

void ReadProfile(const v1::MemberRecord& record, MemberEntry& entry) {
  entry.run = record.run();
  entry.protocol_min = record.protocol_min();
  Member& member = entry.member;
  member.name = record.name();
  member.address = record.address();
  member.protocol_version = record.protocol_max();
  member.application_version = record.application_version();
  member.tags.assign(record.tags().begin(), record.tags().end());
  std::ranges::sort(member.tags);
}

void WriteRecord(const MemberEntry& entry, Time now, v1::MemberRecord& record) {
  const Member& member = entry.member;
  record.set_id(member.id.bytes.data(), member.id.bytes.size());
  record.set_run(entry.run);
  record.set_incarnation(member.incarnation);
  record.set_state(static_cast<v1::MemberRecord::State>(member.state));
  record.set_address(member.address);
  record.set_protocol_min(entry.protocol_min);
  record.set_protocol_max(member.protocol_version);
  if (!member.name.empty()) record.set_name(member.name);
  if (!member.application_version.empty()) {
    record.set_application_version(member.application_version);
  }
  for (const std::string& tag : member.tags) record.add_tags(tag);
  if (member.live()) {
    record.set_metadata_version(member.metadata.version());
  } else {
    record.set_age_ms((now - entry.ended) / std::chrono::milliseconds(1));
  }
}

bool MetadataWire::Write(const Metadata& metadata, uint64_t since, size_t bytes_max,
                         v1::MemberRecord& record) {
  if (since >= metadata.version()) return true;
  if (since < metadata.data_->erased) since = 0;  // removed keys leave no trace
  size_t bytes = 0;
  for (const Metadata::Entry& entry : metadata.entries()) {
    if (entry.version > since) bytes += Metadata::BytesOf(entry.key, entry.value);
    if (bytes > bytes_max) return false;
  }
  v1::MetadataChange& change = *record.mutable_metadata();
  change.set_since(since);
  change.set_erased(metadata.data_->erased);
  for (const Metadata::Entry& entry : metadata.entries()) {
    if (entry.version <= since) continue;
    v1::MetadataEntry& out = *change.add_entries();
    out.set_key(entry.key);
    out.set_version(entry.version);
    std::visit(ValueWriter{out}, entry.value.variant());
  }
  return true;
}

void MetadataWire::WriteLatest(const Metadata& metadata, size_t bytes_max,
                               v1::MemberRecord& record) {
  std::vector<const Metadata::Entry*> newest_first;
  for (const Metadata::Entry& entry : metadata.entries()) newest_first.push_back(&entry);
  std::ranges::sort(newest_first, std::greater(), &Metadata::Entry::version);
  uint64_t since = 0;
  size_t bytes = 0;
  for (const Metadata::Entry* entry : newest_first) {
    bytes += Metadata::BytesOf(entry->key, entry->value);
    if (bytes <= bytes_max) continue;
    since = std::max(entry->version, metadata.data_->erased);  // a removal needs a whole copy
    break;
  }
  record.set_metadata_version(metadata.version());
  Write(metadata, since, bytes_max, record);
}

MetadataWire::Merged MetadataWire::Merge(const v1::MemberRecord& record, Metadata& metadata) {
  const v1::MetadataChange& change = record.metadata();
  if (!record.has_metadata() || change.since() > metadata.version()) return Merged::kIncomplete;

  auto data = std::make_shared<Metadata::Data>();
  data->version = record.metadata_version();
  data->erased = change.erased();
  std::span<const Metadata::Entry> old;
  if (change.since() != 0) old = metadata.entries();
  std::string_view previous;
  for (const v1::MetadataEntry& entry : change.entries()) {
    if (entry.key() <= previous || entry.key().size() > limits::kMetadataKeyBytesMax) {
      return Merged::kMalformed;
    }
    previous = entry.key();
    for (; !old.empty() && old.front().key <= entry.key(); old = old.subspan(1)) {
      if (old.front().key != entry.key()) data->entries.push_back(old.front());
    }
    data->entries.push_back({entry.key(), ReadValue(entry), entry.version()});
  }
  data->entries.insert(data->entries.end(), old.begin(), old.end());
  for (const Metadata::Entry& entry : data->entries) {
    data->bytes += Metadata::BytesOf(entry.key, entry.value);
  }
  if (data->bytes > limits::kMetadataBytesMax) return Merged::kMalformed;
  metadata.data_ = std::move(data);
  return Merged::kYes;
}

}  // namespace quern::gossip

#include "tools/backup/parts.h"

#include <algorithm>
#include <utility>

#include "quern/runtime/internal/description_place.h"
#include "quern/runtime/internal/history_archive.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/row_archive.h"
#include "quern/runtime/internal/state_row.h"
#include "state/export_format.h"
#include "state/home_record.h"
#include "tools/output/text.h"

namespace quern::tools {
namespace {

constexpr size_t kBytesPerMark = 16;  // without its source; the same in all stores

bool HasMark(const StoredState& record, const std::string& name) {
  return MarkOf(record, name) != 0;
}

}  // namespace

uint64_t MarkOf(const StoredState& part, const std::string& name) {
  const auto mark = part.snapshot.marks.find(name);
  return mark == part.snapshot.marks.end() ? 0 : mark->second;
}

StoredState Part(std::string_view kind, std::string_view key, std::string data) {
  StoredState part{.id = {kind, key}, .exists = true};
  part.snapshot.data = std::move(data);
  return part;
}

StoredState AboutPart(const StoreOwner& owner, const PlaneMark& epochs, bool one_moment,
                      bool has_all_queues) {
  StoredState about =
      Part(kAboutPart, owner.cluster, owner.global ? owner.region : owner.datacenter);
  about.snapshot.marks = {{"global", owner.global},
                          {"one_moment", one_moment},
                          {"has_all_queues", has_all_queues},
                          {"has_all_topics", has_all_queues},
                          {"plane_id", epochs.id},
                          {"plane_number", epochs.number},
                          {"view_version", epochs.view_version}};
  return about;
}

bool IsState(const StoredState& record) {
  return record.id.kind != quern::internal::kStoreKind &&
         !record.id.kind.starts_with(quern::internal::kPartPrefix);
}

bool IsOfGrains(const StoredState& record) {
  return IsState(record) || quern::internal::IsHistoryPart(record) ||
         record.id.kind == quern::internal::kRowsPart;
}

bool IsOfStreams(const StoredState& record) {
  const std::string& kind = record.id.kind;
  return kind == kQueuePart || kind == kJobPart || kind == kTopicsPart || kind == kMessagePart ||
         kind == kPositionPart;
}

bool IsControlRecord(const StoredState& record) {
  return record.id.kind == kDatacenterPart || record.id.kind == kRecordPart;
}

size_t BytesOf(const StoredState& state) {
  size_t bytes = state.snapshot.data.size() + state.snapshot.json.size();
  for (const auto& [source, sequence] : state.snapshot.marks)
    bytes += source.size() + kBytesPerMark;
  return bytes;
}

Status BackupContents::Add(const StoredState& record) {
  using datacenter::HomeRecord;
  const std::string& kind = record.id.kind;
  // Epochs and the streams of offsets may differ when a migration is repeated.
  if (kind != kAboutPart && kind != quern::internal::kOffsetPart) digest.Add(record);
  if (IsState(record)) {
    const HomeRecord home = HomeRecord::Decode(true, {.data = {}, .marks = record.snapshot.marks});
    if (home.content == HomeRecord::Content::kState) ++states;
    if (!record.snapshot.json.empty()) kind_with_history = kind;
    if (quern::internal::HasRows(record.snapshot)) state_with_rows = record.id;
    if (BytesOf(record) <= largest_state_bytes) return absl::OkStatus();
    largest_state = record.id;
    largest_state_bytes = BytesOf(record);
  } else if (quern::internal::IsHistoryPart(record)) {
    kind_with_history = record.id.key;
    if (kind == quern::internal::kEventPart) ++events;
    if (kind == quern::internal::kOffsetPart) ++offsets;
  } else if (quern::internal::IsDescription(record.id)) {
    descriptions.push_back(record);
  } else if (kind == kHomePart) {
    ++homes;
  } else if (IsControlRecord(record)) {
    ++control_records;
  } else if (kind == kQueuePart || kind == kTopicsPart) {
    ++queues;
  } else if (kind == kPositionPart) {
    ++positions;
  } else if (kind == kJobPart || kind == kMessagePart) {
    ++(kind == kJobPart ? jobs : messages);
    largest_job_bytes = std::max(largest_job_bytes, record.snapshot.data.size());
  } else if (kind == kAboutPart) {
    owner = StoreOwner{record.id.key, record.snapshot.data, HasMark(record, "global")};
    if (owner->global) std::swap(owner->datacenter, owner->region);
    epochs = {MarkOf(record, "plane_id"), MarkOf(record, "plane_number"),
              MarkOf(record, "view_version")};
    one_moment = HasMark(record, "one_moment");
    has_all_queues = HasMark(record, "has_all_queues");
    has_all_topics = HasMark(record, "has_all_topics");
  } else if (kind != quern::internal::kStoreKind && kind != quern::internal::kRowsPart) {
    return absl::InvalidArgumentError("its part " + kind + " needs a newer version of Quern");
  }
  return absl::OkStatus();
}

std::string BackupContents::ToString() const {
  std::string text = CountText(static_cast<double>(states), "state");
  if (events > 0) text += ", " + CountText(static_cast<double>(events), "event");
  if (offsets > 0) text += ", " + CountText(static_cast<double>(offsets), "offset");
  if (homes > 0) text += ", " + CountText(static_cast<double>(homes), "home");
  const std::string streams = StreamsText();
  return streams.empty() ? text : text + ", " + streams;
}

std::string BackupContents::StreamsText() const {
  std::string text;
  if (jobs > 0) text += ", " + CountText(static_cast<double>(jobs), "job");
  if (messages > 0) text += ", " + CountText(static_cast<double>(messages), "topic message");
  if (positions > 0) text += ", " + CountText(static_cast<double>(positions), "position");
  return text.erase(0, 2);
}

}  // namespace quern::tools

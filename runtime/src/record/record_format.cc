#include "quern/runtime/internal/record_format.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

#include "codec/wire_input.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/internal/layout.h"
#include "record/row_formats.h"

namespace quern::internal {

// The data of a record that has more than a value. The form with an outbox has only the first two fields.
struct RecordWrapper {
  StoredValue value = {};
  std::optional<std::string> outbox = {};
  std::map<std::string, StoredPart, std::less<>> parts = {};
  std::optional<WallTime> wake_at = {};
};

namespace {

// The schema versions of a RecordWrapper. A program without such parts refuses them as too new.
constexpr uint32_t kOutboxForm = 1'000'000'001;
constexpr uint32_t kPartsForm = 1'000'000'002;

constexpr std::string_view kRuntimeMarkPrefix = "quern.";
// Says that the data are empty, or only the Marks of a cleared value. An older program keeps it while it
// saves other data, so its number is their checksum.
constexpr char kMarkOfCleared[] = "quern.cleared";
constexpr char kMarkOfErasure[] = "quern.erased";
constexpr char kMarkOfLastEvent[] = "quern.events.last";
constexpr std::pair<const char*, uint64_t EventNumbers::*> kMarksOfEvents[] = {
    {kMarkOfLastEvent, &EventNumbers::last},
    {"quern.events.deleted", &EventNumbers::deleted},
    {"quern.events.replay", &EventNumbers::replay},
    {"quern.events.based", &EventNumbers::based}};
constexpr std::string_view kMarkOfReplies = "quern.replies,";  // the name continues with them
constexpr std::string_view kMarksOfHomes = "quern.home.";      // a HomeStateStore adds these
// A record with one of these is a working copy or a former record, and is not the one that its id wakes.
constexpr const char* kMarksOfCopies[] = {"quern.home.term", "quern.home.moved"};

// Numbers of fields in LanesRecord, LaneRecord and Parcel of the outbox.
constexpr uint32_t kLanesField = 3;
constexpr uint32_t kClosingsField = 6;
constexpr uint32_t kUnconfirmedField = 2;
constexpr uint32_t kMessagesField = 3;

uint64_t NumberOfCleared(std::string_view data) { return uint64_t{ChecksumOfValue(data)} + 1; }

// Counts the fields at a path within a protobuf message.
template <typename... Rest>
size_t CountAtPath(std::string_view bytes, uint32_t number, Rest... rest) {
  size_t count = 0;
  WireField field;
  for (WireInput input(bytes); !input.empty() && input.Field(&field);) {
    if (field.number != number) continue;
    if constexpr (sizeof...(rest) == 0) {
      ++count;
    } else {
      count += CountAtPath(field.body, rest...);
    }
  }
  return count;
}

bool OutboxHasWork(const std::optional<std::string>& lanes) {
  return lanes.has_value() &&
         (CountAtPath(*lanes, kLanesField) != 0 || CountAtPath(*lanes, kClosingsField) != 0);
}

// Moves the marks of the runtime into their fields, and returns the number of kMarkOfCleared.
uint64_t TakeRuntimeMarks(RecordContent& content) {
  auto& marks = content.marks;
  if (marks.empty()) return 0;
  const auto take = [&marks](const char* name) {
    const auto mark = marks.extract(name);
    return mark ? mark.mapped() : 0;
  };
  for (const auto& [name, number] : kMarksOfEvents) content.events.*number = take(name);
  content.events.replay = std::min(content.events.replay, content.events.last);
  for (auto mark = marks.lower_bound(std::string(kMarkOfReplies));
       mark != marks.end() && mark->first.starts_with(kMarkOfReplies); mark = marks.erase(mark)) {
    content.replies.append(mark->first, kMarkOfReplies.size());
    if (!content.replies.empty() && !content.replies.ends_with(',')) content.replies += ',';
  }
  content.erased = take(kMarkOfErasure);
  return take(kMarkOfCleared);
}

// Puts the rows of a part into the record. Returns true if they need the part there.
StatusOr<bool> FoldPart(const std::string& name, std::vector<StoredRow> rows,
                        RecordContent& content) {
  if (name == kMarksPart) {
    if (Status added = AddMarkRows(rows, content.marks); !added.ok()) return added;
    return false;
  }
  if (name == kSendersPart) {
    const StatusOr<SendersByPath> senders = ReadSenderRows(rows);
    if (!senders.ok()) return senders.status();
    StatusOr<std::string> whole = WithSenders(content.value.bytes, *senders);
    if (!whole.ok()) return whole.status();
    content.value.bytes = *std::move(whole);
    return false;
  }
  if (name == kRepliesPart) {
    std::ranges::stable_sort(rows, {}, &StoredRow::due);
    std::string older;
    for (const StoredRow& row : rows) older += ReplyEntry(row.key, *row.data);
    content.replies.insert(0, older);
    return false;
  }
  StoredPart& part = content.parts[name];
  part.has_rows = false;
  part.count = rows.size();
  part.recent.clear();
  for (StoredRow& row : rows) part.recent[std::move(row.key)] = {std::move(row.data), row.due};
  return true;
}

}  // namespace

bool RecordContent::empty() const {
  return !value.has_bytes() && events.last == 0 && replies.empty() && parts.empty() &&
         !OutboxHasWork(outbox) && erased == 0;
}

StatusOr<RecordContent> DecodeRecord(StateSnapshot snapshot) {
  RecordContent content{.marks = std::move(snapshot.marks)};
  const uint64_t cleared = TakeRuntimeMarks(content);
  if (snapshot.schema_version != kOutboxForm && snapshot.schema_version != kPartsForm) {
    const bool exists = cleared == 0 || cleared != NumberOfCleared(snapshot.data);
    content.value = {exists, snapshot.schema_version, std::move(snapshot.data)};
    return content;
  }
  const bool has_parts = snapshot.schema_version == kPartsForm;
  RecordWrapper wrapper;
  if (const Status read = DerivedCodec<RecordWrapper>::Decode(snapshot.data, &wrapper);
      !read.ok()) {
    return absl::DataLossError(absl::StrCat("the record of its ",
                                            has_parts ? "parts" : "StateWithOutbox",
                                            " does not parse: ", read.message()));
  }
  content.value = std::move(wrapper.value);
  content.outbox = std::move(wrapper.outbox);
  if (has_parts) {
    content.parts = std::move(wrapper.parts);
    content.wake_at = wrapper.wake_at;
  } else if (!content.outbox.has_value()) {
    content.outbox.emplace();
  } else if (OutboxHasWork(content.outbox)) {
    content.wake_at = WallTime();
  }
  return content;
}

StateSnapshot EncodeRecord(const RecordContent& content, StoredValue value) {
  StateSnapshot snapshot;
  snapshot.marks = content.marks;
  if (content.events.last != 0) {
    for (const auto& [name, number] : kMarksOfEvents) {
      if (content.events.*number != 0) snapshot.marks.emplace(name, content.events.*number);
    }
  }
  if (content.erased != 0) snapshot.marks[kMarkOfErasure] = content.erased;
  if (!content.replies.empty()) {
    snapshot.marks.emplace(std::string(kMarkOfReplies) + content.replies, 1);
  }
  if (!content.parts.empty()) {
    snapshot.schema_version = kPartsForm;
    DerivedCodec<RecordWrapper>::Encode(
        {std::move(value), content.outbox, content.parts, content.wake_at}, &snapshot.data);
  } else if (content.outbox.has_value() && (value.has_bytes() || OutboxHasWork(content.outbox))) {
    snapshot.schema_version = kOutboxForm;
    DerivedCodec<RecordWrapper>::Encode({std::move(value), content.outbox}, &snapshot.data);
  } else {
    if (!value.exists) snapshot.marks[kMarkOfCleared] = NumberOfCleared(value.bytes);
    snapshot.schema_version = value.version;
    snapshot.data = std::move(value.bytes);
  }
  return snapshot;
}

bool IsReservedMark(std::string_view source) {
  if (!source.starts_with(kRuntimeMarkPrefix)) return false;
  return source == kMarkOfCleared || source == kMarkOfErasure ||
         source.starts_with(kMarkOfReplies) || source.starts_with(kMarksOfHomes) ||
         std::ranges::any_of(kMarksOfEvents,
                             [&](const auto& mark) { return source == mark.first; });
}

uint64_t LastErasureOf(const StateSnapshot& snapshot) {
  const auto mark = snapshot.marks.find(kMarkOfErasure);
  return mark == snapshot.marks.end() ? 0 : mark->second;
}

bool HasOnlyErasure(const StateSnapshot& snapshot) {
  if (LastErasureOf(snapshot) == 0) return false;
  StatusOr<RecordContent> content = DecodeRecord(snapshot);
  if (content.ok()) content->erased = 0;
  return content.ok() && content->empty();
}

bool HasEvents(const StateSnapshot& snapshot) { return snapshot.marks.contains(kMarkOfLastEvent); }

bool HasRows(const StateSnapshot& snapshot) {
  if (snapshot.schema_version != kPartsForm) return false;
  const StatusOr<RecordContent> content = DecodeRecord({snapshot.data, kPartsForm, {}});
  return content.ok() &&
         std::ranges::any_of(content->parts, [](const auto& part) { return part.second.has_rows; });
}

std::optional<WallTime> WakeUpOf(const StateSnapshot& snapshot) {
  const uint32_t form = snapshot.schema_version;
  if (form != kOutboxForm && form != kPartsForm) return std::nullopt;
  for (const char* mark : kMarksOfCopies) {
    if (snapshot.marks.contains(mark)) return std::nullopt;
  }
  const StatusOr<RecordContent> content = DecodeRecord({snapshot.data, form, {}});
  return content.ok() ? content->wake_at : std::nullopt;
}

size_t CountOutboxMessages(const RecordContent& content) {
  size_t in_rows = 0;
  const auto part = content.parts.find(kOutboxPart);
  if (part != content.parts.end() && !absl::SimpleAtoi(part->second.head, &in_rows)) in_rows = 0;
  return in_rows +
         CountAtPath(content.outbox.value_or(""), kLanesField, kUnconfirmedField, kMessagesField);
}

StatusOr<StateSnapshot> FoldRows(StateSnapshot snapshot, std::vector<StoredRow> rows) {
  if (snapshot.schema_version != kPartsForm) return snapshot;
  std::string json = std::move(snapshot.json);
  StatusOr<RecordContent> content = DecodeRecord(std::move(snapshot));
  if (!content.ok()) return content.status();
  std::map<std::string, std::vector<StoredRow>> by_part;
  for (StoredRow& row : rows) by_part[row.part].push_back(std::move(row));
  for (auto part = content->parts.begin(); part != content->parts.end();) {
    auto all = WithRecentRows(part->first, part->second, std::move(by_part[part->first]));
    if (!all.ok()) return all.status();
    const StatusOr<bool> stays = FoldPart(part->first, *std::move(all), *content);
    if (!stays.ok()) return stays.status();
    part = *stays ? std::next(part) : content->parts.erase(part);
  }
  StateSnapshot folded = EncodeRecord(*content);
  folded.json = std::move(json);
  return folded;
}

}  // namespace quern::internal

#include "json/state_json.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>

#include "json/layout_schema.h"
#include "json/message_json.h"
#include "quern/admin/limits.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/internal/json_text.h"
#include "quern/runtime/internal/layout.h"
#include "quern/runtime/internal/record_marks.h"
#include "quern/runtime/internal/state_versions.h"

namespace quern::admin {

// The first fields of the record of a StateWithOutbox, as in durable/src/outbox/record.h.
namespace outbox_head {
struct Value {
  bool exists = false;
  uint32_t version = 0;
  std::string bytes = {};
};
struct Parcel {
  uint64_t stream = 0;
  uint64_t first = 0;
  std::vector<std::string> messages = {};
};
struct Lane {
  std::string to = {};  // an encoded struct
  Parcel unconfirmed = {};
};
struct Lanes {
  uint64_t stream = 0;
  uint64_t last = 0;
  std::vector<Lane> lanes = {};
};
struct Record {
  Value value = {};
  Lanes outbox = {};
};
}  // namespace outbox_head

namespace {

// Returns true for a mark of the runtime, and adds what it says to `shown`.
bool TakeRuntimeMark(const std::string& name, uint64_t number, v1::StateResponse& shown) {
  if (name == internal::kLastEventMark) {
    shown.set_last_event(static_cast<double>(number));
    shown.set_events(shown.events() + static_cast<double>(number));
  } else if (name == internal::kDeletedEventsMark) {
    shown.set_events(shown.events() - static_cast<double>(number));
  } else if (name == internal::kReplayMark) {
    shown.add_notes(absl::StrCat("The value is the last snapshot of a Journal. It lacks the last ",
                                 number == 1 ? "event" : absl::StrCat(number, " events"),
                                 ", which the grain applies when it is activated."));
  } else if (name.starts_with(internal::kRepliesMarkPrefix)) {
    // A comma ends the prefix and each reply.
    shown.set_stored_replies(static_cast<double>(std::ranges::count(name, ',') - 1));
  } else {
    return name == internal::kClearedMark;
  }
  return true;
}

// Returns the value in the record. For that of an outbox, it also counts the messages.
outbox_head::Value ValueOfRecord(const StateSnapshot& snapshot, v1::StateResponse& shown) {
  if (snapshot.schema_version == internal::kOutboxRecordVersion) {
    outbox_head::Record record;
    if (DerivedCodec<outbox_head::Record>::Decode(snapshot.data, &record).ok()) {
      size_t messages = 0;
      for (const auto& lane : record.outbox.lanes) messages += lane.unconfirmed.messages.size();
      shown.set_outbox_messages(static_cast<double>(messages));
      return std::move(record.value);
    }
    shown.add_notes("The record of the StateWithOutbox is malformed, so all of it is shown.");
  }
  return {!internal::IsClearedValue(snapshot), snapshot.schema_version, snapshot.data};
}

Status ShowFields(const internal::DescribedValue& value, v1::StateResponse& shown) {
  const auto schema = LayoutSchema::For(value);
  if (!schema.ok()) return schema.status();
  const auto converter =
      MessageJson::For({.kind = internal::WireForm::Kind::kSchema, .schema = &(*schema)->schema()},
                       (*schema)->names());
  if (!converter.ok()) return converter.status();
  StatusOr<std::string> json = (*converter)->Decode(std::string(value.value));
  if (!json.ok()) return json.status();
  shown.set_form("fields");
  shown.set_value_json(*std::move(json));
  for (const std::string& note : (*schema)->notes()) shown.add_notes(note);
  return absl::OkStatus();
}

void ShowBytes(const std::string& bytes, absl::string_view why, v1::StateResponse& shown) {
  const bool is_text = IsReadableText(bytes);
  shown.set_form(is_text ? "text" : "base64");
  internal::AppendQuoted(is_text ? bytes : absl::Base64Escape(bytes), shown.mutable_value_json());
  shown.add_notes(absl::StrCat("The value is shown ", is_text ? "as text" : "in base64",
                               ", because ", why, "."));
  int64_t integer = 0;
  double real = 0;
  if (!is_text && Codec<int64_t>::Decode(bytes, &integer).ok() &&
      Codec<double>::Decode(bytes, &real).ok()) {
    shown.add_notes(
        absl::StrCat("If it is an integer, it is ", integer, "; if a double, about ", real, "."));
  }
}

void ShowValue(const std::string& bytes, v1::StateResponse& shown) {
  const internal::DescribedValue value = internal::SplitLayout(bytes);
  if (value.layout.empty()) {
    return ShowBytes(bytes,
                     "no names of fields are stored with it: it is a protobuf message, a number or "
                     "a string, has its own Codec, or needs \"quern add-layouts\"",
                     shown);
  }
  if (const Status fields = ShowFields(value, shown); !fields.ok())
    ShowBytes(bytes, absl::StrCat("its fields have no JSON: ", fields.message()), shown);
}

}  // namespace

StatusOr<v1::StateResponse> ShowState(const StoredState& stored) {
  const std::string target = stored.id.ToString();
  const Status missing =
      absl::NotFoundError(target + " has no stored state: it has saved none, or has cleared it");
  if (!stored.exists) return missing;
  v1::StateResponse shown;
  shown.set_target(target);
  for (const auto& [source, sequence] : stored.snapshot.marks) {
    if (sequence == 0 || TakeRuntimeMark(source, sequence, shown)) continue;
    shown.set_marks_total(shown.marks_total() + 1);
    if (std::cmp_greater_equal(shown.marks_size(), kRowsMax)) continue;
    v1::StateMark& mark = *shown.add_marks();
    mark.set_source(source);
    mark.set_sequence(sequence);
  }
  const outbox_head::Value value = ValueOfRecord(stored.snapshot, shown);
  if (!value.exists) {
    const bool has_parts =
        shown.outbox_messages() != 0 || shown.last_event() != 0 || shown.stored_replies() != 0;
    if (!has_parts && shown.marks().empty()) return missing;
    shown.set_form("none");
    shown.set_value_json("null");
    shown.add_notes("The grain has saved no value, or has cleared it.");
    return shown;
  }
  shown.set_schema_version(value.version);
  shown.set_bytes(static_cast<double>(value.bytes.size()));
  const bool may_fit = value.bytes.size() <= kAnswerBytesMax;
  if (may_fit) ShowValue(value.bytes, shown);
  if (may_fit && shown.value_json().size() <= kStateJsonBytesMax) return shown;
  return absl::ResourceExhaustedError(absl::StrCat(
      "the state of ", target, " is too large to show: it has ", value.bytes.size(),
      " bytes, and its JSON may have ", kStateJsonBytesMax, "; \"quern backup\" copies it"));
}

}  // namespace quern::admin

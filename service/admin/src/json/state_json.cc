#include "json/state_json.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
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
#include "quern/runtime/internal/json_writer.h"
#include "quern/runtime/internal/layout.h"
#include "quern/runtime/internal/record_format.h"

namespace quern::admin {
namespace {

// Adds the numbers of the parts beside the value.
void ShowParts(const internal::RecordContent& record, v1::StateResponse& shown) {
  const internal::EventNumbers& events = record.events;
  shown.set_last_event(static_cast<double>(events.last));
  shown.set_events(static_cast<double>(events.last) - static_cast<double>(events.deleted));
  if (events.replay != 0) {
    shown.add_notes(
        absl::StrCat("The value is the last snapshot of a Journal. It lacks the last ",
                     events.replay == 1 ? "event" : absl::StrCat(events.replay, " events"),
                     ", which the grain applies when it is activated."));
  }
  shown.set_stored_replies(static_cast<double>(std::ranges::count(record.replies, ',')));
  shown.set_outbox_messages(static_cast<double>(internal::CountOutboxMessages(record)));
  for (const auto& [source, sequence] : record.marks) {
    if (sequence == 0) continue;
    shown.set_marks_total(shown.marks_total() + 1);
    if (std::cmp_greater_equal(shown.marks_size(), kRowsMax)) continue;
    v1::StateMark& mark = *shown.add_marks();
    mark.set_source(source);
    mark.set_sequence(sequence);
  }
}

// Counts the rows. Marks and replies are apart from the record only if the grain has very many.
void ShowRows(const std::string& name, const internal::StoredPart& part, v1::StateResponse& shown) {
  const auto count = static_cast<double>(part.count);
  if (name == internal::kRepliesPart) {
    shown.set_stored_replies(shown.stored_replies() + count);
    shown.add_notes("The number of stored replies may include expired ones.");
  } else if (name == internal::kMarksPart) {
    shown.set_marks_total(shown.marks_total() + count);
  } else if (name == internal::kSendersPart) {
    shown.add_notes(
        absl::StrCat("The value is shown without the ", part.count, " entries of its Marks."));
  } else if (name != internal::kOutboxPart) {
    const bool is_map = name.starts_with(internal::kMapPartPrefix);
    shown.add_notes(
        absl::StrCat(is_map ? "The StoredMap \"" : "The part \"",
                     absl::CHexEscape(name.substr(is_map ? internal::kMapPartPrefix.size() : 0)),
                     "\" has ", part.count, part.count == 1 ? " entry." : " entries."));
  }
}

StatusOr<std::string> JsonOfFields(const LayoutSchema& layout, std::string_view bytes,
                                   bool as_http) {
  if (!as_http) {
    const auto converter = http::MessageJson::For(
        {.kind = internal::WireForm::Kind::kSchema, .schema = &layout.schema()}, layout.names());
    return converter.ok() ? (*converter)->Decode(std::string(bytes)) : converter.status();
  }
  internal::JsonShape::Table shapes;
  std::string json;
  const Status written =
      AppendJson(internal::JsonShape::Of(layout.schema(), layout.names(), shapes), bytes,
                 internal::JsonStyle::kPublic, &json);
  return written.ok() ? StatusOr<std::string>(std::move(json)) : written;
}

Status ShowFields(const internal::DescribedValue& value, bool as_http, v1::StateResponse& shown) {
  const auto schema = LayoutSchema::For(value);
  if (!schema.ok()) return schema.status();
  StatusOr<std::string> json = JsonOfFields(**schema, value.value, as_http);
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

// Returns false unless the bytes are a number of that sort. A number that JavaScript would change becomes a string.
bool ShowNumber(const std::string& bytes, internal::ValueSort sort, v1::StateResponse& shown) {
  constexpr int64_t kExactMax = int64_t{1} << 53;
  int64_t integer = 0;
  double real = 0;
  std::string text;
  bool is_quoted = false;
  if (sort == internal::ValueSort::kInteger && Codec<int64_t>::Decode(bytes, &integer).ok()) {
    text = absl::StrCat(integer);
    is_quoted = integer > kExactMax || integer < -kExactMax;
    if (integer < 0) {
      shown.add_notes(absl::StrCat("If its type is uint64_t, the value is ",
                                   static_cast<uint64_t>(integer), "."));
    }
  } else if (sort == internal::ValueSort::kReal && Codec<double>::Decode(bytes, &real).ok()) {
    std::array<char, 32> digits = {};
    text.assign(digits.data(),
                std::to_chars(digits.data(), digits.data() + digits.size(), real).ptr);
    is_quoted = !std::isfinite(real);
  } else {
    return false;
  }
  shown.set_form("number");
  shown.set_value_json(is_quoted ? "\"" + text + "\"" : text);
  return true;
}

void ShowValue(const std::string& bytes, bool as_http, v1::StateResponse& shown) {
  const internal::DescribedValue value = internal::SplitLayout(bytes);
  if (value.layout.empty()) {
    return ShowBytes(bytes,
                     "no names of fields are stored with it: it is a protobuf message, a number or "
                     "a string, has its own Codec, or needs \"quern add-layouts\"",
                     shown);
  }
  if (const Status fields = ShowFields(value, as_http, shown); !fields.ok())
    ShowBytes(bytes, absl::StrCat("its fields have no JSON: ", fields.message()), shown);
}

// Adds the size and some entries of a map that the catalog has given whole.
void ShowEntries(const internal::StoredPart& map, internal::ValueSort sort, bool as_http,
                 v1::StateResponse& shown) {
  constexpr size_t kShownEntriesMax = 20;
  constexpr size_t kShownEntryBytesMax = 1024;
  size_t count = 0;
  size_t bytes = 0;
  for (const auto& [key, row] : map.recent) {
    if (!row.data.has_value()) continue;
    bytes += key.size() + row.data->size();
    if (++count > kShownEntriesMax) continue;
    v1::StateResponse value;
    value.set_value_json(absl::StrCat(row.data->size(), " bytes"));
    if (row.data->size() <= kShownEntryBytesMax) {
      value.Clear();
      if (!ShowNumber(*row.data, sort, value)) ShowValue(*row.data, as_http, value);
    }
    const std::string text =
        IsReadableText(key) ? absl::Utf8SafeCHexEscape(key) : absl::CHexEscape(key);
    shown.add_notes(absl::StrCat("  \"", text, "\": ", value.value_json(),
                                 value.form() == "base64" ? " (base64)" : ""));
  }
  shown.add_notes(absl::StrCat("  All its keys and values take ", bytes, " bytes."));
}

}  // namespace

StatusOr<v1::StateResponse> ShowState(const StoredState& stored, bool as_http,
                                      const internal::KindDescription& kind) {
  const std::string target = stored.id.ToString();
  const Status missing =
      absl::NotFoundError(target + " has no stored state: it has saved none, or has cleared it");
  if (!stored.exists) return missing;
  v1::StateResponse shown;
  shown.set_target(target);
  StatusOr<internal::RecordContent> record = internal::DecodeRecord(stored.snapshot);
  if (!record.ok()) {
    shown.add_notes("The record is malformed, so all of it is shown.");
    record = internal::RecordContent{{true, stored.snapshot.schema_version, stored.snapshot.data},
                                     stored.snapshot.marks};
  }
  ShowParts(*record, shown);
  for (const auto& [name, part] : record->parts) {
    ShowRows(name, part, shown);
    if (!name.starts_with(internal::kMapPartPrefix) || part.has_rows) continue;
    const auto sort = kind.map_sorts.find(name.substr(internal::kMapPartPrefix.size()));
    ShowEntries(part, sort == kind.map_sorts.end() ? internal::ValueSort::kOwnCodec : sort->second,
                as_http, shown);
  }
  const internal::StoredValue& value = record->value;
  if (!value.exists) {
    const bool has_parts = shown.outbox_messages() != 0 || shown.last_event() != 0 ||
                           shown.stored_replies() != 0 || !record->parts.empty();
    if (!has_parts && shown.marks().empty()) return missing;
    shown.set_form("none");
    shown.set_value_json("null");
    shown.add_notes("The grain has saved no value, or has cleared it.");
    return shown;
  }
  shown.set_schema_version(value.version);
  shown.set_bytes(static_cast<double>(value.bytes.size()));
  const bool may_fit = value.bytes.size() <= kAnswerBytesMax;
  const auto sort = kind.sorts.find(value.version);
  const bool is_number = sort != kind.sorts.end() && ShowNumber(value.bytes, sort->second, shown);
  if (may_fit && !is_number) ShowValue(value.bytes, as_http, shown);
  if (may_fit && shown.value_json().size() <= kStateJsonBytesMax) return shown;
  return absl::ResourceExhaustedError(absl::StrCat(
      "the state of ", target, " is too large to show: it has ", value.bytes.size(),
      " bytes, and its JSON may have ", kStateJsonBytesMax, "; \"quern backup\" copies it"));
}

}  // namespace quern::admin

#include "record/record_value.h"

#include <utility>

#include <absl/strings/str_cat.h>

#include "codec/own_layout.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/json_writer.h"
#include "record/record.h"

namespace quern::internal {

Status RecordValue::Check() const {
  if (record_.host()->options().keep_json && typed_.View().schema == nullptr) {
    return absl::FailedPreconditionError(
        "its kind has keep_json, and its State has no fields: wrap the value in a struct");
  }
  const StoredValue& stored = record_.image().content().value;
  if (!stored.has_bytes() || stored.version <= version_) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "its state has schema version ", stored.version, " and this program supports up to ",
      version_, ": host the grain where the newer program runs; the stored record is unchanged"));
}

Status RecordValue::Decode(const StoredValue& stored) {
  if (record_.image().part(kSendersPart).count == 0) {
    return typed_.DecodeValue(stored.version, stored.bytes);
  }
  const StatusOr<std::string> whole = record_.parts().senders().WholeValue();
  return whole.ok() ? typed_.DecodeValue(stored.version, *whole) : whole.status();
}

Status RecordValue::Load() {
  keeps_json_ = record_.host()->options().keep_json;
  const RecordContent& content = record_.image().content();
  const StoredValue& stored = content.value;
  if (!stored.has_bytes()) return absl::OkStatus();
  exists_ = stored.exists;
  stored_version_ = exists_ ? stored.version : 0;
  if (const Status decoded = Decode(stored); !decoded.ok()) {
    return Reworded(BlameReceiver(decoded),
                    absl::StrCat("its state of schema version ", stored.version, " (this program: ",
                                 version_, ") does not parse: ", decoded.message()));
  }
  if (!exists_) typed_.ResetValue();  // the other fields may have new defaults
  if (content.events.replay != 0) {
    if (Status replayed = typed_.Replay(content.events.replay); !replayed.ok()) return replayed;
  }
  if (!exists_ || !keeps_json_) return absl::OkStatus();
  // A write without a new value needs the JSON of this one.
  const TypedValue::ValueView view = View();
  const SenderRows::Hidden hidden(view.marks);
  std::string json;
  Status written = WriteJson(view, json);
  record_.image().set_json(std::move(json));
  return written;
}

TypedValue::ValueView RecordValue::View() const {
  TypedValue::ValueView view = typed_.View();
  if (!record_.image().keeps_rows()) view.marks.clear();
  if (!view.marks.empty()) SenderRows::KeepLarge(view.marks);
  return view;
}

Status RecordValue::Collect(bool clears, Encoded& encoded) {
  if ((clears && !typed_.ResetValue()) || record_.host() == nullptr) return absl::OkStatus();
  encoded.stored.exists = !clears;
  encoded.stored.version = version_;
  const TypedValue::ValueView view = View();
  const SenderRows::Hidden hidden(view.marks);
  const Status written = typed_.EncodeValue(&encoded.stored.bytes);
  if (!written.ok()) return CannotStore("its state", written);
  if (keeps_json_ && !clears) {
    if (Status json = WriteJson(view, encoded.json); !json.ok()) return json;
  }
  if (!view.marks.empty()) record_.parts().senders().SetFields(view.marks);
  return absl::OkStatus();
}

void RecordValue::OnSaved(bool clears) {
  exists_ = !clears;
  stored_version_ = exists_ ? version_ : 0;
}

bool RecordValue::LacksLayout(const StoredValue& stored) const {
  const Schema* const schema = stored.exists ? typed_.SchemaOfStored(stored.version) : nullptr;
  return schema != nullptr && schema->count != 0 && SplitLayout(stored.bytes).layout.empty();
}

void RecordValue::AddLayout(StoredValue& stored) const {
  const Schema& schema = *typed_.SchemaOfStored(stored.version);
  stored.bytes = JoinLayout(
      {.layout = OwnLayout::Of(schema).bytes(), .value = SplitLayout(stored.bytes).value});
}

StatusOr<std::string> RecordValue::JsonOf(const Schema* schema, std::string_view bytes) const {
  std::string json;
  if (schema == nullptr || !keeps_json_) return json;
  const Status written = AppendJson(JsonShape::Of(*schema), bytes, JsonStyle::kStored, &json);
  if (!written.ok()) return absl::InvalidArgumentError(written.message());
  return json;
}

Status RecordValue::WriteJson(const TypedValue::ValueView& view, std::string& json) const {
  std::string bytes;
  if (!WriteValue(*view.schema, view.value, &bytes)) {
    return CannotStore("its state", NestedTooDeeply());
  }
  StatusOr<std::string> written = JsonOf(view.schema, bytes);
  if (!written.ok()) return written.status();
  json = *std::move(written);
  return absl::OkStatus();
}

}  // namespace quern::internal

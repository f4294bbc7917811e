#include "json/struct_reader.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>
#include <optional>
#include <utility>
#include <vector>

#include <absl/container/inlined_vector.h>
#include <absl/strings/cord.h>
#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <google/protobuf/io/coded_stream.h>

#include "json/typed_values.h"
#include "quern/http/limits.h"
#include "text/text.h"

namespace quern::http {
namespace {

using internal::JsonShape;
using internal::SchemaKind;

constexpr char kMissingPayload[] = "quern.missing";
constexpr double kJsonFloatMax = 3.4028235e38;  // as the largest float is written

// Returns the index of the name that is `word`, or else of the only one that resembles it.
template <typename Items, typename NameOf>
std::optional<size_t> FindName(const Items& items, NameOf name_of, std::string_view word) {
  for (size_t i = 0; i < items.size(); ++i) {
    if (name_of(items[i]) == word && !word.empty()) return i;
  }
  std::optional<size_t> found;
  for (size_t i = 0; i < items.size(); ++i) {
    if (name_of(items[i]).empty() || !IsSameName(name_of(items[i]), word)) continue;
    if (std::exchange(found, i).has_value()) return std::nullopt;
  }
  return found;
}

// Stores values in memory, or writes protobuf's wire format. Each function returns false after an error, and its
// callers add their part of the path.
class StructReader {
 public:
  StructReader(const JsonTree& json, UnknownFields unknown) : json_(json), unknown_(unknown) {}

  StatusOr<EncodedBody> Read(const JsonShape& shape, void* value) {
    if (Message(shape, json_.root(), value))
      return EncodedBody{std::move(out_), memory_ + out_bytes_};
    const std::string path = CleanText(path_.substr(path_.starts_with('.') ? 1 : 0), 300);
    Status error = absl::InvalidArgumentError(path.empty() ? why_ : path + ": " + why_);
    if (!path.empty()) error.SetPayload(kFieldPayload, absl::Cord(path));
    if (lacks_field_) error.SetPayload(kMissingPayload, absl::Cord());
    return error;
  }

 private:
  using Form = JsonShape::Form;
  using Node = JsonTree::Node;
  using Type = JsonTree::Type;
  using Coded = google::protobuf::io::CodedOutputStream;
  enum Wire : uint8_t { kVarint = 0, kFixed64 = 1, kLength = 2, kFixed32 = 5 };
  // The memory of a value, or else its number on the wire.
  struct Place {
    size_t number;
    void* value = nullptr;
  };

  bool Fail(std::string why) {
    why_ = std::move(why);
    return false;
  }
  bool Fail(const Node& node, absl::string_view why) {
    const std::string text = CleanText(json_.TextOf(node), 60);
    return Fail(absl::StrCat(node.type == Type::kNull     ? "null"
                             : node.type == Type::kList   ? "a list"
                             : node.type == Type::kObject ? "an object"
                             : node.type == Type::kString ? '"' + text + '"'
                                                          : text,
                             " ", why));
  }
  bool FailIn(const std::string& part) {
    path_.insert(0, part);
    return false;
  }
  bool FailIn(const Node& member) { return FailIn("." + CleanText(json_.KeyOf(member), 60)); }

  bool Takes(size_t memory) {
    return (memory_ += memory) <= kJsonMemoryMax ||
           Fail(
               absl::StrCat("the value would take more than ", kJsonMemoryMax, " bytes of memory"));
  }

  void Varint(uint64_t value) {
    uint8_t bytes[10];
    out_.append(bytes, Coded::WriteVarint64ToArray(value, bytes));
  }
  void Tag(size_t number, Wire wire) { Varint(number << 3 | wire); }
  void Bits(const JsonShape& shape, Place to, uint64_t bits) {
    static_assert(std::endian::native == std::endian::little);
    if (to.value != nullptr)
      return static_cast<void>(std::memcpy(to.value, &bits, shape.schema->size));
    Tag(to.number, kVarint);
    Varint(bits);
  }
  void Bytes(Place to, std::string_view bytes) {
    out_bytes_ += bytes.size();
    if (to.value != nullptr) return static_cast<void>(*static_cast<std::string*>(to.value) = bytes);
    Tag(to.number, kLength);
    Varint(bytes.size());
    out_ += bytes;
  }
  template <typename N>
  void Fixed(Place to, N value) {
    if (to.value != nullptr) return static_cast<void>(*static_cast<N*>(to.value) = value);
    Tag(to.number, sizeof value == 4 ? kFixed32 : kFixed64);
    out_.append(reinterpret_cast<const char*>(&value), sizeof value);
  }
  template <typename Write>
  bool Nested(size_t number, const Write& write) {
    Tag(number, kLength);
    const size_t begin = out_.size();
    if (!write()) return false;
    uint8_t length[10];
    out_.insert(out_.begin() + static_cast<ptrdiff_t>(begin), length,
                Coded::WriteVarint64ToArray(out_.size() - begin, length));
    return true;
  }

  bool Message(const JsonShape& shape, const Node& node, void* value) {
    if (shape.form == Form::kWrapper) return Field(*shape.fields[0].shape, {1, value}, node);
    if (node.type != Type::kObject) return Fail(node, "is no object");
    const bool is_variant = shape.form == Form::kVariant;
    if (is_variant && (node.size == 1 || node.begin()->end() != node.end())) {
      return Fail("write exactly one alternative; " + ChoicesOfFields(shape, ""));
    }
    absl::InlinedVector<const Node*, 16> met(shape.fields.size());
    for (const Node* member = node.begin(); member != node.end(); member = member->end()) {
      const std::optional<size_t> index = FindField(shape, json_.KeyOf(*member));
      if (!index.has_value() && unknown_ == UnknownFields::kIgnore && !is_variant) continue;
      const bool is_read =
          !index.has_value()
              ? Fail("there is no such field; " + ChoicesOfFields(shape, json_.KeyOf(*member)))
          : met[*index] != nullptr
              ? Fail("the field is there twice")
              : Field(*shape.fields[*index].shape, PlaceOf(shape, *index, value), *member);
      if (!is_read) return FailIn(*member);
      met[*index] = member;
    }
    for (size_t i = 0; i < met.size() && !is_variant; ++i) {
      const bool is_no_date = met[i] != nullptr &&
                              shape.fields[i].shape->schema->is_calendar_date &&
                              json_.TextOf(*met[i]) == kNoDate;
      if (met[i] != nullptr && met[i]->type != Type::kNull && !is_no_date) continue;
      lacks_field_ = shape.fields[i].is_required;
      if (lacks_field_) return Fail("the field is required") || FailIn("." + shape.fields[i].name);
      Empty(*shape.fields[i].shape, PlaceOf(shape, i, value));
    }
    return true;
  }

  static Place PlaceOf(const JsonShape& message, size_t index, void* value) {
    if (value == nullptr) return {index + 1};
    return {index + 1, message.form == Form::kVariant
                           ? message.schema->renew(value, index)
                           : static_cast<char*>(value) + message.fields[index].offset};
  }

  // Empties a missing container or optional, as the codec does.
  static void Empty(const JsonShape& shape, Place to) {
    if (to.value != nullptr && shape.form >= Form::kOptional &&
        shape.schema->kind != SchemaKind::kArray)
      shape.schema->renew(to.value, 0);
  }

  static std::string ChoicesOfFields(const JsonShape& shape, std::string_view word) {
    std::vector<std::string> names;
    names.reserve(shape.fields.size());
    for (const JsonShape::Field& field : shape.fields) names.push_back(field.name);
    return Choices(word.substr(0, 100), names);
  }

  bool Field(const JsonShape& shape, Place to, const Node& node) {
    if (to.value != nullptr && !shape.is_direct()) return ThroughBytes(shape, to.value, node);
    if (shape.form < Form::kOptional) return Value(shape, to, node);
    if (node.type == Type::kNull) {  // Go writes an empty list or map like that
      Empty(shape, to);
      return true;
    }
    if (shape.form == Form::kMap) return Map(*shape.element, to.number, node);
    if (shape.form == Form::kList) return List(shape, to, node);
    if (to.value != nullptr) to.value = shape.schema->renew(to.value, 1);
    return Field(*shape.element, to, node);
  }

  bool ThroughBytes(const JsonShape& shape, void* value, const Node& node) {
    if (!Field(shape, {1}, node)) return false;
    const Status read = internal::ReadField(*shape.schema, std::exchange(out_, {}), value);
    return read.ok() || Fail(std::string(read.message()));
  }

  bool List(const JsonShape& shape, Place to, const Node& node) {
    if (node.type != Type::kList) return Fail(node, "is no list");
    const internal::Schema& schema = *shape.schema;
    size_t count = 0;
    for (const Node* item = node.begin(); item != node.end(); item = item->end()) ++count;
    if (schema.kind == SchemaKind::kArray && count > schema.count) {
      return Fail(absl::StrCat("the list has more than ", schema.count, " elements"));
    }
    const size_t node_bytes = schema.kind == SchemaKind::kContainer ? kContainerNodeBytes : 0;
    if (!Takes(count * (schema.element->size + node_bytes))) return false;
    if (to.value != nullptr && schema.kind == SchemaKind::kVector)
      to.value = schema.renew(to.value, count);
    size_t index = 0;
    for (const Node* item = node.begin(); item != node.end(); item = item->end(), ++index) {
      if (!Field(*shape.element, to, *item)) return FailIn(absl::StrCat("[", index, "]"));
      if (to.value != nullptr) to.value = static_cast<char*>(to.value) + schema.element->size;
    }
    return true;
  }

  bool Map(const JsonShape& pair, size_t number, const Node& node) {
    if (node.type != Type::kObject) return Fail(node, "is no object");
    const JsonShape& key = *pair.fields[0].shape;
    for (const Node* entry = node.begin(); entry != node.end(); entry = entry->end()) {
      const bool is_read =
          Takes(pair.schema->size + kContainerNodeBytes) && Nested(number, [&] {
            if (key.form == Form::kString) Bytes({1}, json_.KeyOf(*entry));
            return (key.form == Form::kString || Integer(key, {1}, json_.KeyOf(*entry), true)) &&
                   Field(*pair.fields[1].shape, {2}, *entry);
          });
      if (!is_read) return FailIn(*entry);
    }
    return true;
  }

  bool Value(const JsonShape& shape, Place to, const Node& node) {
    const std::string_view text = json_.TextOf(node);
    const bool is_text = node.type == Type::kString;
    switch (shape.form) {
      case Form::kBool:
        Bits(shape, to, text == "true" ? 1 : 0);
        return node.type == Type::kBool || Fail(node, "is neither true nor false");
      case Form::kInteger:
        if (is_text && shape.schema->size < sizeof(uint64_t) && shape.enumerators.empty()) {
          return Fail(node, "is a string: write a whole number without quotes");
        }
        if (!is_text && node.type != Type::kNumber) return Fail(node, "is no whole number");
        return Integer(shape, to, text, is_text);
      case Form::kReal:
        return Real(shape.schema->kind, to, node);
      case Form::kString:
        Bytes(to, text);
        return is_text || Fail(node, "is no string");
      case Form::kBytes:
        return Base64(*shape.schema, to.number, node);
      case Form::kDuration:
      case Form::kTime:
        return Time(shape, to.number, node);
      case Form::kRef:
        return Fail("a Ref has no JSON");
      default:
        if (to.value != nullptr) return Message(shape, node, to.value);
        return Nested(to.number, [&] { return Message(shape, node, nullptr); });
    }
  }

  bool Integer(const JsonShape& shape, Place to, std::string_view text, bool may_be_name) {
    const auto itself = [](const std::string& name) -> std::string_view { return name; };
    std::optional<size_t> named;
    if (may_be_name) named = FindName(shape.enumerators, itself, text);
    if (may_be_name && !named && text.starts_with('k')) {
      named = FindName(shape.enumerators, itself, text.substr(1));
    }
    const StatusOr<uint64_t> bits =
        named ? StatusOr<uint64_t>(*named) : ParseWholeNumber(text, RangeOf(shape.schema->kind));
    if (bits.ok()) {
      Bits(shape, to, *bits);
      return true;
    }
    const std::string shown = CleanText(text, 60);
    if (!may_be_name || shape.enumerators.empty()) {
      return Fail(
          absl::StrCat(may_be_name ? '"' + shown + '"' : shown, " ", bits.status().message()));
    }
    std::vector<std::string> names = shape.enumerators;
    std::erase(names, "");
    return Fail("there is no value \"" + shown + "\"; " + Choices(shown, names));
  }

  bool Real(SchemaKind kind, Place to, const Node& node) {
    const std::string text(json_.TextOf(node));
    const bool is_special = text == "NaN" || text == "Infinity" || text == "-Infinity";
    double value = 0;
    if ((node.type != Type::kNumber && !is_special) || !absl::SimpleAtod(text, &value)) {
      return Fail(node, "is no number");
    }
    if (!std::isfinite(value) && !is_special)
      return Fail(node, "is no number that a double can hold");
    if (kind != SchemaKind::kFloat) {
      Fixed(to, value);
      return true;
    }
    float narrow = 0;
    if (!absl::SimpleAtof(text, &narrow) || (std::abs(value) > kJsonFloatMax && !is_special)) {
      return Fail(node, "is too large for a float");
    }
    Fixed(to, narrow);
    return true;
  }

  bool Base64(const internal::Schema& schema, size_t number, const Node& node) {
    const std::string text(json_.TextOf(node));
    std::string bytes;
    if (node.type != Type::kString ||
        (!absl::Base64Unescape(text, &bytes) && !absl::WebSafeBase64Unescape(text, &bytes))) {
      return Fail(node, "is no string in base64");
    }
    if (schema.kind == SchemaKind::kBytes && schema.renew == nullptr &&
        bytes.size() > schema.count) {
      return Fail(node, absl::StrCat("has more than ", schema.count, " bytes"));
    }
    Bytes({number}, bytes);
    return true;
  }

  bool Time(const JsonShape& shape, size_t number, const Node& node) {
    const bool is_real = shape.schema->element->kind >= SchemaKind::kFloat;
    if (is_real && node.type == Type::kNumber) return Real(SchemaKind::kDouble, {number}, node);
    const std::string_view text = node.type == Type::kString ? json_.TextOf(node) : "";
    const StatusOr<absl::Time> at =
        shape.form == Form::kTime ? ParseTimeOf(*shape.schema, text) : absl::UnixEpoch();
    if (!at.ok()) return Fail(node, at.status().message());
    const StatusOr<absl::Duration> span =
        shape.form == Form::kTime ? *at - absl::UnixEpoch() : ParseTypedDuration(text);
    if (!span.ok()) return Fail(node, span.status().message());
    if (is_real) {
      Fixed({number}, absl::ToDoubleSeconds(*span));
      return true;
    }
    // The longest duration of JSON stands for the longest of each type, which means "never".
    if (shape.form == Form::kTime || absl::AbsDuration(*span) < absl::Seconds(315'576'000'000)) {
      const Status fits = CheckTimeFits(*shape.schema, absl::UnixEpoch() + *span);
      if (!fits.ok()) return Fail(node, fits.message());
    }
    // The nanoseconds of a time are never negative; those of a duration have its sign.
    const int64_t seconds =
        shape.form == Form::kTime ? absl::ToUnixSeconds(*at) : absl::ToInt64Seconds(*span);
    return Nested(number, [&] {
      Tag(1, kVarint);
      Varint(static_cast<uint64_t>(seconds));
      Tag(2, kVarint);
      Varint(static_cast<uint64_t>(absl::ToInt64Nanoseconds(*span - absl::Seconds(seconds))));
      return true;
    });
  }

  const JsonTree& json_;
  const UnknownFields unknown_;
  std::string out_;
  size_t out_bytes_ = 0;  // of strings
  size_t memory_ = 0;     // of the elements of containers
  std::string path_;
  std::string why_;
  bool lacks_field_ = false;
};

}  // namespace

StatusOr<EncodedBody> ReadStruct(const JsonShape& shape, const JsonTree& json,
                                 UnknownFields unknown, void* value) {
  return StructReader(json, unknown).Read(shape, value);
}

std::optional<size_t> FindField(const JsonShape& shape, std::string_view key) {
  return FindName(
      shape.fields, [](const auto& field) -> std::string_view { return field.name; }, key);
}

bool LacksRequiredField(const Status& error) {
  return error.GetPayload(kMissingPayload).has_value();
}

}  // namespace quern::http

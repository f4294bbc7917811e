#include "port/json_schemas.h"

#include <algorithm>
#include <ratio>
#include <vector>

#include <absl/numeric/int128.h>
#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_format.h>
#include <google/protobuf/descriptor.h>

#include "json/typed_values.h"

namespace quern::http {
namespace {

constexpr char kBase64[] =
    "^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/][AQgw]==|[A-Za-z0-9+/]{2}[AEIMQUYcgkosw048]=)?$";
// A time in 64 bits of nanoseconds has these years, and the end of the one before and the start of the next.
constexpr char kNanosecondYears[] =
    "^(1677-(09-2[1-9]|09-30|1[0-2])|167[89]|16[89][0-9]|1[7-9][0-9]{2}|2[01][0-9]{2}|22[0-5][0-9]|"
    "226[01]|2262-(0[1-3]|04-0|04-1[01]))";
constexpr uint64_t kSecondsMax = 315'576'000'000;  // of a duration in JSON
constexpr char kFraction[] = R"((\.[0-9]{1,9})?)";

JsonObject TypeSchema(const char* type) { return {{"type", type}}; }
JsonObject FormatSchema(const char* format) { return {{"type", "string"}, {"format", format}}; }
JsonObject BytesSchema() {
  return {{"type", "string"}, {"contentEncoding", "base64"}, {"pattern", kBase64}};
}
JsonObject ListSchema(const JsonObject& item) { return {{"type", "array"}, {"items", item}}; }
JsonObject MapSchema(const JsonObject& value) {
  return {{"type", "object"}, {"additionalProperties", value}};
}

// Returns a pattern for the numbers from 0 to `max`.
std::string DigitsUpTo(uint64_t max) {
  const std::string digits = std::to_string(max);
  std::string pattern = "(" + digits;
  if (digits.size() > 1) absl::StrAppend(&pattern, "|[0-9]{1,", digits.size() - 1, "}");
  for (size_t i = 0; i < digits.size(); ++i) {
    if (digits[i] == '0') continue;
    absl::StrAppend(&pattern, "|", digits.substr(0, i), "[0-", digits[i] - '1', "][0-9]{",
                    digits.size() - i - 1, "}");
  }
  return pattern + ")";
}

JsonObject DurationSchema(const std::string& pattern) {
  return {
      {"type", "string"}, {"examples", JsonArray(1, "1.5s")}, {"pattern", "^(0|" + pattern + ")$"}};
}

JsonObject DurationSchema() {
  return DurationSchema(absl::StrCat("-?", DigitsUpTo(kSecondsMax), kFraction, "s"));
}

// Returns the alternative of a pattern for `ticks` of `type`, if JSON has a text of its own for them.
std::string OrExactly(const internal::Schema& type, const char* sign, uint64_t ticks) {
  const absl::uint128 nanos = absl::uint128(ticks) * type.count * std::nano::den / type.parts;
  if (nanos / std::nano::den >= kSecondsMax) return "";
  const std::string fraction = absl::StrFormat("%09d", nanos % std::nano::den);
  const std::string digits = fraction.substr(0, fraction.find_last_not_of('0') + 1);
  return absl::StrFormat("|%s%d%ss", sign, nanos / std::nano::den,
                         digits.empty() ? "" : R"(\.)" + digits + "0{0,2}");
}

// Allows the seconds that `type` holds in full, its two ends, and the longest duration, which means
// "never". A pattern cannot say that a unit such as a minute must divide the value.
JsonObject DurationSchema(const internal::Schema& type) {
  const IntegerRange ticks = RangeOf(type.element->kind);
  const absl::uint128 seconds = (absl::uint128(ticks.max) + 1) * type.count / type.parts;
  const auto last = static_cast<uint64_t>(std::clamp<absl::uint128>(seconds, 1, kSecondsMax) - 1);
  const std::string parts = std::to_string(type.parts);
  const bool is_decimal = parts.find_last_not_of('0') == 0 && parts[0] == '1' && parts.size() < 10;
  const size_t digits = parts.size() - 1;
  const std::string fraction =
      !is_decimal   ? kFraction
      : digits == 0 ? R"((\.0{1,9})?)"
                    : absl::StrCat(R"((\.[0-9]{1,)", digits, "}0{0,", 9 - digits, "})?");
  const auto below = 0 - static_cast<uint64_t>(ticks.min);
  return DurationSchema(absl::StrCat(below != 0 ? "-?" : "", DigitsUpTo(last), fraction, "s|-?",
                                     kSecondsMax, kFraction, "s", OrExactly(type, "", ticks.max),
                                     OrExactly(type, "-", below)));
}

JsonObject DigitsSchema(IntegerRange range) {
  const std::string negative =
      range.min == 0 ? "" : "|-" + DigitsUpTo(0 - static_cast<uint64_t>(range.min));
  return {{"type", "string"}, {"pattern", "^(" + DigitsUpTo(range.max) + negative + ")$"}};
}

JsonObject AnyOf(const std::vector<JsonObject>& schemas) {
  if (schemas.size() == 1) return schemas.front();
  return {{"anyOf", JsonArray(schemas.begin(), schemas.end())}};
}

JsonObject NamesSchema(std::vector<std::string> names) {
  std::erase(names, "");
  return {{"type", "string"}, {"enum", JsonArray(names.begin(), names.end())}};
}

// Any string of digits would let a misspelt enumerator pass for TypeScript.
JsonObject IntegerSchema(internal::SchemaKind kind, const std::vector<std::string>& names,
                         bool is_key = false, bool is_exact = true) {
  const IntegerRange range = RangeOf(kind);
  std::vector<JsonObject> forms;
  if (!names.empty()) forms.push_back(NamesSchema(names));
  if (!is_key)
    forms.push_back({{"type", "integer"}, {"minimum", range.min}, {"maximum", range.max}});
  if (names.empty() ? is_key || range.max > UINT32_MAX : is_key || is_exact)
    forms.push_back(DigitsSchema(range));
  return AnyOf(forms);
}

JsonObject RealSchema(bool is_float) {
  JsonObject number = TypeSchema("number");
  if (is_float) number.insert({{"minimum", -3.4028235e38}, {"maximum", 3.4028235e38}});
  return AnyOf({number, NamesSchema({"NaN", "Infinity", "-Infinity"})});
}

JsonObject TimeSchema(const internal::Schema& type) {
  if (type.is_calendar_date) return FormatSchema("date");
  JsonObject time = FormatSchema("date-time");
  const bool counts_days = type.parts == 1 && type.count % (24 * 60 * 60) == 0;
  if (counts_days) return AnyOf({FormatSchema("date"), time});
  if (type.parts == std::nano::den && type.element->kind == internal::SchemaKind::kInt64)
    time["pattern"] = kNanosecondYears;
  return time;
}

JsonObject ObjectSchema(const JsonObject& properties, const std::vector<std::string>& required,
                        bool is_closed = true) {
  JsonObject schema = {
      {"type", "object"}, {"additionalProperties", !is_closed}, {"properties", properties}};
  if (!required.empty()) schema["required"] = JsonArray(required.begin(), required.end());
  return schema;
}

}  // namespace

JsonObject JsonSchemas::ErrorSchema() {
  const JsonObject text = TypeSchema("string");
  const JsonObject fields = {{"code", text},
                             {"message", text},
                             {"source", NamesSchema({"handler", "quern"})},
                             {"field", text},
                             {"reason", text}};
  const JsonObject error = ObjectSchema(fields, {"code", "message", "source"}, /*is_closed=*/false);
  return ObjectSchema({{"error", error}}, {"error"}, /*is_closed=*/false);
}

JsonObject JsonSchemas::Reference(const void* type, std::string name,
                                  const std::function<JsonObject()>& describe) {
  if (!names_.contains(type)) {
    std::erase_if(name, [](char letter) { return !absl::ascii_isalnum(letter) && letter != '_'; });
    const std::string stem = name;
    for (int i = 2; name.empty() || !components_.try_emplace(name).second; ++i) {
      name = absl::StrCat(stem, i);
    }
    names_[type] = name;
    components_[name] = describe();
  }
  return {{"$ref", "#/components/schemas/" + names_[type]}};
}

JsonObject JsonSchemas::OfReply(const PlainJson& type) {
  return is_exact_ || type.shape() == nullptr ? OfRequest(type) : OfWritten(*type.shape());
}

JsonObject JsonSchemas::OfRequest(const PlainJson& type) {
  if (type.shape() != nullptr) return Of(*type.shape());
  return Of(*google::protobuf::DescriptorPool::generated_pool()->FindMessageTypeByName(
      std::string(type.form().protobuf_name())));
}

JsonObject JsonSchemas::ObjectOf(const internal::JsonShape& shape,
                                 const std::vector<size_t>& left_out, bool is_closed) {
  JsonObject properties;
  std::vector<std::string> required;
  for (size_t i = 0; i < shape.fields.size(); ++i) {
    if (std::ranges::count(left_out, i) != 0) continue;
    const internal::JsonShape::Field& field = shape.fields[i];
    JsonObject schema = Of(*field.shape);
    if (field.is_required && field.shape->form >= internal::JsonShape::Form::kOptional)
      schema["not"] = TypeSchema("null");
    properties[field.name] = std::move(schema);
    if (field.is_required) required.push_back(field.name);
  }
  if (shape.form != internal::JsonShape::Form::kVariant)
    return ObjectSchema(properties, required, is_closed);
  JsonObject variant = ObjectSchema(properties, {});
  variant.insert({{"minProperties", 1}, {"maxProperties", 1}});
  return variant;
}

JsonObject JsonSchemas::WrittenObjectOf(const internal::JsonShape& shape) {
  JsonObject properties;
  std::vector<std::string> names;
  for (const internal::JsonShape::Field& field : shape.fields) {
    properties[field.name] = OfWritten(*field.shape);
    names.push_back(field.name);
  }
  if (shape.form != internal::JsonShape::Form::kVariant) return ObjectSchema(properties, names);
  std::vector<JsonObject> alternatives;
  alternatives.reserve(names.size());
  for (const std::string& name : names)
    alternatives.push_back(ObjectSchema({{name, properties[name]}}, {name}));
  return AnyOf(alternatives);
}

JsonObject JsonSchemas::OfWritten(const internal::JsonShape& shape) {
  using enum internal::JsonShape::Form;
  switch (shape.form) {
    case kInteger:
      if (!shape.enumerators.empty()) return NamesSchema(shape.enumerators);
      if (shape.schema->size < sizeof(uint64_t)) return Of(shape);
      return {{"type", "integer"},
              {"format", "int64"},
              {"description", "Beyond 2^53 it is a string of digits."}};
    case kReal:
      return TypeSchema("number");
    case kWrapper:
      return OfWritten(*shape.fields[0].shape);
    case kOptional:
      return AnyOf({OfWritten(*shape.element), TypeSchema("null")});
    case kList:
      return ListSchema(OfWritten(*shape.element));
    case kMap:
      return MapSchema(OfWritten(*shape.element->fields[1].shape));
    case kObject:
    case kVariant:
      if (shape.name.empty()) return WrittenObjectOf(shape);
      // The address of a member tells this component from that of a request.
      return Reference(&shape.fields, shape.name + (names_.contains(&shape) ? "Reply" : ""),
                       [&] { return WrittenObjectOf(shape); });
    default:
      return Of(shape);
  }
}

JsonObject JsonSchemas::Of(const internal::JsonShape& shape) {
  using enum internal::JsonShape::Form;
  using Kind = internal::SchemaKind;
  const internal::Schema& schema = *shape.schema;
  switch (shape.form) {
    case kBool:
      return TypeSchema("boolean");
    case kInteger:
      return IntegerSchema(schema.kind, shape.enumerators, false, is_exact_);
    case kReal:
      return RealSchema(schema.kind == Kind::kFloat);
    case kString:
      return TypeSchema("string");
    case kBytes:
      return BytesSchema();
    case kDuration:
    case kTime: {
      if (schema.element->kind < Kind::kFloat)
        return shape.form == kTime ? TimeSchema(schema) : DurationSchema(schema);
      return AnyOf(
          {TypeSchema("number"), shape.form == kTime ? TimeSchema(schema) : DurationSchema()});
    }
    case kRef:
      return TypeSchema("null");
    case kWrapper:
      return Of(*shape.fields[0].shape);
    case kOptional:
      return AnyOf({Of(*shape.element), TypeSchema("null")});
    case kList: {
      JsonObject list = ListSchema(Of(*shape.element));
      list["type"] = JsonArray{"array", "null"};
      if (schema.kind == Kind::kArray) list["maxItems"] = schema.count;
      return list;
    }
    case kMap: {
      const internal::JsonShape& key = *shape.element->fields[0].shape;
      JsonObject map = MapSchema(Of(*shape.element->fields[1].shape));
      map["type"] = JsonArray{"object", "null"};
      if (key.form != kString)
        map["propertyNames"] = IntegerSchema(key.schema->kind, key.enumerators, true);
      return map;
    }
    default:
      if (shape.name.empty()) return ObjectOf(shape);
      return Reference(&shape, shape.name, [&] { return ObjectOf(shape); });
  }
}

JsonObject JsonSchemas::Of(const google::protobuf::Descriptor& message) {
  using Type = google::protobuf::Descriptor;
  if (message.well_known_type() == Type::WELLKNOWNTYPE_TIMESTAMP) return FormatSchema("date-time");
  if (message.well_known_type() == Type::WELLKNOWNTYPE_DURATION) return DurationSchema();
  if (message.well_known_type() != Type::WELLKNOWNTYPE_UNSPECIFIED) return {};
  return Reference(&message, std::string(message.name()), [&] {
    JsonObject properties;
    for (int i = 0; i < message.field_count(); ++i) {
      const google::protobuf::FieldDescriptor& field = *message.field(i);
      const JsonObject schema = field.is_map() ? MapSchema(Of(*field.message_type()->map_value()))
                                : field.is_repeated() ? ListSchema(Of(field))
                                                      : Of(field);
      properties[std::string(field.name())] = AnyOf({schema, TypeSchema("null")});
    }
    return ObjectSchema(properties, {});
  });
}

JsonObject JsonSchemas::Of(const google::protobuf::FieldDescriptor& field) {
  using Field = google::protobuf::FieldDescriptor;
  using enum internal::SchemaKind;
  std::vector<std::string> names;
  switch (field.cpp_type()) {
    case Field::CPPTYPE_MESSAGE:
      return Of(*field.message_type());
    case Field::CPPTYPE_STRING:
      return field.type() == Field::TYPE_BYTES ? BytesSchema() : TypeSchema("string");
    case Field::CPPTYPE_BOOL:
      return TypeSchema("boolean");
    case Field::CPPTYPE_FLOAT:
    case Field::CPPTYPE_DOUBLE:
      return RealSchema(field.cpp_type() == Field::CPPTYPE_FLOAT);
    case Field::CPPTYPE_ENUM:
      for (int i = 0; i < field.enum_type()->value_count(); ++i) {
        names.emplace_back(field.enum_type()->value(i)->name());
      }
      return IntegerSchema(kInt32, names, false, is_exact_);
    case Field::CPPTYPE_INT32:
      return AnyOf({IntegerSchema(kInt32, names), DigitsSchema(RangeOf(kInt32))});
    case Field::CPPTYPE_UINT32:
      return AnyOf({IntegerSchema(kUint32, names), DigitsSchema(RangeOf(kUint32))});
    default:
      return IntegerSchema(field.cpp_type() == Field::CPPTYPE_INT64 ? kInt64 : kUint64, names);
  }
}

}  // namespace quern::http

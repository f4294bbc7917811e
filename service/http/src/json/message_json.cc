#include "json/message_json.h"

#include <algorithm>
#include <clocale>
#include <cstdint>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>
#include <absl/strings/strip.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/unknown_field_set.h>
#include <google/protobuf/util/json_util.h>
#include <google/protobuf/util/time_util.h>
#include <google/protobuf/util/type_resolver_util.h>
#include <google/protobuf/wrappers.pb.h>

#include "json/protobuf_versions.h"
#include "json/schema_descriptors.h"
#include "json/typed_body.h"
#include "quern/runtime/utf8_text.h"
#include "text/text.h"

namespace quern::http {
namespace {

namespace pb = google::protobuf;
using Field = pb::FieldDescriptor;

// Gives the thread the locale "C" while it lives. Protobuf prints the fraction of a duration with
// printf (3.21, protostream_objectsource.cc, FormatNanos).
class ClassicLocale {
 public:
  ClassicLocale() {
    static const locale_t classic = newlocale(LC_ALL_MASK, "C", nullptr);
    former_ = uselocale(classic);
  }
  ~ClassicLocale() { uselocale(former_); }
  ClassicLocale(const ClassicLocale&) = delete;
  ClassicLocale& operator=(const ClassicLocale&) = delete;

 private:
  locale_t former_;
};

constexpr char kUrlPrefix[] = "type.googleapis.com";
constexpr absl::string_view kWrapper = R"({"value":)";
constexpr size_t kExampleDepthMax = 4;
constexpr size_t kExampleBytesMax = 2'000;  // then nested messages are left empty
constexpr size_t kDefinedTypesMax = 32;

std::unique_ptr<pb::util::TypeResolver> ResolverOf(const pb::Descriptor& type) {
  return std::unique_ptr<pb::util::TypeResolver>(
      pb::util::NewTypeResolverForDescriptorPool(kUrlPrefix, type.file()->pool()));
}

std::string UrlOf(const pb::Descriptor& type) {
  return absl::StrCat(kUrlPrefix, "/", type.full_name());
}

template <typename T>
std::string Encoded(const T& value) {
  std::string bytes;
  Codec<T>::Encode(value, &bytes);
  return bytes;
}

template <typename Wrapper>
auto Unwrapped(const std::string& bytes) {
  Wrapper wrapper;
  if (!wrapper.ParseFromString(bytes)) wrapper.Clear();
  return wrapper.value();
}

template <typename Wrapper, typename T>
std::string Wrapped(T value) {
  Wrapper wrapper;
  wrapper.set_value(std::move(value));
  return wrapper.SerializeAsString();
}

void AppendExample(const pb::Descriptor& type, size_t depth, std::string& out);

void AppendValue(const Field& field, size_t depth, std::string& out) {
  switch (field.cpp_type()) {
    case Field::CPPTYPE_MESSAGE:
      return AppendExample(*field.message_type(), depth + 1, out);
    case Field::CPPTYPE_ENUM:
      return absl::StrAppend(&out, "\"", field.enum_type()->value(0)->name(), "\"");
    case Field::CPPTYPE_STRING:
      return absl::StrAppend(&out, "\"\"");
    case Field::CPPTYPE_BOOL:
      return absl::StrAppend(&out, "false");
    default:
      return absl::StrAppend(&out, "0");
  }
}

void AppendExample(const pb::Descriptor& type, size_t depth, std::string& out) {
  using Type = pb::Descriptor;
  const Type::WellKnownType known = type.well_known_type();
  if (known == Type::WELLKNOWNTYPE_DURATION) return absl::StrAppend(&out, "\"1.5s\"");
  if (known == Type::WELLKNOWNTYPE_TIMESTAMP)
    return absl::StrAppend(&out, "\"2030-01-31T09:30:00Z\"");
  if (known >= Type::WELLKNOWNTYPE_DOUBLEVALUE && known <= Type::WELLKNOWNTYPE_BOOLVALUE) {
    return AppendValue(*type.field(0), depth, out);
  }
  if (known != Type::WELLKNOWNTYPE_UNSPECIFIED) return absl::StrAppend(&out, "null");
  out += '{';
  const bool has_room = depth < kExampleDepthMax && out.size() < kExampleBytesMax;
  for (int i = 0; has_room && i < type.field_count(); ++i) {
    const Field& field = *type.field(i);
    if (field.containing_oneof() != nullptr && field.index_in_oneof() != 0) continue;
    absl::StrAppend(&out, out.ends_with('{') ? "\"" : ", \"", field.name(), "\": ");
    if (field.is_map()) {
      const Field& key = *field.message_type()->map_key();
      out += key.cpp_type() == Field::CPPTYPE_STRING ? "{\"key\": "
             : key.cpp_type() == Field::CPPTYPE_BOOL ? "{\"true\": "
                                                     : "{\"0\": ";
      AppendValue(*field.message_type()->map_value(), depth, out);
      out += '}';
    } else {
      out += field.is_repeated() ? "[" : "";
      AppendValue(field, depth, out);
      out += field.is_repeated() ? "]" : "";
    }
  }
  out += '}';
}

// Limits a time to the ten thousand years that its JSON can express: Duration::max() is common.
void ClampTime(pb::Message& time, int64_t seconds_min, int64_t seconds_max) {
  const Field* const seconds = time.GetDescriptor()->field(0);
  const pb::Reflection& access = *time.GetReflection();
  access.SetInt64(&time, seconds,
                  std::clamp(access.GetInt64(time, seconds), seconds_min, seconds_max));
}

// Sets a missing field of proto2 to its default. Protobuf 3.21 prints such a field anyway, and current
// releases leave it out.
void MakePresent(pb::Message& message, const Field* field) {
  const pb::Reflection& access = *message.GetReflection();
  if (!field->has_presence() || field->containing_oneof() != nullptr) return;
  if (access.HasField(message, field)) return;
  switch (field->cpp_type()) {
    case Field::CPPTYPE_INT32:
      return access.SetInt32(&message, field, field->default_value_int32());
    case Field::CPPTYPE_INT64:
      return access.SetInt64(&message, field, field->default_value_int64());
    case Field::CPPTYPE_UINT32:
      return access.SetUInt32(&message, field, field->default_value_uint32());
    case Field::CPPTYPE_UINT64:
      return access.SetUInt64(&message, field, field->default_value_uint64());
    case Field::CPPTYPE_DOUBLE:
      return access.SetDouble(&message, field, field->default_value_double());
    case Field::CPPTYPE_FLOAT:
      return access.SetFloat(&message, field, field->default_value_float());
    case Field::CPPTYPE_BOOL:
      return access.SetBool(&message, field, field->default_value_bool());
    case Field::CPPTYPE_ENUM:
      return access.SetEnum(&message, field, field->default_value_enum());
    case Field::CPPTYPE_STRING:
      return access.SetString(&message, field, std::string(field->default_value_string()));
    case Field::CPPTYPE_MESSAGE:
      return;
  }
}

// Changes the values that have no JSON. Protobuf would refuse such times, and silently drop such bytes of a string.
void MakePrintable(pb::Message& message) {
  using pb::util::TimeUtil;
  const pb::Descriptor::WellKnownType known = message.GetDescriptor()->well_known_type();
  if (known == pb::Descriptor::WELLKNOWNTYPE_DURATION)
    return ClampTime(message, TimeUtil::kDurationMinSeconds, TimeUtil::kDurationMaxSeconds);
  if (known == pb::Descriptor::WELLKNOWNTYPE_TIMESTAMP)
    return ClampTime(message, TimeUtil::kTimestampMinSeconds, TimeUtil::kTimestampMaxSeconds);
  const pb::Reflection& access = *message.GetReflection();
  for (int i = 0; i < message.GetDescriptor()->field_count(); ++i) {
    MakePresent(message, message.GetDescriptor()->field(i));
  }
  std::vector<const Field*> fields;
  access.ListFields(message, &fields);
  for (const Field* field : fields) {
    const int count = field->is_repeated() ? access.FieldSize(message, field) : 1;
    for (int i = 0; i < count && field->type() == Field::TYPE_MESSAGE; ++i) {
      MakePrintable(field->is_repeated() ? *access.MutableRepeatedMessage(&message, field, i)
                                         : *access.MutableMessage(&message, field));
    }
    for (int i = 0; i < count && field->type() == Field::TYPE_STRING; ++i) {
      if (field->is_repeated()) {
        access.SetRepeatedString(&message, field, i,
                                 CleanText(access.GetRepeatedString(message, field, i), SIZE_MAX));
      } else {
        access.SetString(&message, field, CleanText(access.GetString(message, field), SIZE_MAX));
      }
    }
  }
}

std::string Printable(const pb::Descriptor& type, const std::string& bytes) {
  pb::DynamicMessageFactory factory;
  const std::unique_ptr<pb::Message> message(factory.GetPrototype(&type)->New());
  if (!message->ParsePartialFromString(bytes)) return bytes;
  MakePrintable(*message);
  std::string printable;
  pb::io::StringOutputStream output(&printable);
  {
    pb::io::CodedOutputStream coded(&output);
    coded.SetSerializationDeterministic(true);  // maps are sorted
    if (!message->SerializePartialToCodedStream(&coded)) return bytes;
  }
  return printable;
}

// Returns the message with each int32 widened to 64 bits, because the codec of a struct refuses a number
// that is too large for its field. A parsed message would lose the order of a list of pairs.
std::string SignExtended(const pb::Descriptor& type, const std::string& bytes) {
  pb::UnknownFieldSet values;
  if (!values.ParseFromString(bytes)) return bytes;
  for (int i = 0; i < values.field_count(); ++i) {
    pb::UnknownField& value = *values.mutable_field(i);
    const Field& field = *type.FindFieldByNumber(value.number());
    if (field.type() == Field::TYPE_INT32 && value.type() == pb::UnknownField::TYPE_VARINT) {
      value.set_varint(static_cast<uint64_t>(static_cast<int32_t>(value.varint())));
    } else if (field.type() == Field::TYPE_MESSAGE) {
      value.set_length_delimited(
          SignExtended(*field.message_type(), std::string(value.length_delimited())));
    }
  }
  std::string extended;
  return values.SerializeToString(&extended) ? extended : bytes;
}

// Returns the value of the one field of a JSON object.
std::string WithoutWrapper(const std::string& json) {
  const size_t colon = json.find(':');
  if (colon == std::string::npos) return "null";
  return std::string(absl::StripAsciiWhitespace(json.substr(colon + 1, json.size() - colon - 2)));
}

}  // namespace

MessageJson::MessageJson(Kind kind)
    : kind_(kind),
      pool_(std::make_unique<pb::DescriptorPool>(pb::DescriptorPool::generated_pool())) {}

MessageJson::~MessageJson() = default;

StatusOr<std::unique_ptr<MessageJson>> MessageJson::For(const internal::WireForm& form,
                                                        const NamesOfStructs& names) {
  std::unique_ptr<MessageJson> json(new MessageJson(form.kind));
  switch (form.kind) {
    case Kind::kSchema: {
      StatusOr<DescribedSchema> type = DescribeSchema(*form.schema, *json->pool_, names);
      if (!type.ok()) return type.status();
      json->type_ = type->message;
      json->times_ = std::move(type->times);
      json->is_wrapped_ = form.schema->names == nullptr && form.schema->count == 1;
      break;
    }
    case Kind::kProtobuf:
      json->type_ = json->pool_->FindMessageTypeByName(std::string(form.protobuf_name()));
      break;
    case Kind::kInteger:
      json->type_ = form.is_unsigned ? pb::UInt64Value::descriptor() : pb::Int64Value::descriptor();
      break;
    case Kind::kReal:
      json->type_ = pb::DoubleValue::descriptor();
      break;
    case Kind::kBool:
      json->type_ = pb::BoolValue::descriptor();
      break;
    default:
      json->type_ = pb::StringValue::descriptor();
  }
  if (json->type_ == nullptr)
    return absl::InternalError("protobuf does not know a generated message");
  return json;
}

StatusOr<std::string> MessageJson::ToProtobuf(const std::string& json, bool ignores_unknown) const {
  const auto refusal = [this](absl::string_view why) {
    return absl::InvalidArgumentError(absl::StrCat(why, "; a body looks like ", Example()));
  };
  const StatusOr<std::string> body = NormalizeBody(json, *type_, times_);
  if (!body.ok()) return refusal(body.status().message());
  std::string bytes;
  pb::util::JsonParseOptions options;
  options.case_insensitive_enum_parsing = true;
  options.ignore_unknown_fields = ignores_unknown;
  const auto parsed =
      pb::util::JsonToBinaryString(ResolverOf(*type_).get(), UrlOf(*type_), *body, &bytes, options);
  if (parsed.ok()) {
    return kJsonParserOmitsSignBits && kind_ == Kind::kSchema ? SignExtended(*type_, bytes) : bytes;
  }
  const std::string line = JsonErrorText(parsed);
  return refusal(absl::StripPrefix(absl::StripSuffix(line, "."), ": "));
}

StatusOr<std::string> MessageJson::Encode(std::string_view json, bool ignores_unknown) const {
  const StatusOr<std::string_view> whole = Utf8Text(json);
  if (!whole.ok()) return whole.status();
  const std::string text(absl::StripAsciiWhitespace({whole->data(), whole->size()}));
  const bool is_message = kind_ == Kind::kSchema || kind_ == Kind::kProtobuf;
  if (text.empty() && is_message) return std::string();
  const StatusOr<std::string> bytes =
      ToProtobuf(is_wrapped_ ? absl::StrCat(kWrapper, text, "}") : text, ignores_unknown);
  if (!bytes.ok() || is_message) return bytes;
  switch (kind_) {
    case Kind::kInteger:
      return Encoded(Unwrapped<pb::Int64Value>(*bytes));  // an unsigned one has the same bytes
    case Kind::kReal:
      return Encoded(Unwrapped<pb::DoubleValue>(*bytes));
    case Kind::kBool:
      return Encoded(Unwrapped<pb::BoolValue>(*bytes));
    default:
      return Unwrapped<pb::StringValue>(*bytes);
  }
}

StatusOr<std::string> MessageJson::Decode(const std::string& bytes) const {
  if (kind_ == Kind::kNothing) return "null";
  int64_t integer = 0;
  double real = 0;
  if (kind_ == Kind::kInteger || kind_ == Kind::kBool || kind_ == Kind::kReal) {
    if (Status read = Codec<int64_t>::Decode(bytes, &integer); !read.ok()) return read;
    Codec<double>::Decode(bytes, &real).IgnoreError();
  }
  if (type_ == pb::UInt64Value::descriptor() && kind_ == Kind::kInteger) {
    return std::to_string(static_cast<uint64_t>(integer));
  }
  if (kind_ == Kind::kInteger) return std::to_string(integer);
  if (kind_ == Kind::kBool) return integer != 0 ? "true" : "false";
  const bool is_text = kind_ == Kind::kString || kind_ == Kind::kOwn;
  const std::string message = kind_ == Kind::kReal ? Wrapped<pb::DoubleValue>(real)
                              : is_text ? Wrapped<pb::StringValue>(CleanText(bytes, SIZE_MAX))
                                        : Printable(*type_, bytes);
  std::string json;
  const ClassicLocale decimal_point;
  const auto printed = pb::util::BinaryToJsonString(ResolverOf(*type_).get(), UrlOf(*type_),
                                                    message, &json, FullJsonOptions());
  if (!printed.ok()) return absl::DataLossError(std::string(printed.message()));
  return is_wrapped_ ? WithoutWrapper(json) : json;
}

std::string MessageJson::Example() const {
  std::string json;
  AppendExample(*type_, 0, json);
  return is_wrapped_ ? WithoutWrapper(json) : json;
}

std::string MessageJson::Definition() const {
  if (kind_ != Kind::kSchema && kind_ != Kind::kProtobuf) return "";
  std::vector<const pb::Descriptor*> types = {type_};
  std::string text;
  for (size_t i = 0; i < types.size() && i < kDefinedTypesMax; ++i) {
    // A nested type is written with the one around it.
    if (i == 0 || types[i]->containing_type() == nullptr) text += types[i]->DebugString();
    for (int k = 0; k < types[i]->field_count(); ++k) {
      const pb::Descriptor* const part = types[i]->field(k)->message_type();
      if (part == nullptr || part->well_known_type() != pb::Descriptor::WELLKNOWNTYPE_UNSPECIFIED)
        continue;
      if (std::ranges::count(types, part) == 0) types.push_back(part);
    }
  }
  // The names of types begin with a dot, and those of a struct's fields are repeated as options.
  for (size_t at = 0;
       kind_ == Kind::kSchema && (at = text.find(" [json_name", at)) != std::string::npos;) {
    text.erase(at, text.find(']', at) + 1 - at);
  }
  return absl::StrReplaceAll(text, {{" .", " "}});
}

}  // namespace quern::http

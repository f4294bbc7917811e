#include "json/schema_descriptors.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/duration.pb.h>
#include <google/protobuf/timestamp.pb.h>

#include "json/protobuf_versions.h"

namespace quern::http {
namespace {

namespace pb = google::protobuf;
using internal::Schema;
using internal::SchemaKind;
using FieldProto = pb::FieldDescriptorProto;
using enum SchemaKind;

// Returns a name that protobuf accepts: "shop::Box<int>" becomes "Box".
std::string Identifier(std::string_view name, std::string_view fallback) {
  name = name.substr(0, name.find('<'));
  name.remove_prefix(name.rfind(':') + 1);
  const bool valid = !name.empty() && std::ranges::all_of(name, [](char letter) {
    return absl::ascii_isalnum(letter) || letter == '_';
  });
  return std::string(valid ? name : fallback);
}

bool IsReal(SchemaKind kind) { return kind == kFloat || kind == kDouble; }
bool IsPair(const Schema& schema) {
  return schema.kind == kMessage && schema.names == nullptr && schema.count == 2;
}

// A list of pairs has the same schema as a map, and counts as one.
bool IsMap(const Schema& schema) {
  if (schema.kind != kContainer || !IsPair(*schema.element)) return false;
  const internal::SchemaField* const entry = schema.element->fields;
  return entry[0].kind <= kString && !IsReal(entry[0].kind) && entry[1].kind < kOptional;
}

StructNames NamesOf(const Schema& schema, const NamesOfStructs& given) {
  if (const auto found = given.find(&schema); found != given.end()) return found->second;
  const std::vector<std::string_view> fields = internal::FieldNames(schema);
  return {std::string(internal::StructName(schema)), {fields.begin(), fields.end()}};
}

std::vector<std::string> NamesOfFields(const Schema& schema, const NamesOfStructs& given) {
  if (IsPair(schema)) return {"first", "second"};
  if (schema.kind == kMessage && schema.names == nullptr && schema.count == 1) return {"value"};
  const std::vector<std::string> declared = NamesOf(schema, given).fields;
  std::vector<std::string> names;
  for (uint32_t i = 0; i < schema.count; ++i) {
    const Schema& part = *schema.fields[i].schema;
    const std::string numbered = absl::StrCat(schema.kind == kVariant ? "option" : "field", i + 1);
    const bool by_type = schema.kind == kVariant && part.names != nullptr;
    const std::string name = Identifier(i < declared.size() ? declared[i]
                                        : by_type           ? NamesOf(part, given).name
                                                            : "",
                                        numbered);
    names.push_back(std::ranges::count(names, name) == 0 ? name : numbered);
  }
  return names;
}

class FileWriter {
 public:
  explicit FileWriter(const NamesOfStructs& given) : given_(given) {
    file_.set_name("struct.proto");  // in proto2, which sends a zero that the user has written
    file_.add_dependency(pb::Duration::descriptor()->file()->name());
    file_.add_dependency(pb::Timestamp::descriptor()->file()->name());
  }

  const pb::FileDescriptorProto& file() const { return file_; }
  const TimeFields& times() const { return times_; }

  // Returns the full name of the message for a struct, tuple, variant or Ref, which it adds if necessary.
  std::string MessageFor(const Schema& schema) {
    if (const auto known = names_.find(&schema); known != names_.end()) return known->second;
    const std::string stem = schema.names != nullptr
                                 ? Identifier(NamesOf(schema, given_).name, "Struct")
                             : schema.is_ref           ? "Ref"
                             : schema.kind == kVariant ? "Variant"
                                                       : "Tuple";
    std::string name = stem;
    for (int number = 2; !taken_.insert(name).second; ++number) name = absl::StrCat(stem, number);
    names_[&schema] = "." + name;
    pb::DescriptorProto& message = *file_.add_message_type();
    message.set_name(name);
    if (schema.is_ref) {
      for (const char* part : {"kind", "key", "address"})
        NewField(message, part).set_type(FieldProto::TYPE_STRING);
    } else {
      AddFields(schema, message);
    }
    return "." + name;
  }

 private:
  static FieldProto& NewField(pb::DescriptorProto& message, const std::string& name) {
    FieldProto& field = *message.add_field();
    field.set_name(name);
    field.set_json_name(name);  // or else user_id would also take the values of userId
    field.set_number(message.field_size());
    field.set_label(FieldProto::LABEL_OPTIONAL);
    return field;
  }

  void AddFields(const Schema& schema, pb::DescriptorProto& message) {
    const std::vector<std::string> names = NamesOfFields(schema, given_);
    if (schema.kind == kVariant) message.add_oneof_decl()->set_name("_one");
    for (uint32_t i = 0; i < schema.count; ++i) {
      const Schema& part = *schema.fields[i].schema;
      FieldProto& field = NewField(message, names[i]);
      if (schema.kind == kVariant) field.set_oneof_index(0);
      if (part.kind == kOptional) {  // in a oneof, so that the JSON has no zero for an empty one
        field.set_oneof_index(message.oneof_decl_size());
        message.add_oneof_decl()->set_name("_has_" + names[i]);
      } else if (part.kind > kOptional) {
        field.set_label(FieldProto::LABEL_REPEATED);
      }
      if (IsMap(part)) {
        SetMapType(*part.element, message, field);
      } else {
        SetType(part.kind >= kOptional ? *part.element : part, message.name(), field);
      }
    }
  }

  // Protobuf prescribes the name of the entry: "tag_counts" has a "TagCountsEntry".
  void SetMapType(const Schema& pair, pb::DescriptorProto& message, FieldProto& field) {
    std::string name;
    for (size_t i = 0; i < field.name().size(); ++i) {
      const char letter = field.name()[i];
      const bool begins_word = i == 0 || field.name()[i - 1] == '_';
      if (letter != '_') name += begins_word ? absl::ascii_toupper(letter) : letter;
    }
    pb::DescriptorProto& entry = *message.add_nested_type();
    entry.set_name(name + "Entry");
    entry.mutable_options()->set_map_entry(true);
    const std::string full_name = message.name() + "." + entry.name();
    SetType(*pair.fields[0].schema, full_name, NewField(entry, "key"));
    SetType(*pair.fields[1].schema, full_name, NewField(entry, "value"));
    field.set_type(FieldProto::TYPE_MESSAGE);
    field.set_type_name("." + full_name);
  }

  void SetType(const Schema& schema, const std::string& message, FieldProto& field) {
    field.set_type(TypeOf(schema));
    if (field.type() != FieldProto::TYPE_MESSAGE) return;
    if (schema.kind == kTimePoint) times_[message + "." + field.name()] = &schema;
    field.set_type_name(schema.kind == kDuration    ? ".google.protobuf.Duration"
                        : schema.kind == kTimePoint ? ".google.protobuf.Timestamp"
                                                    : MessageFor(schema));
  }

  static FieldProto::Type TypeOf(const Schema& schema) {
    switch (schema.kind) {
      case kBool:
        return FieldProto::TYPE_BOOL;
      case kInt8:
      case kInt16:
      case kInt32:
        return FieldProto::TYPE_INT32;
      case kInt64:
        return FieldProto::TYPE_INT64;
      case kUint8:
      case kUint16:
      case kUint32:
        return FieldProto::TYPE_UINT32;
      case kUint64:
        return FieldProto::TYPE_UINT64;
      case kFloat:
        return FieldProto::TYPE_FLOAT;
      case kDouble:
        return FieldProto::TYPE_DOUBLE;
      case kString:
        return FieldProto::TYPE_STRING;
      case kBytes:
        return FieldProto::TYPE_BYTES;
      case kCustom:
        return schema.is_ref ? FieldProto::TYPE_MESSAGE : FieldProto::TYPE_BYTES;
      case kDuration:
      case kTimePoint:
        return IsReal(schema.element->kind) ? FieldProto::TYPE_DOUBLE : FieldProto::TYPE_MESSAGE;
      default:
        return FieldProto::TYPE_MESSAGE;
    }
  }

  const NamesOfStructs& given_;
  pb::FileDescriptorProto file_;
  TimeFields times_;
  std::map<const Schema*, std::string> names_;
  std::set<std::string> taken_ = {"google"};
};

}  // namespace

StatusOr<DescribedSchema> DescribeSchema(const Schema& schema, pb::DescriptorPool& pool,
                                         const NamesOfStructs& given) {
  FileWriter writer(given);
  writer.MessageFor(schema);
  FirstDescriptorError error;
  const pb::FileDescriptor* const file = pool.BuildFileCollectingErrors(writer.file(), &error);
  if (file == nullptr) return absl::InternalError("describe a struct: " + error.text());
  return DescribedSchema{file->message_type(0), writer.times()};
}

}  // namespace quern::http

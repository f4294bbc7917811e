#include "quern/runtime/internal/json_shape.h"

#include <algorithm>
#include <map>
#include <string_view>

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>
#include <absl/synchronization/mutex.h>

#include "codec/wire_format.h"

namespace quern::internal {
namespace {

using ShapeTable = std::map<const Schema*, JsonShape>;

bool IsPairSchema(const Schema& schema) {
  return schema.kind == SchemaKind::kMessage && schema.names == nullptr && schema.count == 2;
}

JsonShape::Form JsonFormOf(const Schema& schema) {
  using enum JsonShape::Form;
  switch (schema.kind) {
    case SchemaKind::kBool:
      return kBool;
    case SchemaKind::kFloat:
    case SchemaKind::kDouble:
      return kReal;
    case SchemaKind::kString:
      return kString;
    case SchemaKind::kBytes:
    case SchemaKind::kCustom:
      return schema.is_ref ? kRef : kBytes;
    case SchemaKind::kMessage:
      return schema.names == nullptr && schema.count == 1 ? kWrapper : kObject;
    case SchemaKind::kVariant:
      return kVariant;
    case SchemaKind::kDuration:
      return kDuration;
    case SchemaKind::kTimePoint:
      return kTime;
    case SchemaKind::kOptional:
      return kOptional;
    case SchemaKind::kArray:
    case SchemaKind::kVector:
      return kList;
    case SchemaKind::kContainer: {
      if (!IsPairSchema(*schema.element)) return kList;
      const SchemaKind key = schema.element->fields[0].kind;
      const bool is_text = key == SchemaKind::kString;
      return is_text || (IsInteger(key) && key != SchemaKind::kBool) ? kMap : kList;
    }
    default:
      return kInteger;
  }
}

// "shop::Box<int>" becomes "Box".
std::string ShortStructName(const Schema& schema) {
  if (schema.names == nullptr) return "";
  std::string_view name = StructName(schema);
  name = name.substr(0, name.find('<', name.starts_with('<') ? 1 : 0));
  return std::string(name.substr(name.rfind(':') + 1));
}

std::vector<std::string> JsonFieldNames(const Schema& schema) {
  if (IsPairSchema(schema)) return {"first", "second"};
  const bool is_variant = schema.kind == SchemaKind::kVariant;
  const std::vector<std::string_view> declared = FieldNames(schema);
  std::vector<std::string> names;
  for (uint32_t i = 0; i < schema.count; ++i) {
    std::string name = is_variant            ? ShortStructName(*schema.fields[i].schema)
                       : i < declared.size() ? std::string(declared[i])
                                             : "";
    if (name.empty() || std::ranges::count(names, name) != 0) {
      name = absl::StrCat(is_variant ? "option" : "field", i + 1);
    }
    names.push_back(std::move(name));
  }
  return names;
}

std::vector<std::string> JsonEnumerators(const Schema& schema) {
  std::vector<std::string_view> declared = EnumeratorNames(schema);
  while (!declared.empty() && declared.back().empty()) declared.pop_back();
  const bool has_prefix = std::ranges::all_of(declared, [](std::string_view name) {
    return name.empty() || (name.size() > 1 && name[0] == 'k' && absl::ascii_isupper(name[1]));
  });
  std::vector<std::string> names;
  names.reserve(declared.size());
  for (const std::string_view name : declared) {
    names.emplace_back(name.substr(has_prefix && !name.empty() ? 1 : 0));
  }
  return names;
}

// A type may contain itself, so its shape is in the table before those of its parts are made.
const JsonShape& ShapeIn(ShapeTable& table, const Schema& schema) {
  const auto [entry, is_new] = table.try_emplace(&schema);
  JsonShape& shape = entry->second;
  if (!is_new) return shape;
  shape.schema = &schema;
  shape.form = JsonFormOf(schema);
  shape.name = ShortStructName(schema);
  shape.enumerators = JsonEnumerators(schema);
  if (schema.kind >= SchemaKind::kOptional) shape.element = &ShapeIn(table, *schema.element);
  if (schema.kind != SchemaKind::kMessage && schema.kind != SchemaKind::kVariant) return shape;
  for (std::string& name : JsonFieldNames(schema)) {
    const JsonShape& part = ShapeIn(table, *schema.fields[shape.fields.size()].schema);
    shape.fields.push_back({std::move(name), &part});
  }
  return shape;
}

}  // namespace

const JsonShape& JsonShape::Of(const Schema& schema) {
  static absl::Mutex& mutex = *new absl::Mutex;
  static ShapeTable& table = *new ShapeTable;
  const absl::MutexLock lock(&mutex);
  return ShapeIn(table, schema);
}

bool JsonShape::HasRefs() const {
  std::vector<const JsonShape*> parts = {this};
  const auto add = [&parts](const JsonShape* part) {
    if (part != nullptr && std::ranges::count(parts, part) == 0) parts.push_back(part);
  };
  for (size_t i = 0; i < parts.size(); ++i) {
    const JsonShape& part = *parts[i];
    if (part.form == Form::kRef) return true;
    add(part.element);
    for (const Field& field : part.fields) add(field.shape);
  }
  return false;
}

}  // namespace quern::internal

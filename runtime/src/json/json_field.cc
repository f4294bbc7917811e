#include "quern/runtime/internal/json_field.h"

#include <algorithm>
#include <vector>

#include <absl/strings/escaping.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>

#include "quern/runtime/internal/json_writer.h"
#include "quern/runtime/internal/utf8.h"

namespace quern::internal {
namespace json_field {

using Form = JsonShape::Form;
using Sort = KnownField::Sort;

const JsonShape* Unwrapped(const JsonShape* shape) {
  while (shape->form == Form::kOptional || shape->form == Form::kWrapper) {
    shape = shape->form == Form::kOptional ? shape->element : shape->fields[0].shape;
  }
  return shape;
}

Sort SortOf(const JsonShape& shape) {
  switch (shape.form) {
    case Form::kBool:
      return Sort::kBool;
    case Form::kInteger:
      return std::ranges::all_of(shape.enumerators, &std::string::empty) ? Sort::kNumber
                                                                         : Sort::kEnum;
    case Form::kReal:
      return Sort::kNumber;
    case Form::kString:
      return Sort::kText;
    case Form::kTime: {  // with floating ticks it is a number of seconds
      const SchemaKind ticks = shape.schema->element->kind;
      return ticks < SchemaKind::kFloat ? Sort::kTime : Sort::kNumber;
    }
    default:
      return Sort::kOther;
  }
}

}  // namespace json_field

Status WrongField(const std::string& name, const std::string& why) {
  return absl::InvalidArgumentError("the field \"" + absl::Utf8SafeCEscape(name) + "\" " + why);
}

bool IsStorableText(std::string_view text) { return IsUtf8(text) && text.find('\0') == text.npos; }

bool IsAmbiguousText(std::string_view stored) { return stored.find("\xEF\xBF\xBD") != stored.npos; }

bool IsAmbiguousTime(std::string_view stored) {
  return stored.starts_with("0001-01-01T00:00:00") || stored.starts_with("9999-12-31T23:59:59");
}

Status CheckUniqueValues(const Schema& schema, const void* value, std::string_view json,
                         const std::vector<std::string>& fields,
                         const std::vector<JsonValue>& before) {
  for (size_t i = 0; i < fields.size(); ++i) {
    const JsonField field{absl::StrSplit(fields[i], '.')};
    const JsonValue stored = ValueOfField(json, field);
    if (!stored.has_value() || (i < before.size() && stored == before[i]) ||
        (!IsAmbiguousText(*stored) && !IsAmbiguousTime(*stored)))
      continue;
    std::string exact;
    Status written = AppendJsonOfValue(JsonShape::Of(schema), value, &exact, JsonStyle::kExact);
    if (!written.ok()) return written;
    if (ValueOfField(exact, field) == stored) continue;
    return WrongField(fields[i], IsAmbiguousText(*stored)
                                     ? "is unique, so it must be UTF-8 without zero bytes: encode "
                                       "other bytes, for example in hexadecimal"
                                     : "is unique, so it must be a time in the years 1 to 9999");
  }
  return absl::OkStatus();
}

StatusOr<KnownField> FindField(const JsonShape& root, const std::string& name) {
  if (!IsStorableText(name)) return WrongField(name, "is no UTF-8 without zero bytes");
  const std::vector<std::string> path = absl::StrSplit(name, '.');
  const JsonShape* shape = json_field::Unwrapped(&root);
  for (const std::string& part : path) {
    if (shape->form == JsonShape::Form::kMap) {
      shape = json_field::Unwrapped(shape->element->fields[1].shape);
      continue;
    }
    const auto found = std::ranges::find(shape->fields, part, &JsonShape::Field::name);
    if (found == shape->fields.end()) {
      const auto add_name = [](std::string* out, const JsonShape::Field& f) {
        out->append(f.name);
      };
      return WrongField(
          name, shape->fields.empty()
                    ? "does not exist: it leads into a value that is no struct"
                    : "does not exist; there are " + absl::StrJoin(shape->fields, ", ", add_name));
    }
    shape = json_field::Unwrapped(found->shape);
  }
  const KnownField::Sort sort = json_field::SortOf(*shape);
  const bool is_number = sort == KnownField::Sort::kNumber;
  return KnownField{{.path = path,
                     .is_number = is_number,
                     .is_real = is_number && shape->form != JsonShape::Form::kInteger,
                     .is_unbounded = sort == KnownField::Sort::kText},
                    shape,
                    sort};
}

StatusOr<KnownField> FindOrderedField(const JsonShape& root, const std::string& name) {
  StatusOr<KnownField> known = FindField(root, name);
  if (!known.ok() || known->sort != KnownField::Sort::kOther) return known;
  return WrongField(name, "has no order: it is no number, text, bool, enum or time");
}

}  // namespace quern::internal

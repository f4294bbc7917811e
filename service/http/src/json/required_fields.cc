#include "json/required_fields.h"

#include <chrono>
#include <optional>
#include <string>

#include <absl/container/inlined_vector.h>
#include <absl/strings/cord.h>
#include <absl/strings/str_cat.h>

#include "json/struct_reader.h"
#include "json/wire_fields.h"
#include "quern/runtime/internal/schema.h"
#include "quern/runtime/limits.h"
#include "text/text.h"

namespace quern::http {
namespace {

using ShapeForm = internal::JsonShape::Form;

// The codec writes a year_month_day that is not ok(), which counts as missing.
bool IsInvalidDate(const internal::JsonShape& shape, std::string_view bytes) {
  if (!shape.schema->is_calendar_date || bytes.size() > 0x7f) return false;
  const std::string field = std::string{'\x0a', static_cast<char>(bytes.size())}.append(bytes);
  std::chrono::year_month_day date{};
  return internal::ReadField(*shape.schema, field, &date).ok() && !date.ok();
}

// Returns the path of the first required field that is missing.
std::optional<std::string> FindMissingField(const internal::JsonShape& shape,
                                            std::string_view bytes, int depth) {
  if (shape.fields.empty() || depth > kCodecDepthMax) return std::nullopt;
  absl::InlinedVector<size_t, 16> counts(shape.fields.size());
  std::optional<std::string> missing;
  ForEachWireField(bytes, [&](int number, std::string_view body) {
    const auto index = static_cast<size_t>(number - 1);
    if (missing.has_value() || index >= counts.size()) return;
    const internal::JsonShape& field = *shape.fields[index].shape;
    missing = FindMissingField(field.form >= ShapeForm::kOptional ? *field.element : field, body,
                               depth + 1);
    if (missing.has_value()) {
      if (field.form > ShapeForm::kOptional)
        missing->insert(0, absl::StrCat("[", counts[index], "]"));
      if (shape.form != ShapeForm::kWrapper) missing->insert(0, "." + shape.fields[index].name);
    }
    counts[index] = IsInvalidDate(field, body) ? 0 : counts[index] + 1;
  });
  for (size_t i = 0; i < counts.size() && !missing.has_value(); ++i) {
    if (shape.fields[i].is_required && counts[i] == 0) missing = "." + shape.fields[i].name;
  }
  return missing;
}

}  // namespace

Status CheckRequiredFields(const internal::JsonShape& shape, std::string_view bytes) {
  const std::optional<std::string> missing = FindMissingField(shape, bytes, 0);
  if (!missing.has_value()) return absl::OkStatus();
  const std::string path = CleanText(missing->substr(missing->starts_with('.') ? 1 : 0), 300);
  Status error =
      absl::InvalidArgumentError(path +
                                 ": the field is required; proto3 sends a zero or an empty string "
                                 "only for a field that is declared optional");
  error.SetPayload(kFieldPayload, absl::Cord(path));
  return error;
}

}  // namespace quern::http

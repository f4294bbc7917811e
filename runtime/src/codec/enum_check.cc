// A value that enum_names.h has not probed may have a name that the layout lacks. A later program could give its
// number another meaning unnoticed, so it is not stored.

#include <algorithm>
#include <bit>
#include <span>
#include <string>

#include <absl/strings/str_cat.h>

#include "codec/wire_input.h"
#include "quern/runtime/internal/enum_names.h"

namespace quern::internal {
namespace {

// Returns true if the value was probed, or if each of its bits is an enumerator.
bool IsKnownEnumValue(const Schema& schema, int64_t value) {
  if (value >= kEnumProbesBegin && value < kEnumProbesEnd) return true;
  if (schema.far_enumerators == nullptr) return false;
  const std::span<const int64_t> far(schema.far_enumerators->values, schema.far_enumerators->count);
  const auto next =
      std::ranges::lower_bound(far, std::max(value, INT64_MIN + kEnumReach) - kEnumReach);
  if (next != far.end() && *next <= std::min(value, INT64_MAX - kEnumReach) + kEnumReach)
    return true;
  uint64_t flags = kNamedEnumeratorsMax - 1;
  for (const int64_t named : far) {
    if (std::has_single_bit(static_cast<uint64_t>(named))) flags |= static_cast<uint64_t>(named);
  }
  return (static_cast<uint64_t>(value) & ~flags) == 0;
}

Status UnknownEnumValue(const Schema& schema, int64_t value) {
  const std::string type(LeafTypeName(schema));
  return absl::InvalidArgumentError(absl::StrCat(
      "has the number ", value, " in the enum ", type,
      ", and Quern cannot find out its name. After the enum, list such enumerators: template <> "
      "inline constexpr auto quern::kEnumeratorsOf<",
      type,
      "> = std::array{..}; or, if the numbers keep their meaning for ever: template <> inline "
      "constexpr bool quern::kIsPlainNumber<",
      type, "> = true;"));
}

}  // namespace

Status CheckEnumValues(const Schema& schema, std::string_view bytes) {
  WireField field;
  for (WireInput in(bytes); !in.empty() && in.Field(&field);) {
    if (field.number > schema.count) continue;  // the layout
    const Schema* part = schema.fields[field.number - 1].schema;
    if (part->kind >= SchemaKind::kOptional) part = part->element;
    if (part->kind == SchemaKind::kMessage || part->kind == SchemaKind::kVariant) {
      if (Status named = CheckEnumValues(*part, field.body); !named.ok()) return named;
    } else if (part->may_hide_names) {
      WireInput values(field.type == WireType::kLength ? field.body : field.value);
      for (uint64_t bits = 0; values.Varint(&bits);) {
        const auto value = static_cast<int64_t>(bits);
        if (!IsKnownEnumValue(*part, value)) return UnknownEnumValue(*part, value);
      }
    }
  }
  return absl::OkStatus();
}

}  // namespace quern::internal

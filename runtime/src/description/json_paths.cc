// Follows the path of a query through a layout, as JsonShape names its parts.

#include <algorithm>
#include <optional>
#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/runtime/internal/kind_description.h"
#include "quern/runtime/internal/layout.h"
#include "quern/runtime/limits.h"

namespace quern::internal {
namespace {

using PathEnd = std::optional<Layout::Field>;

bool IsTuple(const Layout& layout, const Layout::Field& field, size_t size) {
  if (field.type != Layout::Type::kStruct) return false;
  const Layout::Node& node = layout.nodes[field.node];
  return node.name.empty() && node.fields.size() == size;
}

// A message around one value stands for that value.
Layout::Field WithoutWrappers(const Layout& layout, Layout::Field field) {
  for (int depth = 0; depth < kCodecDepthMax; ++depth) {
    if (field.count == Layout::Count::kMany || !IsTuple(layout, field, 1)) break;
    field = Layout::Field(layout.nodes[field.node].fields.front());
  }
  return field;
}

PathEnd FieldNamed(const Layout& layout, const Layout::Field& outer, const std::string& name) {
  if (!outer.has_node()) return std::nullopt;
  const Layout::Node& node = layout.nodes[outer.node];
  const bool is_pair = IsTuple(layout, outer, 2);
  if (outer.count == Layout::Count::kMany) return is_pair ? PathEnd(node.fields[1]) : std::nullopt;
  for (size_t i = 0; i < node.fields.size(); ++i) {
    const std::string numbered = is_pair
                                     ? (i == 0 ? "first" : "second")
                                     : absl::StrCat(node.is_variant ? "option" : "field", i + 1);
    const Layout::Field& field = node.fields[i];
    if (!field.kept && (name == LabelOf(layout, node, field) || name == numbered)) return field;
  }
  return std::nullopt;
}

PathEnd FollowPath(std::string_view bytes, const std::vector<std::string>& path) {
  const StatusOr<Layout> layout = Layout::Parse(bytes);
  if (!layout.ok()) return std::nullopt;
  PathEnd field = WithoutWrappers(*layout, {.type = Layout::Type::kStruct});
  for (const std::string& name : path) {
    field = FieldNamed(*layout, *field, name);
    if (!field.has_value()) break;
    field = WithoutWrappers(*layout, *field);
  }
  return field;
}

// JSON leaves out the k of the names only if all have one.
bool HasPrefixes(const std::vector<std::string>& names) {
  return std::ranges::all_of(names, [](const std::string& name) {
    return name.empty() || (name.size() > 1 && name[0] == 'k' && name[1] >= 'A' && name[1] <= 'Z');
  });
}

// JSON has the name of a near enumerator, and the number of a far one.
bool HasSameEnumJson(const Layout::Enum& from, const Layout::Enum& to) {
  const std::vector<std::string> written = from.NearNames();
  const std::vector<std::string> read = to.NearNames();
  if (written.empty() != read.empty() || HasPrefixes(written) != HasPrefixes(read)) return false;
  return std::ranges::all_of(from.names, [&](const auto& named) {
    if (named.first >= 0 && std::cmp_less(named.first, written.size()))
      return std::ranges::count(read, named.second) != 0;
    const auto same = to.names.find(named.first);
    return same != to.names.end() && same->second == named.second;
  });
}

}  // namespace

bool HasSameJsonAt(std::string_view written, std::string_view read,
                   const std::vector<std::string>& path) {
  if (written == read) return true;
  const PathEnd from = FollowPath(written, path);
  const PathEnd to = FollowPath(read, path);
  if (!from.has_value() || !to.has_value()) return false;
  const auto type_of = [](const Layout::Field& field) {
    return field.type == Layout::Type::kUnsigned ? Layout::Type::kSigned : field.type;
  };
  if (type_of(*from) != type_of(*to)) return false;
  if ((from->count == Layout::Count::kMany) != (to->count == Layout::Count::kMany)) return false;
  return HasSameEnumJson(from->enumerators != nullptr ? *from->enumerators : Layout::Enum(),
                         to->enumerators != nullptr ? *to->enumerators : Layout::Enum());
}

}  // namespace quern::internal

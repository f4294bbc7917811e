#include "description/former_names.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace quern::internal {
namespace {

// Returns the key in KindDescription::Renames.
std::string KeyOfRenames(const Layout::Node& node, bool are_enumerators) {
  return are_enumerators ? node.name + ":" : node.name;
}

void DeclareRenames(const KindDescription::Renames& renames, Layout& layout) {
  for (Layout::Node& node : layout.nodes) {
    if (const auto own = renames.find(KeyOfRenames(node, false)); own != renames.end())
      node.changes.insert(own->second.begin(), own->second.end());
    const auto of_enums = renames.find(KeyOfRenames(node, true));
    for (Layout::Field& field : node.fields) {
      if (of_enums == renames.end() || field.enumerators == nullptr) continue;
      Layout::Enum declared = *field.enumerators;
      declared.changes.insert(of_enums->second.begin(), of_enums->second.end());
      field.enumerators = std::make_shared<const Layout::Enum>(std::move(declared));
    }
  }
}

// An earlier Quern took a new name in the place of another for a rename, unless it had noted a removal of either.
// Returns true if there is a new one.
bool AddRenamesInPlace(const Translation& translation, const RemovedNames& removed,
                       KindDescription::Renames& renames) {
  bool has_new = false;
  for (const Translation::Replacement& found : translation.Replacements()) {
    const Layout::Node& from = translation.from().nodes[found.pair->from];
    const Layout::Node& to = translation.to().nodes[found.pair->to];
    const auto key_of = found.is_enumerator ? &EnumeratorKey : &FieldKey;
    if (found.written.empty() || found.read.empty() ||
        removed.contains(key_of(from, found.written)) || removed.contains(key_of(to, found.read)))
      continue;
    for (const Layout::Node* node : {&from, &to}) {
      Layout::Changes& changes = renames[KeyOfRenames(*node, found.is_enumerator)];
      has_new = changes.emplace(found.written, found.read).second || has_new;
    }
  }
  return has_new;
}

}  // namespace

std::map<std::string, std::string> LayoutsIn(const KindRelease& release) {
  std::map<std::string, std::string> layouts = release.events;
  layouts[""] = release.layout;
  return layouts;
}

KindDescription::Renames FormerRenamesIn(const KindDescription& description) {
  KindDescription known{.removed = description.removed, .renames = KindDescription::Renames()};
  for (size_t i = 1; i < description.releases.size(); ++i) {
    const KindRelease& before = description.releases[i - 1];
    const KindRelease& after = description.releases[i];
    std::map<std::string, std::string> later = LayoutsIn(after);
    if (after.migrates && before.schema_version < after.schema_version) later.erase("");
    for (const auto& [type, layout] : LayoutsIn(before)) {
      // Only the next round looks into a renamed field.
      for (bool has_new = true; has_new;) {
        const std::optional<Translation> translation =
            TranslationIn(known, type, layout, later[type]);
        has_new = translation.has_value() &&
                  AddRenamesInPlace(*translation, description.removed, *known.renames);
      }
    }
  }
  return *std::move(known.renames);
}

bool HasFarEnumerators(std::string_view layout) {
  const auto has_far = [](const Layout::Field& field) {
    return field.enumerators != nullptr && field.enumerators->HasFarNames();
  };
  return std::ranges::any_of(
      Layout::Parse(layout).value_or(Layout()).nodes,
      [&](const Layout::Node& node) { return std::ranges::any_of(node.fields, has_far); });
}

std::optional<Layout> CompleteLayout(const KindDescription& description, const std::string& type,
                                     std::string_view written) {
  StatusOr<Layout> layout = Layout::Parse(written);
  if (!layout.ok()) return std::nullopt;
  if (description.renames.has_value()) DeclareRenames(*description.renames, *layout);
  const auto first = description.first_far_layouts.find(type);
  if (first == description.first_far_layouts.end()) return *std::move(layout);
  StatusOr<Layout> named = Layout::Parse(first->second);
  if (!named.ok()) return *std::move(layout);
  const StatusOr<Translation> to_named = Translation::Between(*layout, *std::move(named));
  if (!to_named.ok()) return *std::move(layout);
  return to_named->WithReadersEnumerators(/*only_far=*/true).value_or(*std::move(layout));
}

std::optional<Translation> TranslationIn(const KindDescription& description,
                                         const std::string& type, std::string_view written,
                                         std::string_view read) {
  if (written == read) return std::nullopt;
  std::optional<Layout> from = CompleteLayout(description, type, written);
  StatusOr<Layout> to = Layout::Parse(read);
  if (!from.has_value() || !to.ok()) return std::nullopt;
  StatusOr<Translation> made =
      Translation::Between(*std::move(from), *std::move(to), description.removed);
  return made.ok() ? std::optional(*std::move(made)) : std::nullopt;
}

}  // namespace quern::internal

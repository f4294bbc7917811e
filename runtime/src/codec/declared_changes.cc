#include "codec/declared_changes.h"

#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>
#include <absl/strings/strip.h>

namespace quern::internal {
namespace {

constexpr size_t kDeclaredChangesMax = 256;

}  // namespace

std::optional<Layout::Changes> ParseChanges(std::string_view text) {
  Layout::Changes changes;
  const absl::string_view all(text.data(), text.size());
  for (const absl::string_view part : absl::StrSplit(all, ',', absl::SkipWhitespace())) {
    std::string spaced(part);
    absl::RemoveExtraAsciiWhitespace(&spaced);
    if (spaced == "appended") {
      changes.emplace(kAppendedMark, kAppendedMark);
      continue;
    }
    absl::string_view item = spaced;
    const bool is_removal = absl::ConsumePrefix(&item, "removed ");
    if (!is_removal && !absl::ConsumePrefix(&item, "renamed ")) return std::nullopt;
    const std::vector<std::string> names = absl::StrSplit(item, " to ");
    if (names.size() != (is_removal ? 1 : 2) || changes.size() == kDeclaredChangesMax)
      return std::nullopt;
    changes.emplace(names.front(), is_removal ? "" : names.back());
  }
  return changes;
}

std::string ChangesText(const Layout::Changes& changes) {
  return absl::StrJoin(changes, ", ", [](std::string* out, const auto& change) {
    out->append(change.second.empty() ? "removed " + change.first
                                      : "renamed " + change.first + " to " + change.second);
  });
}

std::string AdviceToDeclare(std::string_view type, const std::string& written,
                            const std::string& read) {
  const std::string place = type.empty()
                                ? "in the struct: static constexpr std::string_view kQuernChanges"
                                : "after the type: template <> inline constexpr std::string_view "
                                  "quern::kChangesOf<" +
                                      std::string(type) + ">";
  return absl::StrCat("it was either removed, or renamed to ", read, ". Declare which, ", place,
                      " = \"removed ", written, "\"; or \"renamed ", written, " to ", read, "\"");
}

DeclaredChanges::DeclaredChanges(const Layout::Changes& of_writer,
                                 const Layout::Changes& of_reader) {
  for (const Layout::Changes* changes : {&of_writer, &of_reader}) {
    for (const auto& [former, later] : *changes) {
      if (later.empty()) continue;
      renamed_.insert({former, later});
      if (RootOf(former) != RootOf(later)) parents_.emplace(RootOf(former), RootOf(later));
    }
  }
  for (const auto& [former, later] : of_writer) {
    if (later.empty()) removed_by_writer_.insert(RootOf(former));
  }
  for (const auto& [former, later] : of_reader) {
    if (later.empty()) removed_by_reader_.insert(RootOf(former));
  }
}

const std::string& DeclaredChanges::RootOf(const std::string& name) const {
  const std::string* root = &name;
  for (auto parent = parents_.find(name); parent != parents_.end(); parent = parents_.find(*root))
    root = &parent->second;
  return *root;
}

bool DeclaredChanges::IsRenamed(const std::string& written, const std::string& read) const {
  return written != read && RootOf(written) == RootOf(read) && !ReaderHasRemoved(written) &&
         !WriterHasRemoved(read);
}

}  // namespace quern::internal

#include "tools/backup/home_patterns.h"

#include <string_view>

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>

#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/utf8_text.h"
#include "tools/output/text.h"

namespace quern::tools {
namespace {

bool FitsPattern(const std::vector<std::string>& pieces, std::string_view text) {
  if (!text.starts_with(pieces.front())) return false;
  text.remove_prefix(pieces.front().size());
  for (size_t i = 1; i + 1 < pieces.size(); ++i) {
    const size_t at = text.find(pieces[i]);
    if (at == text.npos) return false;
    text.remove_prefix(at + pieces[i].size());
  }
  return text.ends_with(pieces.back());
}

}  // namespace

Status HomePatterns::Add(const std::string& text) {
  const size_t equals = text.rfind('=');
  const std::string pattern(absl::StripAsciiWhitespace(text.substr(0, equals)));
  const std::string home(
      equals == text.npos ? "" : absl::StripAsciiWhitespace(text.c_str() + equals + 1));
  if (home.empty() || (pattern != "*" && !absl::StrContains(pattern, '/'))) {
    return absl::InvalidArgumentError("\"" + Printable(text) +
                                      "\" is not KIND/KEY=DATACENTER, such as account/DE*=eu-west");
  }
  datacenters_.insert(home);
  if (absl::StrContains(pattern, '*')) {
    patterns_.emplace_back(absl::StrSplit(pattern, '*'), home);
  } else if (exact_.try_emplace(pattern, home).first->second != home) {
    return absl::InvalidArgumentError(Printable(pattern) + " has two datacenters");
  }
  return absl::OkStatus();
}

Status HomePatterns::AddLines(std::string_view bytes) {
  const StatusOr<std::string_view> text = Utf8Text(bytes);
  if (!text.ok()) return text.status();
  for (const absl::string_view line :
       absl::StrSplit(std::string(*text), absl::ByAnyChar("\r\n"), absl::SkipWhitespace())) {
    if (absl::StartsWith(absl::StripAsciiWhitespace(line), "#")) continue;
    if (Status added = Add(std::string(line)); !added.ok()) return added;
  }
  return absl::OkStatus();
}

void HomePatterns::StrikeOut(const GrainId& id, std::set<std::string>& unused) {
  std::erase_if(unused, [&](const std::string& pattern) {
    const std::vector<std::string> pieces = absl::StrSplit(pattern, '*');
    return FitsPattern(pieces, id.kind + "/" + id.key);
  });
}

std::set<std::string> HomePatterns::wildcards() const {
  std::set<std::string> all;
  for (const auto& [pieces, home] : patterns_) all.insert(absl::StrJoin(pieces, "*"));
  return all;
}

std::string HomePatterns::HomeOf(const GrainId& id) const {
  if (!quern::internal::IsProgramKind(id.kind)) return "";
  const std::string name = id.kind + "/" + id.key;
  if (const auto found = exact_.find(name); found != exact_.end()) return found->second;
  for (const auto& [pieces, home] : patterns_) {
    if (FitsPattern(pieces, name)) return home;
  }
  return "";
}

}  // namespace quern::tools

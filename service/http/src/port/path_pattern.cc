#include "port/path_pattern.h"

#include <algorithm>

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>

#include "quern/support/url.h"

namespace quern::http {

StatusOr<PathPattern> PathPattern::Parse(std::string_view route) {
  using enum Segment::Kind;
  const std::vector<std::string> words =
      absl::StrSplit(std::string(route), absl::ByAnyChar(" \t"), absl::SkipEmpty());
  if (words.size() != 2 || !words[1].starts_with('/'))
    return absl::InvalidArgumentError("write a method and a path, such as \"GET /todos/{id}\"");
  PathPattern pattern;
  pattern.method_ = absl::AsciiStrToUpper(words[0]);
  constexpr std::string_view kMethods[] = {"GET", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"};
  if (std::ranges::count(kMethods, pattern.method_) == 0)
    return absl::InvalidArgumentError(
        "its method must be GET, POST, PUT, PATCH, DELETE or OPTIONS; GET also serves HEAD");
  const std::vector<std::string> parts = absl::StrSplit(words[1], '/', absl::SkipEmpty());
  for (const std::string& part : parts) {
    if (!pattern.segments_.empty() && pattern.segments_.back().kind == kRest)
      return absl::InvalidArgumentError("{NAME...} must end the path");
    if (part.find_first_of("{}?#*") == std::string::npos && !part.starts_with(':')) {
      pattern.segments_.push_back({kWord, support::PercentDecoded(part)});
      continue;
    }
    const bool is_rest = part.ends_with("...}");
    const std::string name =
        part.substr(1, part.size() - std::min<size_t>(part.size(), is_rest ? 5 : 2));
    const auto is_letter = [](char c) { return absl::ascii_isalnum(c) || c == '_' || c == '-'; };
    if (!part.starts_with('{') || !part.ends_with('}') || name.empty() ||
        !std::ranges::all_of(name, is_letter)) {
      return absl::InvalidArgumentError(
          "write a parameter as a whole segment, {NAME} or {NAME...}; those of the query need no "
          "mention");
    }
    if (std::ranges::count(pattern.parameters(), name) != 0)
      return absl::InvalidArgumentError("it has {" + name + "} twice");
    pattern.segments_.push_back({is_rest ? kRest : kParameter, name});
  }
  return pattern;
}

std::vector<std::string> PathPattern::parameters() const {
  std::vector<std::string> names;
  for (const Segment& segment : segments_) {
    if (segment.kind != Segment::Kind::kWord) names.push_back(segment.text);
  }
  return names;
}

std::string PathPattern::Template() const {
  const auto is_plain = [](char c) {
    return support::IsUnreserved(c) ||
           std::string_view("!$&'()+,;=:@").find(c) != std::string_view::npos;
  };
  std::string path;
  for (const auto& [kind, text] : segments_)
    path += kind == Segment::Kind::kWord ? "/" + support::PercentEncoded(text, +is_plain)
                                         : "/{" + text + "}";
  return path.empty() ? "/" : path;
}

std::optional<HttpCall::Pairs> PathPattern::Match(std::string_view path) const {
  if (path.ends_with('/')) path.remove_suffix(1);
  HttpCall::Pairs values;
  for (const auto& [kind, text] : segments_) {
    if (!path.starts_with('/')) return std::nullopt;
    const std::string_view part =
        path.substr(1, kind == Segment::Kind::kRest ? path.size() : path.find('/', 1) - 1);
    path.remove_prefix(1 + part.size());
    if (part.empty()) return std::nullopt;
    if (kind != Segment::Kind::kWord) {
      values.emplace_back(text, support::PercentDecoded(part));
    } else if (part.find('%') == std::string_view::npos ? part != text
                                                        : support::PercentDecoded(part) != text) {
      return std::nullopt;
    }
  }
  return path.empty() ? std::optional(std::move(values)) : std::nullopt;
}

bool PathPattern::Precedes(const PathPattern& other) const {
  return std::ranges::lexicographical_compare(segments_, other.segments_, {}, &Segment::kind,
                                              &Segment::kind);
}

bool PathPattern::TakesSameRequests(const PathPattern& other) const {
  return method_ == other.method_ &&
         std::ranges::equal(segments_, other.segments_, [](const Segment& a, const Segment& b) {
           return a.kind == b.kind && (a.kind != Segment::Kind::kWord || a.text == b.text);
         });
}

}  // namespace quern::http

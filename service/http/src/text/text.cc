#include "text/text.h"

#include <algorithm>
#include <chrono>

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>

#include "quern/runtime/internal/edit_distance.h"
#include "quern/runtime/internal/utf8.h"
#include "quern/support/url.h"

namespace quern::http {
namespace {

std::string QueryDecoded(std::string_view text) {
  std::string spaced(text);
  std::ranges::replace(spaced, '+', ' ');
  return support::PercentDecoded(spaced);
}

}  // namespace

std::string CleanText(std::string_view text, size_t bytes_max) {
  constexpr std::string_view kCut = "...";
  const bool cut = text.size() > bytes_max;
  if (cut) text = internal::Utf8Prefix(text, bytes_max - kCut.size());
  std::string clean;
  while (!text.empty()) {
    const size_t length = internal::Utf8Length(text);
    clean.append(length == 0 ? "?" : text.substr(0, length));
    text.remove_prefix(std::max<size_t>(length, 1));
  }
  return cut ? clean.append(kCut) : clean;
}

std::string Normalized(std::string_view text) {
  return absl::AsciiStrToLower(absl::StripAsciiWhitespace({text.data(), text.size()}));
}

std::string Choices(std::string_view word, std::span<const std::string> names) {
  constexpr size_t kListedMax = 20;
  constexpr size_t kComparedBytesMax = 255;
  const std::string wanted = Normalized(word.substr(0, kComparedBytesMax));
  const std::string* best = nullptr;
  size_t least = std::max<size_t>(wanted.size() / 4, 1) + 1;
  size_t as_near = 0;
  for (const std::string& name : names) {
    const size_t distance = internal::EditDistance(wanted, Normalized(name));
    if (distance < least) best = &name, least = distance, as_near = 0;
    as_near += distance == least;
  }
  if (best != nullptr && as_near == 1) return "did you mean " + *best + "?";
  if (names.empty()) return "there are none";
  return absl::StrCat("choose from ",
                      absl::StrJoin(names.first(std::min(names.size(), kListedMax)), ", "),
                      names.size() > kListedMax ? " and more" : "");
}

std::string PastableName(std::string_view name, std::string_view placeholder) {
  const auto is_plain = [](char c) {
    return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.' || c == '/';
  };
  return std::string(std::ranges::all_of(name, is_plain) && !name.starts_with('-') ? name
                                                                                   : placeholder);
}

std::string Counted(size_t count, std::string_view noun) {
  return absl::StrCat(count, " ", std::string(noun), count == 1 ? "" : "s");
}

double Milliseconds(Duration duration) {
  return static_cast<double>(std::chrono::round<std::chrono::microseconds>(duration).count()) /
         1000;
}

StatusOr<std::vector<std::pair<std::string, std::string>>> ParseQuery(std::string_view query) {
  if (!support::HasValidEscapes(query)) {
    return absl::InvalidArgumentError(
        "the query has a % without two hexadecimal digits: write %25");
  }
  std::vector<std::pair<std::string, std::string>> parameters;
  for (const absl::string_view part :
       absl::StrSplit(absl::string_view(query.data(), query.size()), '&', absl::SkipEmpty())) {
    const std::string_view pair(part.data(), part.size());
    const size_t equals = std::min(pair.find('='), pair.size());
    parameters.emplace_back(QueryDecoded(pair.substr(0, equals)),
                            QueryDecoded(pair.substr(std::min(equals + 1, pair.size()))));
  }
  return parameters;
}

}  // namespace quern::http

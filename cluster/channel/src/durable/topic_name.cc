#include "quern/channel/topic_name.h"

#include <algorithm>
#include <optional>

#include <absl/strings/str_cat.h>

#include "quern/channel/internal/durable_checks.h"
#include "quern/channel/internal/topic_pattern.h"

namespace quern {
namespace {

using topic::TopicPattern;

Status Validate(std::string_view name, bool is_pattern) {
  const auto refuse = [&](const std::string& why) {
    return absl::InvalidArgumentError("topic " + durable::Quote(name) + " " + why);
  };
  if (name.empty()) return refuse("is empty");
  if (name.size() > kTopicBytesMax) {
    return refuse(absl::StrCat("has ", name.size(), " bytes, and the limit is ", kTopicBytesMax));
  }
  for (TopicPattern rest = name; !rest.empty();) {
    const auto [kind, text] = rest.TakeLevel();
    if (text.empty() || name.back() == '.') {
      return refuse("has an empty level; TopicLevel() makes one level of any text");
    }
    if (!is_pattern && kind != TopicPattern::Kind::kLiteral) {
      return refuse("has a wildcard, which only subscribers may use; TopicLevel() escapes it");
    }
    if (kind == TopicPattern::Kind::kAllLevels && !rest.empty()) {
      return refuse("has " + durable::Quote(text) + " before its last level");
    }
  }
  return absl::OkStatus();
}

}  // namespace

std::string TopicLevel(std::string_view text) {
  if (text.empty()) return "%";
  std::string level;
  for (const char c : text) {
    const auto begins = [c](const TopicPattern::Level& wildcard) { return wildcard.text[0] == c; };
    if (c != '.' && c != '%' && std::ranges::none_of(TopicPattern::kWildcards, begins)) {
      level += c;
    } else {
      absl::StrAppend(&level, "%", absl::Hex(c));
    }
  }
  return level;
}

Status ValidateTopic(std::string_view topic) { return Validate(topic, false); }

Status ValidateTopicPattern(std::string_view pattern) { return Validate(pattern, true); }

bool TopicMatches(std::string_view pattern, std::string_view topic) {
  std::optional<TopicPattern> rest = topic;
  for (TopicPattern wanted = pattern; rest && !wanted.empty();)
    rest = rest->After(wanted.TakeLevel());
  return rest && rest->empty();
}

}  // namespace quern

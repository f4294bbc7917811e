#include "quern/channel/topic_name.h"

#include <absl/strings/str_cat.h>

#include "quern/channel/internal/durable_checks.h"

namespace quern {
namespace {

// Removes the first level, and the dot after it, from `rest`.
std::string_view TakeLevel(std::string_view* rest) {
  const std::string_view level = rest->substr(0, rest->find('.'));
  rest->remove_prefix(std::min(rest->size(), level.size() + 1));
  return level;
}

Status Validate(std::string_view name, bool is_pattern) {
  const auto refuse = [&](const std::string& why) {
    return absl::InvalidArgumentError("topic " + durable::Quote(name) + " " + why);
  };
  if (name.empty()) return refuse("is empty");
  if (name.size() > kTopicBytesMax) {
    return refuse(absl::StrCat("has ", name.size(), " bytes, and the limit is ", kTopicBytesMax));
  }
  for (std::string_view rest = name; !rest.empty();) {
    const std::string_view level = TakeLevel(&rest);
    if (level.empty() || name.back() == '.') {
      return refuse("has an empty level; TopicLevel() makes one level of any text");
    }
    if (!is_pattern && (level == "*" || level == ">")) {
      return refuse("has a wildcard, which only subscribers may use; TopicLevel() escapes it");
    }
    if (level == ">" && !rest.empty()) return refuse("has \">\" before its last level");
  }
  return absl::OkStatus();
}

}  // namespace

std::string TopicLevel(std::string_view text) {
  if (text.empty()) return "%";
  std::string level;
  for (const char c : text) {
    if (std::string_view(".*>%").find(c) == std::string_view::npos) {
      level += c;
    } else {
      absl::StrAppend(&level, "%", absl::Hex(c));
    }
  }
  return level;
}

Status ValidateTopic(std::string_view topic) { return Validate(topic, false); }

Status ValidateTopicPattern(std::string_view pattern) { return Validate(pattern, true); }

// The wildcards also appear in topic/pattern_index.h, and in jetstream_format.cc of the NATS provider.
bool TopicMatches(std::string_view pattern, std::string_view topic) {
  while (!pattern.empty() && !topic.empty()) {
    const std::string_view wanted = TakeLevel(&pattern);
    if (wanted == ">") return true;
    if (TakeLevel(&topic) != wanted && wanted != "*") return false;
  }
  return pattern.empty() && topic.empty();
}

}  // namespace quern

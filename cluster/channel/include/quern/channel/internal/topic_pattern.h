// A TopicPattern reads a pattern level by level. It is the only code that knows how wildcards are
// written and what they match (quern/channel/topic_name.h). A topic is a pattern without wildcards.
//
// A view: the text must outlive it.

#ifndef QUERN_CHANNEL_INTERNAL_TOPIC_PATTERN_H_
#define QUERN_CHANNEL_INTERNAL_TOPIC_PATTERN_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quern::topic {

class TopicPattern {
 public:
  enum class Kind : uint8_t { kLiteral, kOneLevel, kAllLevels };
  struct Level {
    Kind kind;
    std::string_view text;
  };

  static constexpr char kEverything[] = ">";
  static constexpr Level kWildcards[] = {{Kind::kAllLevels, kEverything}, {Kind::kOneLevel, "*"}};

  TopicPattern(std::string_view text) : text_(text) {}    // NOLINT: it is a view of a text
  TopicPattern(const std::string& text) : text_(text) {}  // NOLINT

  bool empty() const { return text_.empty(); }

  // Removes the first level and returns it.
  Level TakeLevel() {
    const std::string_view text = text_.substr(0, text_.find('.'));
    text_.remove_prefix(std::min(text_.size(), text.size() + 1));
    for (const Level& wildcard : kWildcards) {
      if (text == wildcard.text) return wildcard;
    }
    return {Kind::kLiteral, text};
  }

  // Returns the rest of this topic if `level` matches its beginning.
  std::optional<TopicPattern> After(const Level& level) const {
    if (empty()) return std::nullopt;
    if (level.kind == Kind::kAllLevels) return std::string_view();
    TopicPattern rest = *this;
    if (rest.TakeLevel().text != level.text && level.kind == Kind::kLiteral) return std::nullopt;
    return rest;
  }

  // Returns a pattern that covers this one and depends only on its first level.
  std::string Widened() const {
    TopicPattern rest = *this;
    const std::string first(rest.TakeLevel().text);
    return rest.empty() ? first : first + "." + kEverything;
  }

 private:
  std::string_view text_;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_INTERNAL_TOPIC_PATTERN_H_

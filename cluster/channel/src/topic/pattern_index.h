// A PatternIndex finds the values whose patterns match a topic. It is a trie of levels, so the cost
// of a lookup does not grow with the number of patterns that do not match.
//
// Owner only. Patterns and topics must be valid.

#ifndef QUERN_CHANNEL_SRC_TOPIC_PATTERN_INDEX_H_
#define QUERN_CHANNEL_SRC_TOPIC_PATTERN_INDEX_H_

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "quern/channel/internal/topic_pattern.h"

namespace quern::topic {

template <typename Value>
class PatternIndex {
 public:
  void Add(TopicPattern pattern, Value value) {
    if (pattern.empty()) return values_.push_back(std::move(value));
    auto& child = children_[std::string(pattern.TakeLevel().text)];
    if (child == nullptr) child = std::make_unique<PatternIndex>();
    child->Add(pattern, std::move(value));
  }

  // Removes a value that was added with this pattern.
  void Remove(TopicPattern pattern, const Value& value) {
    if (pattern.empty()) {
      *std::ranges::find(values_, value) = values_.back();
      return values_.pop_back();
    }
    const auto found = children_.find(pattern.TakeLevel().text);
    PatternIndex& child = *found->second;
    child.Remove(pattern, value);
    if (child.values_.empty() && child.children_.empty()) children_.erase(found);
  }

  // Returns the values that were added with exactly this pattern.
  std::span<const Value> ValuesOf(TopicPattern pattern) const {
    if (pattern.empty()) return values_;
    const PatternIndex* const child = Child(pattern.TakeLevel().text);
    return child == nullptr ? std::span<const Value>() : child->ValuesOf(pattern);
  }

  // Calls `visit` with each matching value. It must not change the index.
  template <typename Visit>
  void ForEachMatch(TopicPattern topic, const Visit& visit) const {
    if (topic.empty()) {
      for (const Value& value : values_) visit(value);
      return;
    }
    for (const TopicPattern::Level& wildcard : TopicPattern::kWildcards) {
      const PatternIndex* const child = Child(wildcard.text);
      if (child != nullptr) child->ForEachMatch(*topic.After(wildcard), visit);
    }
    if (const PatternIndex* same = Child(topic.TakeLevel().text)) same->ForEachMatch(topic, visit);
  }

 private:
  const PatternIndex* Child(std::string_view level) const {
    const auto found = children_.find(level);
    return found == children_.end() ? nullptr : found->second.get();
  }

  std::map<std::string, std::unique_ptr<PatternIndex>, std::less<>> children_;
  std::vector<Value> values_;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_PATTERN_INDEX_H_

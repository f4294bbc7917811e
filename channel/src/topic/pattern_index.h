// A PatternIndex finds the values whose patterns match a topic. It is a trie of levels, so the cost
// of a lookup does not grow with the number of patterns that do not match. The wildcards are those of
// TopicMatches() in durable/topic_name.cc.
//
// Owner only. Patterns and topics must be valid.

#ifndef QUERN_CHANNEL_SRC_TOPIC_PATTERN_INDEX_H_
#define QUERN_CHANNEL_SRC_TOPIC_PATTERN_INDEX_H_

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace quern::topic {

template <typename Value>
class PatternIndex {
 public:
  void Add(std::string_view pattern, Value value) {
    if (pattern.empty()) return values_.push_back(std::move(value));
    auto& child = children_[std::string(TakeLevel(&pattern))];
    if (child == nullptr) child = std::make_unique<PatternIndex>();
    child->Add(pattern, std::move(value));
  }

  // Removes a value that was added with this pattern.
  void Remove(std::string_view pattern, const Value& value) {
    if (pattern.empty()) {
      *std::ranges::find(values_, value) = values_.back();
      return values_.pop_back();
    }
    const auto found = children_.find(TakeLevel(&pattern));
    PatternIndex& child = *found->second;
    child.Remove(pattern, value);
    if (child.values_.empty() && child.children_.empty()) children_.erase(found);
  }

  // Calls `visit` with each matching value. It must not change the index.
  template <typename Visit>
  void ForEachMatch(std::string_view topic, const Visit& visit) const {
    if (topic.empty()) {
      for (const Value& value : values_) visit(value);
      return;
    }
    const std::string_view level = TakeLevel(&topic);
    if (const PatternIndex* rest = Child(">")) rest->ForEachMatch({}, visit);
    if (const PatternIndex* any = Child("*")) any->ForEachMatch(topic, visit);
    if (const PatternIndex* same = Child(level)) same->ForEachMatch(topic, visit);
  }

 private:
  static std::string_view TakeLevel(std::string_view* rest) {
    const std::string_view level = rest->substr(0, rest->find('.'));
    rest->remove_prefix(std::min(rest->size(), level.size() + 1));
    return level;
  }

  const PatternIndex* Child(std::string_view level) const {
    const auto found = children_.find(level);
    return found == children_.end() ? nullptr : found->second.get();
  }

  std::map<std::string, std::unique_ptr<PatternIndex>, std::less<>> children_;
  std::vector<Value> values_;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_PATTERN_INDEX_H_

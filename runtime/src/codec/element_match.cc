#include "codec/element_match.h"

#include <set>
#include <utility>

namespace quern::internal {
namespace {

class ElementMatch {
 public:
  ElementMatch(const std::vector<ElementPrint>& before, const std::vector<ElementPrint>& now)
      : before_(before), now_(now), origins_(now.size()), found_(before.size()) {}

  // Equal elements keep their positions if the size is the same, and else their order.
  void JoinUnchanged() {
    std::multimap<uint64_t, size_t> others;
    for (size_t i = 0; i < before_.size(); ++i) {
      if (before_.size() == now_.size() && before_[i].whole == now_[i].whole) {
        Join(i, i);
      } else {
        others.emplace(before_[i].whole, i);
      }
    }
    for (size_t i = 0; i < now_.size(); ++i) {
      const auto equal = others.lower_bound(now_[i].whole);
      if (origins_[i].has_value() || equal == others.end() || equal->first != now_[i].whole) {
        continue;
      }
      Join(equal->second, i);
      others.erase(equal);
    }
  }

  void JoinByFirstField() {
    const std::map<Value, std::optional<size_t>> old_keys = Keys(before_);
    for (const auto& [key, index] : Keys(now_)) {
      const auto old = old_keys.find(key);
      if (old == old_keys.end()) continue;
      const std::optional<size_t> origin = old->second;
      if (!index.has_value() || !origin.has_value()) continue;
      if (!origins_[*index].has_value() && !found_[*origin]) Join(*origin, *index);
    }
  }

  // Returns true if an element with unknown fields is missing, and a new one may be it: that stands
  // in its place, or has a value that no other element had.
  bool IsAmbiguous() const {
    std::map<Value, int> old_values;
    for (const ElementPrint& element : before_) {
      for (const Value& value : element.fields) ++old_values[value];
    }
    std::set<size_t> new_places;  // a place is the number of joined elements in front of it
    std::set<Value> new_values;
    for (size_t i = 0, place = 0; i < now_.size(); ++i) {
      if (origins_[i].has_value()) {
        ++place;
      } else {
        new_places.insert(place);
        new_values.insert(now_[i].fields.begin(), now_[i].fields.end());
      }
    }
    for (size_t i = 0, place = 0; i < before_.size(); ++i) {
      if (found_[i]) ++place;
      if (found_[i] || !before_[i].has_unknown) continue;
      if (new_places.contains(place)) return true;
      for (const Value& value : before_[i].fields) {
        if (old_values[value] == 1 && new_values.contains(value)) return true;
      }
    }
    return false;
  }

  ElementOrigins origins() && { return std::move(origins_); }

 private:
  using Value = std::pair<const uint32_t, uint64_t>;

  // Returns the index of the element for each value of the first field; nothing if several have it.
  static std::map<Value, std::optional<size_t>> Keys(const std::vector<ElementPrint>& elements) {
    std::map<Value, std::optional<size_t>> keys;
    for (size_t i = 0; i < elements.size(); ++i) {
      if (elements[i].fields.empty()) continue;
      const auto [entry, is_new] = keys.emplace(*elements[i].fields.begin(), i);
      if (!is_new) entry->second.reset();
    }
    return keys;
  }

  void Join(size_t origin, size_t index) {
    origins_[index] = origin;
    found_[origin] = true;
  }

  const std::vector<ElementPrint>& before_;
  const std::vector<ElementPrint>& now_;
  ElementOrigins origins_;
  std::vector<bool> found_;
};

}  // namespace

std::optional<ElementOrigins> MatchElements(const std::vector<ElementPrint>& before,
                                            const std::vector<ElementPrint>& now, bool is_map) {
  ElementMatch match(before, now);
  match.JoinUnchanged();
  match.JoinByFirstField();
  if (!is_map && match.IsAmbiguous()) return std::nullopt;
  return std::move(match).origins();
}

}  // namespace quern::internal

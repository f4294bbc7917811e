// LogGroups limits the lines of a log, so that a flood stays readable. Equal lines form a group, which is
// written at most once per interval. The lines in between are counted.
//
//   LogGroups<Reason> groups({.groups_max = 64, .every = 10s});
//   if (uint64_t times = groups.Count({path, text, reason}, now).value_or(0)) Log(path, text, times);
//
// Not thread-safe.

#ifndef QUERN_RUNTIME_SRC_CELL_LOG_GROUPS_H_
#define QUERN_RUNTIME_SRC_CELL_LOG_GROUPS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include "quern/runtime/clock.h"

namespace quern::internal {

// Returns the path under which an actor is counted. Unnamed siblings share one: "/pool/$7bQ" is in "/pool/$..".
std::string GroupOfPath(std::string path);

struct LogLimits {
  size_t groups_max;
  Duration every;
  int first_lines = 1;  // so many lines of a new group are written without a pause
};

template <typename Kind>
class LogGroups {
 public:
  // The subject of a line, its text, and its kind.
  using Key = std::tuple<std::string, std::string, Kind>;
  using KeyView = std::tuple<std::string_view, std::string_view, Kind>;

  explicit LogGroups(const LogLimits& limits) : limits_(limits) {}

  // Counts a line. Returns how many lines it stands for, or 0 if it must not be written. Returns nothing, and
  // does not count it, if there is no room for its group.
  std::optional<uint64_t> Count(const KeyView& key, Time now) {
    auto it = groups_.find(key);
    if (it == groups_.end()) {
      if (groups_.size() >= limits_.groups_max) return std::nullopt;
      it = groups_.emplace(key, Group{.lines_at_once = limits_.first_lines}).first;
      silent_from_ = std::min(silent_from_, TimeAfter(now, limits_.every));
    }
    Group& group = it->second;
    if (group.lines_at_once > 0) {
      --group.lines_at_once;
    } else if (now - group.logged < limits_.every) {
      ++group.unlogged;
      return 0;
    }
    group.logged = now;
    return std::exchange(group.unlogged, 0) + 1;
  }

  // Removes the groups whose last line is older than the interval. Calls `counted(key, times)` for those
  // with lines that were only counted. Returns true if it has removed any. Costs one comparison until there
  // may be such a group.
  template <typename F>
  bool RemoveSilent(Time now, const F& counted) {
    if (now < silent_from_) return false;
    silent_from_ = kNever;
    const size_t removed = std::erase_if(groups_, [&](const auto& entry) {
      const auto& [key, group] = entry;
      if (now - group.logged < limits_.every) {
        silent_from_ = std::min(silent_from_, TimeAfter(group.logged, limits_.every));
        return false;
      }
      if (group.unlogged != 0) counted(key, group.unlogged);
      return true;
    });
    return removed != 0;
  }

  // Calls `counted(key, times)` for each group with lines that were only counted, and resets that count.
  template <typename F>
  void TakeCounted(const F& counted) {
    for (auto& [key, group] : groups_) {
      if (group.unlogged != 0) counted(key, std::exchange(group.unlogged, 0));
    }
  }

 private:
  struct Group {
    Time logged{};
    uint64_t unlogged = 0;
    int lines_at_once = 0;
  };

  const LogLimits limits_;
  std::map<Key, Group, std::less<>> groups_;
  Time silent_from_ = kNever;  // no group is silent before
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CELL_LOG_GROUPS_H_

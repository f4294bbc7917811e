// An import with `replace` overwrites whole pages of schedules, and each page has those of many grains.
// ReplacedSchedules knows the schedules of the input, and refuses a target that would lose or double one.
//
// Thread-compatible.

#ifndef QUERN_RUNTIME_SRC_STATE_REPLACED_SCHEDULES_H_
#define QUERN_RUNTIME_SRC_STATE_REPLACED_SCHEDULES_H_

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <tuple>

#include "quern/runtime/state_catalog.h"

namespace quern::internal {

// A record of this kind has the schedules of many grains, so an existing one is no newer version of it.
inline constexpr std::string_view kSchedulePageKind = "quern.schedules.page";

// The key of a page is "SHARD.NUMBER".
inline std::string ShardOfPage(const GrainId& page) {
  return page.key.substr(0, page.key.rfind('.'));
}

class ReplacedSchedules {
 public:
  // Notes a record of the input. It ignores all but pages.
  void Add(const StoredState& record);
  bool empty() const { return pages_.empty(); }

  // Judges a record of the target. A page that cannot be read has no schedule to lose.
  //   FAILED_PRECONDITION  It is overwritten and has a schedule that the input lacks, or it stays and has one of the input.
  Status Check(const GrainId& id, const StateSnapshot& stored) const;

 private:
  using Id = std::tuple<std::string, std::string, std::string>;  // a kind, a key and a name

  static std::set<Id> IdsIn(const StateSnapshot& page);

  std::set<std::string> pages_;                    // their keys
  std::map<std::string, std::set<Id>> schedules_;  // by shard
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_STATE_REPLACED_SCHEDULES_H_

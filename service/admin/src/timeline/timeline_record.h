// The rules by which the stored timeline changes (docs/internals/wire.md). Several nodes may report the
// same news, in any order and more than once. Pure functions.
//
// Lost nodes are listed here and not in the view, which is copied with each change of the members.

#ifndef QUERN_ADMIN_SRC_TIMELINE_TIMELINE_RECORD_H_
#define QUERN_ADMIN_SRC_TIMELINE_TIMELINE_RECORD_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/admin/v1/timeline.pb.h"

namespace quern::admin {

// The bounds of the record. The oldest entries give way, and events before lost nodes.
inline constexpr int kStoredEventsMax = 256;  // about members, and so many others
inline constexpr int kLostNodesMax = 100;
inline constexpr size_t kStoredTimelineBytesMax = 64 << 10;

inline constexpr std::string_view kDatacenterLost = "datacenter_lost";
inline constexpr std::string_view kDatacenterBack = "datacenter_back";

// Returns the name of a node in the API: NODE, or DATACENTER/NODE.
std::string FullName(std::string_view datacenter, std::string_view node);

// The members of one datacenter that have finished their join, as a node sees them.
struct Roster {
  struct Member {
    std::string node;
    std::string address;
    std::string process;
    uint64_t sort = 0;  // as in v1::LostNode; 0 if it is leaving
  };

  std::string datacenter{};
  std::vector<Member> members{};
};

struct News {
  v1::StoredEvent event{};
  bool of_members = false;  // or of datacenters
  // These are for an eviction. `sort_size` counts only the members that were left.
  std::optional<v1::LostNode> lost{};
  int64_t found_at_us = 0;  // when the reporter found the member in its first view, or 0
};

// Adds an event, unless the record has it. `roster` is the latest one of the reporter.
void AddNews(const News& news, const Roster& roster, v1::StoredTimeline& record);

// Removes the lost nodes that have returned or were replaced.
void EndLosses(const Roster& roster, v1::StoredTimeline& record);

// Removes a lost node by its full name. Returns false if there is none.
bool DismissLoss(std::string_view name, v1::StoredTimeline& record);

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_TIMELINE_TIMELINE_RECORD_H_

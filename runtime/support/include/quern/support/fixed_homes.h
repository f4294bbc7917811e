// The schedules of a grain with a fixed home are held by the ordinary shards of that datacenter. Shards
// elsewhere reach those through relays (docs/internals/durable-work.md). The ScheduleHomes of a node also
// implements this interface.
//
// Thread-safe. Nothing blocks or suspends.

#ifndef QUERN_SUPPORT_FIXED_HOMES_H_
#define QUERN_SUPPORT_FIXED_HOMES_H_

#include <string>
#include <string_view>

#include "quern/runtime/grain_id.h"
#include "quern/runtime/status.h"

namespace quern::support {

// The key of a relay is a HomeShardKey(), and names the datacenter in which it runs.
inline constexpr std::string_view kShardRelayKind = "quern.schedules.relay";

class FixedHomes {
 public:
  virtual ~FixedHomes() = default;

  // Returns the other datacenter that holds the schedules of the receiver, or "" if there is none.
  //   UNAVAILABLE          That datacenter does not run.
  //   FAILED_PRECONDITION  It runs, and hosts no schedules.
  virtual StatusOr<std::string> OtherHomeOf(const GrainId& receiver) const = 0;

  // Returns true if there is such a datacenter, and it hosts the kind of the receiver. Without a host, a kind
  // with GrainScope::kDatacenter looks like one with fixed homes.
  virtual bool IsHostedInOtherHome(const GrainId& receiver) const = 0;
};

}  // namespace quern::support

#endif  // QUERN_SUPPORT_FIXED_HOMES_H_

// Notes when each member has last asked a keeper for a lease. If most of them are silent, their eviction
// waits for their peer leases, and most grains of the datacenter cannot be reached until then.
// Executor only.

#ifndef QUERN_DATACENTER_SRC_HOME_ATTENDANCE_H_
#define QUERN_DATACENTER_SRC_HOME_ATTENDANCE_H_

#include <map>

#include "home/home_context.h"

namespace quern::datacenter {

class Attendance {
 public:
  explicit Attendance(const HomeContext& context) : context_(context) {}

  // Follows a new view, which is already in the context.
  void OnView();
  void OnRequest(const remoting::ProcessId& member);

  // Returns true if more than half of the members have been silent for most of a lease. Members that
  // joined after the silence began do not count, because they cannot shorten the wait for the eviction.
  bool MostAreSilent() const;

 private:
  struct Member {
    Time known_since;
    Time heard;
  };

  const HomeContext& context_;
  std::map<remoting::ProcessId, Member> members_;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_HOME_ATTENDANCE_H_

#include "home/attendance.h"

#include <algorithm>
#include <utility>

namespace quern::datacenter {

// Members without a datacenter never ask, and neither do those that are still joining.
void Attendance::OnView() {
  const Time now = context_.clock.Now();
  const auto before = std::exchange(members_, {});
  for (const cluster::MemberInfo& member : context_.view.members) {
    if (!member.knows_homes || !(member.active || member.drained || member.departs)) continue;
    const auto known = before.find(member.address.process_id);
    members_[member.address.process_id] = known != before.end() ? known->second : Member{now, now};
  }
}

void Attendance::OnRequest(const remoting::ProcessId& member) {
  const auto known = members_.find(member);
  if (known != members_.end()) known->second.heard = context_.clock.Now();
}

// The last renewal before this limit outlasts an eviction that does not wait, so that one stops no grain.
bool Attendance::MostAreSilent() const {
  const Time now = context_.clock.Now();
  const Duration limit = context_.lease.length - context_.lease.length / 4;
  Time silence_began = now;
  for (const auto& [process, member] : members_) {
    silence_began = std::min(silence_began, member.heard);
  }
  int silent = 0;
  int others = 0;
  for (const auto& [process, member] : members_) {
    if (now - member.heard > limit) {
      ++silent;
    } else if (member.known_since <= silence_began) {
      ++others;
    }
  }
  return silent > others;
}

}  // namespace quern::datacenter

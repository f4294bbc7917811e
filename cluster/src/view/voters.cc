#include "view/voters.h"

#include <algorithm>

#include "quern/cluster/limits.h"
#include "quern/runtime/internal/loss_id.h"

namespace quern::cluster::internal {

std::string GoneIdOf(const remoting::ProcessId& process) {
  uint64_t digest = 0xcbf29ce484222325;  // FNV-1a
  for (const uint8_t byte : process) digest = (digest ^ byte) * 0x100000001b3;
  return quern::internal::LossIdOf(digest);
}

bool MayFormMajority(std::span<const Voter> voters, uint64_t from_version, size_t departed) {
  for (size_t size = 1; size <= voters.size(); ++size) {
    // This prefix stands for the views before the one in which the next member joined.
    const uint64_t end = size < voters.size() ? voters[size].incarnation : UINT64_MAX;
    if (end <= from_version) continue;
    const auto count = std::ranges::count_if(voters.first(size), [end](const Voter& voter) {
      return voter.may_acknowledge && voter.view_version < end;
    });
    if (IsMajority(static_cast<size_t>(count) + departed, size + departed)) return true;
  }
  return false;
}

uint64_t DigestOfMembers(const View& view) {
  uint64_t digest = 0xcbf29ce484222325;  // FNV-1a
  for (const Member& member : view.members) {
    for (const uint8_t byte : member.process_id) digest = (digest ^ byte) * 0x100000001b3;
  }
  return digest;
}

// Clocks may differ by 1 % each way.
Duration PeerLeaseLengthOf(const Member& member) {
  return member.outage_max + member.outage_max / 40 + member.lease_length;
}

Duration JoinExtension(Duration timeout, Duration lease) {
  return timeout < lease ? Duration::zero() : kOutageMaxDefault + 2 * lease;
}

}  // namespace quern::cluster::internal

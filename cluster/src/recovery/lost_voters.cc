#include "recovery/lost_voters.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "quern/cluster/process_id.h"
#include "view/voters.h"

namespace quern::cluster::internal {

void FillVoters(const FormerStore& former, v1::LostStore& store) {
  store.set_view_version(former.view->version);
  store.add_ended(ToBytes(former.process));
  for (const Member& member : former.view->members) {
    v1::LostStore::Voter& voter = *store.add_voters();
    voter.set_process_id(ToBytes(member.process_id));
    voter.set_incarnation(member.incarnation);
    voter.set_has_peer_lease(member.outage_max > Duration::zero());  // perhaps by a lost view
    // The member may have been seen to exit. Unlike `voters`, `ended` is merged from all reports.
    if (!voter.has_peer_lease() && member.process_id != former.process) {
      store.add_ended(voter.process_id());
    }
    const auto known = former.view_versions.find(member.process_id);
    if (known != former.view_versions.end()) voter.set_view_version(known->second);
  }
}

void MergeVoters(const v1::LostStore& from, v1::LostStore& to) {
  const bool is_newer = from.view_version() > to.view_version();
  if (!is_newer && !MayHavePeerLeases(to)) return;
  std::map<std::string, uint64_t> versions;
  for (const v1::LostStore* store : {&from, static_cast<const v1::LostStore*>(&to)}) {
    for (const v1::LostStore::Voter& voter : store->voters()) {
      uint64_t& version = versions[voter.process_id()];
      version = std::max(version, voter.view_version());
    }
  }
  if (is_newer) {
    to.set_view_version(from.view_version());
    *to.mutable_voters() = from.voters();
  }
  for (v1::LostStore::Voter& voter : *to.mutable_voters()) {
    voter.set_view_version(versions[voter.process_id()]);
  }
  std::set<std::string> ended(to.ended().begin(), to.ended().end());
  for (const std::string& process : from.ended()) {
    if (ended.insert(process).second) to.add_ended(process);
  }
}

// Members that have left the newest view need not be counted, because the recovery waits for a whole
// lease after this has become false.
bool MayHavePeerLeases(const v1::LostStore& store) {
  const std::set<std::string> ended(store.ended().begin(), store.ended().end());
  std::vector<Voter> voters;
  voters.reserve(static_cast<size_t>(store.voters_size()));
  for (const v1::LostStore::Voter& voter : store.voters()) {
    const bool votes = voter.has_peer_lease() && !ended.contains(voter.process_id());
    voters.push_back({voter.incarnation(), votes, voter.view_version()});
  }
  return MayFormMajority(voters, 0, 0);
}

}  // namespace quern::cluster::internal

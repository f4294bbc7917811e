#include "membership/partition_resolver.h"

#include <algorithm>
#include <bit>
#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "membership/revocation.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "view/vertex_cover.h"

namespace quern::cluster::internal {
namespace {

// A member that has renewed its lease in this round.
struct LiveMember {
  const Member* member = nullptr;
  std::set<remoting::ProcessId> misses{};
  size_t missed_by = 0;
};

std::vector<LiveMember> LiveMembers(const View& view, const std::vector<Record>& leases,
                                    uint64_t live_above) {
  std::map<remoting::ProcessId, LiveMember> live;
  for (const Record& record : leases) {
    v1::Lease lease;
    if (record.revision <= live_above || !lease.ParseFromString(record.value)) continue;
    const Member* const member = view.Find(ProcessIdFromBytes(lease.process_id()));
    if (member == nullptr || member->lease_id != lease.lease_id()) continue;
    if (lease.state() != v1::Lease::STATE_LIVE || member->departs()) continue;
    LiveMember& entry = live[member->process_id] = {member};
    for (const std::string& missed : lease.unreachable()) {
      entry.misses.insert(ProcessIdFromBytes(missed));
    }
  }
  for (auto& [process, entry] : live) {
    for (const remoting::ProcessId& missed : entry.misses) {
      if (const auto found = live.find(missed); found != live.end()) ++found->second.missed_by;
    }
  }
  std::vector<LiveMember> members;
  for (auto& [process, entry] : live) members.push_back(std::move(entry));
  // Between equal choices a member goes that cannot be dialled, then one that misses more, then the younger.
  std::ranges::sort(members, std::greater{}, [](const LiveMember& entry) {
    return std::tuple(entry.missed_by, entry.misses.size(), entry.member->incarnation);
  });
  return members;
}

// A link that fails in one direction is broken.
Graph BrokenLinks(const std::vector<LiveMember>& members) {
  std::map<remoting::ProcessId, size_t> vertices;
  for (size_t i = 0; i < members.size(); ++i) vertices[members[i].member->process_id] = i;
  Graph graph(members.size());
  for (size_t i = 0; i < members.size(); ++i) {
    for (const remoting::ProcessId& missed : members[i].misses) {
      const auto other = vertices.find(missed);
      if (other == vertices.end() || other->second == i) continue;
      graph[i].insert(other->second);
      graph[other->second].insert(i);
    }
  }
  return graph;
}

}  // namespace

// Older members are due first, so that usually only a few list the leases.
bool PartitionResolver::IsDue() const {
  const Member* const self = context_.FindMember(context_.self());
  if (self == nullptr || context_.phase != Phase::kMember) return false;
  const auto rank = static_cast<size_t>(self - context_.view->members.data());
  const LeaseTimes& times = context_.options.lease;
  return reach_.MissesALiveMember(times.length / 2 +
                                  times.renew_every / 2 * static_cast<int>(std::bit_width(rank)));
}

void PartitionResolver::OnOwnRenewal(uint64_t revision) {
  if (round_ && round_->listing) return;
  if (!IsDue()) return round_.reset();
  const Time now = context_.clock.Now();
  if (!round_) {
    // Each member must have the time for two renewals, also one with a longer lease.
    Duration longest = context_.options.lease.length;
    for (const Member& member : context_.view->members) {
      longest = std::max(longest, context_.LeaseLengthOf(member));
    }
    round_ = Round{TimeAfter(now, longest / 4), revision};
  }
  if (now < round_->ends) return;
  round_->listing = true;
  context_.records.List(Table::kLease, context_.keys.Prefix("lease"),
                        context_.options.lease.length / 4,
                        context_.Posted([this](const StatusOr<std::vector<Record>>& listed) {
                          const uint64_t live_above = std::exchange(round_, {})->own_revision;
                          if (listed.ok() && IsDue()) Resolve(*listed, live_above);
                        }));
}

void PartitionResolver::Resolve(const std::vector<Record>& leases, uint64_t live_above) {
  const ViewPtr view = context_.view;
  const std::vector<LiveMember> members = LiveMembers(*view, leases, live_above);
  const Graph broken = BrokenLinks(members);
  for (const size_t chosen : MinimumVertexCover(broken)) {
    const size_t others = broken[chosen].size() - 1;
    // Probes cannot tell pauses from a broken link, but a member that stands still has drained itself.
    const char* const cause =
        members[chosen].member->drained
            ? "it is drained, and pauses of its process or a broken link separate it from "
            : "a network partition separates it from ";
    const std::string why = cause + members[*broken[chosen].begin()].member->node_id +
                            (others == 0 ? "" : " and " + std::to_string(others) + " more");
    // The next round repeats a revocation that fails.
    RevokeLease(context_, *members[chosen].member, why, [](const Status&) {});
  }
}

}  // namespace quern::cluster::internal

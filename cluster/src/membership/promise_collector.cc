#include "membership/promise_collector.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "fault_injection.h"
#include "quern/cluster/protocol_message.h"
#include "quern/support/backoff.h"
#include "view/view_record.h"
#include "view/voters.h"

namespace quern::cluster::internal {
namespace {

// Returns how many members may have left between the two views. Views that were skipped may have had
// members that neither has; each of those needed a version to enter, and one more removed the last.
size_t DepartedBetween(const View& before, const View& after) {
  const auto newcomers = static_cast<uint64_t>(std::ranges::count_if(
      after.members, [&](const Member& member) { return member.incarnation > before.version; }));
  const uint64_t versions = after.version - before.version;
  const uint64_t unseen = versions > newcomers + 1 ? versions - newcomers - 1 : 0;
  const uint64_t stayed =
      std::min<uint64_t>(after.members.size() - newcomers, before.members.size());
  return std::min<uint64_t>(before.members.size() - stayed + unseen, kMembersMax);
}

}  // namespace

void PromiseCollector::OnView(const ViewPtr& view) {
  const ViewPtr before = std::exchange(view_, view);
  const Time now = context_.clock.Now();
  const size_t departed = before == nullptr ? kMembersMax : DepartedBetween(*before, *view);
  if (departed > 0) departures_.push_back({now, departed, view->version});
  // So many departures rule out an eviction by themselves, for as long as an older one would count.
  if (departures_.size() > kMembersMax) departures_.pop_front();
  std::erase_if(collections_, [&](const auto& entry) {
    const Member* const victim = view->Find(entry.first);
    return victim == nullptr || victim->lease_id != entry.second.lease_id;
  });
}

size_t PromiseCollector::DepartedWithin(Duration time, uint64_t after_version) const {
  if (Injected(ProtocolFault::kForgetDepartedVoters)) return 0;
  size_t count = 0;
  for (const Departure& departure : departures_) {
    const bool is_recent = context_.clock.Now() < departure.seen + time;
    if (is_recent && departure.version > after_version) count += departure.members;
  }
  return count;
}

void PromiseCollector::Ask(const Member& victim) {
  Collection& collection =
      collections_.try_emplace(victim.process_id, Collection{victim.lease_id}).first->second;
  const Time now = context_.clock.Now();
  if (now < collection.ask_at) return;
  const LeaseTimes& times = context_.options.lease;
  const support::Backoff backoff(times.renew_every / 8, times.length / 4);
  collection.ask_at = TimeAfter(now, backoff.At(collection.rounds++));
  v1::PromiseRequest request;
  request.set_view_version(context_.view->version);
  request.set_process_id(ToBytes(victim.process_id));
  request.set_lease_id(victim.lease_id);
  const remoting::SystemBody body = Pack(request);
  for (const Member& member : context_.view->members) {
    if (!member.has_peer_lease || collection.binding_from.contains(member.process_id)) continue;
    if (member.process_id != context_.self()) {
      context_.port->SendToMember(member.peer(), body);
    } else if (const std::optional<Duration> wait = own_voter_.Promise(request)) {
      collection.binding_from[member.process_id] = TimeAfter(now, *wait);
    }
  }
}

void PromiseCollector::OnReply(const remoting::NodeIdentity& from, const v1::PromiseReply& reply) {
  const auto found = collections_.find(ProcessIdFromBytes(reply.process_id()));
  if (found == collections_.end() || found->second.lease_id != reply.lease_id()) return;
  if (context_.view->Find(from.process_id) == nullptr) return;
  const Time binding = TimeAfter(context_.clock.Now(), LeaseLengthFrom(reply.wait_us()));
  found->second.binding_from.try_emplace(from.process_id, binding);
}

bool PromiseCollector::Suffice(const Member& victim, uint64_t known_version) const {
  const auto found = collections_.find(victim.process_id);
  if (found == collections_.end()) return false;
  const auto is_bound = [&promised = found->second.binding_from, this](const Member& member) {
    const auto promise = promised.find(member.process_id);
    if (promise == promised.end()) return false;
    return promise->second <= context_.clock.Now() || Injected(ProtocolFault::kEvictWithoutWaiting);
  };
  if (is_bound(victim)) return true;
  std::vector<Voter> voters;
  voters.reserve(context_.view->members.size());
  for (const Member& member : context_.view->members) {
    const bool votes = member.has_peer_lease && member.state != MemberState::kJoining;
    voters.push_back({member.incarnation, votes && !is_bound(member)});
  }
  const uint64_t from_version = Injected(ProtocolFault::kPromisesOfNewestView)
                                    ? context_.view->version
                                    : std::max(known_version, victim.incarnation);
  return !MayFormMajority(voters, from_version,
                          DepartedWithin(context_.LeaseLengthOf(victim), from_version));
}

}  // namespace quern::cluster::internal

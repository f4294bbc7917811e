#include "quern/testing/sim_members.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "quern/runtime/check.h"
#include "quern/support/backoff.h"

namespace quern::testing {

using std::chrono::milliseconds;
using std::chrono::minutes;

SimMember& SimMembers::Start(SimMemberOptions options) {
  SimMember& member = *members_.emplace_back(std::make_unique<SimMember>());
  member.index = members_.size() - 1;
  const std::string number = std::to_string(member.index);
  member.id = options.id.empty() ? gossip::MemberId::Generate(*random_) : options.id;
  member.address = options.address.empty() ? std::string("h").append(number) : options.address;
  if (options.membership.name.empty()) options.membership.name.append("m").append(number);
  options.membership.timing = timing_;

  member.executor = time_.NewExecutor();
  member.random = SeededRandom(random_->Next());
  member.stamps = std::make_unique<gossip::HybridClock>(time_);
  member.carrier = std::make_unique<SimCarrier>(
      fabric_, gossip::Peer{member.address, member.id.bytes}, *member.executor, options.advertised);
  const gossip::Membership::Parts parts{*member.carrier, *member.executor, time_,
                                        *member.stamps,  *member.random,   *options.logger};
  auto membership = gossip::Membership::Start(std::move(options.membership), parts);
  QUERN_CHECK(membership.ok());
  member.membership = *std::move(membership);
  member->AddObserver(&member);
  member.broadcaster = gossip::Broadcaster::Start(
      *member.membership, parts, [&member](const gossip::Member& origin, std::string_view payload) {
        if (member.on_broadcast) member.on_broadcast(origin, payload);
      });
  running_.push_back(&member);
  if (on_start_) on_start_(member);
  return member;
}

Status SimMembers::Join(SimMember& member, const std::string& address, bool reconnect) {
  std::optional<Status> result;
  member->Join(address, reconnect, [&result](Status status) { result = std::move(status); });
  QUERN_CHECK(time_.RunUntil([&result] { return result.has_value(); }, minutes(1)));
  member->Settle();
  return *result;
}

void SimMembers::KeepJoining(SimMember& member, const std::string& address, Duration pause) {
  member.executor->PostAfter(pause, [this, &member, address, pause] {
    member->Join(
        address, /*reconnect=*/false, [this, &member, address, pause](const Status& result) {
          if (result.ok() || absl::IsAlreadyExists(result)) return;
          KeepJoining(
              member, address,
              support::Backoff(std::max<Duration>(pause, milliseconds(125)), milliseconds(30'000))
                  .At(1));
        });
  });
}

bool SimMembers::Grow(size_t count) {
  for (size_t i = 0; i < count; ++i) {
    SimMember& member = Start();
    KeepJoining(member, running_.front()->address);
    time_.RunFor(milliseconds(1));
  }
  return AwaitConvergence(minutes(1)).has_value();
}

void SimMembers::KillProcess(SimMember& member) {
  member.broadcaster.reset();
  member.membership.reset();
  member.carrier.reset();
  member.executor.reset();
  std::erase(running_, &member);
}

void SimMembers::KillHost(SimMember& member) {
  fabric_.Host(member.address).down = true;
  KillProcess(member);
}

bool SimMembers::Converged() const {
  if (running_.empty()) return true;
  const SimMember& first = *running_.front();
  return std::ranges::all_of(running_, [&](const SimMember* member) {
    const gossip::Member* seen = first->Find(member->id);
    return seen != nullptr && seen->live() && (*member)->live_count() == running_.size() &&
           (*member)->view_hash() == first->view_hash();
  });
}

std::optional<Duration> SimMembers::Await(const std::function<bool()>& done, Duration limit) {
  const Time start = time_.Now();
  while (!done()) {
    if (time_.Now() - start >= limit) return std::nullopt;
    time_.RunFor(milliseconds(10));
  }
  const Duration taken = time_.Now() - start;
  time_.RunFor({});  // observers
  return taken;
}

void SimMembers::SetTiming(const gossip::Timing& timing) {
  timing_ = timing;
  for (SimMember* member : running_) QUERN_CHECK((*member)->SetTiming(timing).ok());
}

}  // namespace quern::testing

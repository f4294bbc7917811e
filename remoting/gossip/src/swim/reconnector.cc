#include "swim/reconnector.h"

#include <algorithm>
#include <tuple>
#include <vector>

#include "quern/support/backoff.h"

namespace quern::gossip {
namespace {

// In a larger cluster, about this many members dial a failed one in each round.
constexpr size_t kChasers = 8;

void ScheduleReconnect(const SwimContext& context, MemberEntry& entry) {
  const support::Backoff backoff(context.timing.reconnect_min, context.timing.reconnect_max);
  const Duration pause = support::Jittered(backoff.At(entry.reconnects++), context.random);
  entry.reconnect_due = TimeAfter(context.clock.Now(), pause);
}

}  // namespace

void Reconnector::OnTombstone(MemberEntry& entry) {
  entry.reconnects = 0;
  entry.reconnect_due = kNever;
  if (entry.member.state == MemberState::kFailed && entry.shun == MemberEntry::Shun::kNo) {
    ScheduleReconnect(context_, entry);
  }
  WakeAt(std::min(entry.reconnect_due, view_.ExpiryOf(entry)));
}

void Reconnector::Retime() {
  const Time latest = TimeAfter(context_.clock.Now(), context_.timing.reconnect_max);
  for (MemberEntry* entry : view_.table().tombstones()) {
    if (entry->reconnect_due != kNever)
      entry->reconnect_due = std::min(entry->reconnect_due, latest);
  }
  WakeAt(context_.clock.Now());
}

void Reconnector::WakeAt(Time due) {
  if (due >= due_) return;
  due_ = due;
  alarm_.Set(std::max(due - context_.clock.Now(), Duration::zero()));
}

void Reconnector::Sweep() {
  due_ = kNever;
  if (!view_.active()) return;
  const Time now = context_.clock.Now();
  const auto all = view_.table().tombstones();
  std::vector<MemberEntry*> overdue;
  Time next = kNever;
  for (MemberEntry* entry : std::vector(all.begin(), all.end())) {
    if (view_.ExpiryOf(*entry) <= now) {
      view_.Remove(*entry);
      continue;
    }
    if (entry->reconnect_due <= now) overdue.push_back(entry);
    next = std::min({next, entry->reconnect_due, view_.ExpiryOf(*entry)});
  }
  // One dial per sweep bounds the traffic after many failures.
  std::ranges::stable_sort(overdue, {}, &MemberEntry::reconnect_due);
  for (MemberEntry* entry : overdue) {
    if (Chase(*entry)) break;
  }
  WakeAt(std::max(next, TimeAfter(now, context_.timing.probe_interval)));
}

bool Reconnector::Chase(MemberEntry& entry) {
  ScheduleReconnect(context_, entry);
  const MemberTable& table = view_.table();
  if (context_.random.Below(table.live_count()) >= kChasers) return false;

  // A later process at this address has taken over, and is chased in its own right if it fails.
  // Runs only break ties, because a process may have started with a clock that was far ahead.
  const auto succeeds = [&entry](const MemberEntry* other) {
    if (other->member.address != entry.member.address) return false;
    return other->member.live() ||
           std::tie(other->ended, other->run) > std::tie(entry.ended, entry.run);
  };
  if (entry.member.address == view_.self().member.address ||
      std::ranges::any_of(table.peers(), succeeds) ||
      std::ranges::any_of(table.tombstones(), succeeds)) {
    entry.reconnect_due = kNever;
    return false;
  }
  admission_.Join(entry.member.address, /*reconnect=*/false, [](const Status& /*result*/) {});
  return true;
}

}  // namespace quern::gossip

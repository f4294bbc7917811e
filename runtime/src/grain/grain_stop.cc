#include "grain/grain_stop.h"

#include <algorithm>
#include <string>
#include <utility>

#include <absl/strings/str_cat.h>

#include "grain/mass_end.h"
#include "metrics/store_counts.h"
#include "quern/runtime/limits.h"
#include "quern/runtime/logger.h"

namespace quern::internal {
namespace {

constexpr int kRoundsInOneKind = 4;
// With a store that is gone, each turn waits for a timeout and saves nothing. After so many timeouts
// without a success, all grains end at once.
constexpr int kSilentTimeoutsMax = 4;
constexpr Duration kLookAtEndsEvery = std::chrono::milliseconds(50);

Status SystemStops() {
  return WithReason(absl::CancelledError("the system is stopping"), Reason::kCancelled);
}

}  // namespace

std::vector<GrainStop::Group> GrainStop::GroupByKind() const {
  std::vector<Group> groups;
  for (CellPtr<Activation>& activation : living_()) {
    const GrainKind* kind = &activation->kind();
    auto group = std::ranges::find(groups, kind, &Group::kind);
    if (group == groups.end()) group = groups.insert(group, Group{.kind = kind, .members = {}});
    group->members.push_back(std::move(activation));
  }
  std::ranges::sort(groups, std::greater<>(),
                    [](const Group& group) { return group.kind->number; });
  return groups;
}

GrainStop::Group GrainStop::TakeNext(std::vector<Group>& groups) {
  const auto is_called = [&](const Group& group) {
    return std::ranges::any_of(groups, [&](const Group& other) {
      return other.kind != group.kind && group.kind->callers.Contains(other.kind->number);
    });
  };
  auto next = std::ranges::find_if_not(groups, is_called);
  if (next == groups.end()) next = groups.begin();  // the remaining kinds call each other
  Group taken = std::move(*next);
  groups.erase(next);
  return taken;
}

Time GrainStop::PatienceUntil(Time deadline, size_t groups_left) const {
  if (groups_left == 0) return deadline;
  const Time now = services_.clock().Now();
  const Duration share = (deadline - now) / static_cast<int64_t>(groups_left + 1);
  return TimeAfter(now, std::clamp(share, Duration::zero(), kAskTimeoutDefault));
}

void GrainStop::Pace(const Group& group, Time deadline) {
  if (group.members.size() <= kStoreWindowFirst) return;
  const Clock& clock = services_.clock();
  const StoreCounts& store = services_.store_counts();
  const MassEnd ends(group.members, SystemStops(), Deactivation::Cause::kSystemStop, nullptr);
  uint64_t succeeded = store.succeeded();
  Time succeeded_at = clock.Now();
  for (Time now = succeeded_at; now < deadline && ends.left() != 0; now = clock.Now()) {
    if (std::exchange(succeeded, store.succeeded()) != store.succeeded()) succeeded_at = now;
    if ((now - succeeded_at) / kSilentTimeoutsMax > group.kind->options.state_timeout) return;
    (void)live_.Await(std::min(deadline, TimeAfter(now, kLookAtEndsEvery)),
                      [&] { return ends.left() == 0; });
  }
}

void GrainStop::Leave(const Group& group, Time until) {
  for (const auto& activation : group.members) {
    activation->RequestEnd(SystemStops(), Deactivation::Cause::kSystemStop);
  }
  size_t gone = 0;
  (void)live_.Await(until, [&] {
    while (gone < group.members.size() && group.members[gone]->closed()) ++gone;
    return gone == group.members.size();
  });
}

// A chain of calls without a cycle passes each kind once and sometimes a few grains of one kind.
// This limits the number of rounds.
void GrainStop::Run(Time deadline) {
  int rounds_max = kRoundsInOneKind;
  for (int round = 0; round < rounds_max && !in_circles_; ++round) {
    std::vector<Group> groups = GroupByKind();
    if (groups.empty()) return;
    // The first group is the kind hosted last.
    const int kinds = static_cast<int>(groups.front().kind->number) + 1;
    rounds_max = std::min(std::max(rounds_max, kinds + kRoundsInOneKind), kGrainStopRoundsMax);
    if (!std::exchange(began_, true)) {
      for (const Group& group : groups) {
        for (const auto& activation : group.members) activation->acceptance().NoteSystemStops();
      }
    }
    while (!groups.empty()) {
      const Group next = TakeNext(groups);
      Pace(next, deadline);
      Leave(next, PatienceUntil(deadline, groups.size()));
    }
    if (services_.clock().Now() >= deadline) return;
  }
  in_circles_ = !living_().empty();
}

Status GrainStop::EndAll(Time deadline) {
  for (const auto& activation : living_()) {
    activation->RequestEnd(SystemStops());
    activation->RequestStop();
  }
  const auto all_gone = [&] { return live_.count() == 0; };
  if (live_.Await(deadline, all_gone)) return absl::OkStatus();
  if (Status running = StillRunning(); !running.ok()) return running;
  (void)live_.Await(kNever, all_gone);  // the last activation is inside Gone()
  return absl::OkStatus();
}

// Returns OK if no grain is left.
Status GrainStop::StillRunning() const {
  constexpr size_t kNamed = 8;
  const std::vector<CellPtr<Activation>> living = living_();
  if (living.empty()) return absl::OkStatus();
  std::string names;
  for (size_t i = 0; i < std::min(living.size(), kNamed); ++i) {
    absl::StrAppend(&names, " ", living[i]->Path());
  }
  if (living.size() > kNamed) names += " ..";
  services_.logger().Log(LogLevel::kError, "grains are still running at the deadline of the stop",
                         {{"grains", names}});
  return absl::DeadlineExceededError(
      absl::StrCat("stop ", services_.options().name,
                   ": these grains are still running at the deadline:", names));
}

}  // namespace quern::internal

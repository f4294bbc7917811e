#include "local/timeline.h"

#include <algorithm>
#include <chrono>
#include <ranges>
#include <utility>

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include "quern/admin/limits.h"
#include "quern/cluster/events.h"
#include "quern/cluster/process_id.h"
#include "quern/runtime/internal/actor_given_up.h"
#include "quern/runtime/lifecycle_events.h"
#include "quern/runtime/system.h"
#include "quern/support/cause.h"
#include "text/text.h"

namespace quern::admin {
namespace {

constexpr Duration kGroupSpan = std::chrono::seconds(5);
constexpr size_t kEventTextBytesMax = 512;
constexpr size_t kProcessDigits = 16;

std::string WhyMoved(cluster::MoveCause cause) {
  switch (cause) {
    case cluster::MoveCause::kJoin:
      return "moved to a node that has joined";
    case cluster::MoveCause::kDrain:
      return "moved away from a drained node";
    case cluster::MoveCause::kLeave:
      return "moved away from a node that leaves";
    default:
      return "activated again after the loss of a node, or a change of datacenter";
  }
}

int64_t UnixMicroseconds(WallTime time) {
  return time.time_since_epoch() / std::chrono::microseconds(1);
}

std::string ProcessOf(const cluster::Member& member) {
  return cluster::ToHex(member.process_id).substr(0, kProcessDigits);
}

// Members of one sort can replace each other.
uint64_t SortOf(const cluster::Member& member) {
  const auto joined = [](const std::vector<std::string>& names) {
    return absl::StrJoin(std::set(names.begin(), names.end()), ",");
  };
  return StableHash(GrainId(joined(member.roles), joined(member.kinds)), 0);
}

Roster RosterOf(const std::string& datacenter, const cluster::View& view) {
  Roster roster{datacenter};
  for (const cluster::Member& member : view.members) {
    if (member.state == cluster::MemberState::kJoining) continue;
    const uint64_t sort = member.departs() ? 0 : SortOf(member);
    roster.members.push_back({member.node_id, member.address, ProcessOf(member), sort});
  }
  return roster;
}

void KeepEvent(Timeline::Event event, std::deque<Timeline::Event>& events) {
  if (events.size() == kEventsKeptMax) events.pop_front();
  events.push_back(std::move(event));
}

}  // namespace

Timeline::Timeline(System& system, const NodeFacts& facts)
    : system_(system),
      datacenter_(facts.datacenter),
      name_(FullName(facts.datacenter, facts.node)),
      stored_(system, facts.cluster) {
  On<MemberChanged>([this](const auto& e) { OnMember(e); });
  On<DatacentersChanged>([this](const auto& e) { OnDatacenters(e); });
  On<cluster::CoordinatorChanged>([this](const auto& e) {
    if (e.is_this_node) OnCoordinator();
  });
  On<cluster::GrainMoved>([this](const auto& e) {
    const std::string why = WhyMoved(e.cause);
    AddFrequent({"grains_moved", e.grain.kind, why, e.grain.kind + why});
  });
  SubscribeToFailures();
}

template <typename E, typename Callback>
void Timeline::On(Callback callback) {
  auto subscription = system_.events().Subscribe<E>(std::move(callback));
  if (subscription.ok()) subscriptions_.push_back(*std::move(subscription));
}

void Timeline::SubscribeToFailures() {
  On<cluster::GrainMoveFailed>([this](const auto& e) {
    AddFailure("move_failed", e.grain.ToString(), e.why, e.grain.kind);
  });
  On<GrainActivationFailed>([this](const auto& e) {
    AddFailure("activation_failed", e.id.ToString(), e.why, e.id.kind);
  });
  On<ActorFailed>(
      [this](const auto& e) { AddFailure("actor_failed", e.path, e.why, e.actor_class); });
  On<quern::internal::ActorGivenUp>([this](const auto& e) {
    AddFrequent({"actor_given_up", e.path, e.because, e.actor_class, "it could not restart"});
  });
  On<WorkerHeld>([this](const auto& e) {
    AddFrequent(
        {"worker_held", e.path,
         absl::StrCat("holds worker ", e.worker, " in ", e.message.empty() ? "a hook" : e.message),
         e.path});
  });
}

// Each member stores its own changes. Only an eviction needs another node.
void Timeline::OnMember(const MemberChanged& changed) {
  using enum MemberChanged::Change;
  const absl::MutexLock lock(&mutex_);
  const std::string process = ProcessOf(*changed.member);
  if (changed.change == kFound) {
    found_.insert(process);
    found_at_ = SystemClock().WallNow();
    return;
  }
  const cluster::Member* const coordinator = changed.view->Coordinator();
  is_coordinator_ = coordinator != nullptr && FullName(datacenter_, coordinator->node_id) == name_;
  has_joined_ |= changed.is_self && changed.change == kJoined;
  departs_ |= changed.is_self && changed.change == kDeparts;
  const Roster roster = RosterOf(datacenter_, *changed.view);
  if (has_joined_) stored_.SetRoster(roster, is_coordinator_ ? Pace::kAtOnce : Pace::kAfterOthers);
  if (changed.change == kEvicted) return OnEviction(changed, roster);

  const std::string subject = FullName(datacenter_, changed.member->node_id);
  Event event =
      Stamped(changed.change == kJoined    ? Event{"joined", subject, "is active"}
              : changed.change == kDrained ? Event{"drained", subject, "gives up its grains"}
                                           : Event{"left", subject, "has left on purpose"});
  if (event.type == "left") event.id = "left " + process;
  if (changed.is_self) {
    News news = NewsOf(event, /*of_members=*/true);
    news.event.set_process(process);
    stored_.Add(std::move(news), Pace::kAtOnce);
  }
  if (changed.change == kLeft) found_.erase(process);
  if (changed.change != kDeparts) KeepEvent(std::move(event), of_members_);
}

void Timeline::OnEviction(const MemberChanged& changed, const Roster& roster) {
  const cluster::Member& member = *changed.member;
  const std::string process = ProcessOf(member);
  const bool was_found = found_.erase(process) > 0;
  Event event = Stamped({"evicted", FullName(datacenter_, member.node_id),
                         was_found && !has_joined_
                             ? "has ended at some time before " + name_ + " started"
                             : "has exited, was silent or partitioned, or was taken down"});
  event.id = "evicted " + process;

  News news = NewsOf(event, /*of_members=*/true);
  news.event.set_process(process);
  if (was_found) news.found_at_us = UnixMicroseconds(found_at_);
  v1::LostNode& lost = news.lost.emplace();
  lost.set_datacenter(datacenter_);
  lost.set_node(member.node_id);
  lost.set_address(member.address);
  lost.set_process(process);
  lost.set_sort(SortOf(member));
  lost.set_sort_size(static_cast<uint32_t>(
      std::ranges::count(roster.members, lost.sort(), &Roster::Member::sort)));
  stored_.Add(std::move(news), is_coordinator_ ? Pace::kAtOnce : Pace::kAfterOthers);
  KeepEvent(std::move(event), of_members_);
}

void Timeline::OnCoordinator() {
  const absl::MutexLock lock(&mutex_);
  Event event = Stamped({"coordinator", name_, "is the coordinator"});
  stored_.Add(NewsOf(event, /*of_members=*/true), Pace::kAtOnce);
  KeepEvent(std::move(event), of_members_);
}

// A datacenter without a round trip has never answered, so the time of its loss is not known here.
void Timeline::OnDatacenters(const DatacentersChanged& changed) {
  const absl::MutexLock lock(&mutex_);
  if (departs_) return;
  for (const datacenter::DatacenterInfo& other : changed.all) {
    if (std::exchange(is_unreachable_[other.id], other.unreachable) == other.unreachable) continue;
    if (other.unreachable ? !other.round_trip.has_value()
                          : other.state == datacenter::DatacenterState::kInactive) {
      continue;
    }
    const Event event = other.unreachable ? Event{kDatacenterLost, other.id,
                                                  "is down, or cut off from " + datacenter_}
                                          : Event{kDatacenterBack, other.id, "is back"};
    stored_.Add(NewsOf(Stamped(event), /*of_members=*/true),
                is_coordinator_ ? Pace::kAtOnce : Pace::kAfterOthers);
  }
}

void Timeline::AddChange(const std::string& subject, const std::string& text) {
  AddFrequent({"change", subject, text, subject + text}, Pace::kEachSecond);
}

void Timeline::AddFailure(std::string_view type, std::string subject, const Status& why,
                          std::string group) {
  AddFrequent({type, std::move(subject), support::WithoutCauses(why).ToString(), std::move(group),
               absl::StatusCodeToString(why.code()) + "; the log of the node has the message"});
}

void Timeline::AddFrequent(Event event, Pace pace) {
  const absl::MutexLock lock(&mutex_);
  const WallTime since = SystemClock().WallNow() - kGroupSpan;
  for (Event& earlier : std::views::reverse(frequent_)) {
    if (earlier.time < since) break;
    if (earlier.type != event.type || earlier.group != event.group) continue;
    ++earlier.count;
    return stored_.Add(NewsOf(earlier, /*of_members=*/false), pace);
  }
  KeepEvent(Stamped(std::move(event)), frequent_);
  stored_.Add(NewsOf(frequent_.back(), /*of_members=*/false), pace);
}

Timeline::Event Timeline::Stamped(Event event) const {
  event.time = std::chrono::floor<std::chrono::microseconds>(SystemClock().WallNow());
  event.subject = http::CleanText(event.subject, kEventTextBytesMax);
  event.text = http::CleanText(event.text, kEventTextBytesMax);
  event.id = absl::StrCat(absl::Hex(SystemRandom().Next()));
  return event;
}

News Timeline::NewsOf(const Event& event, bool of_members) const {
  News news{.of_members = of_members};
  news.event.set_id(event.id);
  news.event.set_time_unix_us(UnixMicroseconds(event.time));
  news.event.set_type(std::string(event.type));
  news.event.set_subject(event.subject);
  news.event.set_text(event.stored_text.empty() ? event.text : event.stored_text);
  news.event.set_node(name_);
  news.event.set_count(event.count);
  news.event.set_datacenter(datacenter_);
  return news;
}

std::vector<Timeline::Event> Timeline::Events() const {
  const absl::MutexLock lock(&mutex_);
  std::vector<Event> events(of_members_.begin(), of_members_.end());
  events.insert(events.end(), frequent_.begin(), frequent_.end());
  return events;
}

}  // namespace quern::admin

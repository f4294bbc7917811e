#include "node/schedule_port.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "quern/cluster/limits.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/internal/reminders.h"

namespace quern::datacenter {
namespace {

constexpr Duration kHomeSearchTimeout = std::chrono::seconds(3);
constexpr Duration kHomeSearchPause = std::chrono::milliseconds(50);

// A datacenter that was retired before the upgrade has no record of that. Others hold its home.
bool HasShards(const DatacenterInfo& info) {
  return info.has_hosted_schedules ||
         (info.drained && info.accepted_level < cluster::kHomeSchedulesLevel);
}

bool HostsRelays(const std::vector<std::string>& kinds) {
  return std::ranges::count(kinds, support::kShardRelayKind) > 0;
}

bool HostsShardsWithoutRelays(const std::vector<std::string>& kinds) {
  return !HostsRelays(kinds) &&
         std::ranges::count(kinds, quern::internal::RepeatReminderApi::kKind) > 0;
}

support::PeerState PeerStateOf(const DatacenterInfo& info) {
  using enum support::PeerState;
  if (HostsShardsWithoutRelays(info.kinds)) return kOlder;
  if (HostsRelays(info.kinds)) return info.drained ? kDrains : kRuns;
  return info.has_hosted_schedules ? kLacksHosts : kWithoutShards;
}

Status HomeLacksHosts(const GrainId& receiver, const std::string& home) {
  return absl::FailedPreconditionError("the schedules of " + receiver.ToString() + " belong to " +
                                       home + ": add quern::SchedulesKind() to a node there");
}

}  // namespace

void SchedulePort::Update() {
  const std::vector<DatacenterInfo> all = context_.port.Datacenters();
  without_shards_.clear();
  for (const DatacenterInfo& info : all) {
    if (slot_.enabled() && info.final_level >= cluster::kHomeSchedulesLevel) begun_ = true;
    if (!HasShards(info)) without_shards_.insert(info.id);
  }
  std::vector<std::string> held;
  for (const HomeInfo& home : context_.table.HeldBy(context_.datacenter)) {
    if (begun_ && !without_shards_.contains(home.name)) held.push_back(home.name);
  }
  const bool lacks_hosts = !held.empty() && without_shards_.contains(context_.datacenter);
  if (!std::exchange(lacks_hosts_, lacks_hosts) && lacks_hosts) {
    context_.logger.Log(LogLevel::kWarn,
                        "no node of this datacenter hosts SchedulesKind(), so schedules of this "
                        "home would wait; add that kind to a node if the program uses schedules",
                        {{"home", held.front()}});
  }
  const absl::MutexLock lock(&mutex_);
  held_ = std::move(held);
  others_.clear();
  with_shards_.clear();
  for (const DatacenterInfo& info : all) {
    if (begun_ && HasShards(info)) with_shards_.insert(info.id);
    (info.id == context_.datacenter ? own_ : others_[info.id]) = info;
  }
  UpdatePlaces();
  if (closed_ || std::ranges::count(all, context_.datacenter, &DatacenterInfo::id) == 0) return;
  slot_.Set(shared_from_this());
}

void SchedulePort::OnView(const cluster::ViewInfo& view) {
  has_older_shards_ =
      std::ranges::any_of(view.members, HostsShardsWithoutRelays, &cluster::MemberInfo::kinds);
  const absl::MutexLock lock(&mutex_);
  own_kinds_.clear();
  for (const cluster::MemberInfo& member : view.members)
    own_kinds_.insert(member.kinds.begin(), member.kinds.end());
  UpdatePlaces();
}

void SchedulePort::UpdatePlaces() {
  support::SchedulePlaces places{.own = context_.datacenter,
                                 .has_older_shards = has_older_shards_,
                                 .awaits_homes = slot_.enabled() && !begun_,
                                 .homes = {with_shards_.begin(), with_shards_.end()}};
  for (const auto& [name, info] : others_) {
    const bool runs = !info.stale && info.state != DatacenterState::kInactive;
    if (info.drained && !runs) continue;
    const support::PeerState state = places.peers[name] = PeerStateOf(info);
    const bool can_inherit =
        runs && state == support::PeerState::kRuns && info.store_region == own_.store_region;
    if (own_.drained && can_inherit && places.heir.empty() && !has_older_shards_)
      places.heir = name;
  }
  places_ = std::make_shared<const support::SchedulePlaces>(std::move(places));
}

void SchedulePort::Close() {
  const absl::MutexLock lock(&mutex_);
  closed_ = true;
  slot_.Set(nullptr);
}

bool SchedulePort::MayFollow(const GrainId& receiver) const {
  if (!begun_) return false;
  const absl::ReaderMutexLock lock(&mutex_);
  return closed_ || finder_.IsGlobal(receiver);
}

// The spawn of a named actor chooses its home, so a schedule never claims one for it.
void SchedulePort::Find(const GrainId& receiver, bool may_claim, Found found) {
  if (executor_->stopped()) return found(absl::UnavailableError("this node stops"));
  const auto if_unclaimed = may_claim && !quern::internal::IsNamedKind(receiver.kind)
                                ? HomeFinder::IfUnclaimed::kClaim
                                : HomeFinder::IfUnclaimed::kFail;
  executor_->Post([this, receiver, if_unclaimed, found = std::move(found)] {
    Search(receiver, if_unclaimed, TimeAfter(context_.clock.Now(), kHomeSearchTimeout), found);
  });
}

// A receiver that no call can reach, such as one of an unknown kind, keeps its schedules where they are.
void SchedulePort::Search(const GrainId& receiver, HomeFinder::IfUnclaimed if_unclaimed,
                          Time deadline, const Found& found) {
  finder_.Find(receiver, if_unclaimed, deadline, [=, this](const StatusOr<GrainHome>& place) {
    const Status& error = place.status();
    if (absl::IsAborted(error) && context_.clock.Now() < deadline) {
      executor_->PostAfter(kHomeSearchPause,
                           [=, this] { Search(receiver, if_unclaimed, deadline, found); });
      return;
    }
    if (absl::IsAborted(error)) return found(absl::UnavailableError(error.message()));
    if (absl::IsNotFound(error) || absl::IsInvalidArgument(error)) return found(std::string());
    if (!place.ok()) return found(error);
    const std::string home = place->home.has_value() ? place->home->name : "";
    if (!without_shards_.contains(home)) return found(home);
    absl::ReleasableMutexLock lock(&mutex_);
    const bool is_only_host = IsOnlyHost();
    lock.Release();
    found(is_only_host ? StatusOr<std::string>("") : HomeLacksHosts(receiver, home));
  });
}

// Schedules that stay in the only datacenter with shards exist once, too.
bool SchedulePort::IsOnlyHost() const {
  return std::ranges::none_of(others_,
                              [](const auto& other) { return other.second.has_hosted_schedules; });
}

std::vector<std::string> SchedulePort::Held() const {
  const absl::ReaderMutexLock lock(&mutex_);
  return held_;
}

StatusOr<std::string> SchedulePort::OtherHomeOf(const GrainId& receiver) const {
  const absl::ReaderMutexLock lock(&mutex_);
  if (closed_) return absl::UnavailableError("this node stops");
  std::string home = finder_.FixedHomeOf(receiver);
  if (home.empty() || home == context_.datacenter || has_older_shards_) return "";
  const std::string what = "the schedules of " + receiver.ToString() + " belong to " + home;
  const auto found = others_.find(home);
  if (found == others_.end()) return absl::UnavailableError(what + ", which has not started");
  const DatacenterInfo& info = found->second;
  if (HostsRelays(info.kinds)) return home;
  if (IsOnlyHost() || HostsShardsWithoutRelays(info.kinds)) return "";
  if (info.stale || info.state != DatacenterState::kActive || info.has_hosted_schedules) {
    return absl::UnavailableError(what + ", where no node with SchedulesKind() runs");
  }
  return HomeLacksHosts(receiver, home);
}

bool SchedulePort::IsHostedInOtherHome(const GrainId& receiver) const {
  const std::string home = OtherHomeOf(receiver).value_or("");
  const absl::ReaderMutexLock lock(&mutex_);
  const auto found = others_.find(home);
  return found != others_.end() && std::ranges::count(found->second.kinds, receiver.kind) > 0;
}

bool SchedulePort::IsHosted(const std::string& kind) const {
  return own_kinds_.contains(kind) || std::ranges::any_of(others_, [&kind](const auto& other) {
           return std::ranges::count(other.second.kinds, kind) > 0;
         });
}

std::shared_ptr<const support::SchedulePlaces> SchedulePort::Places() const {
  const absl::ReaderMutexLock lock(&mutex_);
  return places_;
}

support::Belonging SchedulePort::BelongingOf(const GrainId& receiver) const {
  using enum support::Belonging;
  const absl::ReaderMutexLock lock(&mutex_);
  if (closed_) return kStray;  // OtherHomeOf() then refuses
  if (!IsHosted(receiver.kind)) return kUnknown;
  const Way way = finder_.WayOf(receiver);
  if (way == Way::kCallers) return kLocal;
  return way == Way::kFixed && finder_.FixedHomeOf(receiver) == own_.id ? kFixedHere : kStray;
}

}  // namespace quern::datacenter

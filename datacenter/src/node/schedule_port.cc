#include "node/schedule_port.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "quern/cluster/limits.h"
#include "quern/runtime/internal/named_kind.h"

namespace quern::datacenter {
namespace {

constexpr Duration kHomeSearchTimeout = std::chrono::seconds(3);
constexpr Duration kHomeSearchPause = std::chrono::milliseconds(50);

// A datacenter that was retired before the upgrade has no record of that. Others hold its home.
bool HasShards(const DatacenterInfo& info) {
  return info.has_hosted_schedules ||
         (info.drained && info.accepted_level < cluster::kHomeSchedulesLevel);
}

}  // namespace

void SchedulePort::Update() {
  const std::vector<DatacenterInfo> all = context_.port.Datacenters();
  without_shards_.clear();
  for (const DatacenterInfo& info : all) {
    if (info.final_level >= cluster::kHomeSchedulesLevel) begun_ = true;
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
  if (closed_ || std::ranges::count(all, context_.datacenter, &DatacenterInfo::id) == 0) return;
  slot_.Set(shared_from_this());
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
    found(without_shards_.contains(home) ? std::string() : home);
  });
}

std::vector<std::string> SchedulePort::Held() const {
  const absl::ReaderMutexLock lock(&mutex_);
  return held_;
}

}  // namespace quern::datacenter

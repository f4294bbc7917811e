// Tells the shards of schedules on this node which home holds the schedules of a grain. The methods of
// the three interfaces are thread-safe; the others are executor only.

#ifndef QUERN_DATACENTER_SRC_NODE_SCHEDULE_PORT_H_
#define QUERN_DATACENTER_SRC_NODE_SCHEDULE_PORT_H_

#include <atomic>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "home/home_context.h"
#include "quern/runtime/internal/schedule_homes.h"
#include "quern/support/fixed_homes.h"
#include "quern/support/schedule_peers.h"
#include "router/home_finder.h"

namespace quern::datacenter {

class SchedulePort final : public quern::internal::ScheduleHomes,
                           public support::FixedHomes,
                           public support::SchedulePeers,
                           public std::enable_shared_from_this<SchedulePort> {
 public:
  // The references must be valid until Close().
  SchedulePort(quern::internal::ScheduleHomesSlot& slot, HomeFinder& finder, HomeContext& context)
      : slot_(slot), finder_(finder), context_(context), executor_(context.executor) {}

  // Follows a change of the registry or of the homes. Fills the slot once the own record is known.
  void Update();
  void OnView(const cluster::ViewInfo& view);

  // Empties the slot. The executor must be stopped next.
  void Close();

  // ScheduleHomes
  bool HaveBegun() const override { return begun_; }
  bool MayFollow(const GrainId& receiver) const override;
  void Find(const GrainId& receiver, bool may_claim, Found found) override;
  std::vector<std::string> Held() const override;

  // FixedHomes
  StatusOr<std::string> OtherHomeOf(const GrainId& receiver) const override;
  bool IsHostedInOtherHome(const GrainId& receiver) const override;

  // SchedulePeers
  std::shared_ptr<const support::SchedulePlaces> Places() const override;
  support::Belonging BelongingOf(const GrainId& receiver) const override;

 private:
  void UpdatePlaces() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool IsHosted(const std::string& kind) const ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  void Search(const GrainId& receiver, HomeFinder::IfUnclaimed if_unclaimed, Time deadline,
              const Found& found);
  bool IsOnlyHost() const ABSL_SHARED_LOCKS_REQUIRED(mutex_);

  quern::internal::ScheduleHomesSlot& slot_;
  HomeFinder& finder_;
  HomeContext& context_;
  const std::shared_ptr<support::ScopedExecutor> executor_;  // outlives the context
  std::set<std::string> without_shards_;  // homes whose datacenter has never hosted schedules
  bool lacks_hosts_ = false;
  std::atomic<bool> begun_{false};
  std::atomic<bool> has_older_shards_{false};  // a member would not pass requests on to a relay
  mutable absl::Mutex mutex_;
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
  std::vector<std::string> held_ ABSL_GUARDED_BY(mutex_);
  std::set<std::string> with_shards_ ABSL_GUARDED_BY(mutex_);  // homes that may hold schedules
  std::set<std::string> own_kinds_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, DatacenterInfo> others_ ABSL_GUARDED_BY(mutex_);
  DatacenterInfo own_ ABSL_GUARDED_BY(mutex_);
  std::shared_ptr<const support::SchedulePlaces> places_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_NODE_SCHEDULE_PORT_H_

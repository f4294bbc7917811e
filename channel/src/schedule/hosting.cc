// Implements HostSchedules() and SchedulesKind(). Each hosting node has an actor that calls all shards
// regularly. So a shard is activated again however it has ended, and after a restart of the cluster.

#include <array>
#include <chrono>
#include <utility>

#include "delivery/retry.h"
#include "quern/runtime/future.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/logger.h"
#include "quern/schedules.h"
#include "schedule/shard_grain.h"
#include "schedule/shard_protocol.h"

namespace quern {
namespace schedule {
namespace {

constexpr Duration kJoinCheckEvery = std::chrono::milliseconds(100);
constexpr Duration kPauseAfterFailure = std::chrono::seconds(1);

struct Begin {};
struct Call {
  size_t shard = 0;
};
struct Called {
  size_t shard = 0;
  Status status;
};

class ShardKeeper : public Actor<Protocol<void(Begin)>, void(Call), void(Called)> {
 public:
  explicit ShardKeeper(Site site) : site_(site) {}

  void OnStart(Context& context) {
    context.PausePassivation();
    On(Begin{}, context);
  }

  // A node that has not joined cannot reach the shards.
  void On(const Begin&, Context& context) {
    if (site_ == Site::kCluster && !internal::HasRouter(context.system())) {
      After(kJoinCheckEvery, Begin{});
      return;
    }
    for (size_t shard = 0; shard < kScheduleShards; ++shard) On(Call{shard}, context);
  }

  void On(const Call& call, Context& context) {
    System& system = context.system();
    if (internal::IsStopping(system)) return;
    if (site_ == Site::kOneProcess && internal::HasRouter(system)) LeaveShardsToTheCluster(system);
    AskThen(ShardAt(system, call.shard), Poll{}, kScheduleShardCallEvery,
            [self = Self(), shard = call.shard](Status status) {
              self.Tell(Called{shard, std::move(status)});
            });
  }

  void On(const Called& called, Context& context) {
    const bool broken = !called.status.ok() && !delivery::MayPass(called.status);
    if (!std::exchange(broken_[called.shard], broken) && broken) {
      context.logger().Log(LogLevel::kError, "a shard of the schedules does not run",
                           {{"shard", called.shard}, {"why", called.status.ToString()}});
    }
    After(called.status.ok() || broken ? kScheduleShardCallEvery : kPauseAfterFailure,
          Call{called.shard});
  }

 private:
  // The program has called HostSchedules() on a node. Shards may be active that the cluster has not
  // placed.
  void LeaveShardsToTheCluster(System& system) {
    site_ = Site::kCluster;
    for (size_t shard = 0; shard < kScheduleShards; ++shard) {
      system.Deactivate(ShardAt(system, shard)).IgnoreError();
    }
  }

  Site site_;
  std::array<bool, kScheduleShards> broken_{};
};

Status Host(System& system, Site site) {
  const Status hosted = HostShards(system, site);
  if (absl::IsAlreadyExists(hosted))
    return absl::AlreadyExistsError("schedules are hosted already");
  return hosted.ok() ? system.Spawn<ShardKeeper>(kShardKind, site).status() : hosted;
}

}  // namespace
}  // namespace schedule

Status HostSchedules(System& system) { return schedule::Host(system, schedule::Site::kOneProcess); }

std::function<Status(System&)> SchedulesKind() {
  return [](System& system) { return schedule::Host(system, schedule::Site::kCluster); };
}

}  // namespace quern

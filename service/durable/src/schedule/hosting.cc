// Implements HostSchedules() and SchedulesKind(). Each hosting node has an actor that calls all shards
// regularly. So a shard is activated again however it has ended, and after a restart of the cluster.
//
// Outside a cluster it sees whether the shards are active, so it calls them only when that is needed. This
// keeps long spans of virtual time cheap.

#include <array>
#include <chrono>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "delivery/retry.h"
#include "quern/runtime/future.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/helper_actor.h"
#include "quern/runtime/logger.h"
#include "quern/schedules.h"
#include "schedule/counters.h"
#include "schedule/parked_ticks.h"
#include "schedule/shard_grain.h"
#include "schedule/shard_protocol.h"

namespace quern {
namespace schedule {
namespace {

constexpr Duration kJoinCheckEvery = std::chrono::milliseconds(100);
constexpr Duration kPauseAfterFailure = std::chrono::seconds(1);
constexpr Duration kClockJumpMin = std::chrono::milliseconds(10);

struct Begin {};
struct Watch {};
struct Call {
  size_t shard = 0;
};
struct Called {
  size_t shard = 0;
  Status status;
};
struct CallHomes {};
struct HomeCalled {
  std::string path;  // of the shard
  Status status;
};

class ShardKeeper : public Actor<Protocol<void(Begin)>, void(Watch), void(Call), void(Called),
                                 void(CallHomes), void(HomeCalled)> {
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
    if (site_ == Site::kOneProcess) On(Watch{}, context);
    if (context.system().Service<internal::ScheduleHomesSlot>().enabled()) On(CallHomes{}, context);
  }

  // The shards of a home are called by its holder, so they begin there after a failover.
  void On(const CallHomes&, Context& context) {
    System& system = context.system();
    if (internal::IsStopping(system)) return;
    After(kScheduleShardCallEvery, CallHomes{});
    const auto homes = system.Service<internal::ScheduleHomesSlot>().Get();
    if (homes == nullptr) return;
    for (const std::string& home : homes->Held()) {
      for (size_t number = 0; number < kScheduleShards; ++number) {
        const Ref<ShardApi> shard = HomeShardAt(system, home, std::to_string(number));
        AskThen(shard, Poll{}, kScheduleShardCallEvery,
                [self = Self(), path = shard.path()](Status status) {
                  self.Tell(HomeCalled{path, std::move(status)});
                });
      }
    }
  }

  void On(const HomeCalled& called, Context& context) {
    if (called.status.ok() || delivery::MayPass(called.status)) {
      broken_of_homes_.erase(called.path);
    } else if (broken_of_homes_.insert(called.path).second) {
      context.logger().Log(LogLevel::kError, "a shard of the schedules does not run",
                           {{"shard", called.path}, {"why", called.status.ToString()}});
    }
  }

  // The timers of a shard are monotonic, so it has to be called after the wall clock was set.
  void On(const Watch&, Context& context) {
    System& system = context.system();
    if (internal::IsStopping(system)) return;
    const Duration offset =
        system.clock().WallNow().time_since_epoch() - system.clock().Now().time_since_epoch();
    const bool has_jumped = std::chrono::abs(offset - wall_offset_) >= kClockJumpMin;
    const bool all_run =
        std::cmp_equal(system.Service<Counters>().active_shards.load(), kScheduleShards);
    if (has_jumped || !all_run || internal::HasRouter(system)) {
      wall_offset_ = offset;
      for (const size_t shard : std::exchange(resting_, {})) On(Call{shard}, context);
    }
    if (site_ == Site::kOneProcess) After(kScheduleShardCallEvery, Watch{});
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
    if (called.status.ok() && site_ == Site::kOneProcess) return resting_.push_back(called.shard);
    After(called.status.ok() || broken ? kScheduleShardCallEvery : kPauseAfterFailure,
          Call{called.shard});
  }

 private:
  // The program has called HostSchedules() on a node. Shards may be active that the cluster has not
  // placed.
  void LeaveShardsToTheCluster(System& system) {
    site_ = Site::kCluster;
    for (const size_t shard : std::exchange(resting_, {})) Self().Tell(Call{shard});
    for (size_t shard = 0; shard < kScheduleShards; ++shard) {
      system.Deactivate(ShardAt(system, shard)).IgnoreError();
    }
  }

  Site site_;
  std::array<bool, kScheduleShards> broken_{};
  std::set<std::string> broken_of_homes_;
  // The shards that have answered, and are not called until Watch sees a need.
  std::vector<size_t> resting_;
  // How far the wall clock was ahead of the monotonic one when Watch last called them.
  Duration wall_offset_{};
};

Status Host(System& system, Site site) {
  const Status hosted = HostShards(system, site);
  if (absl::IsAlreadyExists(hosted))
    return absl::AlreadyExistsError("schedules are hosted already");
  OfferTickRoute(system);
  return hosted.ok() ? system.Spawn<ShardKeeper>(quern::internal::HelperOptions(), kShardKind, site)
                           .status()
                     : hosted;
}

}  // namespace
}  // namespace schedule

Status HostSchedules(System& system) { return schedule::Host(system, schedule::Site::kOneProcess); }

std::function<Status(System&)> SchedulesKind() {
  return [](System& system) {
    if (internal::IsSteppedAlone(system)) return HostSchedules(system);  // it never joins
    return schedule::Host(system, schedule::Site::kCluster);
  };
}

}  // namespace quern

#include "delivery/join_keeper.h"

#include <string>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/header_scope.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/helper_actor.h"
#include "quern/runtime/internal/restarts.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/system.h"
#include "quern/runtime/system_service.h"
#include "quern/support/backoff.h"

namespace quern::delivery {
namespace {

using KeeperRef = Ref<JoinKeeperApi>;

// The arguments of a join.
struct Joining {
  // The address of an actor changes when its node joins again, so each request encodes it anew.
  std::string EncodedWorker() const {
    std::string bytes;
    internal::EncodeRef(worker.cell().get(), *api, &bytes);
    return bytes;
  }

  JoinRequest Request(const KeeperRef& keeper) const {
    JoinRequest request{EncodedWorker(), {}, slots};
    for (uint16_t i = 0; i < api->count; ++i)
      request.messages.emplace_back(api->entries[i].type_name());
    Codec<KeeperRef>::Encode(keeper, &request.keeper);
    return request;
  }

  Ref<WorkPoolApi> pool;
  AnyWorker worker;
  const internal::WireTable* api = nullptr;
  int slots = 1;
  std::string name = {};  // by which a successor of the pool is found, or empty
};

// Suspends. A generated name may belong to any actor of the next process.
std::string NameOfPool(const System& system, const Ref<WorkPoolApi>& pool) {
  std::string name = pool.path();
  if (!name.starts_with('/')) name = internal::NameOfActorAt(system, name).value_or("");
  return name.find("/$") == std::string::npos ? name : "";
}

// The keepers of one System: one per worker and pool. Thread-safe.
class LocalKeepers final : public SystemService {
 public:
  explicit LocalKeepers(System& /*system*/) {}

  void Stop() override {
    const absl::MutexLock lock(&mutex_);
    keepers_.clear();
  }

  // Returns the former keeper. Either may be empty.
  KeeperRef Replace(const Joining& joining, const KeeperRef& keeper) {
    const absl::MutexLock lock(&mutex_);
    KeeperRef former = Take(joining.worker, [&](const Kept& kept) {
      return kept.pool == joining.pool || (!kept.name.empty() && kept.name == joining.name);
    });
    if (keeper) keepers_.emplace(joining.worker, Kept{joining.pool, joining.name, keeper});
    return former;
  }

  void Remove(const AnyWorker& worker, const KeeperRef& keeper) {
    const absl::MutexLock lock(&mutex_);
    Take(worker, [&](const Kept& kept) { return kept.keeper == keeper; });
  }

 private:
  struct Kept {
    Ref<WorkPoolApi> pool;  // the program may still have this Ref when its node is unknown
    std::string name;
    KeeperRef keeper;
  };

  KeeperRef Take(const AnyWorker& worker, absl::FunctionRef<bool(const Kept&)> is_it)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    for (auto [it, end] = keepers_.equal_range(worker); it != end; ++it) {
      if (is_it(it->second)) return keepers_.extract(it).mapped().keeper;
    }
    return {};
  }

  absl::Mutex mutex_;
  std::multimap<AnyWorker, Kept> keepers_ ABSL_GUARDED_BY(mutex_);
};

struct Rejoin {};

class JoinKeeper : public Actor<JoinKeeperApi, void(Rejoin)> {
 public:
  explicit JoinKeeper(Joining joining) : joining_(std::move(joining)) {}

  void OnStart(Context& context) { context.PausePassivation(); }

  void OnStop(Context& context) {
    context.system().Service<LocalKeepers>().Remove(joining_.worker, Self());
  }

  void On(const BeginKeeping&, Context& context) {
    context.Watch(*this, joining_.worker)
        .IgnoreError();  // a grain cannot be watched, and never ends
    RetryUnless(context.Watch(*this, joining_.pool), context);
  }

  Status On(const Resign&, Context& context) {
    // The pool stops this actor before it answers.
    const Status left = joining_.pool.Ask(LeaveRequest{joining_.EncodedWorker()},
                                          AskOptions{.uninterruptible = true});
    context.Stop();
    return has_pool_ ? left : absl::OkStatus();
  }

  void On(const Terminated& ended, Context& context) {
    if (ended.id != joining_.pool.id() || (joining_.name.empty() && !ended.node_lost))
      return context.Stop();
    has_pool_ = false;
    After(backoff_.Next(), Rejoin{});
  }

  void On(const Rejoin&, Context& context) {
    if (!internal::IsStopping(context.system())) RetryUnless(JoinAgain(context), context);
  }

 private:
  Status JoinAgain(Context& context) {
    const auto pool = context.system().Find<WorkPoolApi>(
        joining_.name.empty() ? joining_.pool.path() : joining_.name);
    if (!pool.ok()) return pool.status();
    joining_.pool = *pool;
    const Status joined = pool->Ask(joining_.Request(Self()));
    return joined.ok() ? context.Watch(*this, *pool) : joined;
  }

  // A miss counts only while this node is in its cluster.
  void RetryUnless(const Status& kept, Context& context) {
    if (kept.ok()) {
      has_pool_ = true;
      misses_ = 0;
      return backoff_.Reset();
    }
    if (joining_.name.empty() && internal::HasRouter(context.system())) ++misses_;
    if (misses_ < kRejoinsByAddressMax && !absl::IsInvalidArgument(kept) &&
        !absl::IsUnimplemented(kept)) {
      After(backoff_.Next(), Rejoin{});
      return;
    }
    context.logger().Log(LogLevel::kWarn, "a worker does not join its pool again",
                         {{"worker", joining_.worker.path()},
                          {"pool", joining_.pool.path()},
                          {"why", kept.ToString()}});
    context.Stop();
  }

  Joining joining_;
  support::Backoff backoff_{kRejoinPauseMin, kRejoinPauseMax};
  int misses_ = 0;
  bool has_pool_ = true;
};

// Returns an empty Ref if the system stops. A keeper has no effect until it begins.
KeeperRef SpawnKeeper(System& system, const Joining& joining) {
  const internal::HarmlessCalls harmless;
  return system.SpawnUnnamed<JoinKeeper>(internal::HelperOptions(), joining).value_or(KeeperRef());
}

}  // namespace

void KeepersOfPool::Add(const AnyWorker& worker, std::string_view encoded_keeper) {
  KeeperRef keeper;
  if (!Codec<KeeperRef>::Decode(encoded_keeper, &keeper).ok() || !keeper) return;
  std::vector<KeeperRef>& all = keepers_[worker];
  if (all.size() == kJoinsPerWorkerMax) all.erase(all.begin());
  all.push_back(std::move(keeper));
}

void KeepersOfPool::Stop(const AnyWorker& worker) {
  for (const KeeperRef& keeper : keepers_[worker]) keeper.Stop();
  Forget(worker);
}

// Each join has a new keeper, because the pool may be about to stop the former one.
Status JoinPool(const Ref<WorkPoolApi>& pool, const AnyWorker& worker,
                const internal::WireTable& api, int slots) {
  Joining joining{pool, worker, &api, slots};
  System* const system = pool ? internal::SystemOf(*pool.cell()) : nullptr;
  if (system == nullptr) return pool.Ask(joining.Request({}));
  joining.name = NameOfPool(*system, pool);
  const KeeperRef keeper = SpawnKeeper(*system, joining);
  Status joined = pool.Ask(joining.Request(keeper));
  if (!joined.ok() || !keeper) {
    keeper.Stop();
    return joined;
  }
  internal::KeepRunning(*worker.cell());  // a pool on another node cannot do this
  system->Service<LocalKeepers>().Replace(joining, keeper).Stop();
  const HeaderScope no_headers{Headers()};
  keeper.Tell(BeginKeeping{});
  return joined;
}

Status LeavePool(const Ref<WorkPoolApi>& pool, const AnyWorker& worker,
                 const internal::WireTable& api) {
  Joining joining{pool, worker, &api};
  if (System* const system = pool ? internal::SystemOf(*pool.cell()) : nullptr) {
    joining.name = NameOfPool(*system, pool);
    if (const KeeperRef keeper = system->Service<LocalKeepers>().Replace(joining, {})) {
      Status resigned = keeper.Ask(Resign{});
      keeper.Stop();
      if (resigned.ok()) return resigned;
    }
  }
  return pool.Ask(LeaveRequest{joining.EncodedWorker()});
}

}  // namespace quern::delivery

// Implements the functions behind SpawnRouter(), RouteOver() and RouterRef, and the actor that gives a
// router its place in the tree.

#include "quern/runtime/router.h"

#include <memory>
#include <utility>
#include <vector>

#include <absl/strings/str_cat.h>
#include <absl/synchronization/mutex.h>

#include "actor/actor_cell.h"
#include "actor/eviction_exemption.h"
#include "quern/runtime/actor.h"
#include "quern/runtime/extensions.h"
#include "quern/runtime/internal/restarts.h"
#include "quern/runtime/limits.h"
#include "routing/router_cell.h"

namespace quern::internal {
namespace {

// Holds the router as long as its actor lives. The two hold each other until the actor stops.
class Seat {
 public:
  ~Seat() {
    if (router_) static_cast<RouterCell*>(router_.get())->ReleaseGiven();
  }
  void Set(CellPtr<Cell> router) {
    absl::MutexLock lock(&mutex_);
    router_ = std::move(router);
  }
  CellPtr<Cell> router() {
    absl::MutexLock lock(&mutex_);
    return router_;
  }

 private:
  absl::Mutex mutex_;
  CellPtr<Cell> router_ ABSL_GUARDED_BY(mutex_);
};

// A dependency of that actor, through which RouterAt() finds the router.
struct SeenSeat {
  std::weak_ptr<Seat> seat;
};

// The actor with the router's name, which is the parent of the routees.
struct PoolApi : Protocol<> {};
struct Pool : Actor<PoolApi> {
  explicit Pool(std::shared_ptr<Seat> seat) : seat_(std::move(seat)) {}
  const std::shared_ptr<Seat> seat_;
};

Status Validate(const RouterOptions& options, std::string_view name, size_t size) {
  const auto refuse = [&](auto... what) {
    return absl::InvalidArgumentError(
        absl::StrCat("router ", absl::string_view(name.data(), name.size()), ": ", what...));
  };
  if (size < 1 || size > kRouteesMax) {
    return refuse("the number of routees is ", size, ", but must be 1 to ", kRouteesMax);
  }
  if (options.strategy == Routing::kConsistentHash && !options.key) {
    return refuse("consistent hashing needs a key: RouterOptions::key, made by RouteBy()");
  }
  if (options.virtual_nodes < 1 || options.virtual_nodes > kVirtualNodesMax) {
    return refuse("virtual_nodes must be 1 to ", kVirtualNodesMax);
  }
  if (options.interval <= Duration::zero()) return refuse("interval must be above zero");
  return absl::OkStatus();
}

}  // namespace

StatusOr<CellPtr<Cell>> SpawnRoutee(Cell* parent, const SpawnRequest& request) {
  auto cell = ActorCell::Spawn(static_cast<ActorNode&>(*parent), request);
  if (!cell.ok()) return cell.status();
  return CellPtr<Cell>::Adopt(cell->release());
}

StatusOr<CellPtr<Cell>> NewRouter(SystemCore* core, Cell* parent, const RouterRequest& request,
                                  RouteeSpawner spawner, std::vector<CellPtr<Cell>> given) {
  const bool spawns = spawner != nullptr;
  const size_t size = spawns ? request.options.size : given.size();
  if (Status valid = Validate(request.options, request.name, size); !valid.ok()) return valid;
  // The dependencies give the pool's cell its ActorExtras. Only a cell that has these closes its
  // family when it is stopped, so that a routee that is spawned too late is refused.
  auto seat = std::make_shared<Seat>();
  auto dependencies = std::make_shared<Extensions>();
  dependencies->Add(std::make_shared<SeenSeat>(SeenSeat{seat}));
  dependencies->Add(std::make_shared<EvictionExemption>());
  const SpawnOptions kept{.dependencies = std::move(dependencies)};
  StatusOr<Ref<PoolApi>> pool = Spawn<Pool>({core, parent}, &kept, request.name, seat);
  if (!pool.ok()) return pool.status();
  RouterOptions options = request.options;
  KeepRunning(pool->cell()->services().options(), &options.routee);
  auto* router = new RouterCell(pool->cell()->services(), pool->cell(), pool->path(), options,
                                request.type, std::move(spawner));
  auto cell = CellPtr<Cell>::Adopt(router);
  seat->Set(cell);
  Status added =
      spawns ? router->Resize(static_cast<int64_t>(size)) : router->AddGiven(std::move(given));
  if (!added.ok()) {
    pool->Stop();
    return added;
  }
  return cell;
}

CellPtr<Cell> RouterAt(const ActorNode& actor, const Signature* const* signatures, size_t count) {
  const Extensions* dependencies = actor.extras().dependencies.get();
  const SeenSeat* seen = dependencies == nullptr ? nullptr : dependencies->Find<SeenSeat>();
  const std::shared_ptr<Seat> seat = seen == nullptr ? nullptr : seen->seat.lock();
  CellPtr<Cell> router = seat == nullptr ? CellPtr<Cell>() : seat->router();
  const bool takes = router && static_cast<RouterCell*>(router.get())->Takes(signatures, count);
  return takes ? router : CellPtr<Cell>();
}

Status ResizeRouter(Cell* router, int delta) {
  if (router == nullptr) return absl::NotFoundError("resize: the RouterRef is empty");
  return static_cast<RouterCell*>(router)->Resize(delta);
}

std::vector<CellPtr<Cell>> RouteesOf(Cell* router) {
  if (router == nullptr) return {};
  return static_cast<RouterCell*>(router)->LivingRoutees();
}

}  // namespace quern::internal

// Each JoinWorkPool() leaves a keeper: an actor that watches the pool, and joins again when the pool has
// ended or either node was evicted. The pool stops it when it removes the worker.

#ifndef QUERN_DURABLE_SRC_DELIVERY_JOIN_KEEPER_H_
#define QUERN_DURABLE_SRC_DELIVERY_JOIN_KEEPER_H_

#include <map>
#include <string_view>
#include <vector>

#include "quern/delivery/internal/work_pool_core.h"

namespace quern::delivery {

// The first join has succeeded.
struct BeginKeeping {};
// Ends the keeper, and leaves the pool that it has joined last.
struct Resign {};

struct JoinKeeperApi : Protocol<void(BeginKeeping), void(Resign)> {
  static constexpr std::string_view kKind = "quern.work-pool.keeper";
};

// The keepers of the workers of one pool. A grain may have one on each node where it has run. Owner only.
class KeepersOfPool {
 public:
  // Call it in a handler.
  void Add(const AnyWorker& worker, std::string_view encoded_keeper);
  void Stop(const AnyWorker& worker);
  void Forget(const AnyWorker& worker) { keepers_.erase(worker); }

 private:
  std::map<AnyWorker, std::vector<Ref<JoinKeeperApi>>> keepers_;
};

}  // namespace quern::delivery

#endif  // QUERN_DURABLE_SRC_DELIVERY_JOIN_KEEPER_H_

// The activations of kinds that are hosted as stateless workers. One grain id has a pool of several
// activations, none of which keeps state. A call goes to an idle one.
//
//   WorkerPools pools(services, live);
//   pools.Route(kind, id, std::move(message));
//
// A pool starts empty. If a call finds all members busy, the pool grows by one, up to the kind's
// stateless_workers. A member that replaces an ending one collects messages, and begins when that
// one has ended. When the pool is full, calls are distributed round robin. It shrinks as members
// become idle. Members have no epoch, because they are interchangeable.
//
// Thread-safe; never suspends.

#ifndef QUERN_RUNTIME_SRC_GRAIN_WORKER_POOLS_H_
#define QUERN_RUNTIME_SRC_GRAIN_WORKER_POOLS_H_

#include <atomic>
#include <cstddef>
#include <memory>
#include <optional>
#include <string_view>
#include <unordered_map>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "grain/activation.h"
#include "grain/live_cells.h"
#include "quern/runtime/grain_info.h"

namespace quern::internal {

class WorkerPools final : private ActivationOwner {
 public:
  // `live` counts the members. It must outlive the pools.
  WorkerPools(GrainServices& services, LiveCells& live) : services_(services), live_(live) {}

  // Delivers the message or fails it. Always takes it.
  TellResult Route(const GrainKind& kind, const GrainId& id, RemoteMessage message);

  // Asks all members to end. Returns false if there are none.
  bool Deactivate(const GrainId& id, const Status& why);

  // Implements MoveStatelessWorkers() (system_access.h).
  std::shared_ptr<const std::atomic<bool>> Move(const Status& why);

  // Returns true while Route() sends messages to other nodes.
  bool IsMoving() const;

  // Returns the info of the oldest member, with the messages of all members added up.
  std::optional<GrainInfo> Peek(const GrainId& id) const;
  // Lists the pools of `kind`, or of all kinds if it is empty.
  std::vector<GrainInfo> List(std::string_view kind) const;
  std::vector<CellPtr<Activation>> All() const;

  // Creates no members from now on.
  void Close();

 private:
  struct Pool {
    std::vector<CellPtr<Activation>> members;  // oldest first
    size_t turn = 0;                           // next member for round robin
  };

  // ActivationOwner:
  void OnActivated(Activation&) override {}
  void OnEnded(Activation& activation, ActivationEnd end) override;

  // Passes a message to the router, as for an ordinary grain.
  TellResult SendAway(const GrainId& id, RemoteMessage message);

  // Returns the member that gets the next call, or null if a new member should be created.
  static CellPtr<Activation> Choose(Pool& pool, int workers_max);
  static GrainInfo InfoOf(const Pool& pool);

  GrainServices& services_;
  LiveCells& live_;
  mutable absl::Mutex mutex_;
  std::unordered_map<GrainId, Pool, GrainIdHash> pools_ ABSL_GUARDED_BY(mutex_);
  std::weak_ptr<std::atomic<bool>> move_ ABSL_GUARDED_BY(mutex_);  // the result of Move()
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_WORKER_POOLS_H_

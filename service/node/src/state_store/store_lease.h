// A StoreLease keeps one cluster on a state store that outlives control planes. It lets a new control plane
// adopt the store, with higher epochs, and refuses a second cluster that runs at the same time
// (docs/internals/stores.md). It does not fence: the compare-and-set of each grain does that.
//
// A kind that is hosted after the start of its node raises no epochs, because that would end all
// grains. A program's store that is unavailable at the start is not adopted before the next one.
//
// For a single thread. It renews on a thread of its own. All that it refers to must outlive it.

#ifndef QUERN_NODE_SRC_STATE_STORE_STORE_LEASE_H_
#define QUERN_NODE_SRC_STATE_STORE_STORE_LEASE_H_

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "quern/cluster/internal/store_guards.h"
#include "quern/datacenter/internal/plane_epochs.h"
#include "quern/remoting/asio_io.h"
#include "quern/runtime/internal/state_row.h"
#include "quern/runtime/state_store.h"
#include "state_store/store_user.h"

namespace quern::internal {

class StoreLease {
 public:
  struct Options {
    StateStore& store;
    std::string name;  // of the store, for messages
    std::string node;
    PlaneEpochs::Options plane;
    // May refuse the store before this node writes its cluster into it. Null for a store of the program's
    // own, which may be unavailable at the start, and may lose the record.
    std::function<Status(uint64_t store_id, const PlaneEpochs::Sight& plane)> confirm = nullptr;
    std::string setting = {};  // that names the store, if it is a database
    bool plane_is_embedded = false;
    std::string key = std::string(kStoreUserKey);
    bool raises_epochs = true;  // false once the node serves, because that would end all grains
    // The control planes that the leases of this start have outwaited, so that each costs only one wait.
    std::set<uint64_t>* silent_planes = nullptr;
  };

  // Returns when the cluster may use the store. That takes a lease if its former user has crashed.
  //   FAILED_PRECONDITION  Another cluster runs on it, or `confirm` has refused it.
  //   UNAVAILABLE          The store or the control plane has failed for `timeout`.
  static StatusOr<std::unique_ptr<StoreLease>> Acquire(Options options, Duration timeout);

  // Releases the store if the cluster has no member left. Blocks the thread.
  ~StoreLease();
  StoreLease(const StoreLease&) = delete;
  StoreLease& operator=(const StoreLease&) = delete;

  // Renews until StopRenewing(). `on_lost` is called once if the store is replaced, or adopted by another cluster.
  // `guards` learn whether a database fails all renewals.
  void Renew(cluster::internal::StoreGuards& guards, std::function<void(const Status&)> on_lost);
  void StopRenewing() { thread_->Stop(); }

  // Returns false until the store has taken the record. Only a store of the program's own can lack it. Thread-safe.
  bool is_held() const { return is_held_; }

 private:
  struct Claimed {
    StateClaim claim;
    std::optional<StoreUser> user;
  };

  StoreLease(Options options, std::unique_ptr<remoting::AsioIo> thread);

  // Returns true once the record names this cluster, and false if another step is needed.
  StatusOr<bool> TryToAcquire();
  StoreUserWatch::Verdict JudgeAtStart(const StoreUser& user, const PlaneMark& plane);
  // Returns FAILED_PRECONDITION if the store is lost.
  Status RenewOnce();
  void RenewLater(int per_lease);
  void ReportHealth(const Status& renewed, Time began);

  StatusOr<Claimed> Claim();
  Status Save(const StateClaim& claim, StoreUser user) const;
  Status SaveOwn(const StateClaim& claim, bool released = false) const;
  Status TakenBy(const StoreUser& user) const;

  const Options options_;
  const std::unique_ptr<remoting::AsioIo> thread_;
  const PlaneEpochs epochs_{options_.plane, *thread_};
  StoreUserWatch watch_;
  Duration timeout_;  // of a call of the store
  uint64_t store_id_ = 0;
  PlaneMark own_;  // as it was read last; without an id, the store is not acquired
  std::atomic<bool> is_held_ = false;
  bool store_has_failed_ = false;
  Time failing_since_ = kNever;
  Time empty_since_ = kNever;
  bool has_logged_wait_ = false;
  cluster::internal::StoreGuards* guards_ = nullptr;
  std::function<void(const Status&)> on_lost_;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STATE_STORE_STORE_LEASE_H_

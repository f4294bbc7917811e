// The cell behind a RouterRef. It is not an actor: Post() runs on the sender's thread and passes
// the envelope to a routee, so a router is never a bottleneck. The routees are children of an actor
// with the router's name, whose only purpose is to give them a place in the tree.
//
// That actor's constructor arguments hold the router, so the router can be found at its path as
// long as the actor lives.
//
// Senders read the table of routees without a lock. It is never changed, but replaced as a whole,
// under a lock.

#ifndef QUERN_RUNTIME_SRC_ROUTING_ROUTER_CELL_H_
#define QUERN_RUNTIME_SRC_ROUTING_ROUTER_CELL_H_

#include <atomic>
#include <cstdint>
#include <exception>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/dead_letter.h"
#include "quern/runtime/fiber_sync.h"
#include "quern/runtime/internal/cell.h"
#include "quern/runtime/internal/routing.h"
#include "quern/runtime/random.h"
#include "quern/runtime/router.h"

namespace quern::internal {

class ActorNode;
class MailboxCell;
class RouteeWatch;
class RouteLoad;

struct Routee {
  CellPtr<Cell> cell;
  const MailboxCell* local = nullptr;  // the routee, or the actor of a router; null: a proxy
  std::string ring_name;               // its place for kConsistentHash, which a successor inherits
  std::shared_ptr<RouteLoad> load;     // for kLeastMailbox
  const ActorNode* actor = nullptr;    // null: not an actor of this process
  std::shared_ptr<RouteeWatch> watch;  // only for an actor on another node
  bool fences = false;  // it checks the epoch of a sender itself: a router or a grain

  // Returns false once it is known to have stopped, or to refuse new messages.
  bool alive() const;
  // Returns true while its node is lost.
  bool lost() const;
  // Returns true while it handles no messages because of a failure, a restart or a stop.
  bool down() const;
};

class RouterCell final : public Cell {
 public:
  RouterCell(CellServices& services, CellPtr<Cell> parent, std::string path,
             const RouterOptions& options, const RouteType& type, RouteeSpawner spawner);

  // Sets the routees of a router that does not spawn its own.
  //   INVALID_ARGUMENT  one of them is empty
  Status AddGiven(std::vector<CellPtr<Cell>> routees);
  // Forgets those routees, which ends their watches. Call it when the router has stopped.
  void ReleaseGiven();
  // Spawns routees, or makes some wind down (actor/wind_down.h).
  //   FAILED_PRECONDITION  the routees were given, not spawned
  //   INVALID_ARGUMENT     the size would not be 1 to kRouteesMax
  //   others               a routee could not be spawned
  Status Resize(int64_t delta);
  std::vector<CellPtr<Cell>> LivingRoutees();
  // Returns whether the router forwards every one of these messages.
  bool Takes(const Signature* const* signatures, size_t count) const;
  // Returns null if other nodes cannot send the messages.
  const WireTable* wire() const { return type_.wire; }

  TellResult Post(Envelope* envelope) override;
  std::string Path() const override { return path_; }
  std::string_view PathView() override { return path_; }
  void RequestStop() override;
  Status StopAndWait(Duration timeout) override { return parent_->StopAndWait(timeout); }
  CellServices& services() const override { return services_; }

 private:
  struct Table {
    RouterCell* router;
    std::vector<Routee> routees;
    // For kConsistentHash: hash, index in `routees`.
    std::vector<std::pair<uint64_t, uint32_t>> ring;

    // Returns whether the routee gets messages: it is alive, and its node is not lost. If the nodes
    // of all are lost, all are tried, because it may be this node that has been away.
    bool Uses(const Routee& routee) const;
  };
  class Reading;

  ~RouterCell() override;

  // `remote_name`: see RouteeWatch::Start().
  static Routee NewRoutee(CellPtr<Cell> cell, std::string ring_name, std::string remote_name = {});
  void LookUpIfDue(const Routee& lost);
  void ReplaceLost(const Cell& lost, CellPtr<Cell> successor);
  const ActorNode& pool() const;
  // Returns true once the router's own actor has begun to stop.
  bool stopped() const;

  TellResult ToOne(Envelope* envelope, const Table& table, bool at_random);
  TellResult ByKey(Envelope* envelope, const Table& table);
  TellResult ToLeast(Envelope* envelope, const Table& table);
  TellResult ToAll(Envelope* envelope, const Table& table);
  TellResult ToFirstAnswer(Envelope* envelope, const Table& table);
  TellResult NoRoutees(Envelope* envelope);
  TellResult CannotCopy(Envelope* envelope, const char* why);
  TellResult Threw(Envelope* envelope, const std::exception_ptr& thrown, const char* what_ran);
  void DeadLetterFor(const Envelope& envelope, DeadLetterReason reason, const char* why);
  uint64_t RandomBelow(uint64_t bound);

  void Prune();
  std::unique_ptr<Table> NewTable(std::vector<Routee> routees);
  void Replace(std::vector<Routee> routees) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Frees the replaced tables, unless a sender reads one.
  void FreeRetired() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void FreeRetiredByReader();
  std::vector<Routee> Living() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  CellServices& services_;
  const CellPtr<Cell> parent_;  // the parent of the routees that it spawns
  const std::string path_;
  const RouterOptions options_;
  const RouteType& type_;
  const RouteeSpawner spawner_;
  const bool lists_batches_;  // in its Api; other routers need not look for them

  std::atomic<uint64_t> next_{0};  // for kRoundRobin
  std::atomic<const Table*> table_{nullptr};
  std::atomic<uint32_t> readers_{0};
  std::atomic<bool> has_retired_{false};   // retired_ is not empty
  std::atomic<bool> logged_empty_{false};  // since the last Resize()

  TinyLock random_lock_;
  const std::unique_ptr<Random> random_ ABSL_PT_GUARDED_BY(random_lock_);

  absl::Mutex mutex_;
  uint64_t last_number_ ABSL_GUARDED_BY(mutex_) = 0;
  // Replaced tables that senders may still read. See Reading.
  std::vector<std::unique_ptr<const Table>> retired_ ABSL_GUARDED_BY(mutex_);
  // Routees that Resize() has removed. They wind down when no sender can choose them any more.
  std::vector<CellPtr<Cell>> leaving_ ABSL_GUARDED_BY(mutex_);
};

// Returns the router whose place in the tree `actor` is. Null if `actor` does not belong to a
// router, or if the router does not take all of these messages. Thread-safe.
CellPtr<Cell> RouterAt(const ActorNode& actor, const Signature* const* signatures, size_t count);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_ROUTING_ROUTER_CELL_H_

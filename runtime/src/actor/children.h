// The living children of an actor: the named ones by name, the others by id. Children are added and
// removed on other turns than the parent's, so there is a lock. Thread-safe.
//
// A child that ends does not wait for that lock. It pushes itself onto a lock-free stack of ended
// children, which a later caller removes from the tables in one batch: the next one that reads or
// changes the children, or the child that is number kChildrenGoneMax on the stack. While the parent
// waits for its children to end, the first child on the stack does it. So a parent that spawns and
// children that end on other workers contend once per batch, not twice per child.
//
// The parent cannot end while a child is in these tables. So a child needs no reference to its
// parent until it is removed, and none at all if nothing else refers to the child by then.

#ifndef QUERN_RUNTIME_SRC_ACTOR_CHILDREN_H_
#define QUERN_RUNTIME_SRC_ACTOR_CHILDREN_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/container/flat_hash_set.h>
#include <absl/synchronization/mutex.h>

#include "actor/cell_slots.h"
#include "quern/runtime/internal/cell.h"
#include "quern/runtime/status.h"
#include "quern/runtime/supervision.h"

namespace quern::internal {

class ActorNode;

class Children {
 public:
  // The children that were asked to stop. kStarted: only those that OnStart has spawned.
  enum class Stopping : uint8_t { kNone, kStarted, kAll };

  // Adds a child and a reference to it.
  //   ALREADY_EXISTS  A living child has that name.
  //   UNAVAILABLE     The children are being stopped.
  Status Add(ActorNode* child);

  // Frees the name of a child whose object is gone, so that another child may have it. It remains a
  // child until End(). No effect on a cell that is no longer a child.
  void GiveNameBack(ActorNode* child);

  // Called by a child that has closed. Gives up the reference of Add(), and signals the parent if
  // this was the last child that it waits for. Afterwards the child may be freed, and its parent
  // too, unless the caller has a reference to the child.
  void End(ActorNode* child);

  // Asks these children to stop, and refuses new ones until Reopen(). Returns true if there was
  // none: then no signal comes.
  bool Stop(Stopping which);
  void Reopen();

  // Returns at most `max` children in the order of their names, from `first` on. Generated names
  // are ordered by id.
  std::vector<CellPtr<ActorNode>> From(std::string_view first, size_t max);
  // Returns true if all children that were asked to stop have ended.
  bool AllGone();
  // Returns true if Stop() has asked this child to stop, so that the parent waits for its end.
  bool IsAwaited(const ActorNode& child);

  std::vector<CellPtr<ActorNode>> All();
  // Returns the children that have had children of their own.
  std::vector<CellPtr<ActorNode>> Parents();
  size_t Count();

  // Returns null if there is no such child.
  CellPtr<ActorNode> Find(std::string_view name);

  // Asks the children that OnStart has not spawned to restart, because their parent has. The others
  // are new already.
  void RestartKept();
  // Makes the siblings of `failed` stop or restart with it, as far as its supervisor's strategy
  // wants that.
  void PassOn(const ActorNode& failed, Strategy strategy, Directive directive);

 private:
  // Layout of gone_:
  //   bits 56-63  kCount: how many children are on the stack, at most kChildrenGoneMax
  //   bits 1-55   the address of the most recent one; the others are linked behind it
  //   bit 0       kWaitedFor: the parent waits for its children to end
  // Addresses of user space leave the top byte free.
  static constexpr uintptr_t kOne = uintptr_t{1} << 56;
  static constexpr uintptr_t kCount = ~(kOne - 1);
  static constexpr uintptr_t kWaitedFor = 1;
  static ActorNode* CellOf(uintptr_t gone) {
    return reinterpret_cast<ActorNode*>(gone & ~(kCount | kWaitedFor));
  }

  // Children that were removed from the tables. The destructor must run after the lock is released:
  // it signals the parent if none is left, and drops the references to the children.
  struct Ended {
    ~Ended();
    ActorNode* first = nullptr;
    bool tell = false;
  };
  // Removes all ended children from the tables. The mutex must be held.
  void TakeGone(Ended* ended) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void TakeOut(ActorNode* child) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  bool NoneLeft() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  template <typename F>
  void ForEach(F f) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    for (ActorNode* cell : named_) f(cell);
    unnamed_.ForEach(f);
  }

  // Makes a name or a child a key of named_.
  struct Key {
    Key(std::string_view given) : name(given) {}
    Key(const ActorNode* cell);
    std::string_view name;
  };
  struct KeyHash {
    using is_transparent = void;
    size_t operator()(Key key) const;
  };
  struct KeyEq {
    using is_transparent = void;
    bool operator()(Key a, Key b) const { return a.name == b.name; }
  };

  absl::Mutex mutex_;
  CellSlots unnamed_ ABSL_GUARDED_BY(mutex_);
  size_t started_ ABSL_GUARDED_BY(mutex_) = 0;  // how many of the children OnStart has spawned
  Stopping stopping_ ABSL_GUARDED_BY(mutex_) = Stopping::kNone;
  absl::flat_hash_set<ActorNode*, KeyHash, KeyEq> named_ ABSL_GUARDED_BY(mutex_);
  // Written by ending children. On its own cache line, away from the fields that spawning writes.
  alignas(64) std::atomic<uintptr_t> gone_{0};
};

// Finds a descendant by its path below `top`, such as "a/b"; "" is `top` itself. Returns null if
// there is none. Thread-safe.
CellPtr<ActorNode> FindBelow(ActorNode& top, std::string_view path);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_ACTOR_CHILDREN_H_

// A LockSet is the side of a transaction that talks to its grains and to their store
// (docs/internals/stores.md). Its functions fail as Transact() does, and suspend or block. One fiber or
// thread uses it at a time.

#ifndef QUERN_RUNTIME_SRC_TRANSACTION_LOCK_SET_H_
#define QUERN_RUNTIME_SRC_TRANSACTION_LOCK_SET_H_

#include <cstdint>
#include <string>
#include <vector>

#include "grain/grain_kinds.h"
#include "grain/lock_messages.h"
#include "grain/services.h"
#include "quern/runtime/ref.h"
#include "record/write_queue.h"

namespace quern::internal {

class LockSet final : public JointWrite {
 public:
  LockSet(GrainServices& services, Time deadline) : services_(services), deadline_(deadline) {}
  // Aborts, unless a commit was tried. Never suspends.
  ~LockSet() override { Release(transaction::Outcome::kAborted); }
  LockSet(const LockSet&) = delete;
  LockSet& operator=(const LockSet&) = delete;

  // Locks the grains in the order of their ids, so that transactions cannot wait for each other in a cycle.
  Status Acquire(std::vector<GrainId> ids);
  StatusOr<transaction::Called> Call(const GrainId& id, transaction::Call call);

  bool has_saved() const;
  bool has_sent() const { return has_sent_; }
  // Returns OK if one commit can write this record and those of the set.
  Status CheckScope(const GrainKind& kind, const StateClaim& claim) const;

  // Collects the writes. Returns true if the caller has to wait for the commit.
  StatusOr<bool> Prepare();
  // One of these two stores them, and releases the grains.
  Status Commit() { return StoreAndRelease().status(); }
  StatusOr<StateClaim> Write(const StateClaim& claim, StateSnapshot& snapshot) override;

 private:
  struct Member {
    Ref<transaction::LockApi> grain;
    const GrainKind* kind;
    StateClaim claim;
    bool has_saved = false;
    bool is_locked = false;
  };

  Status Add(GrainId id);
  Status LockNext(Duration patience);
  StatusOr<std::vector<StateClaim>> StoreAndRelease();
  StatusOr<std::vector<StateClaim>> Store();
  // Completes the snapshot of `first`.
  Status FetchParts(const Member& member, transaction::Prepared& first);
  void Release(transaction::Outcome outcome, bool begins_again = false);
  Duration Left() const;

  GrainServices& services_;
  const Time deadline_;
  std::vector<Member> members_;
  size_t asked_ = 0;  // so many members may hold the lock `id_`
  uint64_t id_ = 0;
  uint64_t first_id_ = 0;  // once there is a second attempt
  std::string scope_;
  bool has_sent_ = false;
  std::vector<StateWrite> writes_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_TRANSACTION_LOCK_SET_H_

// A LockEraser deletes the records of locks that are no longer used. It reads them twice, kLockRetireAfter
// apart, and deletes them by compare-and-set if the lock was free and unchanged. So a process that has seen
// a grant a moment ago knows that a missing record was lost, and not retired. Executor only.
//
// A missing record is first created without a grant, so a Create that is applied late, after a
// deletion, revives none.

#ifndef QUERN_CLUSTER_SRC_COORDINATION_LOCK_ERASER_H_
#define QUERN_CLUSTER_SRC_COORDINATION_LOCK_ERASER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <unordered_set>
#include <vector>

#include "coordination/lock_context.h"
#include "quern/support/lifetime.h"

namespace quern::cluster {

class LockEraser {
 public:
  // Both must outlive it.
  LockEraser(LockContext& context, const KeySpace& keys) : context_(context), keys_(keys) {}

  // It deletes nothing at first.
  void SetEnabled(bool enabled) { enabled_ = enabled; }

  void Add(const LockName& name);
  // Adds the lock to which a record of the control plane belongs, if there is one.
  void AddOwnerOf(const std::string& key);

  size_t waiting() const { return queue_.size(); }

 private:
  struct Candidate {
    LockName name;
    std::vector<uint64_t> revisions = {};  // at the former read
    Time due = {};
  };
  // The records of a lock, in the order of their deletion. The tickets of each depend on the next one.
  struct Visit {
    Candidate candidate;
    std::vector<Record> records = {};
  };
  using VisitPtr = std::shared_ptr<Visit>;  // shared by the callbacks of its steps

  std::string KeyOf(const LockName& name, const char* part) const;
  void Enqueue(Candidate candidate);
  void Advance();
  void Read(const VisitPtr& visit, size_t index);
  void Judge(const VisitPtr& visit);
  bool IsUnused(const std::vector<Record>& records) const;
  void Delete(const VisitPtr& visit, size_t index);
  void End(const VisitPtr& visit, bool looks_again);

  LockContext& context_;
  const KeySpace& keys_;
  bool enabled_ = false;
  std::deque<Candidate> queue_;
  std::unordered_set<std::string> queued_;  // the keys of their lock records
  int visits_ = 0;
  bool has_timer_ = false;
  support::Lifetime lifetime_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_COORDINATION_LOCK_ERASER_H_

// Reads and writes the sessions of processes in the global control plane (docs/internals/locks.md).
//
// Executor only. No callback runs within a call, or after the destruction of this object.

#ifndef QUERN_CLUSTER_SRC_COORDINATION_SESSION_RECORDS_H_
#define QUERN_CLUSTER_SRC_COORDINATION_SESSION_RECORDS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "coordination/lock_context.h"

namespace quern::cluster {

// One state of a session's record. The value of a missing or corrupt record is empty.
struct StoredSession {
  v1::LockSession value{};
  uint64_t revision = 0;  // 0: there is no record
};

class SessionRecords {
 public:
  // `state` is empty if the control plane has not answered. Unless the write was `applied`, it may be stale.
  using ReadDone = std::function<void(const std::optional<StoredSession>& state)>;
  using WriteDone = std::function<void(bool applied, const std::optional<StoredSession>& state)>;

  explicit SessionRecords(const LockNode& node) : node_(node), keys_(node.cluster, node.store.id) {}

  const LockNode& node() const { return node_; }

  void Read(const std::string& process, ReadDone done);

  // Replaces the record at the revision of `next`. Unless that was applied for certain, it reads the record.
  void Write(const std::string& process, const StoredSession& next, WriteDone done);

  void After(Duration delay, std::function<void()> closure);

 private:
  template <typename Handler>
  auto Posted(Handler handler);
  std::string KeyOf(const std::string& process) const;

  const LockNode node_;
  const KeySpace keys_;
  const std::shared_ptr<const int> alive_ = std::make_shared<const int>(0);
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_COORDINATION_SESSION_RECORDS_H_

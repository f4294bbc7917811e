// Reads and writes the sessions of processes in the global control plane (docs/internals/cluster.md).
//
// Executor only. No callback runs within a call, or after the destruction of this object.

#ifndef QUERN_CLUSTER_SRC_COORDINATION_SESSION_RECORDS_H_
#define QUERN_CLUSTER_SRC_COORDINATION_SESSION_RECORDS_H_

#include <memory>
#include <string>
#include <utility>

#include "coordination/lock_context.h"
#include "quern/cluster/internal/typed_records.h"
#include "quern/cluster/process_id.h"
#include "quern/support/scoped_executor.h"

namespace quern::cluster {

using StoredSession = internal::TypedRecord<v1::LockSession>;

class SessionRecords {
 public:
  using Records = internal::TypedRecords<v1::LockSession>;

  explicit SessionRecords(const LockNode& node) : node_(node), keys_(node.cluster, node.store.id) {}
  ~SessionRecords() { executor_->Stop(); }

  const LockNode& node() const { return node_; }
  Executor& executor() { return *executor_; }

  void Read(const std::string& process, Records::ReadDone done) {
    records_.Read(KeyOf(process), std::move(done));
  }
  void Write(const std::string& process, const StoredSession& next, Records::WriteDone done) {
    records_.Write(KeyOf(process), next, std::move(done));
  }

 private:
  std::string KeyOf(const std::string& process) const {
    return keys_.Key("lock_session", ToHex(ProcessIdFromBytes(process)));
  }

  const LockNode node_;
  const KeySpace keys_;
  const std::shared_ptr<support::ScopedExecutor> executor_ =
      std::make_shared<support::ScopedExecutor>(node_.executor);
  Records records_{node_.plane, executor_, node_.lease.renew_every};
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_COORDINATION_SESSION_RECORDS_H_

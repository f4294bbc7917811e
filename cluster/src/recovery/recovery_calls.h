// The calls of a recovery to its control plane and its executor. Callbacks run on the executor, and
// none runs after this object is destroyed.

#ifndef QUERN_CLUSTER_SRC_RECOVERY_RECOVERY_CALLS_H_
#define QUERN_CLUSTER_SRC_RECOVERY_RECOVERY_CALLS_H_

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "control_plane/posted.h"
#include "quern/cluster/internal/typed_records.h"
#include "quern/cluster/scoped_control_plane.h"
#include "quern/runtime/executor.h"
#include "quern/support/lifetime.h"

namespace quern::cluster::internal {

class RecoveryCalls {
 public:
  RecoveryCalls(ControlPlane& plane, Executor& executor) : executor_(executor), plane_(plane) {}

  // A missing record is returned with revision 0.
  void Get(Table table, const std::string& key, ControlPlane::GetCallback done) {
    plane_.Get(table, key, kTimeout,
               Posted(executor_, lifetime_, [key, done = std::move(done)](StatusOr<Record> read) {
                 done(absl::IsNotFound(read.status()) ? Record{key, "", 0} : std::move(read));
               }));
  }

  void List(Table table, const std::string& prefix, ControlPlane::ListCallback done) {
    plane_.List(table, prefix, kTimeout, Posted(executor_, lifetime_, std::move(done)));
  }

  // Writes `record` at its revision; 0 creates it.
  void Write(Table table, Record record, ControlPlane::CasCallback done) {
    WriteRecord(plane_, table, record.key, std::move(record.value), record.revision, kTimeout,
                Posted(executor_, lifetime_, std::move(done)));
  }

  void After(Duration delay, std::function<void()> closure) {
    executor_.PostAfter(delay, lifetime_.Guard(std::move(closure)));
  }

 private:
  static constexpr Duration kTimeout = std::chrono::seconds(2);

  Executor& executor_;
  support::Lifetime lifetime_;
  ScopedControlPlane plane_;  // destroyed first: it waits for callbacks that post to the executor
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_RECOVERY_RECOVERY_CALLS_H_

// The calls of a recovery to its control plane and its executor. Callbacks run on the executor, and
// none runs after this object is destroyed.

#ifndef QUERN_CLUSTER_SRC_RECOVERY_RECOVERY_CALLS_H_
#define QUERN_CLUSTER_SRC_RECOVERY_RECOVERY_CALLS_H_

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "quern/cluster/scoped_control_plane.h"
#include "quern/runtime/executor.h"

namespace quern::cluster::internal {

class RecoveryCalls {
 public:
  RecoveryCalls(ControlPlane& plane, Executor& executor) : executor_(executor), plane_(plane) {}

  // A missing record is returned with revision 0.
  void Get(Table table, const std::string& key, ControlPlane::GetCallback done) {
    plane_.Get(table, key, kTimeout,
               Posted<StatusOr<Record>>([key, done = std::move(done)](StatusOr<Record> read) {
                 done(absl::IsNotFound(read.status()) ? Record{key, "", 0} : std::move(read));
               }));
  }

  void List(Table table, const std::string& prefix, ControlPlane::ListCallback done) {
    plane_.List(table, prefix, kTimeout, Posted(std::move(done)));
  }

  // Writes `record` at its revision; 0 creates it.
  void Write(Table table, Record record, ControlPlane::CasCallback done) {
    if (record.revision == 0) {
      plane_.Create(table, record.key, std::move(record.value), kTimeout, Posted(std::move(done)));
    } else {
      plane_.Update(table, record.key, std::move(record.value), record.revision, kTimeout,
                    Posted(std::move(done)));
    }
  }

  void After(Duration delay, std::function<void()> closure) {
    executor_.PostAfter(delay, [alive = std::weak_ptr(alive_), run = std::move(closure)] {
      if (!alive.expired()) run();
    });
  }

 private:
  static constexpr Duration kTimeout = std::chrono::seconds(2);

  template <typename Result>
  std::function<void(Result)> Posted(std::function<void(Result)> handler) {
    return [&executor = executor_, alive = std::weak_ptr(alive_),
            handler = std::move(handler)](Result result) {
      executor.Post([alive, handler, result = std::move(result)]() mutable {
        if (!alive.expired()) handler(std::move(result));
      });
    };
  }

  Executor& executor_;
  const std::shared_ptr<const int> alive_ = std::make_shared<const int>(0);
  ScopedControlPlane plane_;  // destroyed first: it waits for callbacks that post to the executor
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_SRC_RECOVERY_RECOVERY_CALLS_H_

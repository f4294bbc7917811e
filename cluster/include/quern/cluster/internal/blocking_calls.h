// Calls of a state store and a control plane that block the thread until their answer or their timeout.
// Users never include this header. Thread-safe.

#ifndef QUERN_CLUSTER_INTERNAL_BLOCKING_CALLS_H_
#define QUERN_CLUSTER_INTERNAL_BLOCKING_CALLS_H_

#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "quern/cluster/control_plane.h"
#include "quern/cluster/wake_event.h"
#include "quern/runtime/status.h"

namespace quern::internal {

// Calls `start` with a callback. A store of a program's own may break its contract, and never call it.
template <typename T, typename Start>
StatusOr<T> BlockFor(Duration timeout, const Start& start) {
  constexpr Duration kGrace = std::chrono::seconds(1);
  const auto answer = std::make_shared<std::promise<StatusOr<T>>>();
  std::future<StatusOr<T>> result = answer->get_future();
  start([answer](StatusOr<T> given) { answer->set_value(std::move(given)); });
  if (result.wait_for(timeout + kGrace) == std::future_status::ready) return result.get();
  return absl::DeadlineExceededError("no answer has come");
}

// Waits before a call is repeated.
inline void PauseThread(Duration pause) { cluster::WakeEvent().Wait(pause); }

// Returns a record of Table::kControl. A missing one has the revision 0.
inline StatusOr<cluster::Record> ReadControl(cluster::ControlPlane& plane, const std::string& key,
                                             Duration timeout) {
  StatusOr<cluster::Record> read = BlockFor<cluster::Record>(
      timeout, [&](auto done) { plane.Get(cluster::Table::kControl, key, timeout, done); });
  return absl::IsNotFound(read.status()) ? cluster::Record{key, "", 0} : read;
}

// Returns the records of Table::kControl below `prefix`.
inline StatusOr<std::vector<cluster::Record>> ListControl(cluster::ControlPlane& plane,
                                                          const std::string& prefix,
                                                          Duration timeout) {
  return BlockFor<std::vector<cluster::Record>>(
      timeout, [&](auto done) { plane.List(cluster::Table::kControl, prefix, timeout, done); });
}

// Writes a record at the revision that it was read with. An empty value deletes it.
//   UNAVAILABLE  It was not written, or that is unknown.
inline Status WriteControl(cluster::ControlPlane& plane, const cluster::Record& record,
                           Duration timeout) {
  constexpr cluster::Table kTable = cluster::Table::kControl;
  const auto result = BlockFor<cluster::CasResult>(timeout, [&](auto done) {
    if (record.value.empty())
      return plane.Delete(kTable, record.key, record.revision, timeout, done);
    if (record.revision == 0) return plane.Create(kTable, record.key, record.value, timeout, done);
    plane.Update(kTable, record.key, record.value, record.revision, timeout, done);
  });
  if (!result.ok() || result->outcome == cluster::CasOutcome::kApplied) return result.status();
  return absl::UnavailableError("the control plane has not taken " + record.key + ": " +
                                result->detail);
}

}  // namespace quern::internal

#endif  // QUERN_CLUSTER_INTERNAL_BLOCKING_CALLS_H_

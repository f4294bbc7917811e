// Reads and writes records of a control plane at known revisions. Revision 0 is a missing record.

#ifndef QUERN_CLUSTER_INTERNAL_TYPED_RECORDS_H_
#define QUERN_CLUSTER_INTERNAL_TYPED_RECORDS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "quern/cluster/control_plane.h"
#include "quern/runtime/check.h"
#include "quern/runtime/executor.h"

namespace quern::cluster::internal {

// Replaces the record at `revision`, or creates it. Thread-safe.
inline void WriteRecord(ControlPlane& plane, Table table, std::string_view key, std::string value,
                        uint64_t revision, Duration timeout, ControlPlane::CasCallback done) {
  if (revision == 0) return plane.Create(table, key, std::move(value), timeout, std::move(done));
  plane.Update(table, key, std::move(value), revision, timeout, std::move(done));
}

// One state of a record. The value of a missing or corrupt record is empty.
template <typename Message>
struct TypedRecord {
  static TypedRecord Parse(const Record& record) {
    TypedRecord state{.revision = record.revision};
    if (!state.value.ParseFromString(record.value)) state.value.Clear();
    return state;
  }

  Message value{};
  uint64_t revision = 0;
};

// The records of one protobuf type in Table::kControl. Executor only. No callback runs within a call.
template <typename Message>
class TypedRecords {
 public:
  using State = TypedRecord<Message>;
  // `state` is empty if the control plane has not answered. Unless a write was `applied`, it may be stale.
  using ReadDone = std::function<void(const std::optional<State>& state)>;
  using WriteDone = std::function<void(bool applied, const std::optional<State>& state)>;

  // Callbacks of the plane share `executor`, which must run no closure after this object has ended.
  TypedRecords(ControlPlane& plane, std::shared_ptr<Executor> executor, Duration timeout)
      : plane_(plane), executor_(std::move(executor)), timeout_(timeout) {}

  void Read(const std::string& key, ReadDone done) {
    auto answered = [done = std::move(done)](const StatusOr<Record>& read) {
      if (read.ok()) return done(State::Parse(*read));
      absl::IsNotFound(read.status()) ? done(State()) : done(std::nullopt);
    };
    plane_.Get(Table::kControl, key, timeout_, OnExecutor(std::move(answered)));
  }

  // Writes at the revision of `next`. Unless that was applied for certain, it reads the record.
  void Write(const std::string& key, const State& next, WriteDone done) {
    auto answered = [this, key, value = next.value, done = std::move(done)](const CasResult& cas) {
      if (cas.outcome == CasOutcome::kApplied) return done(true, State{value, cas.revision});
      Read(key, std::bind_front(done, false));
    };
    WriteRecord(plane_, Table::kControl, key, next.value.SerializeAsString(), next.revision,
                timeout_, OnExecutor(std::move(answered)));
  }

 private:
  template <typename Handler>
  auto OnExecutor(Handler handler) const {
    QUERN_DCHECK(executor_->IsCallerSerialized());
    return [executor = executor_, handler = std::move(handler)](auto result) {
      executor->Post(std::bind_front(handler, std::move(result)));
    };
  }

  ControlPlane& plane_;
  const std::shared_ptr<Executor> executor_;
  const Duration timeout_;
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_INTERNAL_TYPED_RECORDS_H_

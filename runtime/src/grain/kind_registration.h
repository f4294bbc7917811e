// A KindRegistration enters this program into the description that one store has of a kind, before the first grain
// is claimed there (docs/internals/stores.md). The callbacks of the store share it.
//
// Thread-safe.

#ifndef QUERN_RUNTIME_SRC_GRAIN_KIND_REGISTRATION_H_
#define QUERN_RUNTIME_SRC_GRAIN_KIND_REGISTRATION_H_

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/internal/kind_tables.h"
#include "record/record_value.h"

namespace quern::internal {

class KindRegistration : public std::enable_shared_from_this<KindRegistration> {
 public:
  // Without a store in `place`, nothing is described. `tables` and `wire` may be null. A node has checked at
  // its start that the store is whole; for a System alone, `checks_store` does that here.
  KindRegistration(std::string kind, DescriptionPlace place, KindTables* tables,
                   const WireTable* wire, bool checks_store)
      : kind_(std::move(kind)),
        place_(place),
        tables_(tables),
        wire_(wire),
        checks_store_(checks_store) {}

  // Returns once the store has admitted the program. Concurrent activations share one attempt. Suspends.
  //   DATA_LOSS            The program would misread the stored values.
  //   FAILED_PRECONDITION  An index does not fit the state, or the store is incomplete or outdated.
  //   UNAVAILABLE          The store does not answer.
  Status Await(const RecordValue& value, const GrainOptions& options, System& system);

  // Call these only after Await() has succeeded.
  const KindRelease& release() const { return release_; }
  const KindDescription& description() const { return description_; }

  // Returns true if another process could finish a refresh of JSON that this one then outdates.
  bool shares_json() const { return shares_json_; }
  // Tells the description that this program still writes, at most once a second. Never waits.
  void NoteWrite(Time now, Duration timeout);

  // Waits until the store enforces the unique fields. Suspends.
  //   UNAVAILABLE          Their indexes are still being built.
  //   FAILED_PRECONDITION  They cannot be.
  Status AwaitUnique(const Clock& clock, Duration timeout);

 private:
  using Callback = std::function<void(StatusOr<bool>)>;

  void Begin(const KindRelease& release, WallTime now, Duration timeout);
  void Enter(const KindRelease& release, WallTime now, Duration timeout);
  void End(const KindRelease& release, const StatusOr<KindDescription>& stored);
  void Answer(const Status& status);
  Status BeginUpkeep(const ValueType& type, System& system);
  void SetUnique(const Status& state);

  const std::string kind_;
  const DescriptionPlace place_;
  KindTables* const tables_;
  const WireTable* const wire_;
  const bool checks_store_;
  const bool shares_json_ = tables_ != nullptr && tables_->is_shared();
  std::atomic<bool> is_ready_ = false;
  std::atomic<Time> announced_until_ = Time::min();
  // Constant once `is_admitted_`.
  KindRelease release_;
  KindDescription description_;

  absl::Mutex mutex_;
  bool is_admitted_ ABSL_GUARDED_BY(mutex_) = false;
  bool has_upkeep_ ABSL_GUARDED_BY(mutex_) = false;
  std::vector<Callback> waiting_ ABSL_GUARDED_BY(mutex_);  // for the attempt that is under way
  std::optional<Status> unique_ ABSL_GUARDED_BY(mutex_);
  std::vector<Callback> waiting_for_unique_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_KIND_REGISTRATION_H_

// The StepLedger of a System knows which grains its open steps have called, and tells them to forget their
// replies once those steps are recorded. It collects several for a grain, because each such message costs that
// grain a write. The ledger is bounded and in memory: a reply that it loses stays until it expires. Thread-safe.

#ifndef QUERN_RUNTIME_SRC_GRAIN_STEP_LEDGER_H_
#define QUERN_RUNTIME_SRC_GRAIN_STEP_LEDGER_H_

#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/clock.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/system_service.h"

namespace quern::internal {

class StepLedger final : public SystemService {
 public:
  struct Call {
    GrainId target;
    std::string id;

    auto operator<=>(const Call&) const = default;
  };

  explicit StepLedger(System& system) : system_(system) {}
  void Stop() override {}

  // Notes the calls of one attempt. `key` is that of the step, or the id of the call whose handler has made them.
  void Add(std::string_view key, std::vector<Call> calls);
  // The replies of a step that was repeated are kept a little longer, for a call that is still on its way.
  void Finish(std::string_view key, bool was_repeated);

 private:
  using Batches = std::vector<std::pair<GrainId, std::vector<std::string>>>;
  using Open = std::map<std::string, std::vector<Call>, std::less<>>;

  // Moves the ids that `target` may forget by now to `batches`, if they are worth a message.
  void TakeDue(const GrainId& target, Time now, Batches& batches)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Send(Batches batches);

  System& system_;
  absl::Mutex mutex_;
  // Two generations: when the first is full, it replaces the second.
  Open open_ ABSL_GUARDED_BY(mutex_);
  Open older_open_ ABSL_GUARDED_BY(mutex_);
  std::map<GrainId, std::multimap<Time, std::string>> finished_ ABSL_GUARDED_BY(mutex_);
  size_t finished_ids_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_STEP_LEDGER_H_

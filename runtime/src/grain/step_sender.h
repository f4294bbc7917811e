// A StepSender gives a StepKey to each call of a grain that one attempt of a step makes. The handlers that those
// calls reach have one, too. A call is known by its target, its type and its number among such calls, so one
// with a later timestamp is still the same call.
//
// It lives on the stack of the turn. Thread-safe.

#ifndef QUERN_RUNTIME_SRC_GRAIN_STEP_SENDER_H_
#define QUERN_RUNTIME_SRC_GRAIN_STEP_SENDER_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/functional/function_ref.h>
#include <absl/synchronization/mutex.h>

#include "grain/step_ledger.h"
#include "quern/runtime/internal/step_calls.h"
#include "scheduler/call_keys.h"

namespace quern::internal {

struct Turn;
struct WireEntry;

// Returns the error of a call that may have taken effect in an earlier attempt, and cannot be repeated.
Status StepCannotRepeat(std::string_view why);

class StepSender final : public CallKeys {
 public:
  // The key of `attempt` must outlive it. `is_handler`: the code has a state that earlier attempts have changed.
  StepSender(System& system, const StepAttempt& attempt, bool is_handler)
      : system_(system), attempt_(attempt), has_looked_(is_handler) {}
  ~StepSender();
  StepSender(const StepSender&) = delete;
  StepSender& operator=(const StepSender&) = delete;

  void Run(Turn& turn, absl::FunctionRef<void()> code);

  Status BeforeSend(Cell& target, Envelope& envelope) override;
  Status BeforeOtherWork() override;
  Status BeforeSave() override;
  void OnFailedAsk(const Status& /*error*/) override {}
  bool WantsOrigins() const override { return true; }
  void OnErrorWithOrigin(const Status& error, bool is_of_last_call) override;
  void NoteRequestWithKey();

  // Call these after the code has ended.
  StepReport Report(const Status& result);
  // Returns true if a transient error of the code may stem from something that it has called.
  bool may_have_met_failure();

 private:
  // The calls with one target and type.
  struct Series {
    uint64_t count = 0;
    uint32_t last_digest = 0;
    bool last_has_not_run = false;  // so a call with the same values takes its number
  };

  Status AddKey(const GrainId& target, const WireEntry& wire, Envelope& envelope, bool has_looked)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  System& system_;
  const StepAttempt attempt_;
  absl::Mutex mutex_;
  std::map<std::string, Series> series_ ABSL_GUARDED_BY(mutex_);
  // The last call of each fiber, with its number; the series is null if it had no key.
  std::map<const Turn*, std::pair<Series*, uint64_t>> last_calls_ ABSL_GUARDED_BY(mutex_);
  std::vector<StepLedger::Call> calls_ ABSL_GUARDED_BY(mutex_);
  std::vector<Status> own_errors_ ABSL_GUARDED_BY(mutex_);
  int64_t effects_ ABSL_GUARDED_BY(mutex_) = 0;  // the calls that may have run, without reads
  bool has_looked_ ABSL_GUARDED_BY(mutex_);
  bool has_other_work_ ABSL_GUARDED_BY(mutex_) = false;
  bool has_failed_ask_ ABSL_GUARDED_BY(mutex_) = false;
  bool has_committed_ ABSL_GUARDED_BY(mutex_) = false;
  bool has_sent_key_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_STEP_SENDER_H_

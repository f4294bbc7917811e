// The CrashRecorder of a node stores its crash and its trials, counts the processes that were lost, and
// keeps the Quarantine of its System equal to the ledger (docs/internals/cluster.md).
//
// A note in a file would need a folder that the next process shares, and other nodes would crash
// before they learn of it.
//
// Thread-safe. It has a thread of its own, which also works while another one is in a signal handler.

#ifndef QUERN_NODE_SRC_QUARANTINE_CRASH_RECORDER_H_
#define QUERN_NODE_SRC_QUARANTINE_CRASH_RECORDER_H_

#include <unistd.h>

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quarantine/crash_store.h"
#include "quarantine/trial_board.h"
#include "quern/cluster/node.h"
#include "quern/cluster/wake_event.h"
#include "quern/runtime/logger.h"

namespace quern::internal {

class CrashRecorder final : public CrashKeeper {
 public:
  struct Parts {
    std::unique_ptr<CrashStore> store;
    ProcessRecord self;  // its process, node and release
    std::function<cluster::ViewInfo()> view;
    Quarantine& quarantine;
    Logger& logger;
  };

  // The parts are not used after Stop().
  explicit CrashRecorder(Parts parts) : parts_(std::move(parts)) {}

  // Reads the ledger, and starts the thread. Blocks the thread. Fails as StartThread().
  Status Start();
  // Looks for lost processes as soon as the view has changed. Never blocks.
  void OnViewChange();
  // Blocks for a short time, until this process has its record.
  void AwaitRecord();
  // Begins to delete that record, so that the end of this process is no loss. Never blocks.
  void Retire();
  // Retires, and ends the thread. Blocks the thread.
  void Stop();

  // CrashKeeper:
  void NoteCrash(const GrainId& id, std::string_view step, std::string_view cause) override;
  uint64_t BeginTrial(const GrainId& id, std::string_view step, Stored stored) override;
  bool EndTrial(uint64_t trial, Stored stored) override;
  Status Free(const GrainId& id) override;

 private:
  enum class CrashPhase : uint8_t { kNone, kClaimed, kNoted, kDone };

  void Run();
  // Waits for a call of Wake(), or until the next round is due.
  void Sleep();
  void Wake() { wake_.Signal(); }
  Status Round();
  void StoreCrash();
  Status Look();
  Status CountLosses(const cluster::ViewInfo& view);
  Status StoreAcquittals();
  Status StoreOwnRecord();
  // Applies `change` to the stored ledger, unless it returns false.
  Status Change(const std::function<bool(CrashLedger&)>& change);
  // Acts as Change(), for a caller that has the lock.
  Status TryChange(const std::function<bool(CrashLedger&)>& change)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(change_mutex_);
  void Adopt(CrashLedger ledger);
  // Updates whether trials are held.
  void Publish() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  Parts parts_;
  const std::string release_ = parts_.self.release;
  const pid_t process_ = getpid();
  cluster::WakeEvent wake_;  // a futex, which a signal handler may use
  cluster::WakeEvent recorded_;

  // The crashing thread sets the three fields between kClaimed and kNoted, and keeps them valid.
  std::atomic<CrashPhase> crash_{CrashPhase::kNone};
  const GrainId* crashed_ = nullptr;
  std::string_view crash_step_;
  std::string_view crash_cause_;

  absl::Mutex change_mutex_ ABSL_ACQUIRED_BEFORE(mutex_);
  absl::Mutex mutex_;
  CrashLedger ledger_ ABSL_GUARDED_BY(mutex_);
  std::optional<std::string> watched_ ABSL_GUARDED_BY(mutex_);  // a ledger to adopt
  TrialBoard board_ ABSL_GUARDED_BY(mutex_);
  std::vector<CrashSite> acquitted_ ABSL_GUARDED_BY(mutex_);
  TrialBoard::Callbacks await_acquittal_ ABSL_GUARDED_BY(mutex_);
  Time look_until_ ABSL_GUARDED_BY(mutex_) = Time::min();  // for a newer view
  bool has_record_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_failing_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_retired_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_stopped_ ABSL_GUARDED_BY(mutex_) = false;

  // Used by the thread only.
  uint64_t seen_version_ = 0;
  bool has_looked_ = false;
  bool owes_look_ = false;
  bool owes_record_ = false;
  bool may_have_record_ = false;

  std::unique_ptr<cluster::WatchHandle> watch_;
  std::thread thread_;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_QUARANTINE_CRASH_RECORDER_H_

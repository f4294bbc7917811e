// The whole of one running system: the services of all layers, the tree of actors, and the stop.

#ifndef QUERN_RUNTIME_SRC_SYSTEM_SYSTEM_CORE_H_
#define QUERN_RUNTIME_SRC_SYSTEM_SYSTEM_CORE_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "actor/actor_cell.h"
#include "grain/live_cells.h"
#include "grain/services.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/network_port.h"
#include "quern/runtime/shutdown.h"
#include "quern/runtime/status.h"
#include "quern/runtime/system_options.h"
#include "scheduler/waiter.h"
#include "system/service_table.h"

namespace quern::internal {

class SystemCore final : public GrainServices, private SystemHooks {
 public:
  // Starts the workers. The caller owns one reference.
  static SystemCore* Start(SystemOptions options);

  // Distinguishes systems of the same name in this process. The first one has number 1.
  int number() const { return number_; }
  Duration uptime() const { return clock().Now() - started_; }

  // Whether the calling thread can wait for the system to stop.
  enum class StopCaller : uint8_t {
    kOutside,  // it can
    kHandler,  // it cannot: it is a worker, which the stop waits for
    kInside,   // it cannot: it runs an offloaded function or a shutdown hook
    kLeft,     // there is nothing to wait for: a forked child, or the thread that called exit()
  };
  StopCaller CallerOfStop() const;
  // Returns FAILED_PRECONDITION for a caller that cannot wait. The message says why `call` is wrong
  // there and what to do instead.
  Status CannotWait(std::string_view call) const;
  // Returns true to the first caller only: a Stop() that logs why it cannot wait. This prevents
  // endless recursion if the logger itself calls Stop().
  bool FirstStopInside() { return !stop_inside_.exchange(true, std::memory_order_relaxed); }

  // Stops every grain and actor, then the workers. Waits for the actors until `deadline` at most,
  // like System::StopWithin(). Idempotent. Only for callers of type kOutside. Blocks the thread.
  Status StopBy(Time deadline);
  // Returns that deadline. Only for the thread in StopBy().
  Time stop_deadline() const { return stop_deadline_; }
  // Runs the hooks of kBeforeActorsStop and stops the actors. Returns false if some still run at that
  // deadline. Idempotent. Only for the thread in StopBy().
  bool StopActors();
  // Implements System::RequestStop(). Thread-safe. Never suspends.
  void RequestStop();
  // Waits until a stop has begun or until a failure has stopped every actor, and returns that
  // failure. Blocks the thread.
  Status WaitUntilStopping();

  // Returns the failure that has reached the root and stops every actor, or OK. Thread-safe.
  Status RootFailure() const;

  // Called in a forked child, on its only thread.
  void OnForked() { SetForked(); }

  // The following are valid until StopBy() has returned.
  Shutdown& shutdown() const { return *shutdown_; }
  NetworkPort& network_port() const { return *network_port_; }
  // Returns null once the system has stopped. Thread-safe.
  CellPtr<ActorNode> SharedRoot() const;

  ServiceTable& service_table() { return service_table_; }

  // The word that RunUntilSignal() waits on: the number of a signal, and a bit that is set when a
  // stop begins.
  static constexpr uint32_t kSignalMask = 0xff;
  static constexpr uint32_t kStopBegan = 0x100;
  std::atomic<uint32_t>& signal_word() { return signal_word_; }

 private:
  struct Parts;
  explicit SystemCore(Parts parts);
  ~SystemCore();

  // SystemHooks:
  void OnReleased() override { delete this; }
  void OnIgnoredCancel(const ScheduledTurn& turn) override;
  void OnExit(const ScheduledTurn* turn) override;
  void OnRemoteAskGivenUp(uint64_t number) override;
  void LogWhatStopWaitsFor() override;
  void Inject(StepFault fault, Runnable& cell) override;

  // Returns the failure that reached the root, or else the errors of the shutdown hooks. Call it
  // after the stop is complete.
  Status Outcome() const;
  void LogUnhandled();
  Status StillRunning() const;
  // Returns the paths of some of the remaining actors and grains.
  std::string RunningNames(ActorNode& root) const;
  // Called when a failure has reached the root actor, which then stops all actors.
  void OnRootFailed(Status why);
  void OnRootStopped();

  const int number_;
  const std::unique_ptr<Logger> own_logger_;           // null if the options name one
  const std::unique_ptr<StateStore> own_state_store_;  // likewise
  std::unique_ptr<NetworkPort> network_port_;
  std::unique_ptr<Shutdown> shutdown_;
  ServiceTable service_table_;
  const Time started_;
  std::atomic<uint32_t> signal_word_{0};
  std::atomic<bool> stop_inside_{false};

  absl::Mutex stop_mutex_;  // held during a stop, by a plain thread
  Time stop_deadline_ = kNever;
  mutable absl::Mutex end_mutex_;
  LiveCells live_root_{*this};
  CellPtr<ActorNode> root_;  // set before the start, reset under end_mutex_
  Status failure_ ABSL_GUARDED_BY(end_mutex_);
  std::string ignores_cancel_ ABSL_GUARDED_BY(end_mutex_);  // the last actor or grain that did
  bool ending_ ABSL_GUARDED_BY(end_mutex_) = false;  // a stop has begun, or the root has stopped
};

// Does nothing. Calling it makes the linker include the types that runtime/gdb/quern_gdb.py reads,
// so that a debugger knows the layout of actors and fibers in every program.
struct DebuggerTypes;
void LinkDebuggerTypes(const DebuggerTypes* types);

// Implements System::Metrics(). Thread-safe.
MetricsSnapshot CollectMetrics(const SystemCore& core);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SYSTEM_SYSTEM_CORE_H_

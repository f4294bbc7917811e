// Handles SIGINT and SIGTERM while a node starts. Normally they end a process that has no handler
// for them. But the kernel ignores signals without a handler for process 1 of a pid namespace
// (pid_namespaces(7)), so a container that is waiting for its control plane could only be stopped
// with SIGKILL.
//
//   StartSignals signals;                  // the signals now end process 1 as well
//   Status status = Connect();
//   if (status.ok()) signals.Started();    // from now on RunUntilSignal() handles them
//
// Only one object may exist at a time.

#ifndef QUERN_NODE_SRC_PROCESS_START_SIGNALS_H_
#define QUERN_NODE_SRC_PROCESS_START_SIGNALS_H_

namespace quern::internal {

class StartSignals {
 public:
  // Does nothing unless this is process 1 and the signals have no other handlers.
  StartSignals();
  // Restores the previous state, unless Started() was called.
  ~StartSignals();
  StartSignals(const StartSignals&) = delete;
  StartSignals& operator=(const StartSignals&) = delete;

  // Leaves the signals to System::RunUntilSignal().
  void Started();

 private:
  bool here_ = false;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_PROCESS_START_SIGNALS_H_

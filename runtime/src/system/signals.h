// The signals of the process: SIGINT and SIGTERM, for which one system can wait, and those of a
// crash.

#ifndef QUERN_RUNTIME_SRC_SYSTEM_SIGNALS_H_
#define QUERN_RUNTIME_SRC_SYSTEM_SIGNALS_H_

#include "quern/runtime/status.h"

namespace quern {
class System;
}

namespace quern::internal {

class SystemCore;

// Implements System::CatchSignals(): signals that arrive from now on are kept for RunUntilSignal().
void CatchSignals();
// Does the same, but only if this is process 1 and has no signal handlers of its own. A second
// signal does not end the process. Thread-safe.
void CatchSignalsOfInit();

// Gives SIGINT and SIGTERM their former actions in the child of a fork.
void ForgetSignalsOfParent();

// Implements System::RunUntilSignal(). Blocks the thread.
Status RunUntilSignal(System& system);

// Enables the crash reports of a system that has SystemOptions::crash_reporter. Like
// InstallCrashReporter(), but takes only signals that the process neither handles nor ignores, and
// reports only crashes on worker threads. Thread-safe.
void ReportCrashesOfHandlers();

// Lets a grain that calls exit() with an error count as one that crashes. Idempotent.
void NoteExitsOfHandlers();
// Names the turn that has called exit() on this worker, which is a plain thread from then on.
struct ScheduledTurn;
void SetExitingTurn(const ScheduledTurn* turn);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SYSTEM_SIGNALS_H_

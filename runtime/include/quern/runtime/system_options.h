// The options of a System. All have defaults that suit production.
//
//   quern::System system(quern::SystemOptions{.name = "shop", .workers = 4, .clock = &clock});

#ifndef QUERN_RUNTIME_SYSTEM_OPTIONS_H_
#define QUERN_RUNTIME_SYSTEM_OPTIONS_H_

#include <cstddef>
#include <string>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/eviction.h"
#include "quern/runtime/extensions.h"
#include "quern/runtime/grain_filter.h"
#include "quern/runtime/limits.h"
#include "quern/runtime/status.h"
#include "quern/runtime/supervision.h"

namespace quern {

class Logger;
class Random;
class StateStore;

namespace internal {
class StepDriver;
}

// A Dispatcher is a set of threads of its own, for actors and grains that block theirs or must not
// wait for others. Nothing else runs on them, and a handler that holds its thread is not reported.
// For a single blocking call there is Offload().
//
//   quern::System system(quern::SystemOptions{.dispatchers = {{"disk", 8}}});
//   auto archive = system.Spawn<Archive>({.dispatcher = "disk"}, "archive");
struct Dispatcher {
  std::string name;  // 1 to 255 bytes without control characters, unique; also names the threads
  int workers = 1;
};

struct SystemOptions {
  // 1 to 255 bytes without control characters; used in logs and thread names. The default logger
  // numbers systems that share a name: "quern", "quern#2".
  std::string name = "quern";
  // 0: one per CPU that this process may use, by its affinity or its cgroups' quota, whichever is
  // less.
  int workers = 0;
  // The four objects below must outlive the System; null selects the default.
  Clock* clock = nullptr;             // SystemClock()
  Random* random = nullptr;           // SystemRandom()
  Logger* logger = nullptr;           // warnings and errors to standard error
  StateStore* state_store = nullptr;  // in memory, gone with the System
  Duration default_ask_timeout = kAskTimeoutDefault;
  // Run before a message leaves for a grain (GrainFilter::BeforeSend), in order.
  GrainFilters grain_filters = {};
  // An actor's turn ends after this many messages or this much time, and the actor goes to the back
  // of the queue. Both are checked after every eighth message, or every 32nd while messages are
  // quick.
  int turn_messages = kTurnMessagesMax;
  Duration turn_time = kTurnTimeMax;
  Duration stop_timeout = kStopTimeoutDefault;  // RunUntilSignal()
  // A handler that has held its worker for this long is reported with its stack: in the log, and as
  // a WorkerHeld event. While all workers are held, up to kSpareWorkersMax spare ones run the other
  // actors; handlers that wait on a held worker, and its timers, are delayed. Zero: no reports and
  // no spare workers.
  Duration watchdog_after = kWatchdogDefault;
  // The stack size of each handler. Recursion over data needs it: std::regex over a long line, a
  // parser of nested text, the destructor of a long list. A stack overflow ends the process. Only
  // touched pages cost memory. 0 selects 8 MiB, as a thread has, or less where the process may map
  // only a little (ulimit -v, vm.overcommit_memory=2); otherwise 64 KiB to 1 GiB. Functions in
  // Offload() run on a thread's own stack.
  size_t handler_stack_bytes = 0;
  // If a signal in a handler kills the process, standard error says which actor and message it was;
  // then the process dies of that signal. Signals for which the program has a handler are left to
  // it (crash_reporter.h).
  bool crash_reporter = true;
  // Binds worker i to the CPU at position i, starting over at the end of the list. Empty: no
  // binding.
  std::vector<int> worker_cpus = {};
  // Further threads, beside the workers above; at most kDispatchersMax. A StepSystem needs none: it
  // accepts any name and runs everything on its own thread.
  std::vector<Dispatcher> dispatchers = {};
  Extensions extensions = {};  // found by type: System::Extension, Context::Dependency
  int offload_threads = kOffloadThreadsDefault;        // at most; started when needed
  size_t offload_queue = kOffloadQueueDefault;         // functions that may wait for a thread
  size_t dead_letters_kept = kDeadLettersKeptDefault;  // at most kDeadLettersKeptMax
  internal::StepDriver* step_driver = nullptr;         // for quern::testing::StepSystem: no threads
  // Used for actors whose SpawnOptions do not set these.
  Supervisor supervisor = {};
  int start_tries = kStartTriesDefault;
  Duration start_timeout = kStartTimeoutDefault;
  EvictionOptions eviction = {};
  // Has no effect, because a System outside a cluster has no older node to wait for (docs/operate/upgrade.md).
  int final_level = 0;

  // Checks the options.
  //   INVALID_ARGUMENT  An option is wrong; the message names it and its valid values.
  Status Validate() const;
};

}  // namespace quern

#endif  // QUERN_RUNTIME_SYSTEM_OPTIONS_H_

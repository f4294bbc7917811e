#include "system/system_core.h"

#include <utility>

#include <absl/strings/str_cat.h>

#include "actor/context_logger.h"
#include "cell/message_faults.h"
#include "grain/grain_host.h"
#include "grain/local_reads.h"
#include "quern/runtime/check.h"
#include "quern/runtime/event_stream.h"
#include "quern/runtime/log_levels.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/memory_state_store.h"
#include "quern/support/futex.h"
#include "scheduler/own_thread.h"
#include "scheduler/scheduler.h"
#include "scheduler/step_driver.h"
#include "scheduler/worker.h"
#include "system/actor_listing.h"
#include "system/fork_watch.h"
#include "system/given_logger.h"
#include "system/signals.h"
#include "system/system_network_port.h"
#include "threading/biased_lock.h"
#include "trace/tracer.h"

namespace quern::internal {
namespace {

bool IsWorkerOf(const Environment& environment) {
  const Worker* worker = Worker::Current();
  return worker != nullptr && &worker->scheduler().environment() == &environment;
}

// The state store of a System that was given none. It suits a single process. In a cluster, the
// next node to host a grain would find no state, so there Claim() fails and says what to configure.
class UnsharedStateStore final : public MemoryStateStore {
 public:
  void Claim(const GrainId& id, const Epoch& epoch, Duration timeout,
             std::function<void(StatusOr<ClaimedState>)> done) override {
    if (epoch.incarnation == 0) {  // not issued by a cluster
      return MemoryStateStore::Claim(id, epoch, timeout, std::move(done));
    }
    done(absl::FailedPreconditionError(
        "its state would be lost when it moves to another node: this System has no "
        "SystemOptions::state_store; set it to one that all nodes of the cluster share, for "
        "example a quern::cluster::ControlPlaneStateStore"));
  }

  internal::RowStore* row_store() override { return own_row_store(); }
};

}  // namespace

// The options of a system with its defaults filled in, and what it owns because of that.
struct SystemCore::Parts {
  explicit Parts(SystemOptions given) : options(std::move(given)) {
    if (const Status valid = options.Validate(); !valid.ok()) {
      CheckFailed(__FILE__, __LINE__, valid.ToString().c_str());
    }
    number = ForkWatch::TakeNumber(options.name);
    if (options.clock == nullptr) options.clock = &SystemClock();
    if (options.random == nullptr) options.random = &SystemRandom();
    const LogLevels& levels = ChooseLogLevels();
    options.logger = &levels.logger();
    options.extensions.Add(std::make_shared<ContextLogger>(levels));
    options.extensions.Add(std::make_shared<Tracer>());
    if (options.state_store == nullptr) {
      state_store = std::make_unique<UnsharedStateStore>();
      options.state_store = state_store.get();
    }
  }

  // Returns the levels among the extensions. Adds them, unless the program has given its own.
  const LogLevels& ChooseLogLevels() {
    const LogLevels* given = options.extensions.Find<LogLevels>();
    if (given != nullptr && (options.logger == nullptr || given->StandsFor(options.logger))) {
      return *given;
    }
    std::shared_ptr<LogLevels> levels;
    if (options.logger != nullptr) {
      levels = std::make_shared<LogLevels>(*options.logger, std::nullopt);
      options.extensions.Add(std::make_shared<GivenLogger>(GivenLogger{options.logger}));
    } else {
      std::string name = options.name;
      if (number > 1) absl::StrAppend(&name, "#", number);
      logger = StderrLogger(name, LogLevel::kTrace, LogFormat::kText, *options.clock);
      levels = std::make_shared<LogLevels>(*logger, LogLevel::kWarn);
    }
    options.extensions.Add(levels);
    return *levels;
  }

  SystemOptions options;
  int number = 0;
  std::unique_ptr<Logger> logger;
  std::unique_ptr<StateStore> state_store;
};

SystemCore* SystemCore::Start(SystemOptions options) {
  auto* core = new SystemCore(Parts(std::move(options)));
  core->live_root_.Begun();
  core->root_ =
      ActorCell::NewRoot(core, {[core](Status why) { core->OnRootFailed(std::move(why)); },
                                [core] { core->OnRootStopped(); }});
  ForkWatch::Add(core);
  return core;
}

SystemCore::SystemCore(Parts parts)
    : GrainServices(std::move(parts.options), this, *this),
      number_(parts.number),
      own_logger_(std::move(parts.logger)),
      own_state_store_(std::move(parts.state_store)),
      network_port_(std::make_unique<SystemNetworkPort>(*this)),
      shutdown_(std::make_unique<Shutdown>(this)),
      started_(clock().Now()) {
#if defined(NDEBUG)
  // Debian builds Abseil with lock-order checking, which takes a quarter of the time of spawning an
  // actor. Release builds of Abseil disable it. The setting applies to the whole process.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
#endif
  LinkDebuggerTypes(nullptr);
  // Names this process until a network layer gives it an address. Refs in the state of a grain may
  // outlive the process, so the next one must have another name.
  own_addresses().Add(absl::StrCat(
      "process-",
      absl::Hex(random().Fork(absl::StrCat("refs.", this->options().name, ".", number_))->Next(),
                absl::kZeroPad16)));
  // Determines the result once per process, before any worker exists. If the process forked while a
  // worker was doing it, the child would wait forever.
  (void)BiasedLock::Available();
  if (this->options().crash_reporter) ReportCrashesOfHandlers();
  StartSchedulers();
  StartGrainHost();
  if (this->options().watchdog_after > Duration::zero()) {
    scheduler().StartWatchdog(this->options().watchdog_after);
  }
}

SystemCore::~SystemCore() { ForkWatch::Remove(this); }

// This also happens after a failure has stopped the root. RunUntilSignal() then continues and stops
// the rest.
void SystemCore::OnRootStopped() {
  RequestStop();
  live_root_.Gone();
}

CellPtr<ActorNode> SystemCore::SharedRoot() const {
  if (forked()) return {};  // a thread of the parent may have held the lock during the fork
  absl::MutexLock lock(&end_mutex_);
  return root_;
}

void SystemCore::RequestStop() {
  {
    absl::MutexLock end(&end_mutex_);
    ending_ = true;
  }
  signal_word_.fetch_or(kStopBegan, std::memory_order_acq_rel);
  support::FutexWakeAll(&signal_word_);
}

Status SystemCore::StopBy(Time deadline) {
  absl::MutexLock lock(&stop_mutex_);
  if (stopped()) return Outcome();
  // Marks this thread, because it runs the shutdown hooks.
  const OwnThread own(*this, /*worker=*/nullptr);
  stop_deadline_ = deadline;
  RequestStop();
  shutdown_->Run(ShutdownPhase::kBeforeStop, deadline);
  SetStopping();
  grain_host().StopBy(deadline);
  if (!StopActors()) return StillRunning();
  if (Status left = grain_host().CloseBy(deadline); !left.ok()) return left;
  LogUnhandled();
  shutdown_->Run(ShutdownPhase::kAfterActorsStop, deadline);
  service_table_.Stop();
  local_reads().Stop();
  events().Close();
  schedulers().Stop();
  SetStopped();
  {
    absl::MutexLock end(&end_mutex_);
    root_ = {};
  }
  return Outcome();
}

bool SystemCore::StopActors() {
  SetStopping();
  shutdown_->Run(ShutdownPhase::kBeforeActorsStop, stop_deadline_);
  root_->RequestStop();
  return live_root_.Await(stop_deadline_, [this] { return live_root_.count() == 0; });
}

Status SystemCore::RootFailure() const {
  absl::MutexLock lock(&end_mutex_);
  return failure_;
}

Status SystemCore::Outcome() const {
  const Status failure = RootFailure();
  return failure.ok() ? shutdown_->status() : failure;
}

// Warns about messages that were never handled. A tell just before the end of main() is a common
// cause.
void SystemCore::LogUnhandled() {
  dead_letters().LogCounted();
  const uint64_t messages = dead_letters().unhandled_at_stop();
  if (messages == 0) return;
  logger().Log(LogLevel::kWarn, "the system has stopped before all messages were handled",
               {{"messages", messages},
                {"advice", "Ask for the last answer before the program stops the system."}});
}

std::string SystemCore::RunningNames(ActorNode& root) const {
  constexpr size_t kNamed = 8;
  const ActorPage page = ListActors(root, {.limit = kNamed});
  std::string names;
  for (const ActorInfo& actor : page.actors) absl::StrAppend(&names, " ", actor.path);
  if (!page.next.empty()) names += " ..";
  for (const GrainInfo& grain : grain_host().List({.limit = kNamed}).grains) {
    absl::StrAppend(&names, " ", grain.id.ToString());
  }
  return names;
}

Status SystemCore::StillRunning() const {
  const std::string names = RunningNames(*root_);
  Status status = absl::DeadlineExceededError(
      absl::StrCat("stop ", options().name, ": timed out; still running:", names));
  logger().Log(LogLevel::kError, "the system has not stopped in time", {{"actors", names}});
  return status;
}

void SystemCore::LogWhatStopWaitsFor() {
  const CellPtr<ActorNode> root = SharedRoot();
  if (!root) return;
  const std::string names = RunningNames(*root);
  if (names.empty()) return;  // the last one has just ended
  std::string ignores;
  {
    absl::MutexLock lock(&end_mutex_);
    ignores = ignores_cancel_;
  }
  const bool known = !ignores.empty() && names.find(ignores) != std::string::npos;
  const std::string advice =
      known
          ? ignores +
                " continues although its asks and sleeps return CANCELLED at once: end its retry "
                "loop on CANCELLED. StopWithin() limits the wait."
          : "A stop cancels asks and sleeps, but not FiberCondVar::Wait(), FiberMutex::Lock() and "
            "blocking calls: end these in a hook for kBeforeActorsStop. StopWithin() limits the "
            "wait.";
  logger().Log(LogLevel::kWarn, "the stop waits for actors that do not end",
               {{"actors", names}, {"advice", advice}});
}

void SystemCore::OnRootFailed(Status why) {
  logger().Log(LogLevel::kError, "a failure has reached the root: every actor stops",
               {{"why", why.ToString()}});
  absl::MutexLock lock(&end_mutex_);
  if (failure_.ok()) failure_ = std::move(why);
}

Status SystemCore::WaitUntilStopping() {
  if (StepDriver* driver = StepDriver::OfThread(); driver != nullptr) {
    driver->RunUntilCertainly([&] {
      absl::MutexLock lock(&end_mutex_);
      return ending_;
    });
  }
  absl::MutexLock lock(&end_mutex_);
  end_mutex_.Await(absl::Condition(&ending_));
  return failure_;
}

SystemCore::StopCaller SystemCore::CallerOfStop() const {
  if (forked()) return StopCaller::kLeft;
  if (exited()) {
    if (!OwnThread::EndsProcess()) OwnThread::WaitForTheEnd();
    return StopCaller::kLeft;
  }
  if (IsWorkerOf(*this)) return StopCaller::kHandler;
  return OwnThread::Is(*this) ? StopCaller::kInside : StopCaller::kOutside;
}

Status SystemCore::CannotWait(std::string_view call) const {
  if (exited()) {
    return absl::FailedPreconditionError(
        absl::StrCat(std::string(call), ": exit() was called in a handler, so system ",
                     options().name, " is no longer stopped"));
  }
  std::string where = "in a shutdown hook, an offloaded function, a logger or a subscription,";
  if (IsWorkerOf(*this)) {
    const ScheduledTurn* turn = CurrentScheduledTurn();
    where = turn == nullptr ? "on a worker" : "in a handler of " + turn->runnable->Path();
  }
  return Refused(absl::FailedPreconditionError(absl::StrCat(
      std::string(call), " was called ", where, " and would wait for that to end: call ",
      "RequestStop() instead; the thread in RunUntilSignal() or WaitUntilStopping() then stops ",
      options().name)));
}

void SystemCore::OnRemoteAskGivenUp(uint64_t number) {
  if (const RouterSlot::Use installed = router().Enter()) installed->OnAskGivenUp(number);
}

void SystemCore::OnIgnoredCancel(const ScheduledTurn& turn) {
  const std::string path = turn.runnable->Path();
  const std::string_view message =
      turn.envelope == nullptr ? std::string_view() : turn.envelope->signature->message_name;
  {
    absl::MutexLock lock(&end_mutex_);
    ignores_cancel_ = path;
  }
  logger().Log(
      LogLevel::kWarn, "a handler was cancelled and does not return",
      {{"actor", path},
       {"message", message},
       {"advice",
        "Its asks and sleeps return CANCELLED at once: end its retry loop on CANCELLED."}});
}

// Uses only the runtime's own logger. A user's logger may need thread-locals, which are already
// destroyed.
void SystemCore::OnExit(const ScheduledTurn* turn) {
  SetExitingTurn(turn);
  SetExited();
  if (own_logger_ == nullptr) return;
  logger().Log(
      LogLevel::kWarn,
      "exit() was called in a handler or hook: the process ends without stopping its actors",
      {{"actor", turn == nullptr ? std::string() : turn->runnable->Path()},
       {"advice", "Call RequestStop() instead: then the program can stop its actors and end."}});
}

void SystemCore::Inject(StepFault fault, Runnable& cell) {
  MessageFaults::Inject(fault, static_cast<MessageReceiver&>(cell));
  grain_host().Inject(fault);
}

}  // namespace quern::internal

#include "scheduler/step_driver.h"

#include <boost/fiber/algo/round_robin.hpp>
#include <boost/fiber/operations.hpp>

#include <algorithm>
#include <utility>

#include <absl/strings/str_cat.h>

#include "memory/fiber_stack.h"
#include "quern/runtime/check.h"
#include "quern/runtime/logger.h"
#include "scheduler/environment.h"
#include "scheduler/exception_state.h"
#include "scheduler/runnable.h"
#include "scheduler/scheduler.h"

namespace quern::internal {
namespace {

constexpr uint64_t kPreemptOneIn = 8;
constexpr uint64_t kAnyCellOneIn = 2;  // otherwise the worker's own order
constexpr uint64_t kStrikeOneIn = 16;
constexpr uint64_t kRescueOneIn = 4;     // steals that take everything, as from a blocked worker
constexpr uint64_t kDispatchEvery = 64;  // steps; the dispatcher frees ended fibers
constexpr Duration kWorldPatience = std::chrono::hours(1);
// A timer that repeats would keep a wait without a deadline going for ever.
constexpr int kClockMovesMax = 1'000'000;

// Returns whether another turn of the cell would run a handler at once.
bool WouldRunHandler(const Runnable& cell) {
  const NextStep next = cell.LookAhead();
  return !cell.closed() && !cell.reentrant() && !next.signals && next.message != nullptr;
}

bool CanSteal(Scheduler& scheduler) {
  return BiasedLock::Available() &&
         std::ranges::any_of(scheduler.workers(),
                             [](const auto& worker) { return !worker->queue().empty(); });
}

}  // namespace

// Boost.Fiber's scheduling algorithm on the driver's thread. Whenever a fiber suspends, it switches
// to the main fiber, which chooses the next step.
class StepAlgorithm : public boost::fibers::algo::algorithm {
 public:
  explicit StepAlgorithm(StepDriver* driver) : driver_(driver) {}

  void awakened(boost::fibers::context* context) noexcept override { driver_->Awakened(context); }
  boost::fibers::context* pick_next() noexcept override { return driver_->PickNext(); }
  // Boost asks this when another algorithm takes over: the dispatcher moves with it.
  bool has_ready_fibers() const noexcept override { return driver_->dispatcher_ != nullptr; }
  void suspend_until(const std::chrono::steady_clock::time_point&) noexcept override {}
  void notify() noexcept override {}

 private:
  StepDriver* const driver_;
};

thread_local StepDriver* StepDriver::of_thread_ = nullptr;

StepDriver::StepDriver(uint64_t seed, std::function<void(Duration)> advance, StepWorld* world)
    : seed_(seed), random_(SeededRandom(seed)), advance_(std::move(advance)), world_(world) {}

StepDriver::~StepDriver() { QUERN_CHECK(systems_.empty()); }

void StepDriver::Begin(Scheduler& scheduler) {
  QUERN_CHECK(of_thread_ == (systems_.empty() ? nullptr : this));
  if (systems_.empty()) {
    of_thread_ = this;
    clock_ = &scheduler.clock();
    boost::fibers::use_scheduling_algorithm<StepAlgorithm>(this);
    main_ = Context::active();
  }
  QUERN_CHECK(clock_->Now() == scheduler.clock().Now());  // only the wall clocks may differ
  systems_.push_back({&scheduler, std::vector<Stepped>(scheduler.workers().size())});
  for (const auto& worker : scheduler.workers()) {
    As(*worker, [&] { worker->runners().StartFirstRunner(); });
  }
}

void StepDriver::End(Scheduler& scheduler) {
  const auto is_it = [&](const SteppedSystem& system) { return system.scheduler == &scheduler; };
  if (std::ranges::none_of(systems_, is_it)) return;
  for (const auto& worker : scheduler.workers()) {
    while (worker->runners().size() != 0) QUERN_CHECK(Step());
  }
  RunDispatcher();
  std::erase_if(systems_, is_it);
  if (!systems_.empty()) return;
  boost::fibers::use_scheduling_algorithm<boost::fibers::algo::round_robin>();
  of_thread_ = nullptr;
}

void StepDriver::SetPaused(const Scheduler& scheduler, bool paused) {
  for (SteppedSystem& system : systems_) {
    if (system.scheduler == &scheduler) system.paused = paused;
  }
}

StepDriver::Stepped& StepDriver::StateOf(const Worker& worker) {
  const auto system = std::ranges::find(systems_, &worker.scheduler(), &SteppedSystem::scheduler);
  return system->workers[static_cast<size_t>(worker.index())];
}

bool StepDriver::Step() {
  QUERN_CHECK(Context::active() == main_);
  if (!CollectActions()) return false;
  Perform(actions_[random_->Below(actions_.size())]);
  if (++steps_ % kDispatchEvery == 0) RunDispatcher();
  return true;
}

bool StepDriver::CollectActions() {
  for (;;) {
    // Looked at first: what ends later may have brought something to do since.
    const bool others_run = outside_->Settle(clock_->Now());
    actions_.clear();
    for (SteppedSystem& system : systems_) {
      if (system.paused) continue;
      for (const auto& worker : system.scheduler->workers()) {
        Collect(*worker, system.workers[static_cast<size_t>(worker->index())]);
      }
    }
    if (world_ != nullptr && world_->NextDue() <= clock_->Now() &&
        std::ranges::count(actions_, Kind::kContinue, &Action::kind) == 0) {
      actions_.push_back({Kind::kWorld, nullptr});
    }
    if (!actions_.empty()) return true;
    if (!others_run) return false;
    if (outside_->AwaitChange()) continue;
    scheduler().environment().logger().Log(
        LogLevel::kWarn, "work on another thread does not end: the test's clock goes on without it",
        {{"seed", seed_}, {"parked", DescribeParked()}});
  }
}

void StepDriver::Collect(Worker& worker, Stepped& state) {
  if (worker.parker().parked()) return;
  Scheduler& scheduler = worker.scheduler();
  // The worker was parked and has been notified since: undo what Park() and Notify() have counted.
  if (std::exchange(state.counted_idle, false)) {
    scheduler.idle_workers().Leave();
    scheduler.waker().EndWakeUp();
  }
  if (state.preempted != nullptr) return actions_.push_back({Kind::kContinue, &worker});
  const size_t before = actions_.size();
  const auto add_if = [&](bool possible, Kind kind) {
    if (possible) actions_.push_back({kind, &worker});
  };
  const bool has_cells = !worker.queue().empty();
  add_if(has_cells && worker.runners().has_idle(), Kind::kRunCell);
  add_if(!worker.fibers().empty(), Kind::kResume);
  add_if(worker.HasMail() || worker.timers().NextDue() <= clock_->Now(), Kind::kPollSources);
  add_if(!scheduler.injected().empty(), Kind::kTakeInjected);
  add_if(!has_cells && worker.idle_loop().CanTake() && CanSteal(scheduler), Kind::kSteal);
  if (actions_.size() == before) Park(worker);
}

// Like IdleLoop::Park(), without the sleep: after Notify() the worker can move again.
void StepDriver::Park(Worker& worker) {
  worker.parker().Announce();
  if (worker.idle_loop().HasOutsideWork()) {
    // Another thread may have woken it meanwhile, and counts on being noticed.
    if (worker.parker().Withdraw()) worker.scheduler().waker().EndWakeUp();
    return;
  }
  worker.scheduler().idle_workers().Enter();
  StateOf(worker).counted_idle = true;
}

template <typename Fn>
void StepDriver::As(Worker& worker, Fn&& fn) {
  Worker::SetCurrent(&worker);
  fn();
  Worker::SetCurrent(nullptr);
}

void StepDriver::Perform(Action action) {
  if (action.worker == nullptr) return world_->RunNext();
  Worker& worker = *action.worker;
  switch (action.kind) {
    case Kind::kWorld:
      break;
    case Kind::kRunCell:
      RunCell(worker);
      break;
    case Kind::kResume: {
      Context* woken = worker.fibers().TakeAt(random_->Below(worker.fibers().size()));
      const auto* runner = static_cast<const Runner*>(woken->get_properties());
      const bool has_turn = runner != nullptr && runner->turn != nullptr;
      if (!has_turn || !Strikes(StepFault::kLoseWakeUp)) SwitchTo(worker, woken);
      break;
    }
    case Kind::kPollSources:
      As(worker, [&] { PollSources(worker); });
      break;
    case Kind::kTakeInjected:
      As(worker, [&] { worker.turn_loop().TakeInjected(); });
      break;
    case Kind::kSteal: {
      const auto& workers = worker.scheduler().workers();
      Worker& victim = *workers[random_->Below(workers.size())];
      if (&victim != &worker) {
        const bool all = Chance(kRescueOneIn);
        As(worker, [&] {
          if (all) victim.tells().PushForOwner();
          worker.idle_loop().StealFrom(victim, all);
        });
      }
      break;
    }
    case Kind::kContinue:
      SwitchTo(worker, std::exchange(StateOf(worker).preempted, nullptr));
      break;
  }
}

void StepDriver::RunCell(Worker& worker) {
  RunQueue& queue = worker.queue();
  const size_t size = queue.size();
  Runnable* cell = Chance(kAnyCellOneIn) ? queue.PopAt(random_->Below(size)) : queue.Pop();
  if (Strikes(StepFault::kLoseReadyActor)) return;
  for (const StepFault fault : {StepFault::kSwapMessages, StepFault::kLoseMessage,
                                StepFault::kForgetActivation, StepFault::kLoseWaiting}) {
    if (Strikes(fault)) worker.scheduler().environment().hooks().Inject(fault, *cell);
  }
  if (Strikes(StepFault::kRunBeside)) {
    if (Runnable* suspended = SuspendedCell(); suspended != nullptr) {
      queue.PushBack(std::exchange(cell, suspended));
    }
  }
  next_cell_ = cell;
  SwitchTo(worker, worker.runners().TakeIdle(nullptr));
}

void StepDriver::RunTurns(Worker& worker, Runner* runner) {
  RunnerPool& runners = worker.runners();
  while (!runners.stopping() && !runners.full()) {
    runners.Rest(runner);
    Runnable* cell = std::exchange(next_cell_, nullptr);
    if (cell == nullptr) continue;
    if (!runners.HasSuccessor()) runners.StartFirstRunner();
    cell->RunTurn(worker);
    worker.counts().EndTurn();
  }
}

// Does what the idle loop does before it sleeps, except for the shared queue.
void StepDriver::PollSources(Worker& worker) {
  worker.inbox().Run(worker);
  worker.clock().Follow();
  TimerWheel& timers = worker.timers();
  const Time now = worker.ReadClock();
  if (timers.NextDue() <= now && Strikes(StepFault::kLoseTimer)) timers.Cancel(timers.First());
  timers.Advance(now);
}

bool StepDriver::Strikes(StepFault fault) { return fault_ == fault && Chance(kStrikeOneIn); }

std::vector<const ScheduledTurn*> StepDriver::Turns() const {
  std::vector<const ScheduledTurn*> turns;
  for (const SteppedSystem& system : systems_) {
    for (const auto& worker : system.scheduler->workers()) {
      for (const Runner* runner = worker->runners().first(); runner != nullptr;
           runner = runner->next) {
        const ScheduledTurn* turn = runner->turn;
        if (turn != nullptr && turn->runnable != nullptr) turns.push_back(turn);
      }
    }
  }
  return turns;
}

Runnable* StepDriver::SuspendedCell() const {
  for (const ScheduledTurn* turn : Turns()) {
    if (!turn->in_group && WouldRunHandler(*turn->runnable)) return turn->runnable;
  }
  return nullptr;
}

void StepDriver::SwitchTo(Worker& worker, Context* fiber) {
  running_ = &worker;
  next_ = fiber;
  main_->suspend();
  running_ = nullptr;
}

void StepDriver::RunDispatcher() {
  if (dispatcher_ == nullptr) return;
  next_ = std::exchange(dispatcher_, nullptr);
  main_->suspend();
}

void StepDriver::PreemptionPoint() {
  if (running_ == nullptr || running_->runners().running() == nullptr) return;
  if (!Chance(kPreemptOneIn)) return;
  StateOf(*running_).preempted = Context::active();
  Context::active()->suspend();
}

void StepDriver::Awakened(Context* context) {
  if (context->is_context(boost::fibers::type::dispatcher_context)) {
    dispatcher_ = context;
  } else if (auto* runner = static_cast<Runner*>(context->get_properties()); runner != nullptr) {
    runner->worker->fibers().Add(context);
  } else {
    Worker::Current()->fibers().Add(context);  // a new fiber of the current worker
  }
}

// Runs on the fiber that suspends. A worker's fiber always switches to the main one, and the main
// one to the fiber that the step has chosen, or to the dispatcher.
boost::fibers::context* StepDriver::PickNext() {
  ExceptionState& thread = *ThreadExceptionState();
  Context* active = Context::active();
  auto* out = static_cast<Runner*>(active->get_properties());
  // The exception state follows the fiber, as in WorkerAlgorithm.
  ExceptionState& kept = out != nullptr ? out->exceptions : main_exceptions_;
  if (active != main_) {
    if (!kBoostKeepsExceptionState)
      kept = std::exchange(thread, std::exchange(main_exceptions_, {}));
    if (running_ != nullptr) running_->runners().SetRunning(nullptr);
    Worker::SetCurrent(nullptr);
    if (UnderAddressSanitizer()) NoteSwitch(SanitizedStackOf(out), nullptr);
    return main_;
  }
  Context* next = std::exchange(next_, nullptr);
  if (next == nullptr) return std::exchange(dispatcher_, nullptr);
  auto* runner = static_cast<Runner*>(next->get_properties());
  if (!kBoostKeepsExceptionState) {
    kept = std::exchange(
        thread, runner != nullptr ? std::exchange(runner->exceptions, {}) : ExceptionState{});
  }
  Worker::SetCurrent(running_);
  if (running_ != nullptr) running_->runners().SetRunning(runner);
  if (UnderAddressSanitizer()) NoteSwitch(nullptr, SanitizedStackOf(runner));
  return next;
}

Time StepDriver::NextDue() const {
  Time due = outside_->NextDue();
  for (const SteppedSystem& system : systems_) {
    if (system.paused) continue;
    for (const auto& worker : system.scheduler->workers()) {
      due = std::min(due, worker->timers().NextDue());
    }
  }
  return world_ == nullptr ? due : std::min(due, world_->NextDue());
}

bool StepDriver::RunUntil(const std::function<bool()>& done, Time deadline) {
  for (int moves = 0; !done();) {
    if (Step()) continue;
    if (deadline == kNever && ++moves > kClockMovesMax) return false;
    const Time now = clock_->Now();
    const Time due = std::min(NextDue(), deadline);
    if (due == kNever || (due == deadline && now >= deadline)) return false;
    advance_(std::max(due - now, Duration(1)));
  }
  return true;
}

void StepDriver::RunUntilCertainly(const std::function<bool()>& done) {
  const Time limit = world_ == nullptr ? kNever : TimeAfter(clock_->Now(), kWorldPatience);
  if (RunUntil(done, limit)) return;
  outside_->Resume();  // without a deadline there is nothing better to wait for
  if (RunUntil(done, limit)) return;
  scheduler().environment().logger().Log(LogLevel::kError, "nothing can move, and the test waits",
                                         {{"seed", seed_}, {"parked", DescribeParked()}});
  constexpr bool kSomethingCanEndThisWait = false;
  QUERN_CHECK(kSomethingCanEndThisWait);
}

std::string StepDriver::DescribeParked() const {
  std::string text;
  for (const ScheduledTurn* turn : Turns()) {
    absl::StrAppend(&text, text.empty() ? "" : "\n", turn->runnable->Path(), " is parked");
    if (turn->envelope == nullptr) continue;
    const std::string_view message = turn->envelope->signature->message_name;
    absl::StrAppend(&text, " in its handler of ",
                    absl::string_view(message.data(), message.size()));
  }
  return text;
}

}  // namespace quern::internal

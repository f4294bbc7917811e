#include "quern/workflow/internal/host.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/runtime/fiber_group.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/helper_actor.h"
#include "quern/runtime/internal/provider_error.h"
#include "quern/runtime/internal/quarantine.h"
#include "quern/runtime/internal/release_check.h"
#include "quern/runtime/internal/schedule_homes.h"
#include "quern/runtime/internal/step_calls.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/logger.h"
#include "quern/schedules.h"
#include "quern/support/backoff.h"
#include "schedule/shard_protocol.h"
#include "workflow/clock_watch.h"
#include "workflow/describe.h"
#include "workflow/gauges.h"
#include "workflow/progress.h"
#include "workflow/replay.h"
#include "workflow/step_places.h"
#include "workflow/wake_part.h"

namespace quern::workflow {
namespace {

constexpr Duration kIdleTimeout = std::chrono::seconds(5);
// A wake-up may be kOutboxWakeEvery late, so a timer takes the actions that are due sooner than this.
constexpr Duration kTimedWaitMax = kOutboxWakeEvery + kIdleTimeout;
// A longer wait is worth a schedule in place of a wake-up entry, which ticks.
constexpr Duration kTickingWaitMax = std::chrono::seconds(90);
// A workflow that queues tries by itself after this time per waiting one, so that all cause few writes.
constexpr Duration kQueuedWaitPerWorkflow = std::chrono::milliseconds(5);

// A node keeps the wake-ups of so many stalled workflows of one kind due, and those of so many failing ones.
constexpr int64_t kStayingDueMax = 64;

std::string ScheduleName(WallTime due) {
  return "quern.workflow." + std::to_string(due.time_since_epoch().count());
}

bool HasWaitUntil(const Record& record, WallTime due) {
  return std::ranges::any_of(record.entries, [due](const auto& at) {
    return !at.second.has_ended && DueOf(at.second) == due;
  });
}

// The grain shares the Replay, to interrupt it.
class Runner final : public Actor<Protocol<void(Resume)>> {
 public:
  explicit Runner(std::shared_ptr<Replay> replay) : replay_(std::move(replay)) {}
  ~Runner() { replay_->Interrupt(); }

  void On(const Resume&) {
    replay_->Run();
    Self().Stop();
  }

 private:
  const std::shared_ptr<Replay> replay_;
};

SpawnOptions RunnerOptions(const GrainId& id) {
  return {.dependencies = std::make_shared<Extensions>(
              Extensions()
                  .With(std::make_shared<internal::HelperActor>())
                  .With(std::make_shared<internal::RunsProgramCode>())
                  .With(std::make_shared<internal::WorksForGrain>(internal::WorksForGrain{id})))};
}

// Returns why the program would stall a stored workflow, or fail to give its result.
Status RehearseStored(System& system, const std::shared_ptr<const Program>& program,
                      const GrainId& id, std::string_view bytes) {
  const auto record = FromBytes<StatusOr<Record>>(Value{std::string(bytes)});
  if (!record.ok()) return record.status();
  if (record->stage == Stage::kEnded && record->result.code == 0) {
    const Status read = program->try_decode("", record->result.value());
    return read.ok() ? read
                     : internal::Reworded(
                           read, absl::StrCat("its result does not parse: ", read.message()));
  }
  if (!IsUnderWay(*record)) return absl::OkStatus();
  Status runs = Replay(system, id, program, *record, {}).Rehearse();
  for (const Signal& signal : record->signals)
    runs.Update(program->try_decode(signal.type, {signal.bytes, signal.sign}));
  return runs.ok()
             ? runs
             : internal::Reworded(runs, absl::StrCat("the workflow would stall: ", runs.message()));
}

}  // namespace

void OfferRehearsal(System& system, std::string_view kind, std::shared_ptr<const Program> program) {
  auto& checking = system.Service<internal::CheckingSystem>();
  if (!checking.is_set) return;
  checking.value_checks[std::string(kind)] =
      std::bind_front(RehearseStored, std::ref(system), std::move(program));
}

StatusOr<GrainOptions> HostOptions(GrainOptions options, const Program& program) {
  if (program.keep_result <= Duration::zero())
    return absl::InvalidArgumentError("keep_result of a workflow must be positive");
  if (options.placement.home_state == HomeState::kMirrored)
    return absl::InvalidArgumentError(
        "a workflow cannot be mirrored, because a failover would forget its last steps");
  // It needs a home rule, under which kAutomatic would not fail over.
  if (options.placement.scope == GrainScope::kAutomatic)
    options.placement.scope = GrainScope::kGlobal;
  if (options.idle_timeout == kGrainIdleDefault) options.idle_timeout = kIdleTimeout;
  if (options.keep_replies == Duration::zero()) options.keep_replies = program.keep_result;
  options.transactional = true;
  return options;
}

// Keeps the record, its wake-up and the run of its code in step.
class Host::Impl {
 public:
  Impl(GrainBase* grain, Owner& owner, std::shared_ptr<const Program> program)
      : owner_(owner),
        program_(std::move(program)),
        state_(grain),
        chunks_(grain, "chunks"),
        wake_(grain, *state_, [this] { return OnWake(); }) {}
  ~Impl();

  Record& record() { return *state_; }
  Progress progress() {
    return {*state_, chunks_, *program_, Now(), internal::RandomOf(own_->system())};
  }
  bool IsRun(uint64_t number) const { return replay_ != nullptr && replay_->number() == number; }
  Status CheckHome() const;

  // Does what is due, and saves that together with the caller's change.
  Status Advance(bool has_changed);
  StatusOr<Noted> Take(const Note& note);
  Status Take(const End& end);
  void Answer();
  void Cancel();
  void OnDeactivate();

 private:
  WallTime Now() const { return own_->system().clock().WallNow(); }
  Ref<OwnApi> Self() const { return own_->system().Grain<OwnApi>(own_->id().key, own_->id().kind); }
  Status OnWake();
  bool IsClosing() const { return own_->system().Service<internal::StopOfSteps>().has_begun; }
  void StartRun(const Doubt& doubt);
  void StopRun();
  void ShareCancellation() const {
    if (replay_ != nullptr) replay_->SetCancelled(state_->cancellation == Cancellation::kRequested);
  }
  // Gives the open steps time to end, unless a stop has done that. Suspends.
  void AwaitOpenSteps();
  void Watch(bool has_changed);
  bool ChooseToStayDue();
  void Report();

  const std::optional<internal::OwnActivation> own_ = internal::OwnActivation::Get();
  Owner& owner_;
  const std::shared_ptr<const Program> program_;
  State<Record> state_;
  Chunks chunks_;
  WakePart wake_;
  std::shared_ptr<Replay> replay_;
  Ref<Runner::Api> runner_;
  std::shared_ptr<void> active_;
  Time timer_ = Time::min();
  // It has put off a run. A mere wake-up does not set this, so a grain that keeps ending causes no loop.
  bool calls_successor_ = false;
  std::optional<schedule::GaugeShare> stalled_;
  std::optional<schedule::GaugeShare> failing_;
  std::optional<schedule::GaugeShare> stays_due_;
};

// The wake-up would come only after seconds.
Host::Impl::~Impl() {
  StopRun();
  if (!calls_successor_ || !own_->state_lost().ok() || internal::IsStopping(own_->system())) return;
  const HeaderScope no_headers{Headers()};
  Self().Tell(workflow::Resume{});
}

Status Host::Impl::CheckHome() const {
  if (own_->epoch().home_term == 0 ||
      own_->system().Service<internal::ScheduleHomesSlot>().IsTied(own_->id()))
    return {};
  return absl::FailedPreconditionError("workflow " + own_->id().ToString() +
                                       " would leave a claim of its home for ever: let the home "
                                       "rule name one, or set placement.scope to kDatacenter");
}

Status Host::Impl::Advance(bool has_changed) {
  if (state_->stage == Stage::kRunning && (replay_ == nullptr || replay_->is_over())) {
    progress().Recover();
    has_changed = true;
  }
  has_changed |= progress().NoteClock();
  if (state_->is_queued && own_->system().Service<StepPlaces>().HasReservation(own_->id()))
    progress().Interrupt();
  const bool awaited_cancellation = AwaitsCancellation(*state_);
  std::optional<Doubt> runs = progress().BeginRun();
  if (runs && IsClosing()) {  // the next activation runs the code
    calls_successor_ |= std::exchange(has_changed, true);
    state_->doubt = *std::exchange(runs, std::nullopt);
    progress().Interrupt();
  }
  has_changed |= ChooseToStayDue();
  const auto outdated = state_->scheduled != NextAction(*state_)
                            ? std::exchange(state_->scheduled, std::nullopt)
                            : std::nullopt;
  if (Status saved = has_changed || runs || outdated ? state_.SaveSoon() : Status(); !saved.ok())
    return saved;
  if (runs) StartRun(*runs);
  ShareCancellation();
  if (awaited_cancellation && !AwaitsCancellation(*state_)) owner_.AnswerCancellations({});
  Watch(has_changed);
  Report();
  // A late cancellation is harmless, because only a wait that has ended can have this name.
  if (outdated > Now() && !HasWaitUntil(*state_, *outdated)) {
    const GrainId& id = own_->id();
    schedule::ShardAt(own_->system(), schedule::ShardNumberOf(id))
        .Tell(schedule::CancelRequest{{id.kind, id.key, ScheduleName(*outdated)}});
  }
  return absl::OkStatus();
}

// The gate holds the tell, so the run begins only when the record says so. After a failure the wake-up recovers it.
void Host::Impl::StartRun(const Doubt& doubt) {
  StopRun();
  if (auto& has_steps = own_->system().Service<internal::StopOfSteps>().has_steps; !has_steps)
    has_steps = true;
  Replay::Start start{.doubt = doubt,
                      .room_for_chunks = RoomForChunks(*state_, wake_.keeps_rows()),
                      .may_fan_out = internal::UpgradeIsFinal(own_->system())};
  for (const auto& [number, chunk] : chunks_) {
    for (const auto& [position, outcome] : std::views::zip(chunk.positions, chunk.outcomes))
      start.outcomes[position] = outcome;
  }
  replay_ =
      std::make_shared<Replay>(own_->system(), own_->id(), program_, *state_, std::move(start));
  runner_ = own_->system()
                .SpawnUnnamed<Runner>(RunnerOptions(own_->id()), replay_)
                .value_or(Ref<Runner::Api>());
  if (!runner_ || runner_.Tell(workflow::Resume{}) != TellResult::kAccepted) replay_->Interrupt();
}

void Host::Impl::StopRun() {
  if (replay_ == nullptr) return;
  std::exchange(replay_, nullptr)->Interrupt();
  std::exchange(runner_, {}).Stop();
}

// A workflow that is stalled or keeps failing stays active, so that its node reports it.
void Host::Impl::Watch(bool has_changed) {
  System& system = own_->system();
  const std::optional<WallTime> due = NextAction(*state_);
  const Duration wait = std::max(due.value_or(WallTime::max()) - Now(), Duration(1));
  const bool stays = wait <= kTimedWaitMax || !state_->stall.empty() || KeepsFailing(*state_);
  if (stays != (active_ != nullptr)) active_ = stays ? own_->KeepActive() : nullptr;
  if (has_changed && due.has_value() && wait > kTimedWaitMax)
    system.Service<ClockWatch>().NoteWait(own_->id(), Now());
  const Time now = system.clock().Now();
  if (stays && state_->stage == Stage::kWaiting && !state_->needs_retry && !IsClosing() &&
      (timer_ <= now || TimeAfter(now, wait) < timer_)) {
    timer_ = TimeAfter(now, wait);
    owner_.ResumeAfter(wait);
  }
}

// Only active workflows are counted. So a few that need an operator keep their wake-up due, and the next node
// reports them at once. Returns true if the record must be saved for that.
bool Host::Impl::ChooseToStayDue() {
  if (state_->stall.empty() && !KeepsFailing(*state_)) {
    stays_due_.reset();
  } else if (!stays_due_.has_value()) {
    auto& count =
        own_->system().Service<Gauges>().staying_due(own_->id().kind, !state_->stall.empty());
    if (count < kStayingDueMax) stays_due_.emplace(count).Set(1);
  }
  return wake_.SetStaysDue(stays_due_.has_value());
}

void Host::Impl::Report() {
  System& system = own_->system();
  if (!KeepsFailing(*state_) || !state_->stall.empty()) {
    failing_.reset();
  } else if (!failing_.has_value()) {
    failing_.emplace(system.Service<Gauges>().failing(own_->id().kind)).Set(1);
  }
  if (state_->stall.empty()) return stalled_.reset();
  if (stalled_.has_value()) return;
  stalled_.emplace(system.Service<Gauges>().stalled()).Set(1);
  system.logger().Log(LogLevel::kWarn, "a workflow has stalled",
                      {{"workflow", own_->id()}, {"why", state_->stall}});
}

// The schedule is stored before the record lets the entry end.
Status Host::Impl::OnWake() {
  if (!IsUnderWay(*state_))
    return state_.exists() && state_->due <= Now() ? state_.Clear() : Status();
  if (Status advanced = Advance(/*has_changed=*/false); !advanced.ok()) return advanced;
  const std::optional<WallTime> due = NextAction(*state_);
  if (!wake_.ticks() || stays_due_.has_value() || !due.has_value() || due == state_->scheduled ||
      *due - Now() <= kTickingWaitMax)
    return {};
  // A delay holds even if this clock, or that of the schedules, is ahead.
  if (Status set = SetSchedule(Self(), ScheduleName(*due), When::After(*due - Now())); !set.ok())
    return set;
  state_->scheduled = due;
  return state_.Save();
}

// It may run within a transaction, so it changes nothing but the state.
StatusOr<Noted> Host::Impl::Take(const Note& note) {
  if (note.id != state_->id || (note.run == 0 ? !IsUnderWay(*state_) : !IsRun(note.run)))
    return absl::FailedPreconditionError("this run of the workflow has ended");
  StatusOr<Noted> noted = progress().Take(note);
  if (noted.ok() && state_->stage == Stage::kWaiting) progress().Interrupt();
  ShareCancellation();
  return noted.ok() ? state_.ReplyWhenSaved(*std::move(noted)) : noted;
}

Status Host::Impl::Take(const End& end) {
  if (!IsRun(end.run)) return absl::FailedPreconditionError("this run of the workflow has ended");
  replay_.reset();
  runner_ = {};
  const Status taken = progress().Take(end);
  System& system = own_->system();
  if (taken.ok() && end.cause == End::kQueues) {
    const size_t waiting = system.Service<StepPlaces>().Join(own_->id(), end.outcome.bytes);
    progress().QueueFor(support::Jittered(
        2 * kTimedWaitMax + kQueuedWaitPerWorkflow * static_cast<int64_t>(waiting),
        internal::RandomOf(system)));
  }
  if (Status saved = Advance(/*has_changed=*/true); !saved.ok()) return saved;
  if (state_->stage != Stage::kEnded) return taken;
  Answer();
  owner_.AnswerCancellations(progress().Cancel());
  if (!state_->signals.empty()) {
    system.logger().Log(LogLevel::kWarn, "a workflow has ended without reading its signals",
                        {{"workflow", own_->id()},
                         {"signals", state_->signals.size()},
                         {"first", state_->signals.front().type}});
  }
  return {};
}

void Host::Impl::Cancel() {
  Status done = progress().Cancel();
  if (done.ok()) done = Advance(/*has_changed=*/AwaitsCancellation(*state_));
  if (!done.ok() || !AwaitsCancellation(*state_)) owner_.AnswerCancellations(done);
}

void Host::Impl::Answer() {
  if (state_->stage == Stage::kUnstarted) return owner_.AnswerAll(NotStarted());
  if (state_->stage != Stage::kEnded) return;
  const Status status = state_->result.status();
  Outcome result = state_->result;
  if (IsTransient(status)) {
    result.code = static_cast<int32_t>(absl::StatusCode::kFailedPrecondition);
    result.bytes = "the workflow has failed: " + Status(status.code(), status.message()).ToString();
    if (!result.provider.empty()) result.provider = internal::kProviderMayHaveRun;
  }
  owner_.AnswerAll(result.result());
}

void Host::Impl::AwaitOpenSteps() {
  System& system = own_->system();
  const auto& stop = system.Service<internal::StopOfSteps>();
  const Time until = TimeAfter(system.clock().Now(), stop.patience);
  support::Backoff backoff(std::chrono::milliseconds(2), std::chrono::milliseconds(100));
  while (!replay_->open_steps().Close() && !replay_->is_over() && !stop.has_waited &&
         !internal::IsStopping(system) && internal::CallerMayServe() &&
         system.clock().Now() < until && SleepFor(backoff.Next()).ok()) {
  }
}

void Host::Impl::OnDeactivate() {
  owner_.AnswerAll(absl::UnavailableError("the grain of the workflow was deactivated; ask again"));
  owner_.AnswerCancellations(
      absl::DeadlineExceededError("the grain of the workflow was deactivated before the "
                                  "cancellation had reached a wait; ask again"));
  if (replay_ == nullptr) return;
  if (state_->stage != Stage::kRunning || !own_->state_lost().ok()) return StopRun();
  AwaitOpenSteps();
  const OpenSteps::Left left = replay_->open_steps().TakeLeft();
  StopRun();
  bool is_recorded = left.doubt.has_value();
  for (const auto& [position, note] : left.notes) is_recorded &= progress().Take(note).ok();
  if (is_recorded) state_->doubt = *left.doubt;
  progress().Interrupt();
  calls_successor_ = state_.Save().ok();
}

// ---- Host

Host::Host(GrainBase* grain, Owner& owner, std::shared_ptr<const Program> program)
    : impl_(std::make_unique<Impl>(grain, owner, std::move(program))) {}

Host::~Host() = default;

Status Host::Start(Bytes input, uint64_t digest) {
  if (!input.ok()) return input.status();
  if (Status has_home = impl_->CheckHome(); !has_home.ok()) return has_home;
  const StatusOr<bool> is_new = impl_->progress().Start(*std::move(input), digest);
  return is_new.ok() ? impl_->Advance(*is_new) : is_new.status();
}

Status Host::AddSignal(std::string_view type, Bytes bytes) {
  const Status added =
      bytes.ok() ? impl_->progress().AddSignal(type, *std::move(bytes)) : bytes.status();
  return added.ok() ? impl_->Advance(/*has_changed=*/true) : added;
}

void Host::Await() {
  if (Resume().ok()) impl_->Answer();
}

void Host::Cancel() { impl_->Cancel(); }

Status Host::Retry() {
  const Status retries = impl_->progress().Retry();
  return retries.ok() ? impl_->Advance(/*has_changed=*/true) : retries;
}

StatusOr<WorkflowInfo> Host::Describe() { return workflow::Describe(impl_->record()); }
StatusOr<Noted> Host::On(const Note& note) { return impl_->Take(note); }
Status Host::On(const End& end) { return impl_->Take(end); }

// The tick may be early by this node's clock. The save then brings the wake-up entry back.
Status Host::OnTick(const std::string& name) {
  std::optional<WallTime>& scheduled = impl_->record().scheduled;
  const bool is_awaited = scheduled.has_value() && ScheduleName(*scheduled) == name;
  if (is_awaited) scheduled.reset();
  return impl_->Advance(is_awaited);
}

Status Host::Resume() { return impl_->Advance(/*has_changed=*/false); }
void Host::OnDeactivate() { impl_->OnDeactivate(); }

}  // namespace quern::workflow

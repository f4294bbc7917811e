#include "named/name_grain.h"

#include <chrono>
#include <string>
#include <utility>

#include "cell/dead_letters.h"
#include "grain/store_call.h"
#include "messaging/call_chain.h"
#include "network/hosted_options.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/logger.h"
#include "quern/support/backoff.h"
#include "record/record.h"
#include "scheduler/waiter.h"

namespace quern::internal {
namespace {

constexpr Duration kPauseAfterFailedStart = std::chrono::seconds(2);
constexpr Duration kClosePauseMin = std::chrono::milliseconds(50);
constexpr Duration kClosePauseMax = std::chrono::seconds(1);

}  // namespace

NameGrain::NameGrain(NamedKind& kind)
    : kind_(kind), activation_(static_cast<Activation&>(*CurrentTurn()->cell)) {}

std::string NameGrain::Title() const {
  return "the " + std::string(ActorKindOf(id().kind)) + " named \"" + key() + "\"";
}

// An actor that this program cannot start does not fail the activation. Otherwise its name could never
// be freed, or given other arguments. The next activation tries again.
Status NameGrain::OnActivate() {
  if (!record_.exists()) {
    ReleaseOwnName();
    return absl::OkStatus();
  }
  restored_ = true;
  if (const StatusOr<bool> kept = Keep(); !kept.ok()) return kept.status();
  Status started = Start(*record_);
  if (absl::IsUnavailable(started) && !CheckQuarantine(activation_).ok()) {
    start_failure_ = std::move(started);  // the end of the quarantine ends this activation
    StayActive();
    return absl::OkStatus();
  }
  if (started.ok() || absl::IsUnavailable(started)) return started;
  start_failure_ = absl::FailedPreconditionError(
      Title() + " cannot be started from its stored arguments: " + std::string(started.message()) +
      "; stop it to free the name");
  activation_.services().logger().Log(LogLevel::kError, "a named actor does not run",
                                      {{"why", std::string(start_failure_.message())}});
  return absl::OkStatus();
}

void NameGrain::OnDeactivate(const Status& /*why*/) {
  if (tenancy_ == nullptr) return;
  GrainServices& services = activation_.services();
  const bool hurry = services.stopping() || !activation_.MayServe();
  const Tenancy::StopCause cause =
      tenancy_->Dismiss(hurry ? Duration::zero() : kind_.move_timeout());
  kind_.Unpin(key());
  if (cause == Tenancy::StopCause::kDismissed) return;
  // The cause of the failure may pass, such as an outage. The keeper activates the name again.
  if (cause == Tenancy::StopCause::kFailedStart && restored_) {
    if (!hurry) Waiter().Wait(TimeAfter(services.clock().Now(), kPauseAfterFailedStart));
    return;
  }
  Status closed = CloseRecord();
  if (!closed.ok()) closed = CloseRecordAgain(std::move(closed));
  if (!closed.ok()) {
    services.logger().Log(
        LogLevel::kWarn,
        "a named actor has stopped, but may start again: its record was not deleted",
        {{"actor", Title()}, {"why", closed.ToString()}});
  }
}

Status NameGrain::On(const SpawnName& spawn, Context& context) {
  if (tenancy_ != nullptr && tenancy_->stopping()) return SpawnAfterEnd(context.turn());
  if (taken() && !spawn.shares) return absl::AlreadyExistsError(Title() + " exists already");
  const Status known =
      OptionsOfSpawn(*kind_.actors().options, {.profile = spawn.record.profile}).status();
  if (!known.ok()) return known;
  if (taken()) {
    // A program that spawns its singleton at its start must also run while that is in quarantine.
    if (!record_.exists() || *record_ == spawn.record)
      return absl::IsUnavailable(start_failure_) ? absl::OkStatus() : start_failure_;
    *record_ = spawn.record;
    if (!start_failure_.ok()) DeactivateSoon();
    return record_.Save();
  }
  const StatusOr<bool> kept = spawn.pinned || kind_.IsPinned(key()) ? false : Keep();
  if (!kept.ok()) return kept.status();
  if (*kept) {
    *record_ = spawn.record;
    if (Status saved = record_.Save(); !saved.ok()) return saved;
  } else {
    kind_.Pin(key());
  }
  Status started = Start(spawn.record);
  if (started.ok()) return started;
  kind_.Unpin(key());
  return CloseRecord().ok() ? started : absl::DeadlineExceededError(started.message());
}

Status NameGrain::On(const FindNameRequest&) { return Actor().status(); }

// The record goes first: if it cannot be deleted, the stop has failed, and the actor is started again.
Status NameGrain::On(const StopName&) {
  if (Status closed = CloseRecord(); !closed.ok()) return closed;
  start_failure_ = absl::OkStatus();
  if (tenancy_ != nullptr) tenancy_->Stop();
  return absl::OkStatus();
}

Status NameGrain::On(const OrderName& request) {
  if (request.order > LifeOrder::kResume) return absl::UnimplementedError("the order is unknown");
  const StatusOr<CellPtr<Cell>> actor = Actor();
  return actor.ok() ? (*actor)->Request(request.order) : actor.status();
}

void NameGrain::Forward(void* self, Envelope* envelope, Context& context) {
  const auto& grain = *static_cast<const NameGrain*>(self);
  StatusOr<CellPtr<Cell>> actor = grain.Actor();
  const Status forwarded =
      actor.ok() ? ForwardMessage(context.turn(), actor->get(), {nullptr, nullptr, /*all=*/true})
                 : WithCause(actor.status(), ErrorCause::kNoNamedActor, grain.key());
  if (forwarded.ok()) {
    ExtraOf(*envelope).through_owner = true;
  } else if (!FailAsk(envelope, forwarded) && !envelope->is_ask()) {
    grain.activation_.services().dead_letters().Add(*envelope, DeadLetterReasonOf(forwarded),
                                                    grain.activation_.Path(),
                                                    std::string(forwarded.message()));
  }
}

StatusOr<CellPtr<Cell>> NameGrain::Actor() const {
  if (!start_failure_.ok()) return start_failure_;
  if (tenancy_ == nullptr) return absl::NotFoundError(Title() + " does not exist");
  if (CellPtr<Cell> actor = tenancy_->actor()) return actor;
  return StopError(Title() + " has stopped");
}

// The end of the actor asks this activation to end, so it handles no further message.
Status NameGrain::SpawnAfterEnd(Turn& turn) {
  const CallChain* askers = turn.envelope->is_ask() ? turn.envelope->ask().chain : nullptr;
  const CellPtr<Cell> actor = tenancy_->actor();
  if (askers != nullptr && actor && askers->Contains(*actor)) {
    return absl::FailedPreconditionError(
        Title() + " waits for this spawn before it stops: spawn it from another actor");
  }
  if (!tenancy_->AwaitEnd(turn.deadline)) {
    return absl::DeadlineExceededError(Title() + " is still stopping");
  }
  return ForwardMessage(turn, &activation_, {nullptr, nullptr, /*all=*/true});
}

Status NameGrain::Start(const NameRecord& record) {
  if (const Status free = CheckQuarantine(activation_); !free.ok())
    return Reworded(free, "start " + Title() + ": " + std::string(free.message()));
  StatusOr<std::shared_ptr<Tenancy>> begun =
      Tenancy::Begin(activation_, kind_.actors(), record, restored_);
  if (!begun.ok()) return begun.status();
  tenancy_ = *std::move(begun);
  StayActive();
  return absl::OkStatus();
}

StatusOr<bool> NameGrain::Keep() { return KeepOwnName(Title(), /*is_new=*/!record_.exists()); }

Status NameGrain::CloseRecord() {
  if (!record_.exists()) return absl::OkStatus();
  if (Status cleared = record_.Clear(); !cleared.ok()) return cleared;
  ReleaseOwnName();
  return absl::OkStatus();
}

// Only this activation knows that the actor has ended, so it stays until the store knows. After a failed write
// its State writes no more, and the revision of the record is unknown.
Status NameGrain::CloseRecordAgain(Status failure) {
  const GrainServices& services = activation_.services();
  StateStore& store = *activation_.kind().state_store;
  const Duration timeout = activation_.kind().options.state_timeout;
  const Epoch claimed_epoch = activation_.object().record()->queue().claim().epoch;
  support::Backoff backoff(kClosePauseMin, kClosePauseMax);
  while (absl::IsUnavailable(failure) || absl::IsDeadlineExceeded(failure)) {
    Waiter().Wait(TimeAfter(services.clock().Now(), backoff.Next()));
    if (services.stopping() || activation_.StopRequested() || !activation_.MayServe()) break;
    const auto claimed = AwaitStore<ClaimedState>(activation_, timeout, [&](auto done) {
      store.Claim(id(), claimed_epoch, timeout, std::move(done));
    });
    failure = claimed.status();
    if (!claimed.ok() || !claimed->exists) continue;
    failure = AwaitStore<StateClaim>(activation_, timeout, [&](auto done) {
                store.Clear(claimed->claim, timeout, std::move(done));
              }).status();
  }
  if (failure.ok()) ReleaseOwnName();
  return failure;
}

}  // namespace quern::internal

#include "named/tenancy.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "actor/actor_cell.h"
#include "network/hosted_options.h"
#include "quern/runtime/internal/restarts.h"

namespace quern::internal {

StatusOr<std::shared_ptr<Tenancy>> Tenancy::Begin(Activation& activation,
                                                  const HostedActorKind& kind,
                                                  const NameRecord& record, bool restored) {
  StatusOr<SpawnOptions> options = OptionsOfSpawn(*kind.options, {.profile = record.profile});
  if (!options.ok()) return options.status();
  if (record.is_singleton) KeepRunning(activation.services().options(), &*options);
  auto tenancy = std::make_shared<Tenancy>(activation);
  tenancy->restored_ = restored;
  Extensions dependencies = options->dependencies ? *options->dependencies : Extensions();
  dependencies.Add<ActorOwner>(tenancy);
  options->dependencies = std::make_shared<const Extensions>(std::move(dependencies));
  const std::string name = std::string(kind.wire->kind) + ":" + activation.grain_id().key;
  // The actor may begin, and even end, on another worker before the spawn returns.
  absl::MutexLock lock(&tenancy->actor_mutex_);
  StatusOr<CellPtr<Cell>> actor =
      kind.spawn(&activation.services().core(), name, record.arguments, *options);
  if (!actor.ok()) return actor.status();
  tenancy->actor_ = *std::move(actor);
  return tenancy;
}

Tenancy::Tenancy(Activation& activation)
    : activation_(CellPtr<Activation>::Share(&activation)),
      trials_left_(HoldsTrials(activation) ? 1 + kTrialsPerActivation : -1) {}

CellPtr<Cell> Tenancy::actor() const {
  absl::MutexLock lock(&actor_mutex_);
  return actor_;
}

void Tenancy::RequestStop(StopCause cause) {
  NoteStop(cause);
  if (const CellPtr<Cell> cell = actor()) cell->RequestStop();
}

bool Tenancy::AwaitEnd(Time deadline) {
  const FiberMutexLock lock(end_mutex_);
  while (!ended_) {
    if (!end_.WaitUntil(end_mutex_, deadline)) break;
  }
  return ended_;
}

// A stop does not cancel the waits of a deactivation, so this one polls for it.
bool Tenancy::AwaitEndWhileServing(Duration patience) {
  constexpr Duration kPollEvery = std::chrono::milliseconds(50);
  const GrainServices& services = activation_->services();
  const Time deadline = TimeAfter(services.clock().Now(), patience);
  while (!AwaitEnd(std::min(deadline, TimeAfter(services.clock().Now(), kPollEvery)))) {
    if (services.clock().Now() >= deadline || services.stopping() || activation_->StopRequested())
      return false;
  }
  return true;
}

void Tenancy::Stop() {
  awaited_ = true;
  RequestStop(StopCause::kOwn);
  AwaitEnd(kNever);
}

ActorOwner::StopCause Tenancy::Dismiss(Duration patience) {
  awaited_ = true;
  if (const CellPtr<Cell> cell = actor()) AsActor(cell.get())->Signal(ActorNode::kDismissSignal);
  if (!AwaitEndWhileServing(patience)) {
    RequestStop(StopCause::kDismissed);
    AwaitEnd(kNever);
  }
  const FiberMutexLock lock(end_mutex_);
  activation_->TakeBack(std::exchange(unhandled_, {}));
  return cause_;
}

void Tenancy::NextTrial() {
  std::shared_ptr<Trial> trial;
  {
    absl::MutexLock lock(&actor_mutex_);
    trial.swap(trial_);
  }
  if (trial != nullptr) trial->End();
  if (!HoldsTrials(*activation_)) trials_left_ = -1;
  Turn& turn = *CurrentTurn();
  const Envelope* const envelope = turn.envelope;
  if (envelope != nullptr && !IsRepeatedAfterCrash(*envelope)) return;
  if (--trials_left_ < 0) return;
  trial = Trial::Begin(*activation_, turn, envelope ? envelope->signature->message_name : "");
  absl::MutexLock lock(&actor_mutex_);
  trial_ = std::move(trial);
}

Status Tenancy::CheckMayRun() {
  if (trials_left_.load(std::memory_order_relaxed) >= 0) [[unlikely]]
    NextTrial();
  if (activation_->MayServe()) return absl::OkStatus();
  RequestStop(StopCause::kDismissed);
  return activation_->FencedError(activation_->Path());
}

void Tenancy::FillSender(SenderStamp* stamp) const {
  stamp->grain = id();
  stamp->epoch = epoch();
}

ActorOwner::StopCause Tenancy::NoteStop(StopCause cause) {
  StopCause first = StopCause::kNone;
  if (cause_.compare_exchange_strong(first, cause)) first = cause;
  // The actor keeps its messages for the next start, as if it were dismissed.
  return first == StopCause::kFailedStart && restored_ ? StopCause::kDismissed : first;
}

// The activation is asked to end before it can continue, so that it never starts a second actor.
void Tenancy::OnEnded(std::vector<Envelope*> unhandled) {
  {
    absl::MutexLock lock(&actor_mutex_);
    actor_ = {};
  }
  activation_->RequestEnd(absl::OkStatus());
  const FiberMutexLock lock(end_mutex_);
  unhandled_ = std::move(unhandled);
  ended_ = true;
  end_.NotifyAll();
}

}  // namespace quern::internal

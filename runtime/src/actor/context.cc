#include "quern/runtime/context.h"

#include "actor/actor_cell.h"
#include "actor/context_logger.h"
#include "cell/disposition.h"
#include "cell/turn.h"
#include "messaging/envelope_extra.h"
#include "quern/runtime/system.h"
#include "scheduler/admission.h"
#include "scheduler/waiter.h"
#include "scheduler/worker.h"
#include "trace/message_spans.h"

namespace quern {

std::string Context::path() const { return turn_->cell->Path(); }

uint64_t Context::sender_id() const {
  return turn_->envelope == nullptr ? 0 : internal::SenderIdOf(*turn_->envelope);
}

Time Context::deadline() const { return turn_->deadline; }

std::string_view Context::Header(std::string_view name) const { return turn_->headers.Find(name); }

Status Context::SetHeader(std::string_view name, std::string_view value) {
  const quern::Header change{name, value};
  StatusOr<Headers> changed = turn_->headers.With({&change, 1});
  if (!changed.ok()) return changed.status();
  turn_->headers = *std::move(changed);
  // The end of a message looks for its span only if the turn has headers.
  if (turn_->headers.empty()) internal::EndHandlerSpan(*turn_);
  return absl::OkStatus();
}

Headers Context::headers() const { return turn_->headers; }

uint64_t Context::restarts() const {
  auto* actor = internal::AsActor(turn_->cell);
  internal::Failures* failures = actor == nullptr ? nullptr : actor->extras().failures.get();
  return failures == nullptr ? 0 : failures->budget().restarts();
}

void Context::PausePassivation() {
  auto* actor = internal::AsActor(turn_->cell);
  if (actor != nullptr) actor->MakeExtras().passivation.Pause(true);
}

void Context::ResumePassivation() {
  auto* actor = internal::AsActor(turn_->cell);
  if (actor != nullptr) actor->MakeExtras().passivation.Pause(false);
}

std::vector<std::string> Context::children() const {
  std::vector<std::string> names;
  auto* actor = internal::AsActor(turn_->cell);
  if (actor == nullptr) return names;
  for (const auto& child : actor->LivingChildren()) names.emplace_back(child->name().text());
  return names;
}

std::string Context::parent_path() const {
  auto* actor = internal::AsActor(turn_->cell);
  return actor == nullptr ? std::string() : actor->parent()->Path();
}

void Context::Stop() { turn_->cell->RequestStop(); }

Status Context::Sleep(AnyDuration duration) {
  const Time due = TimeAfter(turn_->worker->ReadClock(), duration);
  internal::Waiter waiter;
  if (waiter.Wait(due, /*cancellable=*/true) == internal::Waiter::Outcome::kTimedOut) {
    return absl::OkStatus();
  }
  return internal::Admission::WhyCancelled(path() + " is stopping");
}

System& Context::system() const { return turn_->cell->services().system(); }
void Context::RequestSystemStop() { system().RequestStop(); }

Clock& Context::clock() const { return turn_->cell->services().clock(); }
Logger& Context::logger() const {
  // The copy of the runtime in a plugin may not recognise the extension.
  Logger* logger = system_extensions().Find<internal::ContextLogger>();
  return logger != nullptr ? *logger : turn_->cell->services().logger();
}
Random& Context::random() const { return turn_->cell->services().random(); }

internal::SystemCore* Context::core() const { return &turn_->cell->services().core(); }
const Extensions* Context::own_dependencies() const {
  auto* actor = internal::AsActor(turn_->cell);
  return actor == nullptr ? nullptr : actor->extras().dependencies.get();
}
const Extensions& Context::system_extensions() const {
  return turn_->cell->services().options().extensions;
}
internal::Cell* Context::cell() const { return turn_->cell; }

void Context::Unhandled() { (void)internal::Decide(*turn_, internal::Disposition::kUnhandled); }

HandlerStatus Context::Stash() {
  internal::Stash* stash = turn_->cell->stash();
  if (stash == nullptr) {
    return HandlerStatus(absl::FailedPreconditionError(
        "stash a message of " + path() + ": it has no stash; set SpawnOptions::stash_capacity"));
  }
  if (stash->full()) {
    return HandlerStatus(
        absl::ResourceExhaustedError("stash a message of " + path() + ": the stash is full"));
  }
  return HandlerStatus(internal::Decide(*turn_, internal::Disposition::kStash));
}

bool Context::Unstash() { return turn_->cell->ReturnStash(1) != 0; }

size_t Context::UnstashAll() { return turn_->cell->ReturnStash(SIZE_MAX); }

StopToken Context::stop_token() const {
  // The start timeout bounds only the asks of OnStart. A slow start still succeeds, so a loop that
  // ended at that time would leave a running actor with half of its work done.
  const bool starts =
      turn_->envelope == nullptr && !turn_->piped && internal::AsActor(turn_->cell) != nullptr;
  return StopToken(turn_->cell, turn_->envelope, starts ? kNever : turn_->deadline);
}

}  // namespace quern

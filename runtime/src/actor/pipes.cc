#include "actor/pipes.h"

#include <map>
#include <utility>

#include <absl/strings/str_cat.h>

#include "actor/actor_cell.h"
#include "base/describe_exception.h"
#include "cell/dead_letters.h"
#include "cell/open_work.h"
#include "messaging/call_chain.h"
#include "messaging/envelope_extra.h"
#include "quern/runtime/circuit_breaker.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/limits.h"
#include "scheduler/call_keys.h"
#include "scheduler/waiter.h"
#include "scheduler/worker.h"

namespace quern::internal {
bool Pipes::Add(std::shared_ptr<Pipe> pipe) {
  absl::MutexLock lock(&mutex_);
  if (pipes_.size() >= kPipesPerActorMax) return false;
  pipes_.emplace(std::move(pipe), ++added_);
  return true;
}

void Pipes::Remove(const std::shared_ptr<Pipe>& pipe) {
  absl::MutexLock lock(&mutex_);
  pipes_.erase(pipe);
}

void Pipes::CancelAll() {
  std::map<uint64_t, std::shared_ptr<Pipe>> pipes;
  {
    absl::MutexLock lock(&mutex_);
    for (const auto& [pipe, number] : pipes_) pipes.emplace(number, pipe);
  }
  for (const auto& [number, pipe] : pipes) pipe->Cancel();
}

Pipe::Pipe(std::shared_ptr<Pipes> owner, const Turn& starter, CellPtr<Cell> to,
           std::unique_ptr<PipeWork> work, Time deadline, std::shared_ptr<CircuitBreaker> breaker)
    : owner_(std::move(owner)),
      cell_(CellPtr<MailboxCell>::Share(starter.cell)),
      to_(std::move(to)),
      breaker_(std::move(breaker)),
      work_(std::move(work)),
      turn_(*starter.cell, *starter.worker) {
  turn_.deadline = deadline;
  turn_.in_group = true;
  turn_.piped = true;
  turn_.headers = starter.headers;
}

bool Pipe::Start() {
  const auto run = [pipe = shared_from_this()] { pipe->Run(); };
  if (!turn_.worker->runners().StartSideFiber(&turn_, run)) return false;
  if (turn_.deadline != kNever) {
    turn_.worker->timers().Arm(this, turn_.deadline, &Pipe::OnTimer);
  }
  return true;
}

Status Pipe::RunWork() {
  return DescribeException(Caught([this] { work_->Run(); }), "a piped function");
}

Status Pipe::AskBreakerAndRun() {
  StatusOr<CircuitBreaker::Permit> permit = breaker_->Allow();
  if (!permit.ok()) return permit.status();
  Status status = RunWork();
  // A cancelled call says nothing about the service.
  if (cancelled_.load(std::memory_order_acquire)) return status;
  if (timed_out_ || !status.ok()) {
    permit->Failed();
  } else {
    permit->Answered(work_->answer());
  }
  return status;
}

void Pipe::Run() {
  Status status = breaker_ == nullptr ? RunWork() : AskBreakerAndRun();
  turn_.NoteFailure(status.ok() ? work_->answer() : status);
  turn_.handler_local = nullptr;
  done_ = true;
  turn_.worker->timers().Cancel(this);
  if (timed_out_)
    status = absl::DeadlineExceededError("pipe: the function has not returned within its timeout");
  if (!cancelled_.load(std::memory_order_acquire)) {
    Deliver(status);
  } else if (!cell_->services().stopping()) {
    NoteLost(DeadLetterReason::kStopped, *cell_,
             "the actor has stopped or restarted before the function returned");
  }
  work_.reset();
  if (OpenWork* work = cell_->open_work(); work != nullptr) work->End();
  if (turn_.inner_chain != nullptr) CallChain::Release(turn_.inner_chain);
  turn_.worker->tells().End();
  turn_.worker->SetTurn(nullptr);
  owner_->Remove(shared_from_this());
}

void Pipe::Deliver(const Status& status) {
  Envelope* envelope = nullptr;
  const Status made =
      DescribeException(Caught([&] { envelope = work_->Make(status); }), "a piped function");
  if (!made.ok()) {
    return NoteLost(DeadLetterReason::kFailed, *to_,
                    {made.message().data(), made.message().size()});
  }
  const bool own = to_.get() == cell_.get();
  if (own && cell_->policy_mailbox() != nullptr) return DeliverPastBound(envelope);
  PostTell(to_.get(), envelope);
}

void Pipe::NoteLost(DeadLetterReason reason, const Cell& target, std::string_view why) {
  cell_->services().dead_letters().Add({.reason = reason,
                                        .target = target.Path(),
                                        .message = "the result of a piped function",
                                        .sender_id = cell_->id(),
                                        .why = why});
}

// Posts the result so that even a full mailbox accepts it: a pipe has only one result, and no other
// sender could repeat it.
void Pipe::DeliverPastBound(Envelope* envelope) {
  EnvelopeExtra& extra = ExtraOf(*envelope);
  extra.headers = turn_.headers;
  extra.sender.actor_id = cell_->id();
  extra.own_result = true;
  turn_.worker->tells().End();  // send the tells of the function first
  cell_->Post(envelope);
}

void Pipe::OnTimer(TimerNode* node) {
  auto* pipe = static_cast<Pipe*>(node);
  pipe->timed_out_ = true;
  Waiter::CancelTurn(pipe->turn_);
}

void Pipe::Cancel() {
  cancelled_.store(true, std::memory_order_release);
  // Only the worker of the fiber may resume it.
  turn_.worker->Post(NewInboxCall([pipe = shared_from_this()](Worker&) {
    if (!pipe->done_) Waiter::CancelTurn(pipe->turn_);
  }));
}

Status StartPipe(Turn& turn, CellPtr<Cell> to, std::unique_ptr<PipeWork> work,
                 const PipeOptions& options) {
  auto* actor = AsActor(turn.cell);
  if (actor == nullptr)
    return absl::FailedPreconditionError("pipe: " + turn.cell->Path() + " is not an actor");
  if (!to) return absl::NotFoundError("pipe: the Ref of the receiver is empty");
  if (actor->stopping() || actor->StopRequested()) {
    return StopError("pipe: " + actor->Path() + " is stopping");
  }
  if (turn.keys != nullptr) {  // the calls of the function take no key
    if (Status noted = turn.keys->BeforeOtherWork(); !noted.ok()) return noted;
  }
  const Time now = turn.worker->ReadClock();
  const Time deadline = TimeAfter(now, options.timeout);
  std::shared_ptr<Pipes>& pipes = actor->MakeExtras().pipes;
  if (pipes == nullptr) pipes = std::make_shared<Pipes>();
  auto pipe = std::make_shared<Pipe>(pipes, turn, std::move(to), std::move(work), deadline,
                                     options.breaker);
  if (!pipes->Add(pipe)) {
    return absl::ResourceExhaustedError(absl::StrCat(
        "pipe: ", actor->Path(), " has ", kPipesPerActorMax, " open pipes, the maximum"));
  }
  OpenWork* const open = actor->open_work();
  if (open != nullptr) open->Begin(deadline);
  if (pipe->Start()) {
    turn.effects
        .NoteAction();  // the handler that gets the result cannot know what the function has done
    return absl::OkStatus();
  }
  if (open != nullptr) open->End();
  pipes->Remove(pipe);
  return absl::ResourceExhaustedError(
      "pipe: there is no memory for the stack of another fiber, or too many fibers wait");
}

}  // namespace quern::internal

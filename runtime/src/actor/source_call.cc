#include "actor/source_call.h"

#include <atomic>
#include <memory>
#include <new>

#include "actor/actor_cell.h"
#include "cell/disposition.h"
#include "memory/blocks.h"
#include "memory/thread_blocks.h"
#include "messaging/envelope_extra.h"
#include "quern/runtime/internal/guarded_call.h"
#include "quern/runtime/ref.h"
#include "scheduler/scheduler.h"
#include "scheduler/worker.h"

namespace quern::internal {
namespace {

constexpr size_t kPlaceholderBytes = sizeof(Envelope) + sizeof(Placeholder);
constexpr uint8_t kPlaceholderClass = BlockClassFor(kPlaceholderBytes);

// Returns a block for a caller that has none at hand, such as a plain thread.
[[gnu::noinline]] void* AllocatePlaceholder(const Cell& target) {
  if (Worker::Current() == nullptr && ThreadBlocks::Count(kPlaceholderClass) == 0) {
    ThreadBlocks::Refill(target.services().scheduler().depot());
  }
  return AllocateBlock(kPlaceholderBytes, kPlaceholderClass);
}

// Returns an ask with a copy of a shared message. Throws what the copy throws.
Envelope* CopyIntoAsk(const SourceType& type, Envelope& shared) {
  std::unique_ptr<Envelope, void (*)(Envelope*)> ask(
      AllocateEnvelope(*type.message, type.index_hint, ShapeOf(*type.message, /*ask=*/true)),
      &FreeEnvelope);
  type.copy(ask->message(), shared.message());
  ask->flags |= Envelope::kBuilt;
  return ask.release();
}

}  // namespace

// The asker's side of the ask of a SourceCall. It deletes itself after the answer and the call.
class SourceAnswer final : public Completion, public InBlock {
 public:
  SourceAnswer(MessageSource& source, Envelope* ask) : source_(source), ask_(ask) {
    ask->ask().slot = slot_.get();
    ask->ask().completion = this;
  }

  // The answer may come on another thread while the call ends. The side whose exchange is the second
  // concludes, and acquires the reply or the effects of Postpone() from the first.
  void Done() override {
    if (has_one_side_.exchange(true, std::memory_order_acq_rel)) Conclude();
  }
  void EndCall() {
    if (!has_one_side_.load(std::memory_order_acquire)) source_.Postpone();
    Done();
  }
  bool ReadsCauses() const override { return true; }

 private:
  void Conclude() {
    const std::unique_ptr<SourceAnswer> self(this);
    const Status result = slot_.Take();
    ReleaseAsker(ask_);
    source_.Finish(result);
  }

  MessageSource& source_;
  Envelope* const ask_;
  std::atomic<bool> has_one_side_{false};
  ReplyMemory<void> slot_;
};

Envelope* SourceCall::MakeAsk() {
  Envelope* const ask = CopyIntoAsk(source_.type(), *shared_);
  answer_ = new SourceAnswer(source_, ask);
  return ask;
}

Envelope* SourceCall::Replace(Envelope* placeholder) {
  FinishEnvelope(placeholder);
  Envelope* ask = nullptr;
  if (shared_ != nullptr && ThrownBy([&] { ask = MakeAsk(); }).has_value()) shared_ = nullptr;
  return ask;
}

// The handler's tells precede a message that it forwards.
void SourceCall::PutAside(const Envelope& placeholder) {
  Envelope* const ask = MakeAsk();
  CopyOrigin(placeholder, *ask);
  turn_.worker->tells().End();
  CarryOut(turn_, ask);
}

// The source may have the last reference to an actor that has ended, and may end within its next post.
void SourceCall::EndRarely() {
  const CellPtr<Cell> target = source_.target();
  if (answer_ != nullptr) return answer_->EndCall();
  shared_ != nullptr ? source_.Finish(result_) : source_.Refused();
}

bool MessageSource::Suits(Cell& target) {
  const ActorCell* const actor = AsActor(&target);
  return actor != nullptr && actor->TakesPlaceholders();
}

void MessageSource::PostBatchedTells() {
  if (Worker* const worker = Worker::Current(); worker != nullptr) worker->tells().Flush();
}

void MessageSource::Announce() {
  void* memory = TakeBlock(kPlaceholderClass);
  if (memory == nullptr) [[unlikely]]
    memory = AllocatePlaceholder(*target_);
  auto* const envelope =
      ::new (memory) Envelope(&type_.placeholder, 0, {kPlaceholderClass, Envelope::kBuilt});
  ::new (envelope->message()) Placeholder{this};
  static_cast<ActorCell&>(*target_).Post(envelope);
}

Status MessageSource::Ask(const AskOptions& options) {
  Envelope* ask = nullptr;
  Envelope* const shared = Lend();
  if (shared == nullptr || ThrownBy([&] { ask = CopyIntoAsk(type_, *shared); }).has_value()) {
    return absl::InternalError("the copy of the message has thrown");
  }
  ReplyMemory<void> reply;
  Status status;
  return AskAndWait(target_.get(), ask, reply.get(), options, &status) ? reply.Take() : status;
}

void Placeholder::Drop(void* placeholder) {
  static_cast<Placeholder*>(placeholder)->source->Refused();
}

}  // namespace quern::internal

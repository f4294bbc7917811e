#include "scheduler/tell_batcher.h"

#include <mutex>
#include <utility>

#include "scheduler/worker.h"

namespace quern::internal {

TellResult TellBatcher::TellAgain(Cell* to, Envelope* envelope) {
  // Only for the first message of a chain: TakesChains() reads memory that the consumer of the
  // previous chain writes.
  if (target_.load(std::memory_order_acquire) == nullptr && !to->TakesChains()) {
    return to->Post(envelope);
  }
  {
    const std::lock_guard lock(lock_);
    if (target_.load(std::memory_order_relaxed) == nullptr) {
      to->AddRef();
      target_.store(to, std::memory_order_relaxed);
      first_ = envelope;
      held_ = 0;
    } else {
      last_->next.store(envelope, std::memory_order_relaxed);
    }
    last_ = envelope;
    Envelope*& slot = recent_[held_ & (kAhead - 1)];
    if (held_ >= kAhead) SetNamed(*slot, *envelope);
    slot = envelope;
    ++held_;
  }
  if (held_ >= kHeldMax) {
    Push();
    // The handler may continue like this for long, while the actor that it tells is queued behind
    // it.
    if (Worker* worker = Worker::Current(); worker != nullptr) worker->PassOnCell();
  }
  return TellResult::kAccepted;
}

// A refused chain becomes dead letters, and what their subscribers are told may be held in turn. None of that
// may stay, because the caller continues with another target.
void TellBatcher::Push() {
  do {
    PushOnce();
  } while (holds());
}

void TellBatcher::PushOnce() {
  CellPtr<Cell> target;
  MailboxNode* first = nullptr;
  MailboxNode* last = nullptr;
  {
    const std::lock_guard lock(lock_);
    target = CellPtr<Cell>::Adopt(target_.exchange(nullptr, std::memory_order_relaxed));
    first = std::exchange(first_, nullptr);
    last = std::exchange(last_, nullptr);
  }
  if (target) target->PostChain(first, last);
}

bool TellBatcher::PushForOwner() {
  if (target_.load(std::memory_order_relaxed) == nullptr || !lock_.TryLockOther()) return false;
  Cell* target = target_.load(std::memory_order_relaxed);
  if (target != nullptr) {
    target->PostChain(std::exchange(first_, nullptr), std::exchange(last_, nullptr));
    // Clear the target only after posting. An owner that reads null takes no lock and posts
    // directly: with the release here and its acquire, its message is guaranteed to follow the
    // chain.
    target_.store(nullptr, std::memory_order_release);
  }
  lock_.UnlockOther();
  if (target != nullptr) target->Release();
  return target != nullptr;
}

}  // namespace quern::internal

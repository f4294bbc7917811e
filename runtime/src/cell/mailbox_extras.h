// Optional parts of a cell's mailbox: messages put back in front of it, a stash, another kind of
// mailbox, the state of a reentrant cell, a dispatcher. They are created when first needed; all but
// `front` and `guard` exist before another thread knows the cell.

#ifndef QUERN_RUNTIME_SRC_CELL_MAILBOX_EXTRAS_H_
#define QUERN_RUNTIME_SRC_CELL_MAILBOX_EXTRAS_H_

#include <cstddef>
#include <deque>
#include <memory>

#include "cell/reentrancy.h"
#include "mailbox/policy_mailbox.h"
#include "quern/runtime/internal/envelope.h"

namespace quern::internal {

// A list of envelopes that are in no mailbox, linked through the envelopes themselves. Owner only.
class EnvelopeList {
 public:
  void PushFront(Envelope* envelope) {
    if (first_ == nullptr) last_ = envelope;
    envelope->next.store(first_, std::memory_order_relaxed);
    first_ = envelope;
  }

  void PushBack(Envelope* envelope) {
    if (first_ == nullptr) return PushFront(envelope);
    envelope->next.store(nullptr, std::memory_order_relaxed);
    last_->next.store(envelope, std::memory_order_relaxed);
    last_ = envelope;
  }

  // Inserts an envelope behind `before`, or at the front if that is null.
  void InsertAfter(Envelope* before, Envelope* envelope) {
    if (before == nullptr) return PushFront(envelope);
    envelope->next.store(before->next.load(std::memory_order_relaxed), std::memory_order_relaxed);
    before->next.store(envelope, std::memory_order_relaxed);
    if (last_ == before) last_ = envelope;
  }

  // Calls `f` for each envelope until it returns false.
  template <typename F>
  void ForEach(F f) const {
    for (const MailboxNode* node = first_; node != nullptr;
         node = node->next.load(std::memory_order_relaxed)) {
      if (!f(*static_cast<const Envelope*>(node))) return;
    }
  }

  // Returns null if the list is empty.
  Envelope* PopFront() {
    Envelope* envelope = first_;
    if (envelope == nullptr) return nullptr;
    first_ = static_cast<Envelope*>(envelope->next.load(std::memory_order_relaxed));
    return envelope;
  }

 private:
  Envelope* first_ = nullptr;
  Envelope* last_ = nullptr;  // valid if first_ is not null
};

// A Stash keeps messages that an actor has put aside for later, in order of arrival. It holds
// detached envelopes; an ask among them stays unanswered, and its deadline still runs. Owner only:
// the actor's turn.
class Stash {
 public:
  explicit Stash(size_t capacity) : capacity_(capacity) {}
  Stash(const Stash&) = delete;
  Stash& operator=(const Stash&) = delete;

  bool full() const { return kept_.size() >= capacity_; }
  size_t size() const { return kept_.size(); }

  void Keep(Envelope* envelope) { kept_.push_back(envelope); }

  // Removes and returns the oldest message. The stash must not be empty.
  Envelope* Take() {
    Envelope* envelope = kept_.front();
    kept_.pop_front();
    return envelope;
  }

 private:
  const size_t capacity_;
  std::deque<Envelope*> kept_;
};

class OverloadGuard;
class Scheduler;

struct DeleteOverloadGuard {
  void operator()(OverloadGuard* guard) const;
};
using OverloadGuardPtr = std::unique_ptr<OverloadGuard, DeleteOverloadGuard>;

struct MailboxExtras {
  EnvelopeList front;  // read and written on the cell's turn only
  // The last message in `front` that stays ahead of those in the stash, or null. A message that is
  // stashed again during a replay is older than the rest of that replay.
  Envelope* before_stash = nullptr;
  std::unique_ptr<Stash> stash;  // the pointer is constant; its content belongs to the cell's turn
  std::unique_ptr<PolicyMailbox> policy;        // another kind of mailbox, or null; constant
  std::unique_ptr<ReentrancyState> reentrancy;  // reentrancy and asks in flight, or null; constant
  Scheduler* scheduler = nullptr;               // of a dispatcher, or null; constant
  OverloadGuardPtr guard;                       // the cell's turn only
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CELL_MAILBOX_EXTRAS_H_

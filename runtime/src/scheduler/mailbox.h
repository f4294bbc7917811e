// An unbounded intrusive queue with many producers and one consumer. Its head also records whether
// a consumer is active: it is Dmitry Vyukov's MPSC queue with the tag bit of Pony's runtime
// (messageq.c). Push() is one exchange and tells the producer whether it must schedule the actor.
// Going idle is one compare-and-swap. The last node consumed stays in the queue as its stub. The
// first stub is the member tail_, which later holds the pointer to the stub.
//
// FIFO per producer. Push() and Idle() are thread-safe. The rest requires the right to consume: the
// creator has it first; after a successful TryIdle() it passes to the producer whose Push()
// returned true.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_MAILBOX_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_MAILBOX_H_

#include <atomic>
#include <cstdint>
#include <new>

#include "memory/blocks.h"
#include "quern/runtime/internal/envelope.h"

namespace quern::internal {

// A wake-up marker is an envelope without a message. In the queue of a cell it only causes a turn.
inline Envelope* NewWakeMarker() {
  constexpr uint8_t kClass = BlockClassFor(sizeof(Envelope));
  return ::new (AllocateBlock(sizeof(Envelope), kClass)) Envelope(kClass);
}

class Mailbox {
 public:
  // Creates a mailbox that is not idle: the creator has the right to consume.
  Mailbox() : head_(Word(&tail_)) {}

  // Appends a node. Returns true if the mailbox was idle: the caller then has the right to consume,
  // and must make sure that a consumer runs.
  bool Push(MailboxNode* node) { return Push(node, node); }

  // Like Push(node), for nodes linked from `first` to `last`, which stay together.
  bool Push(MailboxNode* first, MailboxNode* last) {
    last->next.store(nullptr, std::memory_order_relaxed);
    // Release orders the null above before the next producer's store to last->next, which it would
    // otherwise overwrite: the messages behind it would be lost. Acquire does the same for the node
    // in `old`, and for a producer that finds the mailbox idle it makes visible what the last
    // consumer wrote.
    const uintptr_t old = head_.exchange(Word(last), std::memory_order_acq_rel);
    // Until this store the new nodes are unreachable: Pop() returns null and TryIdle() fails.
    // Release publishes the messages to the consumer.
    Node(old & ~kIdle)->next.store(first, std::memory_order_release);
    return (old & kIdle) != 0;
  }

  // Returns the next message, which becomes the stub. `*spent` receives the former stub, which the
  // caller must free, or null if that was the member tail_. Returns null if the queue is empty, or
  // if a producer is between its two stores.
  MailboxNode* Pop(MailboxNode** spent) {
    MailboxNode* former = stub();
    MailboxNode* next = former->next.load(std::memory_order_acquire);
    if (next == nullptr) return nullptr;
    *spent = former != &tail_ ? former : nullptr;
    SetLater(next);
    return next;
  }

  // Undoes the last Pop() and unlinks the node that it returned: `spent` is the stub again, and
  // `next` (not null) follows it.
  void PutBack(MailboxNode* spent, MailboxNode* next) {
    (spent != nullptr ? spent : &tail_)->next.store(next, std::memory_order_relaxed);
    if (spent != nullptr) SetLater(spent);
  }

  // Gives up the right to consume if the mailbox is empty. After it has returned true, the caller
  // must not touch the owner: another thread may be running it. Release publishes what this
  // consumer wrote to the next one.
  bool TryIdle() {
    uintptr_t expected = Word(stub());
    return head_.compare_exchange_strong(expected, expected | kIdle, std::memory_order_acq_rel,
                                         std::memory_order_relaxed);
  }

  // Returns true if no message can be popped. A hint: a producer may be between its two stores.
  bool Empty() const { return First() == nullptr; }

  // Fetches the stub and the last message at the same time. Pop() would find one through the other.
  // Consumer only.
  void Prefetch() const {
    PrefetchToRead(Node(head_.load(std::memory_order_relaxed) & ~kIdle));
    PrefetchToRead(stub());
  }

  // Fetches the node to which the next Push() writes. Thread-safe.
  void PrefetchLast() const {
    PrefetchToWrite(Node(head_.load(std::memory_order_relaxed) & ~kIdle));
  }

  // Returns true if the mailbox is empty and no thread has the right to consume. Thread-safe.
  bool Idle() const { return (head_.load(std::memory_order_acquire) & kIdle) != 0; }

  // Returns the first waiting node; the others are linked behind it. Consumer only.
  MailboxNode* First() const { return stub()->next.load(std::memory_order_acquire); }

  // Returns the stub for the owner to free, or null if it is still the member tail_.
  MailboxNode* last_spent() const { return stub() != &tail_ ? stub() : nullptr; }

  // Returns the node in front of First(). Consumer only.
  MailboxNode* stub() const {
    const uintptr_t word = Word(tail_.next.load(std::memory_order_relaxed));
    if ((word & kLater) != 0) [[likely]] {
      return Node(word - kLater);
    }
    return &tail_;
  }

 private:
  // Tags in bit 0 of a node's address. kIdle, in head_: the mailbox is idle. kLater, in tail_.next:
  // this is no successor of tail_, but the address of the stub.
  static constexpr uintptr_t kIdle = 1;
  static constexpr uintptr_t kLater = 1;

  static uintptr_t Word(const MailboxNode* node) { return reinterpret_cast<uintptr_t>(node); }
  static MailboxNode* Node(uintptr_t word) { return reinterpret_cast<MailboxNode*>(word); }

  // Makes `node` the stub. Relaxed, because producers no longer access tail_ once it is not the
  // last node: only consumers read it, and the right to consume passes through head_.
  void SetLater(MailboxNode* node) {
    tail_.next.store(Node(Word(node) + kLater), std::memory_order_relaxed);
  }

  mutable MailboxNode tail_;  // the first stub; later it holds the address of the stub, with kLater
  std::atomic<uintptr_t> head_;  // the last node pushed, with kIdle
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_MAILBOX_H_

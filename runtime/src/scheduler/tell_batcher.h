// Batches consecutive tells of a running handler to the same actor. The first kToldAtOnce messages
// are posted at once. The following ones are held and posted as one chain when there are kHeldMax
// of them, or when the handler tells or asks another actor, replies, suspends or ends. A chain costs one
// exchange on the mailbox's contended word, whatever its length.
//
// Without batching, sender and receiver compete for that word, and tells run at about half the
// speed.
//
// A handler that runs for long does not delay held messages: the worker that monitors the others
// posts them (StalledWorkerMonitor).

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_TELL_BATCHER_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_TELL_BATCHER_H_

#include <atomic>
#include <cstdint>

#include "quern/runtime/internal/cell.h"
#include "quern/runtime/internal/envelope.h"
#include "threading/biased_lock.h"

namespace quern::internal {

// A tell in a chain refers to a later one, which the consumer prefetches. It is stored in
// `ask_state`, which only asks need, as a distance in steps of 16 bytes. For an ask the result is
// an arbitrary address, which is harmless to prefetch.
inline const void* NamedBy(const Envelope& envelope) {
  const auto steps = static_cast<int32_t>(envelope.ask_state.load(std::memory_order_relaxed));
  return reinterpret_cast<const char*>(&envelope) + ptrdiff_t{steps} * 16;
}
inline void SetNamed(Envelope& envelope, const Envelope& behind) {
  const auto here = reinterpret_cast<intptr_t>(&envelope);
  const auto bytes = reinterpret_cast<intptr_t>(&behind) - here;
  envelope.ask_state.store(static_cast<uint32_t>(bytes / 16), std::memory_order_relaxed);
}

class TellBatcher {
 public:
  static constexpr int kToldAtOnce = 4;
  static constexpr int kHeldMax = 64;

  // Posts or holds a message. Call it inside a turn of the worker that owns this object.
  TellResult Tell(Cell* to, Envelope* envelope) {
    if (to != to_) {
      Flush();
      to_ = to;
      told_ = 0;
      ++scattered_;
    }
    if (told_ == kToldAtOnce) return TellAgain(to, envelope);
    ++told_;
    return to->Post(envelope);
  }

  // For a sender that makes its first posts itself, and counts them under a `key` of its own. Owner only.
  //
  // Returns how many it has made since anything else was sent.
  int PostsInARow(const void* key) const { return to_ == key ? told_ : 0; }
  void SetPostsInARow(const void* key, int count) {
    Flush();
    to_ = key;
    told_ = count;
  }
  // Holds a further message. `to` takes chains.
  void Hold(const void* key, Cell* to, Envelope* envelope) {
    if (target_.load(std::memory_order_acquire) != to) SetPostsInARow(key, kToldAtOnce);
    TellAgain(to, envelope);
  }

  // Returns true if messages are held. Owner only.
  bool holds() const { return target_.load(std::memory_order_acquire) != nullptr; }

  // Ends the batch: call it before anything other than a tell to the same actor. Owner only.
  void End() {
    to_ = nullptr;
    Flush();
  }

  // Posts the held messages. Owner only.
  void Flush() {
    if (holds()) [[unlikely]] {
      Push();
    }
  }

  // Returns how many tells of the running turn had another receiver than the one before. Owner only.
  uint32_t scattered() const { return scattered_; }
  void EndTurn() {
    scattered_ = 0;
    Flush();
  }

  // Posts the held messages, on another worker's thread. Returns true if there were any.
  bool PushForOwner();

 private:
  // Each held message stores the address of the one this far behind it. The consumer, perhaps on
  // another core, prefetches that one; otherwise it would wait for a cache miss per message.
  static constexpr int kAhead = 4;  // a power of two

  TellResult TellAgain(Cell* to, Envelope* envelope);
  void Push();
  void PushOnce();

  const void* to_ = nullptr;  // the last target; only compared, never dereferenced
  int told_ = 0;
  int held_ = 0;
  uint32_t scattered_ = 0;
  BiasedLock lock_;                     // guards the members below; biased to the owner
  std::atomic<Cell*> target_{nullptr};  // counted; null: no message is held
  MailboxNode* first_ = nullptr;
  MailboxNode* last_ = nullptr;
  Envelope* recent_[kAhead] = {};  // the last kAhead held messages, a ring
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_TELL_BATCHER_H_

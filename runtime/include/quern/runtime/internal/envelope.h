// An Envelope is a message in flight: an intrusive node of a mailbox, followed by the message
// itself. An ask also has an AskBlock, and an atomic word that decides races between asker and
// replier.
//
//   header (32 bytes) | message | AskBlock (asks only)
//
// A tell with kShared has a SharedPart in place of the message, whose value other tells carry, too.
//
// Ownership: code that holds an Envelope* outside of a mailbox owns it. It must pass it on
// (Cell::Post) or end it by exactly one of
//   FinishEnvelope(e)       the handler ran; an ask that is not answered yet is answered ABORTED
//   DropEnvelope(e, why)    it did not run; an ask is answered `why`, which must not be OK
// The block of an ask outlives both sides: the last of replier and asker frees it.

#ifndef QUERN_RUNTIME_INTERNAL_ENVELOPE_H_
#define QUERN_RUNTIME_INTERNAL_ENVELOPE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include "quern/runtime/clock.h"
#include "quern/runtime/internal/block_class.h"
#include "quern/runtime/internal/signature.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class CallChain;
class Envelope;
class EnvelopeExtra;
class SharedMessage;

struct MailboxNode {
  std::atomic<MailboxNode*> next{nullptr};
};

// Called once, on the replier's thread, when the reply is in the slot.
class Completion {
 public:
  virtual void Done() = 0;
  // Returns true if an error keeps its causes about the receiver (cause.h). Precedes Done().
  virtual bool ReadsCauses() const = 0;
  // Returns true if an error keeps the cause kFromHandler. Precedes Done().
  virtual bool MarksHandlerErrors() const { return false; }
  // Returns true if Done() only looks at the reply, and calls FinishReply() again for the real asker.
  virtual bool StandsIn() const { return false; }

 protected:
  ~Completion() = default;
};

struct AskBlock {
  void* slot;  // raw memory for a ReplySlot<R>; written only after ClaimReply() returned true
  Completion* completion;  // valid until Done() is called or AbandonAsk() returns true
  Time deadline;
  CallChain* chain;  // the askers that wait for this answer; counted; may be null
  // When the handler began. A negative value is the number of an ask that went to another node.
  std::atomic<Time::rep> begun_at{Time::max().time_since_epoch().count()};

  // Returns when the handler began; kNever if it has not, or not on this node.
  Time begun() const {
    const Time::rep at = begun_at.load(std::memory_order_relaxed);
    return at < 0 ? kNever : Time(Duration(at));
  }
  void Begin(Time now) {
    begun_at.store(now.time_since_epoch().count(), std::memory_order_relaxed);
  }
  // Returns the number under which a network layer has sent the ask, or 0.
  uint64_t number() const {
    const Time::rep at = begun_at.load(std::memory_order_relaxed);
    return at < 0 ? static_cast<uint64_t>(-at) : 0;
  }
  void SetNumber(uint64_t number) {
    begun_at.store(-static_cast<Time::rep>(number), std::memory_order_relaxed);
  }
};

// The properties of an envelope that are known at compile time.
struct EnvelopeShape {
  uint8_t block_class;
  uint8_t flags;
};

// Constructs a copy of a message in raw memory.
using CopyMessage = void (*)(const void* from, void* to);

// Stands for the message in an envelope with kShared (src/messaging/shared_message.h).
struct SharedPart {
  const void* value;      // `own` if there is one, else the shared value
  SharedMessage* shared;  // counted
  void* own;              // the envelope's copy; null until one is needed
};

// Returns the copy of an envelope with kShared, which the first call makes. Throws what the copy constructor
// throws.
void* UnshareMessage(Envelope* envelope);

// True if tells of one value to many receivers share it. Copying the others is cheaper.
template <typename M>
inline constexpr bool kIsWorthSharing = !std::is_trivially_copyable_v<M> || sizeof(M) > 64;

class Envelope : public MailboxNode {
 public:
  // Bits of `flags`, which only the envelope's present owner accesses.
  static constexpr uint8_t kAsk = 1;     // an AskBlock follows the message
  static constexpr uint8_t kExtra = 2;   // the union holds `extra`, not `sender_id`
  static constexpr uint8_t kBuilt = 4;   // the message is constructed
  static constexpr uint8_t kQueued = 8;  // a mailbox still holds it as a node
  static constexpr uint8_t kTaken = 16;  // its handler may move the message out
  static constexpr uint8_t kStamp =
      32;  // a wake-up marker with the arrival time of the message behind it
  static constexpr uint8_t kShared = kStamp;  // in an envelope with a message: see SharedPart
  static constexpr uint8_t kActed = 64;  // a handler has had effects, and then put the ask aside

  // Bits of `ask_state`, on which asker, replier and a Deferred race. 0: not answered.
  static constexpr uint32_t kClaimed = 1;      // the right to answer is taken, or the asker gave up
  static constexpr uint32_t kReplierGone = 2;  // the mailbox has released the block
  static constexpr uint32_t kAskerGone = 4;    // the asker has released the block
  static constexpr uint32_t kDeferred = 8;     // a Deferred may answer, and keeps the block
  static constexpr uint32_t kHandled = 16;     // with kDeferred: the handler has returned
  static constexpr uint32_t kAside = 32;       // put aside by its handler; ignore what that returns
  static constexpr uint32_t kGivenUp = 64;     // the asker gave up without an answer
  static constexpr uint32_t kEffects = 128;    // with kDeferred: the handler has had effects
  static constexpr uint32_t kHeld = 256;       // the reply is in the slot, and waits for a save

  // Creates a wake-up marker, which carries no message and only causes a turn.
  explicit Envelope(uint8_t block_class) : size_class(block_class) {}
  Envelope(const Signature* what, uint16_t index, EnvelopeShape shape)
      : signature(what), index_hint(index), flags(shape.flags), size_class(shape.block_class) {}

  bool is_ask() const { return flags & kAsk; }
  bool is_wake_marker() const { return signature == nullptr; }
  // Returns the memory behind the header.
  void* storage() { return this + 1; }
  // Returns the message for reading.
  const void* view() const {
    const void* const behind = this + 1;
    return (flags & kShared) != 0 ? static_cast<const SharedPart*>(behind)->value : behind;
  }
  // Returns the message for any use. A shared one is copied first, so that no other receiver sees a change.
  void* message() { return (flags & kShared) != 0 ? UnshareMessage(this) : storage(); }
  AskBlock& ask() {
    return *reinterpret_cast<AskBlock*>(reinterpret_cast<char*>(this + 1) +
                                        ((signature->message_bytes + 7) & ~size_t{7}));
  }
  Time deadline() { return is_ask() ? ask().deadline : kNever; }

  const Signature* signature = nullptr;
  union {
    uint64_t sender_id = 0;  // the sending cell's id; 0: a plain thread
    EnvelopeExtra* extra;
  };
  std::atomic<uint32_t> ask_state{0};  // of a tell in a chain: see NamedBy()
  uint16_t index_hint = 0;             // the message's index in the sender's Api
  uint8_t flags = 0;
  uint8_t size_class = 0;
};
static_assert(sizeof(Envelope) == 32);

constexpr size_t EnvelopeBytes(const Signature& signature, bool ask) {
  const size_t padded = (signature.message_bytes + size_t{7}) & ~size_t{7};
  return sizeof(Envelope) + padded + (ask ? sizeof(AskBlock) : 0);
}
constexpr EnvelopeShape ShapeOf(const Signature& signature, bool ask) {
  return {BlockClassFor(EnvelopeBytes(signature, ask)), ask ? Envelope::kAsk : uint8_t{0}};
}

// Returns an envelope whose message is not constructed yet. The memory comes from the worker's
// magazine, or on other threads from the thread's own blocks.
Envelope* AllocateEnvelope(const Signature& signature, uint16_t index_hint, EnvelopeShape shape);
// Frees an envelope whose message was never constructed.
void FreeEnvelope(Envelope* envelope);

// Returns true to the one caller that may construct the reply in ask().slot. It must then call
// FinishReply(). Returns false if the ask was answered or the asker has given up.
inline bool ClaimReply(Envelope* e) {
  // Acquire keeps the construction of the reply behind the claim: until the claim is won, the asker
  // may give up and reuse the memory of the slot.
  uint32_t open = 0;
  return e->ask_state.compare_exchange_strong(open, Envelope::kClaimed, std::memory_order_acquire,
                                              std::memory_order_relaxed);
}
// Hands the reply to the asker, at once or after the saves that the calling grain has begun.
void FinishReply(Envelope* envelope);

// Adapts the error that the calling handler has put into the slot, before FinishReply(). Out of line,
// so that each handler has only this call.
void ReviseReturnedError(Envelope* ask);

// Answers an ask with an error. Returns false for a tell, and if the ask was answered already.
bool FailAsk(Envelope* envelope, Status why);

// End the envelope; see the top of this file. DropEnvelope() returns true if that answered an ask.
void FinishEnvelope(Envelope* envelope);
bool DropEnvelope(Envelope* envelope, Status why);

template <typename S, typename M>
Envelope* MakeEnvelope(uint16_t index_hint, bool ask, M&& message) {
  using Stored = typename SignatureParts<S>::Message;
  static constexpr EnvelopeShape kTell = ShapeOf(kSignature<S>, /*ask=*/false);
  static constexpr EnvelopeShape kAsk = ShapeOf(kSignature<S>, /*ask=*/true);
  Envelope* e = AllocateEnvelope(kSignature<S>, index_hint, ask ? kAsk : kTell);
  if constexpr (std::is_nothrow_constructible_v<Stored, M&&>) {
    ::new (e->storage()) Stored(std::forward<M>(message));
  } else {
    std::unique_ptr<Envelope, void (*)(Envelope*)> guard(e, FreeEnvelope);
    ::new (e->storage()) Stored(std::forward<M>(message));
    guard.release();
  }
  e->flags |= Envelope::kBuilt;
  return e;
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_ENVELOPE_H_

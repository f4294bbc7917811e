// The mailbox of an actor holds the messages that wait. The default one takes everything, in order
// of arrival; SpawnOptions::mailbox selects another kind.
//
//   auto urgent = [](const quern::QueuedMessage& m) { return m.As<Abort>() != nullptr ? 1 : 0; };
//   auto worker = system.Spawn<Worker>({.mailbox = quern::BoundedMailbox(1000)}, "worker");
//   auto printer = system.Spawn<Printer>({.mailbox = quern::PriorityMailbox(urgent)}, "printer");
//   auto teller = system.Spawn<Teller>({.mailbox = quern::FairMailbox()}, "teller");
//   auto screen = system.Spawn<Screen>({.mailbox = quern::CustomMailbox<LatestOnly>()}, "screen");
//
// A full mailbox never makes a sender wait, so an actor may always send to itself. A message
// without room is dropped and counted with its reason: a tell becomes a dead letter, and Tell
// returns kFull if it was refused; an ask is answered RESOURCE_EXHAUSTED at once. The capacity
// counts messages that wait, not the one being handled. Stops and other signals of the runtime do
// not go through the mailbox, and neither do messages that an actor has stashed and puts back. The
// actor's own ticks and the results of its pipes always have room.
//
//   sent = taken + dropped (by reason) + queued      // holds exactly at any time (MailboxCounts)
//
// A fair mailbox has kFairSendersMax queues; further senders share one.

#ifndef QUERN_RUNTIME_MAILBOX_H_
#define QUERN_RUNTIME_MAILBOX_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>

#include "quern/runtime/dead_letter.h"
#include "quern/runtime/internal/envelope.h"
#include "quern/runtime/internal/signature.h"

namespace quern {

template <typename Api>
class Ref;

namespace internal {
class Cell;
class PolicyMailbox;
}  // namespace internal

// A message that waits in a mailbox. It owns the message: if it is destroyed, the message is
// dropped: an ask is answered RESOURCE_EXHAUSTED, and a tell that a MailboxQueue destroys is a dead
// letter. One thread at a time.
class QueuedMessage {
 public:
  QueuedMessage() = default;  // holds no message
  QueuedMessage(QueuedMessage&& other) noexcept
      : envelope_(std::exchange(other.envelope_, nullptr)), priority_(other.priority_) {}
  QueuedMessage& operator=(QueuedMessage&& other) noexcept;
  ~QueuedMessage();

  // Returns false if it holds no message. Then only this, assignment and destruction are allowed.
  explicit operator bool() const { return envelope_ != nullptr; }

  // Returns the message if it is an M, else null. Valid as long as this object.
  template <typename M>
  const M* As() const {
    if (envelope_->signature->message_type != &internal::kMessageType<M>) return nullptr;
    return static_cast<const M*>(envelope_->view());
  }

  // Returns the name of the message's type as the compiler writes it, for logs.
  std::string_view name() const { return envelope_->signature->message_name; }
  // Returns the id of the actor that sent the message; 0 for a plain thread.
  uint64_t sender_id() const;
  bool is_ask() const { return envelope_->is_ask(); }
  // Returns the priority that the function of a PriorityMailbox gave; else 0.
  int priority() const { return priority_; }

 private:
  friend class internal::PolicyMailbox;

  explicit QueuedMessage(internal::Envelope* envelope) : envelope_(envelope) {}

  internal::Envelope* envelope_ = nullptr;
  int priority_ = 0;
};

// A MailboxQueue decides the order and the bound of a mailbox. Derive from it for a mailbox of your
// own. Calls come one at a time, from any thread, while the mailbox is locked: they must not send,
// wait or keep references. If Enqueue() throws without having kept the message, an ask is answered
// UNKNOWN, and a tell returns kUnreachable. An exception of Dequeue() is logged; size() must not throw.
class MailboxQueue {
 public:
  virtual ~MailboxQueue() = default;

  // Takes `message`. Returns the message for which there is no room: an empty one if there is none,
  // `message` itself (its Tell returns kFull), or another one that was dropped for it.
  virtual QueuedMessage Enqueue(QueuedMessage message) = 0;

  // Returns the next message to be handled; an empty one if there is none.
  virtual QueuedMessage Dequeue() = 0;

  // Returns the number of messages that Dequeue() would return.
  virtual size_t size() const = 0;
};

// Selects the message that a full mailbox drops.
enum class WhenFull : uint8_t {
  kReject,      // the new one: Tell returns kFull
  kDropNewest,  // the last in the queue, to make room for the new one
  kDropOldest,  // the first in the queue, to make room for the new one
};

// Returns the priority of a message; larger ones are handled first. Called once per message, on the
// sender's thread or an I/O thread. Must not send or wait. If it throws, that message fails as in
// MailboxQueue::Enqueue().
using PriorityFunction = std::function<int(const QueuedMessage&)>;

// The value of SpawnOptions::mailbox. The functions below make it. The default is the unbounded
// mailbox. If no kind is given, the fields select it: `custom`, else `priority`, else `capacity`,
// so that {.capacity = 10} is a BoundedMailbox(10).
struct MailboxOptions {
  enum class Kind : uint8_t { kUnbounded, kBounded, kPriority, kFair, kCustom };

  Kind kind = Kind::kUnbounded;
  WhenFull when_full = WhenFull::kReject;
  size_t capacity = 0;  // 0: no bound
  PriorityFunction priority = nullptr;
  std::function<std::unique_ptr<MailboxQueue>()> custom = nullptr;
};

// Makes a mailbox in order of arrival with at most `capacity` messages. With 0, the spawn fails
// with INVALID_ARGUMENT.
MailboxOptions BoundedMailbox(size_t capacity, WhenFull when_full = WhenFull::kReject);

// Makes a mailbox ordered by priority, and among equals by arrival. If a capacity is given (0:
// none), kDropNewest drops the least urgent message and, among equals, the last to arrive, which
// may be the new one. With kDropOldest or an empty function, the spawn fails with INVALID_ARGUMENT.
MailboxOptions PriorityMailbox(PriorityFunction priority, size_t capacity = 0,
                               WhenFull when_full = WhenFull::kReject);

// Makes a mailbox that handles one message of each sender in turn, and those of one sender in
// order. Plain threads count as one sender. If a capacity is given (0: none), further messages are
// refused.
MailboxOptions FairMailbox(size_t capacity = 0);

// Makes a mailbox with the program's own Queue, constructed from copies of `args` at the spawn.
template <typename Queue, typename... Args>
MailboxOptions CustomMailbox(Args... args) {
  static_assert(std::is_base_of_v<MailboxQueue, Queue>, "a mailbox derives from MailboxQueue");
  MailboxOptions options;
  options.kind = MailboxOptions::Kind::kCustom;
  options.custom = [args...] { return std::make_unique<Queue>(args...); };
  return options;
}

// The messages of a mailbox since the spawn, if SpawnOptions selected its kind.
struct MailboxCounts {
  uint64_t sent = 0;
  uint64_t taken = 0;  // handled, being handled, or routed again
  std::array<uint64_t, kDeadLetterReasons> dropped{};
  uint64_t queued = 0;

  uint64_t dropped_for(DeadLetterReason reason) const {
    return dropped[static_cast<size_t>(reason)];
  }
};

namespace internal {
std::optional<MailboxCounts> MailboxCountsOf(const Cell* cell);
}

// Returns the counts of an actor's mailbox. Empty for the default mailbox, which counts nothing,
// and for actors on other nodes. Thread-safe.
template <typename Api>
std::optional<MailboxCounts> MailboxCountsOf(const Ref<Api>& ref) {
  return internal::MailboxCountsOf(ref.cell().get());
}

}  // namespace quern

#endif  // QUERN_RUNTIME_MAILBOX_H_

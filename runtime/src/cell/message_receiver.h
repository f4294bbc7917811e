// A MessageReceiver is a Runnable whose queue holds messages: senders post to it, and its turns
// take the messages out. MailboxCell derives from it and handles them.
//
// A message waits in one of these places, and turns take them in this order:
//   front            messages that were put back: from the stash, for a retry, for an ending grain
//   policy mailbox   instead of the queue, if the cell has one (BoundedMailbox and others)
//   queue            the usual one, without a limit

#ifndef QUERN_RUNTIME_SRC_CELL_MESSAGE_RECEIVER_H_
#define QUERN_RUNTIME_SRC_CELL_MESSAGE_RECEIVER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "cell/mailbox_extras.h"
#include "cell/services.h"
#include "cell/turn.h"
#include "cell/waiting_messages.h"
#include "messaging/envelope_extra.h"
#include "quern/runtime/internal/cell.h"
#include "scheduler/runnable.h"

namespace quern::internal {

class MessageReceiver : public Runnable {
 public:
  static constexpr uint32_t kCountSignal = 4;  // report the number of messages to the census

  // Puts a message into the mailbox. Takes the envelope in every case. Thread-safe.
  //   kStopped  The cell is closed: an ask is answered UNAVAILABLE, a tell is dead-lettered.
  //   kStopped  The call chain of an ask already contains this cell, so it could never be answered:
  //             FAILED_PRECONDITION with the reason ask_cycle.
  //   kFull     A policy mailbox has no room: an ask is answered RESOURCE_EXHAUSTED, a tell is
  //             dead-lettered.
  TellResult Post(Envelope* envelope) final;

  void PostChain(MailboxNode* first, MailboxNode* last) final;
  // Returns true while messages go straight into the queue, so that a chain costs one exchange.
  bool TakesChains() const final { return gate_.clear(); }

  // Like PostChain() for tells with kQueued, after TakesChains() has returned true. Returns true if the cell
  // was idle: the caller must then schedule it on the scheduler of its system. Thread-safe.
  bool PostUnscheduled(Envelope* first, Envelope* last) {
    if (!queue_.Push(first, last)) return false;
    if (!closed()) return true;
    DrainClosed();  // the cell has closed since TakesChains()
    return false;
  }
  // For a sender to many cells, some time before it posts: these fetch the cell, and then the message behind
  // which its own will be linked. The first does not read the cell. Thread-safe.
  void PrefetchQueue() const {
    PrefetchToWrite(&queue_);
    PrefetchToRead(&gate_);
  }
  void PrefetchLastMessage() const { queue_.PrefetchLast(); }

  // Sends a tell of the runtime itself, past the capacity of a policy mailbox. A closed cell drops
  // it without a dead letter. Thread-safe.
  void PostPastBounds(Envelope* envelope);

  // Returns the messages that wait. Call it on the cell's own turn, or on the worker where that
  // turn is suspended.
  WaitingMessages messages() const { return {queue_, extras_used_ == 0 ? nullptr : extras_now()}; }
  // Returns their number for an idle cell. Returns nothing if the cell is busy: then only its own
  // turn can count. Thread-safe.
  std::optional<size_t> CountIfIdle() const;
  // Makes the cell's next turn call MailboxCensus::Report(). Returns false if the cell is closed.
  // Thread-safe.
  bool SignalToCount();

  // Returns null for the default mailbox. Thread-safe.
  const PolicyMailbox* policy_mailbox() const;

  // Returns null if the cell has no stash. Own turn only.
  Stash* stash() const;
  // Moves up to `count` stashed messages, the oldest first, behind older ones already returned and in
  // front of the mailbox. Returns how many it moved. Own turn only.
  size_t ReturnStash(size_t count);

  // Takes the envelope that is being handled out of the mailbox, to keep it or to post it to
  // another cell. Own turn only.
  Envelope* Detach(Turn& turn, Envelope* envelope);

  // Returns why this cell cannot answer an ask while `askers` wait for it, or OK if it can.
  // Thread-safe.
  virtual Status Hopeless(const CallChain& askers) const;
  // Makes senders check their asks with Hopeless(). Own turn only.
  virtual void SetScreened(bool on) { gate_.SetScreened(on); }

  // Returns the failure that ended a closed cell, or "". Thread-safe.
  virtual std::string EndCause() const { return {}; }

  CellServices& services() const override { return static_cast<CellServices&>(environment()); }
  CellPtr<Cell> Handler() final { return CellPtr<Cell>::Share(this); }

  void PrefetchWork() const override;

 protected:
  MessageReceiver(CellServices* services, uint64_t id) : Runnable(services, id) {}
  ~MessageReceiver() override { FreeSpent(queue_.last_spent()); }

  // Returns true if messages may be taken now. While it is false (the backoff of a restart, a stop
  // that waits for children, a fence) messages wait and signals are still handled. Code that makes
  // it true outside of the cell's own turn must Signal() the cell.
  virtual bool Accepting() const { return true; }

  // Returns the cell's optional parts, kept by the derived class. Creates them if `make`, else may
  // return null. The address never changes.
  virtual MailboxExtras* mailbox_extras(bool make) = 0;

  // These four choose optional parts. Call before Start().
  void SetPolicyMailbox(std::unique_ptr<PolicyMailbox> mailbox);  // null keeps the default
  void SetScheduler(Scheduler& scheduler);                        // the default is the system's own
  void SetStash(size_t capacity);                                 // 0: none
  void SetReentrancy(std::unique_ptr<ReentrancyState> reentrancy);

  // Takes the messages of a cell with CellGate::kGuarded, and passes those that it admits to
  // PostPastGuard(). Thread-safe.
  virtual TellResult PostGuarded(Envelope* envelope) { return PostPastGuard(envelope); }
  TellResult PostPastGuard(Envelope* envelope);

  // Like Post(), without the check for ask cycles.
  TellResult Put(Envelope* envelope);
  // Puts a detached envelope in front of all waiting messages. The last one put there runs first.
  // It does not count against a capacity. Own turn only.
  void PushFront(Envelope* envelope);
  // Returns the next message that is not in the queue, or null. Own turn only.
  Envelope* TakeFromExtras(Turn& turn);
  // Puts an OverloadGuard in front of the handlers, unless there is one or no message waits. The
  // messages have stood still for up to `stalled`. For the turn that consumes the mailbox.
  void GuardAgainstOverload(Duration stalled);
  // These move a guard to the next cell of a grain. The first returns null if there is none, or no message waits.
  OverloadGuardPtr ReleaseGuard(Worker& worker);
  void AdoptGuard(OverloadGuardPtr guard);
  // Records how long a message has waited.
  void NoteWait(const Turn& turn, Time since) const;

  // Closes the cell: no further message is accepted. Queued messages are refused (asks answered
  // UNAVAILABLE, tells dead-lettered). With a `sink` they are passed to it in order as detached
  // envelopes; the messages of a grain are routed again that way. Messages that arrive later are
  // refused. Call it once, on the cell's own turn, and then return kStopped.
  void Close(Turn& turn, const std::function<void(Envelope*)>& sink = nullptr);

  static void FreeSpent(MailboxNode* spent) {
    if (spent != nullptr) ReleaseBlock(static_cast<Envelope*>(spent));
  }
  static void FreeSpent(Turn& turn) { FreeSpent(std::exchange(turn.spent, nullptr)); }

  // Bits of extras_used_. 0 lets the message loop skip everything that is rare.
  static constexpr uint8_t kFront = 1;       // messages may wait in MailboxExtras::front
  static constexpr uint8_t kPolicy = 2;      // MailboxExtras::policy exists
  static constexpr uint8_t kReentrancy = 4;  // MailboxExtras::reentrancy exists
  static constexpr uint8_t kGuarded = 8;     // MailboxExtras::guard exists

 private:
  friend class MessageFaults;

  MailboxExtras* extras_now() const {
    return const_cast<MessageReceiver*>(this)->mailbox_extras(/*make=*/false);
  }
  Envelope* TakeUnqueued(Turn& turn, MailboxExtras& extras);
  TellResult PostAsk(Envelope* envelope);
  TellResult PutInline(Envelope* envelope);
  TellResult WakeForMessage();
  TellResult PostAtGate(Envelope* envelope);
  TellResult PostToPolicyMailbox(Envelope* envelope, Time arrived);
  void CloseExtras(const std::function<void(Envelope*)>& end);

  // Runnable:
  void DrainClosed() final;
  Scheduler& dispatcher() const final { return *extras_now()->scheduler; }

 protected:
  // Fills the tail padding of Runnable, and leaves its own to the derived classes. Own turn only.
  uint8_t extras_used_ = 0;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CELL_MESSAGE_RECEIVER_H_

// One activation of a grain: its mailbox and its life cycle. Everything runs on the activation's
// own turns.
//
//   kActivating   messages wait while State is claimed, the object is created and OnActivate runs
//   kActive       messages are handled, or answered with UNAVAILABLE while the host is fenced. In a
//                 reentrant kind, several handlers may be suspended at once; a requested end waits
//                 for all of them
//   kDeactivating no message is accepted; OnDeactivate runs, the object is destroyed, and messages
//                 that are still queued go back to the owner
//
// The parts with a state of their own are the object of the grain class (GrainObject), the accepted
// messages (AcceptanceGate), a requested end (Deactivation), Idleness, the Tenure, the StoreTurn and the GrainLock.
//
// The owner (the grain host) holds a reference to the cell from Begin() until OnEnded(). Offer(),
// RequestEnd() and the accessors are thread-safe. Everything else may be called only on the
// activation's turn.

#ifndef QUERN_RUNTIME_SRC_GRAIN_ACTIVATION_H_
#define QUERN_RUNTIME_SRC_GRAIN_ACTIVATION_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/lazy.h"
#include "cell/mailbox_cell.h"
#include "cell/mailbox_extras.h"
#include "grain/acceptance_gate.h"
#include "grain/deactivation.h"
#include "grain/grain_kinds.h"
#include "grain/grain_object.h"
#include "grain/idleness.h"
#include "grain/services.h"
#include "grain/store_turn.h"
#include "grain/tenure.h"
#include "quern/runtime/grain_info.h"
#include "quern/runtime/network_port.h"

namespace quern::internal {

class Activation;
class CountedCall;
class GrainLock;

// How an activation has ended.
struct ActivationEnd {
  Status why;                             // OK for idleness and for a request without a reason
  bool was_active = false;                // OnActivate has returned OK
  bool refused_by_grain = false;          // OnActivate has returned an error or thrown
  bool gave_way = false;                  // it got no turn at its store, and has run nothing
  std::vector<Envelope*> unhandled = {};  // the messages that it did not handle, in order
};

// The interface through which an activation notifies the host that created it. Called on the
// activation's turn.
class ActivationOwner {
 public:
  // Called when OnActivate has returned OK.
  virtual void OnActivated(Activation& activation) = 0;

  // Called when the grain object has been destroyed. The owner may drop its reference here: the
  // activation does not access itself afterwards.
  virtual void OnEnded(Activation& activation, ActivationEnd end) = 0;

 protected:
  ~ActivationOwner() = default;
};

class Activation final : public MailboxCell {
 public:
  Activation(ActivationOwner* owner, GrainServices* services, const GrainKind* kind, GrainId id,
             const Epoch& epoch);

  // Schedules the first turn. Accepts all of `first`, regardless of the mailbox's capacity. Call it
  // once.
  void Begin(const std::vector<Envelope*>& first);

  // Takes the message and returns the result. Returns nullopt, and leaves the message untouched, if
  // the activation is ending. Thread-safe.
  std::optional<TellResult> Offer(Envelope* envelope);

  // Like Offer(), but called inside a HazardGuard and only if the kind TakesDirect(). Returns
  // false, and leaves the message untouched, if the activation is ending or if it waits for the
  // asker (a call cycle).
  bool Admit(Envelope* envelope);
  // Like Admit() for a chain of tells from one sender. Accepts all of them or none.
  bool AdmitChain(MailboxNode* first, MailboxNode* last);

  // Ends the activation once the handlers that have begun have returned. A stop of the system first
  // lets it handle the messages that have arrived since NoteSystemStops(), and cancels what the
  // handlers wait for, unless the activation began later. Thread-safe.
  void RequestEnd(Status why, Deactivation::Cause cause = Deactivation::Cause::kRequest);
  bool has_reason_to_end() const { return !deactivation_.why().ok(); }
  // Implements GrainBase::DeactivateSoon(). Thread-safe.
  void EndSoon();
  // Implements MoveGrainWhenQuiet(). Thread-safe.
  void MoveWhenQuiet() { Signal(kMoveSignal); }
  // Ends the activation as for idleness, unless it is busy or was active after that time. Thread-safe.
  void Shed(Time last_active) {
    idleness_.AskToEnd(last_active);
    Signal(kIdleSignal);
  }
  // Accepts no more messages, begins no more handlers and refuses saves, while one of its handlers may
  // still run. Returns what the owner needs to replace it. Thread-safe.
  ActivationEnd Abandon();
  // Ends the activation, because one of its HeldSaves has failed. Thread-safe.
  void NoteSaveFailed() { Signal(kSaveFailedSignal); }
  // Ends the activation before its next message, without a further save. Thread-safe.
  void LoseStateSoon(Status why);
  bool abandoned() const { return tenure_.abandoned(); }

  const GrainId& grain_id() const { return tenure_.id(); }
  const Epoch& epoch() const { return tenure_.epoch(); }
  const GrainKind& kind() const { return *kind_; }
  ActivationState state() const { return tenure_.state(); }
  GrainInfo Info() const;
  AcceptanceGate& acceptance() { return acceptance_; }
  Idleness& idleness() { return idleness_; }
  StoreTurn& store_turn() { return store_turn_; }

  // As those of Tenure.
  [[gnu::always_inline]] bool MayServe() const { return tenure_.MayServe(); }
  Status FencedError(const std::string& operation) const { return tenure_.FencedError(operation); }

  // Called by the grain, on its turn.
  GrainObject& object() { return object_; }
  GrainLock* lock() { return lock_.get(); }  // null unless the kind is transactional
  void SetIdleTimeout(Duration timeout);
  // Puts messages in front of the mailbox: those that have waited for a lock, or in OnDeactivate those that
  // the grain has forwarded in vain.
  void TakeBack(const std::vector<Envelope*>& messages);
  using MailboxCell::RunGuarded;  // runs the hooks of the object

  // MailboxCell:
  ActorTimers* Timers(bool make) override;
  OpenWork* open_work() override { return &idleness_.open_work(); }
  OutputGate* output_gate() const override {
    return object_.output().load(std::memory_order_acquire);
  }
  bool in_store() const override { return object_.in_store() || store_turn_.waits(); }
  void OnReturnedError(Turn& turn, const Status& status) override;
  GrainServices& services() const override { return static_cast<GrainServices&>(environment()); }
  // Senders do not check their asks: they count a message as accepted before they read the gate.
  void SetScreened(bool) override {}

  void PrefetchOwnMemory() const override;
  void PrefetchWork() const override;

  // Cell:
  std::string Path() const override { return grain_id().ToString(); }
  std::string_view PathView() override {
    return path_.Get([this] { return Path(); });
  }
  std::string_view ClassName() const override { return kind_->kind; }
  void RequestStop() override;
  void FillSender(SenderStamp* stamp) const override;

 protected:
  friend class MailboxCell;
  void RunTurn(Worker& worker) override;
  TurnEnd RunMessages(Turn& turn, int clock_mask) override;
  TurnResult OnSignals(Turn& turn, uint32_t bits) override;
  TurnResult OnMessage(Turn& turn, Envelope* envelope) override;
  void OnTurnEnd(Turn& turn) override;
  bool Accepting() const override;
  Status Hopeless(const CallChain& askers) const override;

 private:
  static constexpr uint32_t kBeginSignal = kOwnSignals;
  static constexpr uint32_t kEndSignal = kOwnSignals << 1;
  // Sent when the activation seems to have been idle for its timeout. A message that arrives at
  // that moment is routed again, like every message for an ending activation.
  static constexpr uint32_t kIdleSignal = kOwnSignals << 2;
  static constexpr uint32_t kMoveSignal = kOwnSignals << 3;
  static constexpr uint32_t kSaveFailedSignal = kOwnSignals << 4;
  static constexpr uint32_t kStoreSignal = kOwnSignals << 5;
  static constexpr uint32_t kLockSignal = kOwnSignals << 6;
  // The end was requested without a lease. The node may have a new one before the next turn.
  static constexpr uint32_t kFencedSignal = kOwnSignals << 7;
  static constexpr uint32_t kLostSignal = kOwnSignals << 8;
  // A reentrant grain takes these while handlers are suspended.
  static constexpr uint32_t kSignalsAtOnce =
      kTimerSignal | kEndSignal | kSaveFailedSignal | kStoreSignal | kLostSignal;

  ~Activation() override;
  void Dispose() noexcept override;
  MailboxExtras* mailbox_extras(bool make) override;

  // `may_wait`: for its turn at a busy store.
  TurnResult Activate(Turn& turn, bool may_wait);
  // Returns true if an end would neither make messages wait for a handler nor fail an ask.
  bool IsQuiet(Time now) { return !HasAwayTurns() && !idleness_.open_work().IsOpen(now); }
  // Ends a message that is not handled, because it has no handler or the activation is fenced.
  void Reject(Turn& turn, Envelope* envelope, bool fenced);
  // Runs any message but a tell that is neither timed nor filtered.
  Failed RunCounted(Turn& turn, Envelope* envelope, Thunk thunk, CountedCall call, bool for_state);
  Failed RunAsTrial(Turn& turn, Envelope* envelope, Thunk thunk, const CountedCall& call);
  Failed RunWrapped(Turn& turn, Envelope* envelope, CountedCall& call);
  // `envelope` may have been freed.
  void NoteHandlerEnd(Turn& turn, const Envelope* envelope, bool is_programs, bool has_thrown);
  // Counts a call that fails before it has begun.
  void CountRefused(const Envelope& envelope) const;

  bool IsLocked() const;
  // Sets a message aside, or runs one of the transaction, which neither the pacer nor an end may hold up.
  TurnResult WhileLocked(Turn& turn, Envelope* envelope);
  // Handles a message that is taken from the mailbox after an end was requested. Returns nullopt if
  // the message is to be handled as usual.
  std::optional<TurnResult> WhileEnding(Turn& turn, Envelope* envelope, bool tick);
  // Ends the activation as requested by RequestEnd(), or continues if it must wait.
  TurnResult EndOnRequest(Turn& turn);
  // Ends the activation after a failure. Suspended handlers are cancelled.
  TurnResult EndAlone(Turn& turn, Status why);
  TurnResult End(Turn& turn, Status why, bool gives_way = false);

  ActivationOwner* const owner_;
  const GrainKind* const kind_;
  Tenure tenure_;
  GrainObject object_;
  Deactivation deactivation_;
  // The flag lies in the padding of idleness_, which keeps the whole within a size class of jemalloc.
  [[no_unique_address]] Idleness idleness_;
  bool wants_to_move_ = false;
  StoreTurn store_turn_;
  AcceptanceGate acceptance_;

  Lazy<const std::string> path_;
  std::unique_ptr<MailboxExtras> mailbox_extras_;
  std::unique_ptr<GrainLock> lock_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_ACTIVATION_H_

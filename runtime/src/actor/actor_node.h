// A node of the tree of actors: an actor's name, its parent, its object and its optional parts.
// ActorCell derives from it and defines the actor's life.
//
// The object and a name that was given are in the same allocation, behind the cell (ActorLayout).
// The parent cannot end while this node is in its table of children (children.h).

#ifndef QUERN_RUNTIME_SRC_ACTOR_ACTOR_NODE_H_
#define QUERN_RUNTIME_SRC_ACTOR_ACTOR_NODE_H_

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "actor/actor_extras.h"
#include "actor/actor_layout.h"
#include "base/actor_name.h"
#include "base/lazy.h"
#include "cell/mailbox_cell.h"
#include "quern/runtime/internal/actor_class.h"
#include "quern/runtime/internal/spawn.h"
#include "quern/runtime/status.h"

namespace quern::internal {

enum class ActorState : uint8_t {
  kStarting,    // the first turn runs the constructor and OnStart
  kRunning,     // messages are handled; they wait in all other states
  kSuspended,   // on request: the object and its timers stay
  kEscalated,   // the actor has failed and its parent decides what follows
  kRestarting,  // the old object is destroyed, the children that OnStart spawned stop, and after a
                // pause a new object is created
  kStopping,    // the children stop first, then OnStop runs, the mailbox is dead-lettered and the
                // object destroyed
  kEnded,       // the object is destroyed; Children is about to free the name
};

class ActorNode : public MailboxCell {
 public:
  // The signals of an actor (Runnable::Signal). Its parts send them, too.
  static constexpr uint32_t kStartSignal = kOwnSignals;
  static constexpr uint32_t kChildrenGoneSignal = kOwnSignals << 1;  // those that had to stop
  static constexpr uint32_t kPauseOverSignal = kOwnSignals << 2;     // the pause before a restart
  static constexpr uint32_t kIdleSignal = kOwnSignals << 3;          // Passivation must check
  static constexpr uint32_t kRestartSignal = kOwnSignals << 4;       // a restart was requested
  static constexpr uint32_t kSuspensionSignal = kOwnSignals << 5;    // to_be_suspended has changed
  static constexpr uint32_t kEscalationSignal = kOwnSignals << 6;    // a child has escalated
  static constexpr uint32_t kResumeSignal = kOwnSignals << 7;        // the parent decided to resume
  // This actor must be evicted. For the root: count the actors.
  static constexpr uint32_t kEvictionSignal = kOwnSignals << 8;
  // The ActorOwner makes this actor wind down, so that it can continue elsewhere.
  static constexpr uint32_t kDismissSignal = kOwnSignals << 9;
  static constexpr uint32_t kWindDownSignal = kOwnSignals << 10;  // WindDown must check
  // A failure was deferred until no other handler of this actor runs.
  static constexpr uint32_t kFailedSignal = kOwnSignals << 15;

  std::string Path() const override;
  std::string_view PathView() override;
  std::string_view ClassName() const override { return actor_class().name; }
  std::string EndCause() const override;
  void RequestStop() override;
  void FillSender(SenderStamp* stamp) const override;
  ActorTimers* Timers(bool make) override;
  OpenWork* open_work() override;
  // Returns true if `waiter` waits, itself or through its asks, in a StopAndWait() of this actor or
  // of an ancestor. Thread-safe.
  bool StopAwaitedBy(const Cell& waiter) const override;
  Status Hopeless(const CallChain& askers) const override;
  bool ReadsCauses() const override;
  bool LosesWork() const override;

  // Returns null for the root.
  ActorNode* parent() const { return parent_; }
  ActorName name() const { return named() ? ActorName(given_name()) : ActorName(id()); }
  bool named() const { return name_bytes_ != 0; }
  // Returns an empty name if none was given.
  std::string_view given_name() const;
  // Returns true if the parent's OnStart spawned this actor, and will do so again when the parent
  // restarts.
  bool spawned_by_start() const { return spawned_by_start_; }
  const ActorClass& actor_class() const { return *factory_->actor_class; }

  // Thread-safe.
  ActorState state() const { return state_.load(std::memory_order_seq_cst); }
  std::string_view state_name() const;
  bool stopping() const { return state() == ActorState::kStopping; }
  bool winds_down() const { return gate_.Has(CellGate::kGuarded) && extras().wind_down.begun(); }

  // Return the optional parts: extras() to read them, which are all empty if the actor has none,
  // and MakeExtras() to use them. Thread-safe.
  const ActorExtras& extras() const;
  const ActorExtras* extras_if_any() const { return extras_.GetIfCreated(); }
  ActorExtras& MakeExtras() { return extras_.Get(); }

  // Returns the children and their failures. Thread-safe.
  Family& family() { return MakeExtras().family.Get(); }
  // Returns null if the actor never had a child and was never restarted.
  Family* family_if_any() const;
  std::vector<CellPtr<ActorNode>> LivingChildren() const;

  // Called by Children, under its lock, when an ended child has left the tables. Takes a reference
  // to the parent if anything else refers to this cell: its holder may ask for the path.
  void LeaveParent();
  ActorNode* next_gone() const { return static_cast<ActorNode*>(next_closed()); }
  void SetNextGone(ActorNode* next) { SetNextClosed(next); }

 protected:
  // The factory of the root, which has no object.
  static const ActorFactory kRootFactory;

  ActorNode(CellServices* services, ActorNode* parent, const SpawnRequest& request);
  ~ActorNode() override;
  // Returns the memory for the cell of an actor, its object, its arguments and its name.
  static void* Allocate(const SpawnRequest& request);
  void Dispose() noexcept override;
  MailboxExtras* mailbox_extras(bool make) override;

  // Copies or moves the arguments of the constructor (SpawnRequest::arguments). Throws what that
  // throws.
  void KeepArguments(void* arguments);
  void DropArguments();
  void* object() { return ActorLayout::object(this); }
  // Runs the constructor. An exception becomes a Status.
  Status ConstructObject(Turn& turn);
  void DestroyObject(Turn& turn);

  // Creates the optional parts that the options ask for.
  void KeepOptions(const SpawnOptions& options);
  // Takes over the owner of the parent, or the one in the dependencies.
  void KeepOwner();
  // Prepares for a WindDown, if Quern may stop this actor or an ancestor. Call it after those two.
  void AllowWindDown();
  // Makes senders count themselves from now on.
  void Guard();
  TellResult PostGuarded(Envelope* envelope) final;
  // Notifies the owner that this actor stops, if it is the topmost one. Returns true if the owner
  // wants its unhandled messages back. Thread-safe.
  bool NoteStop(ActorOwner::StopCause cause = ActorOwner::StopCause::kOwn) const;
  // Returns true, and refuses the message, if the owner lets no handler begin.
  bool RefusedByOwner(Envelope* envelope);
  // Returns true if the message is set aside for the next start of a dismissed actor.
  bool KeepsForOwner(Turn& turn, Envelope* envelope);
  // Closes the cell and refuses its messages, but keeps those that go back to the owner. Reports the
  // tells that the stop of a node cannot see in mailboxes.
  void CloseAndReport(Turn& turn, std::vector<Envelope*>* unhandled);
  Failures& failures();
  // Ends what the object has begun outside of its handlers: timers, pipes, watches.
  void EndWork();
  // Asks the children to stop, and prevents that any is added. Returns true if there is none.
  bool StopChildren();
  // The same for some of them. Until SetScreened(false), asks that their OnStop waits for fail.
  bool StopChildren(Children::Stopping which);
  // Returns the supervisor and limits of this actor, or else the system's.
  RestartLimits restart_limits() const;

  // The small members come first: they fill the tail padding of the base class. A derived class
  // cannot have its own without being larger, so those of ActorCell are here.
  const uint8_t name_bytes_;                               // 0: no name was given
  std::atomic<ActorState> state_ = ActorState::kStarting;  // written on the own turn
  const bool spawned_by_start_;
  // Only for the own turn, and after the last turn for the thread that removes the cell from its
  // parent's tables.
  bool has_object_ : 1 = false;
  bool has_arguments_ : 1 = false;
  bool holds_parent_ : 1 = false;   // this cell has a reference to its parent
  bool in_state_ : 1 = false;       // ActorExtras::states is not empty
  bool owned_ : 1 = false;          // ActorExtras::owner is set
  bool after_message_ : 1 = false;  // ActorCell::AfterMessage() must run

 private:
  ActorLayout layout() const { return {*factory_, name_bytes_}; }

  const ActorFactory* const factory_;
  ActorNode* const parent_;
  Lazy<ActorExtras> extras_;
};

// Returns a hint for an error about a message for which `actor` has no handler, or "". The hint
// explains the case that it handles a type of the same name from another library: types are
// compared by address, and a library with hidden visibility has its own.
std::string_view HintAbout(const ActorNode& actor, const Signature& unknown);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_ACTOR_ACTOR_NODE_H_

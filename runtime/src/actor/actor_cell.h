// An ActorCell is the cell of an actor: it starts, stops and restarts the actor, passes messages to
// its handlers, and carries out what follows a failure (docs/internals/runtime.md). ActorState lists the
// states of its life. All changes of state happen on the actor's own turns.

#ifndef QUERN_RUNTIME_SRC_ACTOR_ACTOR_CELL_H_
#define QUERN_RUNTIME_SRC_ACTOR_ACTOR_CELL_H_

#include <cstdint>
#include <exception>
#include <string_view>
#include <typeinfo>

#include "actor/actor_node.h"

namespace quern::internal {

class ActorCell final : public ActorNode {
 public:
  // Creates and starts the root of a tree, which has no object. The caller owns one reference.
  static CellPtr<ActorNode> NewRoot(CellServices* services, RootHooks hooks);

  // Creates and starts a child of `parent`. Fails with the codes of SpawnActor().
  static StatusOr<CellPtr<ActorNode>> Spawn(ActorNode& parent, const SpawnRequest& request);

  Status StopAndWait(Duration timeout) override { return internal::StopAndWait(*this, timeout); }
  Status Request(LifeOrder order) override;

  // Implements MessageSource::Suits(). Thread-safe.
  bool TakesPlaceholders() const;

  // Calls `change` with the states that Become() has entered, and returns its result. The next
  // message is handled by the last one. Own turn only.
  template <typename F>
  bool ChangeStates(const F& change) {
    StateStack& states = MakeExtras().states;
    const bool changed = change(states);
    in_state_ = !states.empty();
    return changed;
  }

 protected:
  friend class MailboxCell;
  void RunTurn(Worker& worker) override;
  void PrefetchOwnMemory() const override;
  void PrefetchWork() const override;
  TurnEnd RunMessages(Turn& turn, int clock_mask) override;
  TurnResult OnSignals(Turn& turn, uint32_t bits) override;
  TurnResult OnMessage(Turn& turn, Envelope* envelope) override;
  void OnTurnEnd(Turn& turn) override {
    if (after_message_) [[unlikely]] {
      MakeExtras().passivation.EndTurn(turn);
    }
  }
  void OnThrown(Turn& turn, const std::exception_ptr& thrown) override;
  void OnReturnedError(Turn& turn, const Status& status) override;
  bool KeepsForRetry(Turn& turn, Envelope* envelope, const Status& why) override;
  bool Accepting() const override { return state_ == ActorState::kRunning; }
  Status Hopeless(const CallChain& askers) const override;

 private:
  using ActorNode::ActorNode;

  TurnResult OnLifeSignals(Turn& turn, uint32_t bits);
  TurnResult OnUnknownMessage(Turn& turn, Envelope* envelope);
  TurnResult OnTerminated(Turn& turn, Envelope* envelope);
  TurnResult OnPlaceholder(Turn& turn, Envelope* placeholder);
  // Runs a handler of the actor's class.
  TurnResult Handle(Turn& turn, Envelope* envelope, Thunk thunk, void* self);
  // Called after a handler that did not throw, if after_message_ is set.
  TurnResult AfterMessage(Turn& turn);

  // Begins a WindDown, or gives a routee a new object.
  TurnResult Passivate(Turn& turn);
  // Begins a WindDown, and stops the actor if it has nothing to finish.
  TurnResult BeginWindDown(Turn& turn, WindDown::Cause cause);
  TurnResult StopIfWoundDown(Turn& turn);
  TurnResult OnWindDownSignals(Turn& turn, uint32_t bits);

  // Construct() runs the constructor and OnStart.
  TurnResult Construct(Turn& turn);
  Status RunOnStart(Turn& turn);
  void RunOnStop(Turn& turn);
  TurnResult BeginStop(Turn& turn);
  TurnResult FinishStop(Turn& turn);
  // With `keep_object` the object lives until the children have stopped, so that OnStop can run.
  TurnResult BeginRestart(Turn& turn, Duration pause, bool keep_object);
  TurnResult Rebuild(Turn& turn);
  void ObeySuspension(Turn& turn);

  TurnResult Fail(Turn& turn, const Status& why);
  // Calls Fail() now, or once the other handlers of this actor have ended.
  TurnResult FailWhenAlone(Turn& turn, const Status& why);
  TurnResult StopAfterFailure(Turn& turn, const Status& why, std::string_view because);
  TurnResult Escalate(const Failure& failure);
  TurnResult TakeEscalations(Turn& turn);
  TurnResult Resume(Turn& turn);
};

// Returns null if the cell is not an ActorCell.
inline ActorCell* AsActor(Cell* cell) {
  return cell != nullptr && typeid(*cell) == typeid(ActorCell) ? static_cast<ActorCell*>(cell)
                                                               : nullptr;
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_ACTOR_ACTOR_CELL_H_

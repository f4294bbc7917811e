// A Tenancy is one run of a named actor under one activation of its name. It ties the actor and its
// descendants to the lease of the node and to the epoch of the activation, and ends the activation when
// the actor has ended.
//
// The functions of ActorOwner are thread-safe. The others belong to the turns of the activation.

#ifndef QUERN_RUNTIME_SRC_NAMED_TENANCY_H_
#define QUERN_RUNTIME_SRC_NAMED_TENANCY_H_

#include <atomic>
#include <memory>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "actor/actor_owner.h"
#include "grain/activation.h"
#include "grain/trial.h"
#include "named/name_protocol.h"
#include "quern/runtime/fiber_sync.h"
#include "quern/runtime/internal/spawn.h"

namespace quern::internal {

class Tenancy final : public ActorOwner {
 public:
  // Spawns the actor. Fails as a spawn by kind does.
  static StatusOr<std::shared_ptr<Tenancy>> Begin(Activation& activation,
                                                  const HostedActorKind& kind,
                                                  const NameRecord& record, bool restored);

  explicit Tenancy(Activation& activation);

  // Returns the actor; null once it has ended.
  CellPtr<Cell> actor() const;
  const GrainId& id() const { return activation_->grain_id(); }
  const Epoch& epoch() const { return activation_->epoch(); }

  // Returns true once the actor has been asked to stop, or has begun to.
  bool stopping() const { return cause_ != StopCause::kNone; }
  // Returns true once the activation waits for the actor's end, and so handles no message. Thread-safe.
  bool awaited() const { return awaited_; }
  // Returns false at the deadline. Suspends.
  bool AwaitEnd(Time deadline);

  // Stops the actor for good, and waits for its end. Suspends.
  void Stop();

  // Stops the actor so that it can continue elsewhere, and waits for its end. It first finishes the
  // work that cannot move (wind_down.h), which is cancelled after `patience`, or when the system stops.
  // The activation gets back the messages that it has forwarded in vain. Returns the cause that came
  // first. Suspends.
  StopCause Dismiss(Duration patience);

  // ActorOwner:
  Status CheckMayRun() override;
  bool HasMail() const override { return activation_->acceptance().waiting() != 0; }
  void FillSender(SenderStamp* stamp) const override;
  StopCause NoteStop(StopCause cause) override;
  void OnEnded(std::vector<Envelope*> unhandled) override;

 private:
  void RequestStop(StopCause cause);
  // Ends the last trial, and begins one if the present turn starts an actor or handles a tick. Suspends.
  void NextTrial();
  // Like AwaitEnd(), and also returns false when a stop cancels the waits of grains. Suspends.
  bool AwaitEndWhileServing(Duration patience);

  const CellPtr<Activation> activation_;
  std::atomic<StopCause> cause_{StopCause::kNone};
  std::atomic<bool> awaited_{false};  // set before the actor can learn of its stop

  // The actor holds this object, so this pointer has to be dropped at its end.
  mutable absl::Mutex actor_mutex_;
  CellPtr<Cell> actor_ ABSL_GUARDED_BY(actor_mutex_);
  std::shared_ptr<Trial> trial_ ABSL_GUARDED_BY(actor_mutex_);
  std::atomic<int> trials_left_;  // negative once the last one has ended

  FiberMutex end_mutex_;
  FiberCondVar end_;
  bool ended_ ABSL_GUARDED_BY(end_mutex_) = false;
  std::vector<Envelope*> unhandled_ ABSL_GUARDED_BY(end_mutex_);
  bool restored_ = false;  // from its record, so a start that fails is repeated
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_NAMED_TENANCY_H_

// The object of a grain class in one activation, with its timers and its claim to the stored state.
// This class constructs the object, runs its hooks and destroys it.
//
//   GrainObject object(activation);
//   Status active = object.Activate(turn);             // constructs, claims the State, OnActivate
//   ...                                                // handlers run on object.self()
//   object.Deactivate(turn, &why);                     // OnDeactivate
//   object.Destroy();
//
// May be used only on the activation's turns, except for in_store() and output(), which are thread-safe.

#ifndef QUERN_RUNTIME_SRC_GRAIN_GRAIN_OBJECT_H_
#define QUERN_RUNTIME_SRC_GRAIN_GRAIN_OBJECT_H_

#include <atomic>
#include <memory>

#include "cell/actor_timers.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/grain.h"
#include "quern/runtime/status.h"
#include "record/held_saves.h"
#include "record/record_host.h"

namespace quern::internal {

class Activation;
class KindRegistration;
struct Turn;

class GrainObject final : public RecordHost {
 public:
  explicit GrainObject(Activation& activation) : activation_(activation) {}

  // Makes the grain active. Tries again, each time with a new object and after a longer pause, as
  // often and as long as the options of the kind allow. Suspends.
  //   DEADLINE_EXCEEDED    the activate_timeout has passed
  //   UNAVAILABLE          the node has no valid lease, or the grain is in quarantine
  //   FAILED_PRECONDITION  this program cannot host the grain
  // Otherwise fails with the error of the last try.
  Status Activate(Turn& turn);

  // Waits for the last saves of the handlers, and runs OnDeactivate. A failed save replaces `*why`. Suspends.
  void Deactivate(Turn& turn, Status* why);

  // Destroys the object and then its timers. Retires the record of a grain without a state.
  void Destroy();

  // Returns the object in the form that its handlers expect.
  void* self() const { return instance_.self; }
  // Returns the record of the object, or null.
  Record* record() const { return instance_.grain->record_.get(); }
  // Returns the timers, which are created with the first one. Returns null if there are none and
  // `make` is false.
  ActorTimers* Timers(bool make);

  // Returns true if the record needs to know when a handler has returned.
  bool has_maps() const { return has_maps_; }

  // Holds the gate of the HeldSaves once they exist.
  const std::atomic<OutputGate*>& output() const { return output_; }

  // RecordHost:
  MailboxCell& cell() const override;
  const GrainOptions& options() const override;
  WallTime WallNow() const override;
  WallTime ExpiryNow() const override;
  std::span<const std::byte> object_bytes() const override {
    return {static_cast<const std::byte*>(instance_.self), instance_.bytes};
  }
  const GrainBase* grain() const override { return instance_.grain.get(); }
  void NoteMaps() override { has_maps_ = true; }
  const KindRelease& release() const override;
  const KindDescription& description() const override;
  void NoteUniqueChange() override { sets_unique_ = true; }
  Status BeforeWrite() override;
  StatusOr<StateClaim> Write(const StateClaim& claim, StateSnapshot* snapshot) override;
  StatusOr<StateClaim> WriteOwed(const StateClaim& claim, const StateSnapshot* snapshot) override;
  StatusOr<RowPage> ReadRows(const StateClaim& claim, const RowRange& range) override;
  StatusOr<std::vector<StoredEvent>> ReadEvents(const StateClaim& claim, EventRange range) override;
  void LoseState(const Status& why) override;
  const Status& state_lost() const override { return state_lost_; }
  HeldSaves& MakeHeldSaves() override;
  Status AwaitHeldSaves() override;
  void OnHeldSaveFailed(const Status& why) override;

  // Notes whether the object is waiting for its state store.
  void NoteInStore(bool in_store) { in_store_.store(in_store, std::memory_order_relaxed); }
  bool in_store() const { return in_store_.load(std::memory_order_relaxed); }

  // The number of further messages that run as a Trial, if they are repeated after a crash.
  uint8_t& trials_left() { return trials_left_; }

  // Returns true if OnActivate returned an error or threw.
  bool refused() const { return refused_; }

 private:
  // Acts as TryToActivate(), unless the grain is in quarantine.
  Status TryUnlessQuarantined(Turn& turn, Time until);
  // Tries once. Asks made by OnActivate expire at `until`.
  Status TryToActivate(Turn& turn, Time until);
  Status Construct(Turn& turn);
  // Fails if the hook throws.
  Status RunOnDeactivate(Turn& turn, const Status& why);
  void ReportLoss(const Status& why) const;
  Status ClaimState(System& system);
  KindRegistration& registration() const;
  // Waits until the grain would return after a crash.
  Status KeepEager();

  Activation& activation_;
  GrainInstance instance_;
  std::unique_ptr<ActorTimers> timers_;
  std::unique_ptr<HeldSaves> held_saves_;
  std::atomic<OutputGate*> output_{nullptr};  // the gate of `held_saves_`
  Status state_lost_;
  bool refused_ = false;
  bool has_maps_ = false;
  bool has_eager_note_ = false;
  uint8_t trials_left_ = 0;
  std::atomic<bool> in_store_{false};
  std::atomic<bool> sets_unique_{false};  // the fiber of held saves reads it
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_GRAIN_OBJECT_H_

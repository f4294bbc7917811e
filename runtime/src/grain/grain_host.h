// The host of the grains of one system: the table of activations, the grain part of NetworkPort,
// and the handover from one activation of a grain to the next.

#ifndef QUERN_RUNTIME_SRC_GRAIN_GRAIN_HOST_H_
#define QUERN_RUNTIME_SRC_GRAIN_GRAIN_HOST_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include <absl/base/thread_annotations.h>

#include "grain/activation.h"
#include "grain/activation_table.h"
#include "grain/clock_steps.h"
#include "grain/grain_stop.h"
#include "grain/hazard_pointers.h"
#include "grain/kept_guards.h"
#include "grain/last_saves.h"
#include "grain/leaving_waits.h"
#include "grain/live_cells.h"
#include "grain/mass_end.h"
#include "grain/memory_bound.h"
#include "grain/starvation_gate.h"
#include "grain/worker_pools.h"
#include "network/epoch_guard.h"

namespace quern::internal {

class DirectRoute;

// Thread-safe. Only StopBy() and CloseBy() block; nothing suspends. network_port.h has the
// contracts of the functions that it shares.
class GrainHost final : private ActivationOwner {
 public:
  explicit GrainHost(GrainServices& services);

  // Hosts a kind of grains.
  //   INVALID_ARGUMENT  invalid kind name, timeout that is not positive, or number out of range
  //   ALREADY_EXISTS    the kind is already hosted
  //   UNAVAILABLE       the system is stopping
  Status Host(const GrainType& type, GrainOptions options);

  // Delivers a message to a grain when no MessageRouter is installed. If the grain is not active,
  // activates it here under a new, higher local epoch. If it is active, sets `direct_route` to its
  // activation. Answers with NOT_FOUND if the kind is not hosted.
  TellResult RouteLocal(const GrainKey& key, RemoteMessage message, DirectRoute& direct_route);

  // The hazard pointers that protect activations while workers push messages to them.
  HazardPointers& hazard_pointers() { return hazard_pointers_; }
  // The waits between activations that are ending.
  LeavingWaits& leaving_waits() { return leaving_waits_; }
  MassEndState& mass_ends() { return mass_ends_; }
  MemoryBound& memory() { return memory_; }
  ClockSteps& clock_steps() { return clock_steps_; }
  KeptGuards& kept_guards() { return kept_guards_; }
  StarvationGate& starvation() { return starvation_; }
  LastSaves& last_saves() { return last_saves_; }

  void Activate(const GrainId& id, const Epoch& epoch,
                std::function<void(StatusOr<ActivationInfo>)> done);
  GrainDelivery DeliverToGrain(const GrainId& id, const std::optional<Epoch>& expected,
                               RemoteMessage& message, DirectDelivery direct);
  void RevokeDirect(const GrainId& id);
  // Ends the activation of a grain once its current handlers have returned.
  //   NOT_FOUND  the grain is not active here
  Status Deactivate(const GrainId& id, Status why);
  // Ends all activations, and cancels the waits of their handlers. A MassEnd keeps its pace.
  void CancelAll();
  // Fences an activation that does not end, and lets its successor begin. Returns false if it has ended
  // or was abandoned meanwhile.
  bool Abandon(Activation& activation);
  WorkerPools& pools() { return pools_; }
  std::vector<ActivationInfo> Activations() const;

  // Returns the current activation. Returns null if there is none or if the kind has stateless
  // workers.
  CellPtr<Activation> Find(const GrainKey& key);
  ActivationTable& table() { return table_; }
  std::vector<CellPtr<Activation>> Current() const;
  // Returns all current activations, those of stateless workers, and abandoned ones that still run.
  std::vector<CellPtr<Activation>> Living() const;

  // Implement the functions of the same purpose in system.h.
  std::optional<GrainInfo> Peek(const GrainId& id);
  GrainPage List(const GrainListOptions& options) const;
  size_t Count(std::string_view kind) const;
  std::map<std::string, size_t> CountByKind() const;

  // Returns true if the message is delivered although the system is stopping. This holds for
  // messages from the system's own actors and grains, until CloseBy().
  bool TakesWhileStopping(const Envelope& envelope) const;

  // Deactivates all grains. Returns when they are gone or when half of the time until `deadline`
  // has passed; the rest is left for the actors. Late calls may activate grains again; CloseBy()
  // ends those. Blocks the thread. The workers must still be running.
  void StopBy(Time deadline);
  // Deactivates the remaining grains and activates none from then on. May be called again to
  // continue. Blocks the thread.
  //   DEADLINE_EXCEEDED  names the grains that are still running
  Status CloseBy(Time deadline);

  // Does what the bug `fault` would do to the first grain that it can affect, for tests that show
  // that such bugs are found. No effect for faults of other parts.
  void Inject(StepFault fault) { table_.Inject(fault); }

 private:
  using Shard = ActivationTable::Shard;
  using Entry = ActivationTable::Entry;
  using Next = ActivationTable::Next;

  // ActivationOwner:
  void OnActivated(Activation& activation) override;
  void OnEnded(Activation& activation, ActivationEnd end) override;

  // Removes an activation from the table, and passes on what waits for its successor. Returns false if
  // it is no longer there; the messages of `end` are then untouched.
  bool Replace(Activation& activation, ActivationEnd& end, bool abandons);

  // Creates an activation whose mailbox begins with `first`. On failure `first` is untouched.
  //   NOT_FOUND         the kind is not hosted
  //   INVALID_ARGUMENT  the grain id is invalid
  //   UNAVAILABLE       the system is stopping
  StatusOr<Entry*> Begin(Shard& shard, const GrainKey& key, const Epoch& epoch,
                         const std::vector<Envelope*>& first)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(shard.mutex);
  // Activates the grain again if orders or messages are waiting for it. Call it after the old entry
  // was removed. Orders and messages that the new activation takes over are removed from `next`.
  Status BeginNext(Shard& shard, const GrainKey& key, bool local, Next* next)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(shard.mutex);
  Epoch NextLocalEpoch();
  // Allows direct delivery through the Ref by which `envelope` was sent. Must be called before the
  // envelope is handed over, because the envelope keeps that Ref alive.
  void AllowDirect(const Envelope& envelope, const CellPtr<Activation>& activation);

  GrainServices& services_;
  ActivationTable table_;
  HazardPointers hazard_pointers_;
  LiveCells live_;
  WorkerPools pools_;
  EpochGuard ended_;  // the last epoch of each grain that was active here
  std::atomic<uint64_t> local_epochs_;
  // kServing accepts every call. kStopping accepts only calls from inside the system. kClosed
  // creates no activation.
  enum class Phase : uint8_t { kServing, kStopping, kClosed };
  std::atomic<Phase> phase_{Phase::kServing};
  GrainStop stop_;
  LeavingWaits leaving_waits_;
  MassEndState mass_ends_;
  LastSaves last_saves_;
  StarvationGate starvation_{services_};
  KeptGuards kept_guards_;
  ClockSteps clock_steps_;
  MemoryBound memory_{{services_, table_, pools_, live_, ended_}};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_GRAIN_HOST_H_

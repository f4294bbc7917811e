// The parts of grains that higher modules need, and that users do not. Users never include this
// header.

#ifndef QUERN_RUNTIME_INTERNAL_GRAIN_ACCESS_H_
#define QUERN_RUNTIME_INTERNAL_GRAIN_ACCESS_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/runtime/grain_id.h"
#include "quern/runtime/protocol.h"
#include "quern/runtime/state.h"
#include "quern/runtime/state_store.h"
#include "quern/runtime/status.h"

namespace quern {
class System;
}

namespace quern::internal {

class Activation;
class CallKeys;
class Cell;
struct Signature;

// Returns the grain or the named actor that a Ref leads to; nothing for other actors. Thread-safe.
std::optional<GrainId> GrainIdOf(const Cell& cell);

// Returns the name, "//NODE/path", of the actor with this address. Unlike the address, it stays when that
// node restarts. Fails as System::Find() does, and in a client. Suspends.
StatusOr<std::string> NameOfActorAt(const System& system, const std::string& address);

// Returns true while a network layer routes the calls of grains. Thread-safe.
bool HasRouter(const System& system);

// Returns true for a System that a test steps, unless it belongs to a node of a TestCluster.
bool IsSteppedAlone(const System& system);

// Returns true once the system has begun to deactivate its grains. Thread-safe.
bool IsStopping(const System& system);

// Returns the message whose handler the calling code belongs to, if it has this signature, or null. A
// handler that takes it by value has moved from it.
const void* MessageOfCaller(const Signature& signature);

// The activation of the calling grain. Owner only.
class OwnActivation {
 public:
  // Returns nothing unless the caller runs on the turn of a grain.
  static std::optional<OwnActivation> Get();

  System& system() const { return *system_; }
  const GrainId& id() const;
  const Epoch& epoch() const;

  // Has the effects of a Save() that fails: the running ask is answered with `why`, and the
  // activation ends after the handler.
  void LoseState(const Status& why) const;
  // Returns OK unless a write has failed.
  const Status& state_lost() const;

  // Keeps the activation from ending for idleness until the result is destroyed.
  std::shared_ptr<void> KeepActive() const;

  // Claim and save further records in the store of the grain, all at once, under the epoch of its
  // State. The results are in the order of the arguments, and have the codes of StateStore. Suspend.
  std::vector<StatusOr<ClaimedState>> ClaimAll(const std::vector<GrainId>& ids) const;
  std::vector<StatusOr<StateClaim>> SaveAll(
      std::vector<std::pair<StateClaim, StateSnapshot>> writes) const;

 private:
  OwnActivation(Activation* activation, System* system)
      : activation_(activation), system_(system) {}

  Activation* activation_;
  System* system_;
};

// While it lives, what the calling handler saves or sends does not count as one of its effects, after
// which its caller would not get UNAVAILABLE, and an idempotency key does not see it. It is for calls of the
// runtime that may be repeated.
class HarmlessCalls {
 public:
  HarmlessCalls();
  ~HarmlessCalls();
  HarmlessCalls(const HarmlessCalls&) = delete;
  HarmlessCalls& operator=(const HarmlessCalls&) = delete;

 private:
  bool acted_ = false;
  bool asked_ = false;
  CallKeys* keys_ = nullptr;
};

// A message that every grain takes, whatever its Api. The record of the grain handles it, and the
// filters of its kind do not see it. This struct is the format on the wire.
struct WakeState {
  static constexpr std::string_view kQuernName = "quern.WakeState";
  bool may_end = false;  // the sender stops waking the grain if the answer is true
};
// Likewise, for StateBase::AddLayout().
struct AddLayout {
  static constexpr std::string_view kQuernName = "quern.AddLayout";
};
struct WakeStateApi : Protocol<bool(WakeState), bool(AddLayout)> {
  static constexpr std::string_view kKind = "quern.wake";  // never used: each grain has its own
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_GRAIN_ACCESS_H_

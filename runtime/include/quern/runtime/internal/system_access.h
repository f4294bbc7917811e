// The parts of a System that higher modules need, and that users do not. Users never include this
// header. Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_SYSTEM_ACCESS_H_
#define QUERN_RUNTIME_INTERNAL_SYSTEM_ACCESS_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include <absl/functional/function_ref.h>

#include "quern/runtime/clock.h"
#include "quern/runtime/random.h"
#include "quern/runtime/status.h"

namespace quern {
struct GrainId;
struct GrainPlacement;
class StateStore;
class System;
}  // namespace quern

namespace quern::internal {

class Cell;

// Returns the System that a Ref belongs to, or null if that has stopped.
System* SystemOf(const Cell& cell);

// Returns SystemOptions::random, or its default.
Random& RandomOf(const System& system);

// Returns true if the System may store formats that the last release cannot read.
bool UpgradeIsFinal(const System& system);

// Returns SystemOptions::state_store, or its default.
StateStore& StateStoreOf(const System& system);

// Returns the option of a hosted kind of grains, or null. Valid as long as the System.
const GrainPlacement* PlacementOf(const System& system, std::string_view kind);

// From now on, grains whose epoch has a home term run only while that term has a lease.
void RequireHomeLeases(const System& system);

// Sets the end of that lease. Time::min() fences those grains at once.
void SetHomeServingUntil(const System& system, uint64_t term, Time until);

// Returns the time by which the present stop should be over. Only shutdown hooks may call it.
Time StopDeadlineOf(const System& system);

// Calls `decode`, which must not suspend. The Refs that it decodes belong to `system`.
void DecodeFor(const System& system, absl::FunctionRef<void()> decode);

// Ends all grains and named actors, and cancels the asks and sleeps of their handlers. Their waiting
// messages are routed again.
void CancelGrains(System& system);
void CancelGrain(System& system, const GrainId& id);

// Asks the present activations to end, each in its turn at its store, for as long as the result exists.
// That returns how many are still to be asked.
std::function<size_t()> DeactivateAtPace(System& system, Status why);

// Ends an activation once no handler of it is suspended and it has no open work, such as a Deferred.
// It serves as usual until then, which may be for ever.
void MoveGrainWhenQuiet(const System& system, const GrainId& id);

// Returns an error that counts the grains whose save in OnDeactivate has failed, since the start or
// ForgetFailedLastSaves(). OK if there are none.
Status FailedLastSaves(System& system);
void ForgetFailedLastSaves(System& system);

// Notes whether this node has the role and labels of a kind. Without them it runs no stateless workers.
void SetFitsNode(System& system, std::string_view kind, bool fits);

// Ends all stateless workers. While the result exists, their waiting messages and new ones are routed
// like those of ordinary grains. It becomes true when all workers have ended, and may outlive the System.
std::shared_ptr<const std::atomic<bool>> MoveStatelessWorkers(System& system);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_SYSTEM_ACCESS_H_

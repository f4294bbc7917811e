// The Departure connects the leave of a node with the stop of its System. It tells the stop which work no
// other member could take over, and keeps the node in the view while its actors stop:
//
//   the stop    Hold()     ..     sees held_until(), stops the actors, Release()
//   the leave   ends the grains,  Await()              ..              leaves the view
//
// Users never include this header. Thread-safe.

#ifndef QUERN_CLUSTER_INTERNAL_DEPARTURE_H_
#define QUERN_CLUSTER_INTERNAL_DEPARTURE_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/clock.h"
#include "quern/runtime/internal/unfinished_work.h"
#include "quern/runtime/system_service.h"

namespace quern::cluster {
class GrainCaller;
struct NodeContext;
}  // namespace quern::cluster

namespace quern::cluster::internal {

// The position of a node among the hosts that would take the grains of its kinds.
struct HostRanks {
  enum class Rank : uint8_t { kYounger, kOldest, kLast };

  std::map<std::string, Rank, std::less<>> of_kind;
  // Members that leave, and can pass the messages of some kind only to this node.
  std::vector<std::string> leaving;
};

class Departure final : public SystemService {
 public:
  explicit Departure(System& /*system*/) {}

  // ---- For the stop

  // Returns no kinds while the System has no member.
  HostRanks Ranks() const;

  // Makes the leave wait when its grains have ended, until Release() or for a part of its time.
  void Hold();
  void Release();
  // Returns the end of that wait on the node's clock, once it has begun.
  std::optional<Time> held_until() const;
  // Has all peers refuse further tells to the actors here. Returns a function that is true once each has
  // answered, or was silent for `timeout`.
  std::function<bool()> AnnounceStopOfActors(Duration timeout);
  // Returns the tells that peers had not confirmed when the leave ended.
  uint64_t unconfirmed_tells() const { return unconfirmed_tells_; }

  // ---- For the leave

  // Both objects must live until Detach(), which has no effect after a later node has attached.
  void Attach(NodeContext& context, GrainCaller& caller);
  void Detach(const NodeContext& context);

  bool holds() const;
  void Await(Time until);
  void SetUnconfirmedTells(uint64_t tells) { unconfirmed_tells_ = tells; }

  void Stop() override {}
  void AddUnfinished(std::vector<quern::internal::UnfinishedWork>& work) const override;

 private:
  std::atomic<uint64_t> unconfirmed_tells_{0};
  mutable absl::Mutex mutex_;  // is locked before those of the view and the caller
  NodeContext* context_ ABSL_GUARDED_BY(mutex_) = nullptr;
  GrainCaller* caller_ ABSL_GUARDED_BY(mutex_) = nullptr;
  uint64_t dropped_ ABSL_GUARDED_BY(mutex_) = 0;  // by former nodes
  bool holds_ ABSL_GUARDED_BY(mutex_) = false;
  std::optional<Time> held_until_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_INTERNAL_DEPARTURE_H_

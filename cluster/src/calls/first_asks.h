// FirstAsks sends an ask together with the host's step of its grain's placement (docs/internals/cluster.md). That
// saves a round trip and a WaitingLine. Later messages could overtake it, so its asker must stand still.
//
// The host holds the ask until the grain has started. If the step fails, it answers with the reason `moved`; the ask has
// not run, and gets in line. No timeout does that, so the ask is never delivered twice.
//
// Thread-safe.

#ifndef QUERN_CLUSTER_SRC_CALLS_FIRST_ASKS_H_
#define QUERN_CLUSTER_SRC_CALLS_FIRST_ASKS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <utility>

#include "calls/call_sender.h"
#include "calls/caller_shards.h"
#include "calls/location_expiry.h"
#include "directory/worker_placer.h"

namespace quern::cluster {

// The last entry in the call chain of such an ask. Its target epoch is that of the step.
inline constexpr std::string_view kCarriesStep = "(start)";
// Replaces the id of a reply's sender, unless that is the activation which the step has started or found.
inline constexpr uint64_t kAnsweredElsewhere = UINT64_MAX;

class FirstAsks {
 public:
  struct Parts {
    remoting::Network& network;
    CallSender& sender;
    CallerShards& shards;
    LocationExpiry& expiry;
    internal::WorkerPlacer* placer;
    std::function<void(const GrainCallPtr&)> get_in_line;
  };

  explicit FirstAsks(Parts parts) : parts_(std::move(parts)) {}

  // Takes the call, which has no line. `owner` keeps this object alive.
  void Send(GrainCallPtr call, internal::WorkerPlacer::Plan plan, std::weak_ptr<void> owner) const;

 private:
  struct Attempt;
  using AttemptPtr = std::shared_ptr<Attempt>;

  // Returns false if the call must get in line.
  bool SendToHost(const AttemptPtr& attempt, const internal::StepResult& grant) const;
  void OnReply(const Attempt& attempt, const remoting::UserReply& reply) const;
  void Remember(const quern::internal::GrainKey& key, const Location& location) const;

  const Parts parts_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_CALLS_FIRST_ASKS_H_

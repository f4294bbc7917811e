// The known datacenters. Each has one record in the global control plane, written by its
// coordinator and watched by every node and client (ARCHITECTURE.md, D18).
//
//   Registry registry(options, global_plane, executor, clock, random, logger);
//   registry.Start();
//   StatusOr<DatacenterInfo> west = registry.Find("us-west");  // an error if it cannot be used
//
// A record is stale if its lease counter has not changed for the length of a lease, by this
// observer's clock. Records are written by compare-and-set, and never over one whose author has a
// higher (incarnation, view version).
//
// Runs on its executor. Find(), All() and Observe() are thread-safe.

#ifndef QUERN_DATACENTER_REGISTRY_H_
#define QUERN_DATACENTER_REGISTRY_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/cluster/control_plane.h"
#include "quern/remoting/network.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/random.h"

namespace quern::datacenter {

enum class DatacenterState : uint8_t { kRegistered, kActive, kDraining, kInactive };

// Returns "registered", "active", "draining" or "inactive".
std::string_view DatacenterStateName(DatacenterState state);

struct DatacenterInfo {
  std::string id;
  std::string region;
  std::string zone;
  DatacenterState state = DatacenterState::kRegistered;
  std::vector<remoting::PeerAddress> gateways;
  std::vector<std::string> kinds;
  bool stale = false;                 // its record has not been renewed for the length of a lease
  std::vector<std::string> labels{};  // "key=value"
  std::vector<uint32_t> gateway_weights{};  // in the order of `gateways`
  std::vector<std::string> global_kinds{};  // those of `kinds` with GrainScope::kGlobal
  std::vector<std::string> local_kinds{};   // those with GrainScope::kDatacenter
  bool claims_homes = false;                // as HomeOptions::claims
  bool drained = false;                     // by an operator; `state` is then kDraining
  std::string drain_to{};  // the datacenter that gets its homes; empty: a successor
  uint32_t nodes = 0;      // active ones
  uint32_t load = 0;       // comparable between datacenters; 0: idle
  // These are measured by this process.
  std::optional<Duration> round_trip{};
  bool unreachable = false;  // none of its gateways answers
};

// The content that a coordinator writes into the record of its datacenter.
struct Authorship {
  DatacenterInfo info;
  uint64_t incarnation = 0;  // of the datacenter's own control plane
  uint64_t view_version = 0;
  std::string node_id;
  std::vector<std::string> gateway_node_ids;  // in the order of info.gateways
};

class Registry {
 public:
  struct Options {
    std::string cluster_id;
    Duration lease = std::chrono::seconds(20);
    Duration renew_every = std::chrono::seconds(2);
    Duration try_timeout = std::chrono::seconds(1);
  };

  // Says what a datacenter is needed for.
  enum class Purpose : uint8_t {
    kAny,
    kHeldHome,  // to reach a home that it holds, which it still serves while it is drained
  };

  // The references must outlive the registry.
  Registry(Options options, cluster::ControlPlane& global, Executor& executor, Clock& clock,
           Random& random, Logger& logger);
  ~Registry();
  Registry(const Registry&) = delete;
  Registry& operator=(const Registry&) = delete;

  // Starts to watch the records. Executor only.
  void Start();

  // Writes and renews this record from now on, until a higher author has written it. Executor only.
  void Author(Authorship authorship);

  // Stops renewing, because another node is the coordinator. Executor only.
  void Yield();

  // Writes `last` as the state, then stops renewing. `done` runs on the executor. Executor only.
  void Retire(DatacenterState last, std::function<void(Status)> done);

  // Returns a datacenter that can be used. Thread-safe.
  //   NOT_FOUND    There is no such record.
  //   UNAVAILABLE  It is stale (reason dc_stale), or draining or inactive (dc_draining).
  StatusOr<DatacenterInfo> Find(std::string_view id, Purpose purpose = Purpose::kAny) const;

  // Returns the status of Find() without a copy of the record. Thread-safe.
  Status Check(std::string_view id, Purpose purpose = Purpose::kAny) const;

  // Returns all known datacenters, usable or not. Thread-safe.
  std::vector<DatacenterInfo> All() const;

  // Calls `changed` on the executor, now and whenever the results of Find() change. Thread-safe.
  void Observe(std::function<void()> changed);

 private:
  class Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_REGISTRY_H_

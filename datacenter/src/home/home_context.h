// The surroundings that the parts of the home protocol share on one node. None of these parts does
// I/O or reads a clock of its own, so tests run them in virtual time. Executor only.

#ifndef QUERN_DATACENTER_SRC_HOME_HOME_CONTEXT_H_
#define QUERN_DATACENTER_SRC_HOME_HOME_CONTEXT_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/message_table.h"
#include "home/era.h"
#include "home/home_table.h"
#include "home/store_regions.h"
#include "quern/cluster/control_plane.h"
#include "quern/cluster/internal/fitness.h"
#include "quern/cluster/internal/interruptions.h"
#include "quern/cluster/node.h"
#include "quern/datacenter/homes.h"
#include "quern/datacenter/registry.h"
#include "quern/support/scoped_executor.h"

namespace quern::datacenter {

// The functions that the home protocol needs from its node.
class HomePort {
 public:
  using CallDone = std::function<void(const StatusOr<remoting::SystemBody>&)>;

  // Act as Network::SendSystem() and CallSystem(). `member` may be this node. `done` never runs within
  // the call, nor after the executor was stopped.
  virtual void Send(const remoting::PeerAddress& member, remoting::SystemBody body) = 0;
  virtual void Call(const remoting::PeerAddress& member, remoting::SystemBody body,
                    Duration timeout, CallDone done) = 0;

  // Lets the grains of a term run until then.
  virtual void SetServingUntil(uint64_t term, Time until) = 0;

  // Asks the activations of a term on this node to end, and returns how many there are.
  virtual size_t EndGrains(uint64_t term, const Status& why) = 0;
  // Acts as EndGrains(), but leaves out the shards of the home's schedules. It spares the activations that start, and
  // after the first call those that have only just begun, because a last handler may have called them. It returns
  // zero only when the tells of those that have ended have arrived, too.
  virtual size_t EndGrainsBeforeShards(uint64_t term, const Status& why, bool /*is_first*/) {
    return EndGrains(term, why);
  }
  // Returns true if the tells of an activation that has ended may not have arrived.
  virtual bool AwaitsTells(uint64_t /*term*/) const { return false; }
  // Cancels the asks and sleeps of their handlers.
  virtual void CancelGrains(uint64_t /*term*/) {}

  // Returns true while the node's lease in its own cluster is valid. No grain runs without it.
  virtual bool HasNodeLease() const { return true; }

  // Returns the impairments of the node, such as a global database that fails.
  virtual cluster::internal::Fitness NodeFitness() const { return {}; }

  // Acts as Registry::All().
  virtual std::vector<DatacenterInfo> Datacenters() const = 0;

 protected:
  ~HomePort() = default;
};

struct HomeContext {
  // The coordinator, and a deputy that renews the lease while the coordinator does not.
  static constexpr size_t kKeepers = 2;

  // Returns the keepers in the present view, the coordinator first. Members that are drained or
  // leaving count only if there are too few active ones.
  std::vector<remoting::PeerAddress> Keepers() const {
    std::vector<remoting::PeerAddress> keepers;
    for (const bool active : {true, false}) {
      for (const cluster::MemberInfo& member : view.members) {
        if (member.knows_homes && member.active == active && keepers.size() < kKeepers) {
          keepers.push_back(member.address);
        }
      }
    }
    return keepers;
  }

  bool AllMembersLeave() const {
    return !view.members.empty() &&
           std::ranges::all_of(view.members, &cluster::MemberInfo::departs);
  }

  // Returns the tenures of this datacenter whose store it has. After a migration it may hold others, until it has
  // handed those over.
  std::vector<HomeInfo> StoredHomes() const {
    std::vector<HomeInfo> homes = table.HeldBy(datacenter);
    std::erase_if(homes, [this](const HomeInfo& home) { return !regions.IsOwn(home.name); });
    return homes;
  }

  // Returns the tenures that this datacenter may serve in the present era.
  std::vector<HomeInfo> ServableHomes() const {
    std::vector<HomeInfo> homes = StoredHomes();
    std::erase_if(homes, [this](const HomeInfo& home) {
      return home.moving || !era.usable() || home.generation < era.get().first_generation();
    });
    return homes;
  }

  // Makes `next` the present view, and notes the members that it no longer has.
  void SetView(const cluster::ViewInfo& next) {
    const Time now = clock.Now();
    std::erase_if(departed, [&](const auto& entry) { return now - entry.second > lease.length; });
    for (const cluster::MemberInfo& member : view.members) {
      departed[member.address.process_id] = now;
    }
    for (const cluster::MemberInfo& member : next.members) {
      departed.erase(member.address.process_id);
    }
    view = next;
  }

  const std::string cluster;
  const std::string datacenter;
  const remoting::ProcessId self;
  const HomeOptions options;
  const cluster::LeaseTimes lease;
  cluster::ControlPlane& global;
  const std::shared_ptr<support::ScopedExecutor>
      executor;  // shared with callbacks of other threads
  MessageTable& messages;
  HomePort& port;
  Clock& clock;
  Logger& logger;
  cluster::ControlPlane* const own = nullptr;  // keeps the HomeMemory; null: it is not stored
  const cluster::internal::Interruptions* interruptions = nullptr;  // of `global`; may be null
  KnownEra era{};
  cluster::ViewInfo view{};  // the latest
  // The members that were removed lately, and when. A node that joins again has a new process id.
  std::map<remoting::ProcessId, Time> departed{};
  HomeTable table{};
  StoreRegions regions{datacenter, options};
  // The end of the latest lease that this node has got; at first, when it should have had one.
  Time leased_until = TimeAfter(clock.Now(), lease.fence_at);
  // Returns true if a closed era may open. It gets the known datacenters, and the time when their leases were
  // sealed. Empty: it may.
  std::function<bool(const Era&, const std::vector<std::string>&, Time)> may_open{};
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_HOME_HOME_CONTEXT_H_

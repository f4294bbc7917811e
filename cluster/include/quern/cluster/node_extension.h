// A NodeExtension lets the datacenter layer take part in the work of a cluster::Node: it finds grains
// beyond the cluster, supplies the terms of their homes, and answers messages of its own. Users never
// include this header.
//
// The node calls it on its executor, and runs each `done` there.

#ifndef QUERN_CLUSTER_NODE_EXTENSION_H_
#define QUERN_CLUSTER_NODE_EXTENSION_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "quern/cluster/control_plane.h"
#include "quern/cluster/grain_caller.h"
#include "quern/remoting/network.h"
#include "quern/runtime/placement.h"
#include "quern/runtime/remote_actor.h"

namespace quern::cluster {

// Follows the homes that this datacenter holds, by their terms, so that their eager grains and named
// actors start here and end in time. Executor only.
class HomeObserver {
 public:
  // `global` is the global control plane. It must not call back after the executor has ended.
  virtual void OnHomeArrived(const std::string& home, uint64_t term, ControlPlane& global) = 0;
  virtual void OnHomeServingUntil(uint64_t term, Time until) = 0;
  virtual void OnHomeMoving(uint64_t term) = 0;
  virtual void OnHomeGone(uint64_t term) = 0;
  // Takes the place of OnHomeArrived() if the home is stored in a region, which its lists must not leave.
  virtual void OnRegionalHomeArrived(const std::string& /*home*/, uint64_t /*term*/) {}

 protected:
  ~HomeObserver() = default;
};

// The functions of a node that its extension may call. Executor only.
class NodeInterior {
 public:
  // Finds a grain in this cluster, like GrainDirectory::Locate().
  virtual void LocateInCluster(const GrainId& id, const Epoch& stale, Time deadline,
                               std::function<void(StatusOr<Location>)> done) = 0;

  // Act as GrainDirectory::Inspect() and Explain().
  virtual void InspectInCluster(const GrainId& id, Time deadline,
                                std::function<void(StatusOr<Location>)> done) = 0;
  virtual Explanation ExplainInCluster(const GrainId& id, const Location* where) = 0;

  // Valid from the node's join until its destruction begins.
  virtual HomeObserver& home_observer() = 0;

  // Makes the next calls locate the grains again that are known to be in this process.
  virtual void ForgetLocations(const remoting::ProcessId& process) = 0;
  // Likewise for the grains of a term that has ended, because a tell to their old location may be refused. If this
  // datacenter has held that term, the node's clients are notified, too.
  virtual void ForgetTerm(uint64_t term, bool was_held_here) = 0;

  // Act as those of GrainCaller.
  virtual bool HoldsUpTerm(const GrainId& id, uint64_t term) = 0;
  virtual std::set<std::string> AskersOf(const GrainId& id) = 0;
  virtual void NoteMovingHome(const GrainId& id, uint64_t term) = 0;

  // Returns the activations whose ends are not reported. One that has ended stays until its tells have arrived.
  virtual std::vector<ActivationInfo> Unreported() const = 0;

  // Returns true while the lease of the node is valid.
  virtual bool HasLease() const = 0;

  // Says whether this node alone lacks the global control plane. It is drained while that holds, if other
  // members host all its kinds.
  virtual void SetUnfit(bool unfit) = 0;

  // Ends all global locks of this node. With a value, it then grants them again, with that number as
  // the first part of their tokens. The node grants none before the first call.
  virtual void RestartGlobalLocks(std::optional<uint64_t> incarnation) = 0;

  // Takes the protocol level that is final in all datacenters.
  virtual void OnFinalLevel(uint32_t /*level*/) {}

 protected:
  ~NodeInterior() = default;
};

// Its Locate() replaces the directory for the calls of this node and of clients.
class NodeExtension : public Locator {
 public:
  // Called once, before the node joins.
  virtual void Attach(NodeInterior& node) = 0;

  // Returns the control plane of all datacenters, which decides global locks. Any thread.
  virtual ControlPlane& global_plane() = 0;

  // Returns true while this datacenter cannot reach that control plane.
  virtual bool LacksGlobalPlane() { return false; }

  // Act as the functions of DirectoryPort.
  virtual bool NeedsTerm(const GrainId& id) = 0;
  virtual void FindTerm(const GrainId& id, std::function<void(StatusOr<uint64_t>)> done) = 0;

  // Returns the term for an activation in this datacenter (0: it needs none), if this node knows it without
  // asking. Any thread.
  virtual std::optional<uint64_t> KnownTerm(const GrainId& /*id*/) { return std::nullopt; }

  // Returns true if the home of this term is known to have moved on.
  virtual bool IsSuperseded(uint64_t /*term*/) { return false; }

  // Returns true if the home of this term has had an earlier one. Any thread.
  virtual bool HasMoved(uint64_t /*term*/) { return false; }
  // Returns a number that stands for the home of this term. Any thread.
  virtual uint64_t BaseTermOf(uint64_t /*term*/) { return 0; }

  // Returns the other datacenters that may have held the home of a term; nothing while this node starts or stops.
  struct FormerHolder {
    std::string datacenter;
    uint64_t next_term = 0;  // it has held only earlier ones
    uint64_t floor = 0;      // the home needs it if this datacenter is given up
    bool is_unreachable = false;
    std::optional<remoting::PeerAddress>
        last_member{};  // of an inactive one; it may still be leaving
  };
  virtual std::optional<std::vector<FormerHolder>> FormerHoldersOf(uint64_t /*term*/) {
    return std::vector<FormerHolder>();
  }

  // Returns the terms in which this node has first seen the homes that had moved before; nothing until it knows all homes.
  virtual std::optional<std::vector<uint64_t>> FirstSeenTerms() { return std::vector<uint64_t>(); }

  // Act as GrainDirectory::Inspect() and System::Explain() for a grain of any datacenter.
  virtual void Inspect(const GrainId& id, Time deadline,
                       std::function<void(StatusOr<Location>)> done) = 0;
  virtual void Explain(const GrainId& id, Time deadline,
                       std::function<void(StatusOr<Explanation>)> done) = 0;

  // Acts as a NameCheck (name_check.h).
  virtual void CheckName(const GrainId& id, Time deadline, std::function<void(Status)> done) = 0;

  // Acts as Locate() for an ask on which a handler of the grain's moving home depends.
  virtual void LocateForLastHandler(const GrainId& id, const Epoch& stale, Time deadline,
                                    std::function<void(StatusOr<Location>)> done) {
    Locate(id, stale, deadline, std::move(done));
  }

  // Returns the other datacenters that are neither lost nor inactive.
  virtual std::vector<std::string> LivingDatacenters() = 0;
  // Returns true if the last node of that datacenter has left it.
  virtual bool IsInactive(const std::string& /*datacenter*/) { return false; }

  // Returns the datacenter for a client's spawn, which names or describes one. `hosted_here` says
  // whether the own one hosts the kind. Fails like a spawn of this node.
  struct SpawnPlace {
    std::string datacenter;
    std::string why;
  };
  virtual StatusOr<SpawnPlace> PlaceSpawn(const ActorSpawn& spawn, bool hosted_here) = 0;

  // Sends a request, which must be repeatable, to one gateway of a datacenter.
  virtual void CallDatacenter(const std::string& datacenter, const remoting::SystemBody& body,
                              Time deadline,
                              std::function<void(StatusOr<remoting::SystemBody>)> done) = 0;

  // Handles a message that the node does not know, from a member, another datacenter or a client.
  // Returns false if the extension does not know it either. `reply` is empty for a one-way message.
  virtual bool OnMessage(const remoting::NodeIdentity& from, const remoting::SystemBody& body,
                         const remoting::NetworkHandler::ReplySystem& reply) = 0;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_NODE_EXTENSION_H_

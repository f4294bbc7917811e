// An open control plane: creates connections to it, and owns the store for the grain state of its
// nodes.
//
//   auto source = OpenControlPlane(url, {.option = "control_plane", ..});
//   auto records = (*source)->Connect();
//
// For a single thread. Must outlive its connections.

#ifndef QUERN_NODE_SRC_CONTROL_PLANE_CONTROL_PLANE_SOURCE_H_
#define QUERN_NODE_SRC_CONTROL_PLANE_CONTROL_PLANE_SOURCE_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "control_plane/region_notes.h"
#include "options/control_plane_url.h"
#include "quern/channel/durable_store.h"
#include "quern/cluster/control_plane.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/state_catalog.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class NodeGuards;

// The files that secure the connections to a control plane (ClusterNodeOptions).
struct ControlPlaneFiles {
  std::string ca;
  std::string certificate;
  std::string private_key;
  std::string credentials;
};

class ControlPlaneSource {
 public:
  struct Options {
    std::string option;   // the option that named this control plane; a prefix of its file names
    std::string cluster;  // part of the keys of its records
    // Empty for the control plane that datacenters share, and if there are no datacenters. Several
    // datacenters may use one server.
    std::string datacenter;
    std::string node;
    std::string data;
    Duration lease;
    Duration timeout;  // of the first connection
    int replicas = 0;
    Logger* logger = nullptr;
    ControlPlaneFiles files = {};
    // As in ClusterNodeOptions, for the servers of `members`.
    std::string key_file = {};
    bool insecure = false;
    std::string listen = {};
    bool recovers = false;           // what the store has lost is created again
    NodeGuards* guards = nullptr;    // required for States(), and to write to Queues()
    std::string region = {};         // for the store of a region
    bool allows_old_server = false;  // one that can lose acknowledged writes
    bool allows_memory = true;       // for acknowledged saves and durable queues
    bool allows_clear_text = false;  // beyond loopback
    bool trusts_nats_sync = true;    // of the user's own servers, or accepts its lack
    bool allows_old_etcd = true;     // one that can lose acknowledged writes
    // As in JetStreamStoreOptions.
    std::function<bool()> may_roll_back = nullptr;

    // Returns the namespace of its records.
    std::string Place() const {
      if (!region.empty()) return PlaceOfRegion(cluster, region);
      return datacenter.empty() ? cluster : cluster + "." + datacenter;
    }
  };

  virtual ~ControlPlaneSource() = default;

  // Opens a connection. Blocks the thread. Error messages begin with the option and say how to fix
  // the problem.
  virtual StatusOr<std::unique_ptr<cluster::ControlPlane>> Connect() = 0;

  // Connects to the records of another Options::Place() on the same servers, and creates none. May return
  // null if there are none, or if this user may not read them. Blocks the thread.
  virtual StatusOr<std::unique_ptr<cluster::ControlPlane>> Visit(const std::string& /*place*/) {
    return nullptr;
  }

  // Returns the state store, which lives as long as this object. Blocks the thread.
  virtual StatusOr<StateStore*> States() = 0;

  // Returns the connection of that store, or null if it has none or was not opened.
  virtual cluster::ControlPlane* StatesPlane() const { return nullptr; }

  // Returns the catalog of a store that keeps its own list of records, or null for one that is
  // listed through StatesPlane(). Call States() first.
  virtual StateCatalog* Catalog() const { return nullptr; }

  // Returns false if its state ends with this process. Call States() first, if at all.
  virtual bool IsDurable() const { return true; }

  // Returns the store of durable channels and topics, or null if it has none. Never waits.
  virtual StatusOr<std::shared_ptr<DurableStore>> Queues() = 0;

  // Returns true while it has several servers, but keeps its records on too few. Call Connect() first.
  // Thread-safe.
  virtual bool LacksReplicas() const { return false; }

  // Returns true if it has leaders that PlaceLeaders() can move. Call Connect() first.
  virtual bool HasLeaders() const { return false; }
  // Acts as NatsControlPlane::PlaceLeaders() on a connection from Connect(). Thread-safe.
  virtual void PlaceLeaders(cluster::ControlPlane& /*connection*/,
                            const std::vector<std::string>& /*servers*/) {}

  // Returns the arguments of `quern replicas` that name this control plane, without credentials.
  virtual std::string ReplicasArguments() const { return {}; }

  // Returns "nats-server VERSION at ADDRESS" for a server of `local` that is known to lose acknowledged
  // writes, or "". Other sources refuse such a server. Blocks the thread.
  virtual std::string FindOldServer() const { return {}; }

  // Returns true if other nodes depend on a server that ends with this object.
  virtual bool ServesOthers() const { return false; }

  // Returns true while that server does not run.
  virtual bool ServerIsDown() const { return false; }

  // Returns why that server has no contact with the others, or OK. Never waits.
  virtual Status CheckServerContact() const { return absl::OkStatus(); }

  // Returns its address without credentials, for logs.
  virtual std::string ToString() const = 0;
};

// Closes the data folder to other users, and opens the control plane at `url`. Blocks the thread.
StatusOr<std::unique_ptr<ControlPlaneSource>> OpenControlPlane(const ControlPlaneUrl& url,
                                                               ControlPlaneSource::Options options);

// Logs a warning if the data folder has the grain state of another kind of control plane.
void WarnOfUnusedState(const ControlPlaneUrl& url, const std::string& data, Logger& logger);

// Open each kind of control plane. A build without NATS or etcd refuses those that need it.
StatusOr<std::unique_ptr<ControlPlaneSource>> OpenEmbedded(ControlPlaneSource::Options options);
StatusOr<std::unique_ptr<ControlPlaneSource>> OpenLocal(std::string folder,
                                                        ControlPlaneSource::Options options);
StatusOr<std::unique_ptr<ControlPlaneSource>> OpenNats(const std::string& url,
                                                       ControlPlaneSource::Options options);
StatusOr<std::unique_ptr<ControlPlaneSource>> OpenMembers(const std::string& list,
                                                          ControlPlaneSource::Options options);
StatusOr<std::unique_ptr<ControlPlaneSource>> OpenEtcd(const std::string& url,
                                                       ControlPlaneSource::Options options);

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_CONTROL_PLANE_CONTROL_PLANE_SOURCE_H_

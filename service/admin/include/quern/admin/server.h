// The admin port of one node (docs/operate/admin.md): metrics, health checks, the JSON API and the dashboard. It
// also answers the admin ports of the other nodes. A ClusterNode starts one; a program that assembles its
// node by hand implements a Host and does the same.
//
// One thread serves the connections. Others are started when requests need them. Thread-safe.

#ifndef QUERN_ADMIN_SERVER_H_
#define QUERN_ADMIN_SERVER_H_

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "quern/admin/options.h"
#include "quern/cluster/node.h"
#include "quern/datacenter/homes.h"
#include "quern/datacenter/registry.h"
#include "quern/remoting/network.h"
#include "quern/remoting/streams.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/status.h"

namespace quern::admin {

struct Setting {
  std::string key;
  std::string value;  // without secrets
  std::string origin;
};

// The facts about a node that never change.
struct NodeFacts {
  std::string cluster{};
  std::string datacenter{};  // empty if the cluster is none
  std::string node{};
  std::vector<std::string> roles{};
  std::vector<std::string> labels{};
  size_t expected_members = 0;
  std::vector<Setting> settings{};
  std::string app_version{};
};

struct Membership {
  bool has_joined = false;          // at some time
  bool has_enough_members = false;  // grains are placed: the node does not wait for `min_members`
  cluster::ViewInfo view{};         // without members while the node is none itself
  std::vector<datacenter::DatacenterInfo> datacenters{};
  std::vector<datacenter::HomeInfo> homes{};
  cluster::MembershipHealth health{};
};

// The node, as its admin port sees it. Thread-safe.
class Host {
 public:
  virtual ~Host() = default;

  // Never waits.
  virtual Membership membership() = 0;

  // Returns true if the node has a server of members:// and that does not run.
  virtual bool ServerIsDown() { return false; }

  // Returns why that server has no contact with the others, or OK. Never waits.
  virtual Status CheckServerContact() { return absl::OkStatus(); }

  // These are as in ClusterNode.
  virtual remoting::NetworkStats network_stats() = 0;
  virtual Status Drain(Duration timeout) = 0;
  virtual Status Undrain() = 0;

  // These are as in quern::Datacenters, but the first returns once the drain has begun. By default they
  // fail with UNIMPLEMENTED.
  virtual Status BeginDatacenterDrain(const std::string& name, const std::string& to);
  virtual Status AwaitDatacenterDrain(const std::string& name, Duration timeout);
  virtual Status UndrainDatacenter(const std::string& name);
  virtual Status LabelDatacenter(const std::string& name, const std::vector<std::string>& labels);

  // As cluster::Node::Down(). By default it fails with UNIMPLEMENTED.
  virtual Status Down(const std::string& node, bool exited);

  // Blocks until `is_awaited` accepts the view, the node stops, or `timeout` has passed. A host that offers
  // Down() overrides it. `is_awaited` must not block.
  virtual void AwaitView(const std::function<bool(const cluster::ViewInfo&)>& /*is_awaited*/,
                         Duration /*timeout*/) {}
};

class Server {
 public:
  // Listens. The references must outlive the server. Start it before the node joins, so that its timeline
  // is complete, and before the program adds shutdown hooks, so that /ready fails first.
  //   INVALID_ARGUMENT  An option is wrong, or a file cannot be used; the message names it.
  //   UNAVAILABLE       The address is taken.
  static StatusOr<std::unique_ptr<Server>> Start(System& system, remoting::Streams& streams,
                                                 Host& host, NodeFacts facts,
                                                 const Options& options);

  // Closes the port, unless the stop of the System has done that, and waits for running requests. Destroy
  // it after the System has stopped.
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  // Returns the address that Options::listen has got, or "".
  const std::string& address() const;

 private:
  class Impl;

  explicit Server(std::unique_ptr<Impl> impl);

  const std::unique_ptr<Impl> impl_;
};

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SERVER_H_

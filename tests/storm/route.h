// A Route is the code of the service for one stream: its kinds, what each process opens, and how a piece is
// sent. It is written as a user would write it from the manual.

#ifndef QUERN_TESTS_STORM_ROUTE_H_
#define QUERN_TESTS_STORM_ROUTE_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "site.h"

namespace quern::storm {

using Kinds = std::vector<std::function<Status(System&)>>;

// One run of the program on a node.
struct Process {
  int node = 0;
  uint32_t release = 1;
  System* system = nullptr;
  std::vector<std::string> peers = {};  // the other running nodes, each as "//datacenter/node"
};

class Route {
 public:
  Route(Stage& stage, const Stream& stream) : stage_(stage), stream_(stream) {}
  virtual ~Route() = default;

  // Adds the kinds that a process hosts. Its System does not exist yet.
  virtual void Host(const Process& /*process*/, Kinds& /*kinds*/) {}
  // Spawns the receivers of a process that has joined. Waits.
  virtual Status Open(const Process& /*process*/) { return absl::OkStatus(); }
  // Looks for the receivers of the other processes, once those are open. Waits.
  virtual void Connect(const Process& /*process*/) {}
  // Returns the answer, or OK if the piece was accepted. Suspends.
  virtual Status Send(const Process& process, Piece& piece) = 0;
  // Does the part of a process when an event of the stream begins or ends.
  virtual void Act(const Process& /*process*/, EventKind /*kind*/, bool /*begins*/) {}
  // Notes the pieces that have been set aside in the datacenter of the process. Waits.
  virtual Status FindSetAside(const Process& /*process*/) { return absl::OkStatus(); }
  // Counts the stored copies of each piece, as the process sees them. Waits.
  virtual Status Audit(const Process& /*process*/) { return absl::OkStatus(); }

  const Stream& stream() const { return stream_; }

 protected:
  Site SiteOf(const Process& process) const {
    return {&stage_, &stream_, process.node, process.release};
  }
  Stage& stage() const { return stage_; }

 private:
  Stage& stage_;
  const Stream& stream_;
};

using Routes = std::vector<std::unique_ptr<Route>>;

// Returns a route for each stream of the plan.
Routes NewRoutes(Stage& stage);
Route& RouteOf(const Routes& routes, Feature feature);
// Returns all kinds that the process hosts.
Kinds KindsOf(const Routes& routes, const Process& process);

// Each returns null unless the stream has one of its features.
std::unique_ptr<Route> NewCallRoute(Stage& stage, const Stream& stream);
std::unique_ptr<Route> NewDeliveryRoute(Stage& stage, const Stream& stream);
std::unique_ptr<Route> NewWorkflowRoute(Stage& stage, const Stream& stream);
std::unique_ptr<Route> NewJobRoute(Stage& stage, const Stream& stream);
std::unique_ptr<Route> NewActorRoute(Stage& stage, const Stream& stream);

}  // namespace quern::storm

#endif  // QUERN_TESTS_STORM_ROUTE_H_

// Lists, labels and drains the datacenters of a cluster, from any of its nodes (docs/operate/datacenters.md). The
// commands `quern datacenters`, `quern label` and `quern drain dc` do the same from outside.
//
//   quern::Datacenters& datacenters = us->datacenters();
//   std::cout << "both are active: " << datacenters.WaitFor({"us-east", "eu-west"}, 1min) << "\n";
//
//   std::cout << "drain eu-west: " << datacenters.Drain("eu-west", {.to = "us-east"}) << "\n";
//
//   for (const quern::datacenter::HomeInfo& home : datacenters.Homes()) {
//     std::cout << "  the home " << home.name << " is held by " << home.holder << "\n";
//   }
//
// Drains and labels are records of the global control plane, so they outlast every process. A name may be
// written in any letter case, unless two datacenters differ only in that.
//
// Thread-safe. All methods but List() and Homes() block the thread. They wait for an evicted node to join
// again, and can fail with these codes:
//   FAILED_PRECONDITION  The cluster is no datacenter, or this node has stopped.
//   NOT_FOUND            There is no such datacenter. The message names those that exist.
//   UNAVAILABLE          Nothing has changed, because this node is still evicted.
//   DEADLINE_EXCEEDED    The global control plane has not answered; the change may have been made.

#ifndef QUERN_DATACENTERS_H_
#define QUERN_DATACENTERS_H_

#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include "quern/datacenter/homes.h"
#include "quern/datacenter/registry.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern {

struct DatacenterDrainOptions {
  // The datacenter that gets the homes. Empty: the first successor that is active. A home that was only a
  // guest returns to its own datacenter, if that is active.
  std::string to{};
  // How long to wait for the homes. The write that begins the drain may take 10 s in any case.
  Duration timeout = std::chrono::minutes(10);
};

class Datacenters {
 public:
  virtual ~Datacenters() = default;

  // Return what this node knows, ordered by name. They are empty if the cluster is no datacenter, and while
  // this node is evicted.
  virtual std::vector<datacenter::DatacenterInfo> List() const = 0;
  virtual std::vector<datacenter::HomeInfo> Homes() const = 0;

  // Returns when all of these datacenters are active. They need not be known yet.
  //   DEADLINE_EXCEEDED  The message names one that is not, and says why.
  virtual Status WaitFor(const std::vector<std::string>& names, Duration timeout) const = 0;

  // Evacuates a datacenter, and returns when it holds no home any more. Its global grains continue
  // elsewhere with their state. It gets no more spawns, and /ready fails on its nodes. The homes of a dead
  // datacenter move once its lease has ended, whatever its `failover_after` is. Idempotent.
  //   INVALID_ARGUMENT     It is its own recipient.
  //   FAILED_PRECONDITION  The recipient cannot hold its homes, or no other datacenter can.
  //   DEADLINE_EXCEEDED    The drain continues. The message says what it waits for.
  //   ABORTED              Undrain() has ended the drain.
  virtual Status Drain(std::string_view name, const DatacenterDrainOptions& options = {}) = 0;

  // Waits for a drain that has begun, and fails like Drain(). ABORTED means that it is not drained.
  virtual Status WaitUntilDrained(std::string_view name, Duration timeout) const = 0;

  // Ends a drain. The home of the datacenter returns once it has run for one lease. Idempotent.
  virtual Status Undrain(std::string_view name) = 0;

  // Replaces the labels ("key=value") of a datacenter. An empty list restores those of
  // `datacenter_labels`. Spawns of this node follow them when this returns.
  //   INVALID_ARGUMENT  A label has another form, or there are too many.
  virtual Status SetLabels(std::string_view name, const std::vector<std::string>& labels) = 0;
};

}  // namespace quern

#endif  // QUERN_DATACENTERS_H_

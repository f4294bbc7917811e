// The sample on a cluster that `quern dev` runs (docs/use/dev.md): the program of its nodes, and the
// demo's view of that cluster.
//
//   quern dev --dcs us-west,us-east --rtt 80ms -- flights serve
//   quern dev exec -- flights demo --attach
//
// Used only by the main thread, which it blocks.

#ifndef QUERN_SAMPLES_FLIGHTS_DEV_CLUSTER_H_
#define QUERN_SAMPLES_FLIGHTS_DEV_CLUSTER_H_

#include <string>

#include "flights/link.h"
#include "flights/options.h"
#include "quern/runtime/status.h"

namespace flights {

// How to start a cluster to which the demo can attach.
inline constexpr char kDevCommand[] = "quern dev --dcs us-west,us-east -- flights serve";

// Runs a node that is configured by QUERN_* variables, until a signal arrives. Returns the exit code.
int RunServe(const ServeOptions& options);

class DevCluster {
 public:
  // Reads the variables that `quern dev exec` has set. `folder` is for temporary files.
  //   FAILED_PRECONDITION  they are missing
  static quern::StatusOr<DevCluster> FromEnvironment(const std::string& folder);

  // Runs `quern dev kill`, and returns when the node is gone.
  //   FAILED_PRECONDITION  that has failed; the message is its own
  quern::Status Kill(const NodeName& name) const;

  const LinkOptions& link_options() const { return link_; }

 private:
  std::string program_;  // the path of `quern`
  std::string output_path_;
  LinkOptions link_;
};

}  // namespace flights

#endif  // QUERN_SAMPLES_FLIGHTS_DEV_CLUSTER_H_

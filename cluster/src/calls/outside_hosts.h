// OutsideHosts knows which hosts outside the view can be reached, such as those of other datacenters. No view
// reports the end of these processes, and a tell gets no reply. So the loss of a connection makes the caller forget
// the locations of that host, and tells are sent to it only after it has answered a flush. Executor only.

#ifndef QUERN_CLUSTER_SRC_NODE_OUTSIDE_HOSTS_H_
#define QUERN_CLUSTER_SRC_NODE_OUTSIDE_HOSTS_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "quern/cluster/grain_caller.h"

namespace quern::cluster {

// The network holds weak pointers, because it may report after the end of this object.
class OutsideHosts : public std::enable_shared_from_this<OutsideHosts> {
 public:
  enum class State { kReached, kUnknown, kLost };
  using Probed = std::function<void(const Status&)>;

  struct Parts {
    Locator& locator;
    remoting::Network& network;
    Clock& clock;
    LocationCache& locations;
  };

  explicit OutsideHosts(Parts parts) : parts_(parts) {}

  // Returns what is known about a host, and follows it from now on. A member counts as reached.
  State Follow(const remoting::ProcessId& host);

  // Calls `done`, unless it is empty, once the host has answered; or with UNAVAILABLE. All grains of a host share
  // one probe, which has a timeout of its own.
  void Probe(const GrainId& id, const Location& at, Probed done);

  // Returns the error of a call whose host has not answered.
  static Status Silence() {
    return absl::UnavailableError("the node of the grain does not answer");
  }

 private:
  void OnLost(const remoting::ProcessId& host);
  void OnProbed(const remoting::ProcessId& host, const remoting::UserReply& reply);

  const Parts parts_;
  std::optional<bool> reports_losses_;  // whether the network does; set by the first host
  std::map<remoting::ProcessId, State> hosts_;
  std::map<remoting::ProcessId, std::vector<Probed>> probes_;  // that are under way
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_OUTSIDE_HOSTS_H_

// Dials that find out which process answers at an address. Each performs a handshake on the probe
// lane and disconnects.
//
//   probes.Start(peer, std::chrono::seconds(1), [](ProbeResult result) { .. });
//
// Executor only. Each callback runs once, never inside Start().

#ifndef QUERN_REMOTING_SRC_NETWORK_PROBES_H_
#define QUERN_REMOTING_SRC_NETWORK_PROBES_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include "network/network_context.h"
#include "quern/support/lifetime.h"

namespace quern::remoting {

class Probes {
 public:
  explicit Probes(NetworkContext& env);
  ~Probes();

  void Start(const PeerAddress& peer, Duration timeout, std::function<void(ProbeResult)> done);

  // Ends all probes as kInconclusive.
  void Stop();

 private:
  class Probe;

  NetworkContext& env_;
  std::map<uint64_t, std::unique_ptr<Probe>> probes_;
  uint64_t last_id_ = 0;
  bool stopped_ = false;
  support::Lifetime lifetime_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_PROBES_H_

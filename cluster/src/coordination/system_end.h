// The SystemEnd announces that a System has stopped. A node outlives its System, and remains a member if it
// could not leave, so calls of plain threads that wait for the node would otherwise never return.
//
// Thread-safe.

#ifndef QUERN_CLUSTER_SRC_COORDINATION_SYSTEM_END_H_
#define QUERN_CLUSTER_SRC_COORDINATION_SYSTEM_END_H_

#include <functional>
#include <stop_token>

#include "quern/runtime/internal/cause.h"
#include "quern/runtime/system.h"
#include "quern/runtime/system_service.h"

namespace quern::cluster {

class SystemEnd final : public SystemService {
 public:
  // Calls its function when the System stops, or at once if it has stopped. It may outlive the System.
  using Callback = std::stop_callback<std::function<void()>>;

  explicit SystemEnd(System& /*system*/) {}

  static std::stop_token Of(System& system) {
    return system.Service<SystemEnd>().source_.get_token();
  }

  // Returns the result of the calls that the end interrupts or refuses.
  static Status Why() { return quern::internal::StopError("the System has stopped"); }

  void Stop() override { source_.request_stop(); }

 private:
  std::stop_source source_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_COORDINATION_SYSTEM_END_H_

// Says whether this node can use the global control plane. A node gets the lease of its homes from the
// keepers, so that lease does not show whether its own connection works. A datacenter::Node writes this
// object; the health checks and the state store read it.
//
// Thread-safe. Never waits.

#ifndef QUERN_DATACENTER_GLOBAL_PLANE_HEALTH_H_
#define QUERN_DATACENTER_GLOBAL_PLANE_HEALTH_H_

#include <atomic>
#include <cstdint>
#include <memory>

namespace quern {
class System;
}  // namespace quern

namespace quern::datacenter {

class GlobalPlaneHealth {
 public:
  enum class State : uint8_t {
    kUsable,
    kAway,    // it does not answer this node, and the datacenter has not renewed its lease since
    kCutOff,  // it does not answer this node, but another node of the datacenter
    kLostWrites,  // it was restored or rebuilt while this process ran
  };

  // Returns the object of a System. It is shared because it may outlive the System.
  static std::shared_ptr<GlobalPlaneHealth> Of(System& system);

  State state() const { return state_; }
  void Set(State state) { state_ = state; }

 private:
  std::atomic<State> state_{State::kUsable};
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_GLOBAL_PLANE_HEALTH_H_

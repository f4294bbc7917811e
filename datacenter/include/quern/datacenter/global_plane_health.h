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
    kLostWrites,  // it was restored or rebuilt, and its recovery has not ended
  };

  // Says whether the keepers of the datacenter let this node take part in global grains.
  enum class Homes : uint8_t {
    kLeased,    // they do, or the global control plane is to blame
    kUnknown,   // the node has not learnt the datacenters and their homes
    kUnleased,  // its lease has ended although the global control plane answers
  };

  // Returns the object of a System. It is shared because it may outlive the System.
  static std::shared_ptr<GlobalPlaneHealth> Of(System& system);

  State state() const { return state_; }
  void Set(State state) { state_ = state; }

  Homes homes() const { return homes_; }
  void Set(Homes homes) { homes_ = homes; }

  // Returns how often the global control plane has been recovered from lost writes, also before this
  // process began. It rises before the node serves again.
  uint64_t recoveries() const { return recoveries_; }
  void SetRecoveries(uint64_t recoveries) { recoveries_ = recoveries; }

 private:
  std::atomic<State> state_{State::kUsable};
  std::atomic<Homes> homes_{Homes::kLeased};
  std::atomic<uint64_t> recoveries_{0};
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_GLOBAL_PLANE_HEALTH_H_

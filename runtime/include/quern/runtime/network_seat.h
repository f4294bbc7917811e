// A NetworkSeat is the right of one network layer to route for a System. Two at once would reroute
// and fence each other's grains, so the second one is refused.
//
//   quern::StatusOr<quern::NetworkSeat> seat =
//       quern::NetworkSeat::Take(system, {.name = "node a", .has_lease = true});
//   if (!seat.ok()) return seat.status();
//   system.network_port().SetRouter(&router);  // until the seat is destroyed
//
// Users never include this header. Thread-safe. The System must outlive the seat.

#ifndef QUERN_RUNTIME_NETWORK_SEAT_H_
#define QUERN_RUNTIME_NETWORK_SEAT_H_

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <utility>

#include "quern/runtime/status.h"

namespace quern {

class System;

namespace internal {
class SystemNetworkPort;
}

class NetworkSeat {
 public:
  struct Holder {
    std::string name;        // used in error messages
    bool has_lease = false;  // if so, grains are fenced once it has left, until the next holder has
                             // a lease
  };

  // Takes the seat.
  //   FAILED_PRECONDITION  Another layer has the seat; the message names it.
  static StatusOr<NetworkSeat> Take(System& system, Holder holder);

  NetworkSeat(NetworkSeat&& other) noexcept
      : port_(std::exchange(other.port_, nullptr)), number_(other.number_) {}
  NetworkSeat& operator=(NetworkSeat&&) = delete;
  ~NetworkSeat();

  // Lets another layer take the seat from now on, and replace what this one has installed.
  void Offer();

  // Sets the kinds whose grains may move to or from another process. From now on a StateStore that
  // other processes cannot see (StateStore::seen_by_other_processes) is refused for them.
  void SetKindsElsewhere(std::set<std::string, std::less<>> kinds);

  // Says whether the System may store formats that the last release cannot read (docs/operate/upgrade.md).
  void SetUpgradeIsFinal(bool is_final);

  // Does what the destructor does, but earlier. Idempotent.
  void Leave();

 private:
  NetworkSeat(internal::SystemNetworkPort* port, uint64_t number) : port_(port), number_(number) {}

  internal::SystemNetworkPort* port_;
  uint64_t number_;
};

}  // namespace quern

#endif  // QUERN_RUNTIME_NETWORK_SEAT_H_

// The hosts and links between simulated carriers (sim_carrier.h), with their faults. It models
// packets and not bytes, so that a thousand members run in one thread. A seed determines everything.
//
// Datagrams are lost, duplicated and reordered. On connections a loss costs a retransmission, after
// 200 ms or, while dialling, 1 s, and twice as long for each further one. A connection needs both
// directions, and what is sent while one is blocked is lost.
//
// Single-threaded, like VirtualTime. It must outlive its carriers.

#ifndef QUERN_TESTING_SIM_FABRIC_H_
#define QUERN_TESTING_SIM_FABRIC_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include "quern/runtime/random.h"
#include "quern/testing/virtual_time.h"

namespace quern::testing {

class SimCarrier;

struct SimFaults {
  double loss = 0;         // of each packet, 0 to 1
  double duplication = 0;  // of each datagram
  Duration delay = std::chrono::milliseconds(1);
  Duration jitter{};  // up to this much is added to each delay, which reorders datagrams
};

// The packets that one host has sent. Bytes include estimates for all headers and for the seal.
struct SimTraffic {
  uint64_t datagrams = 0;
  uint64_t reliable_packets = 0;
  uint64_t dials = 0;
  uint64_t bytes = 0;
};

struct SimHost {
  SimCarrier* carrier = nullptr;  // null: no process listens, and the host refuses
  bool down = false;              // it answers nothing
  bool drops_datagrams = false;   // in both directions, like a firewall that passes only TCP
  int side = 0;                   // hosts on different sides cannot reach each other
  Time held_until{};  // its packets wait until then in both directions, while its timers run
  SimTraffic sent{};
};

class SimFabric {
 public:
  // Returns true to drop a datagram.
  using Filter = std::function<bool(const std::string& from, const std::string& to)>;

  SimFabric(VirtualTime& time, uint64_t seed) : time_(time), random_(SeededRandom(seed)) {}

  SimFaults& faults() { return faults_; }
  void SetFilter(Filter filter) { filter_ = std::move(filter); }

  // Returns the host with this address, which exists from then on.
  SimHost& Host(const std::string& address);

  // Blocks one direction between two hosts.
  void Block(const std::string& from, const std::string& to);

  // Ends all blocks, and puts all hosts on one side.
  void Heal();

 private:
  friend class SimCarrier;

  bool Passes(const SimHost& from, const SimHost& to) const;
  Duration Hold(const SimHost& from, const SimHost& to) const;
  bool Chance(double probability);
  Duration Delay();
  // Returns the time until a packet of a connection arrives, retransmissions included.
  Duration ReliableDelay(Duration first_retry);

  VirtualTime& time_;
  const std::unique_ptr<Random> random_;
  SimFaults faults_;
  Filter filter_;
  absl::flat_hash_map<std::string, std::unique_ptr<SimHost>> hosts_;  // hosts never move
  absl::flat_hash_set<std::pair<const SimHost*, const SimHost*>> blocked_;
};

}  // namespace quern::testing

#endif  // QUERN_TESTING_SIM_FABRIC_H_

// A Wire connects the ends of named channels in this process with those in the other members of one
// gossip cluster (docs/internals/wire.md). It runs on the executor of the Gossip. Without ends it
// has no timer and sends nothing.
//
// Thread-safe; no function waits. It may outlive its Gossip.

#ifndef QUERN_CHANNEL_SRC_WIRE_WIRE_H_
#define QUERN_CHANNEL_SRC_WIRE_WIRE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "local/seam.h"
#include "quern/runtime/status.h"

namespace quern::gossip {
class Gossip;
}

namespace quern::channel {

// A flow between an end in this process and one in another process.
struct RemoteEnd {
  enum class Kind : uint8_t { kReceiver, kSender };

  Kind kind = Kind::kReceiver;  // of the other end
  std::string node{};
  std::string channel{};
  std::string type{};
  size_t credits = 0;    // the values that the sender may send now
  size_t in_flight = 0;  // sent or accepted, and without a final outcome
  bool suspect = false;
};

struct WireSnapshot {
  std::vector<RemoteEnd> ends{};
  uint64_t frames_sent = 0;
  uint64_t frames_received = 0;
  uint64_t values_sent = 0;      // each time that a value has left
  uint64_t values_received = 0;  // accepted by the receivers here
  uint64_t rewinds = 0;          // a receiver here has asked a sender to repeat values
  uint64_t duplicates = 0;       // dropped for DeliveryMode::kEffectivelyOnce
};

class Wire {
 public:
  // Starts on `gossip`, in place of an earlier Wire. `stopped` is called once, on any thread, after
  // Detach() or after the Gossip has stopped. By then each value that was taken has been finished or
  // given back, and the ends are not used any more.
  static std::shared_ptr<Wire> Attach(gossip::Gossip& gossip, std::function<void()> stopped);

  virtual ~Wire() = default;

  // These bind an end and serve it until it is closed. They do nothing after the Wire has stopped.
  //   INVALID_ARGUMENT    Other members receive on this name, and all of them with another type.
  //   RESOURCE_EXHAUSTED  This process has too many receivers (wire_limits.h).
  virtual Status AddOutlet(std::shared_ptr<Outlet> outlet) = 0;
  virtual Status AddInlet(std::shared_ptr<Inlet> inlet) = 0;

  // Notifies the other side of each flow, and stops. Idempotent.
  virtual void Detach() = 0;

  // Returns the state, which is at most 100 ms old.
  virtual WireSnapshot Snapshot() const = 0;

  // Returns the name of this member for receipts: its name, or its address if it has none.
  virtual NodeName node() const = 0;
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_WIRE_WIRE_H_

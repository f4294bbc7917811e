// A TopicBridge joins the topics of a node to those of other datacenters (docs/internals/wire.md). The
// channel module implements it and the datacenter module runs it, so neither links the other. Users never
// include this header.
//
// Executor only.

#ifndef QUERN_RUNTIME_INTERNAL_TOPIC_BRIDGE_H_
#define QUERN_RUNTIME_INTERNAL_TOPIC_BRIDGE_H_

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/executor.h"
#include "quern/runtime/random.h"

namespace quern::internal {

// The node on which a bridge runs. An address names one process, and only the node can read it.
struct BridgeHost {
  std::string datacenter;
  std::string node;
  std::string address;
  Executor& executor;  // thread-safe; it and `random` outlive the bridge
  Random& random;
  std::function<void(const std::string& address, std::string packet)> send;  // may lose the packet
};

struct BridgeLayout {
  std::string bridge{};  // the member that carries the topics of this datacenter; empty: none
  std::map<std::string, std::vector<std::string>> gateways{};  // of the other datacenters, by name
};

class TopicBridge {
 public:
  using Factory = std::function<std::unique_ptr<TopicBridge>(BridgeHost)>;

  virtual ~TopicBridge() = default;

  virtual void SetLayout(const BridgeLayout& layout) = 0;

  // Takes a packet from the process at `address`.
  virtual void OnPacket(const std::string& datacenter, const std::string& address,
                        std::string_view packet) = 0;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_TOPIC_BRIDGE_H_

// The extensions that run on one member (quern/gossip/internal/extension.h).
//
// Executor only, unless a method says otherwise.

#ifndef QUERN_GOSSIP_SRC_NODE_EXTENSIONS_H_
#define QUERN_GOSSIP_SRC_NODE_EXTENSIONS_H_

#include <functional>
#include <map>
#include <memory>
#include <string_view>
#include <utility>

#include "broadcast/broadcaster.h"
#include "messaging/bridge.h"
#include "quern/gossip/internal/extension.h"
#include "swim/membership.h"

namespace quern::gossip {

class Extensions {
 public:
  // These must outlive the Extensions.
  struct Parts {
    Membership::Parts member;
    Membership& membership;
    Broadcaster& broadcaster;
    Bridge& bridge;
  };
  // Returns the Extensions of a member, or null if it has stopped.
  using Locate = std::function<Extensions*()>;

  explicit Extensions(const Parts& parts);
  ~Extensions();

  // Starts `extension` in a closure on the executor. It replaces one with the same id. Thread-safe.
  static std::shared_ptr<ExtensionLink> Install(std::shared_ptr<Bridge> bridge, Locate locate,
                                                ExtensionId id,
                                                std::shared_ptr<Extension> extension);

  // Returns INVALID_ARGUMENT if the key belongs to an extension. Thread-safe.
  static Status CheckUserKey(std::string_view key);

  // Delivers a broadcast of an extension. Returns false if it is one of the program.
  bool OnBroadcast(const Member& origin, std::string_view bytes);

  // Returns true if all extensions are ready for the member to leave.
  bool Drain();

 private:
  class Port;
  class Link;

  void Stop(ExtensionId id, const Status& why);

  const Parts parts_;
  std::map<ExtensionId, std::shared_ptr<Port>> ports_;  // closures refer to a port weakly
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_NODE_EXTENSIONS_H_

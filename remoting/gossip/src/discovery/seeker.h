// A Seeker joins a member to its cluster, for as long as it runs. In each round it collects seeds
// from the options and the providers, looks up their names, and joins those that are no members.
//
// Executor only, and so is the destructor, which stops the providers. No callback runs inside a
// method or after the destructor.

#ifndef QUERN_GOSSIP_SRC_DISCOVERY_SEEKER_H_
#define QUERN_GOSSIP_SRC_DISCOVERY_SEEKER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "carrier/resolver.h"
#include "quern/gossip/discovery.h"
#include "quern/runtime/random.h"

namespace quern::gossip {

class Seeker {
 public:
  // The member that is to be joined.
  class Owner {
   public:
    // Returns true while the member is alone, or has fewer peers than it expects.
    virtual bool LacksPeers() const = 0;
    // Returns true if the member that advertises this address is alive, or has left on purpose.
    virtual bool HasMemberAt(const std::string& address) const = 0;
    // Joins the member at `address`, and calls `done` once. ALREADY_EXISTS: the address is its own.
    virtual void JoinAddress(const std::string& address, std::function<void(Status)> done) = 0;

   protected:
    ~Owner() = default;
  };

  // The references must outlive the Seeker.
  struct Parts {
    Discovery::Context context;
    std::string bound_address;
    Resolver& resolver;
    Random& random;
    Owner& owner;
  };

  // Starts the providers and the first round. Fails as DiscoveryOptions::Validate() and
  // Discovery::Start().
  static StatusOr<std::unique_ptr<Seeker>> Start(DiscoveryOptions options, const Parts& parts);

  virtual ~Seeker() = default;

  // Joins these seeds now, and keeps them for later rounds. `done` gets the number of seeds that
  // have accepted. That is 0 if all of them are this member's own address. After the first one it
  // waits limits::kJoinGrace for the others.
  //   INVALID_ARGUMENT  The list is empty, or a seed is malformed.
  //   UNAVAILABLE       No seed has accepted. The message has the reasons.
  //   Other codes       All seeds have failed with that code.
  virtual void Join(std::vector<std::string> seeds, std::function<void(StatusOr<size_t>)> done) = 0;

  // Starts a round now, and resets the backoff. Call it when the member has lost its last peer.
  virtual void Refresh() = 0;

  // Returns how often each kind of problem has occurred, such as "dns_failed" or "own_address".
  virtual std::map<std::string, uint64_t> problems() const = 0;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_DISCOVERY_SEEKER_H_

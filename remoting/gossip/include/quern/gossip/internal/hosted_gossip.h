// A Gossip on the I/O thread, the Network and the port of a node. Only the node can stop it, and the
// node tells it which members to contact and which ones are gone for good.
//
// Start() and the destructor block the thread, which must not be the I/O thread or one that runs a
// handler of the Gossip. gossip() is thread-safe. All other methods and callbacks: executor only.

#ifndef QUERN_GOSSIP_INTERNAL_HOSTED_GOSSIP_H_
#define QUERN_GOSSIP_INTERNAL_HOSTED_GOSSIP_H_

#include <functional>
#include <memory>
#include <string>

#include "quern/gossip/member.h"
#include "quern/remoting/asio_io.h"
#include "quern/remoting/streams.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/random.h"

namespace quern::gossip {

class Gossip;
struct GossipOptions;

class HostedGossip {
 public:
  struct Parts {
    remoting::AsioIo& io;        // must outlive this object
    remoting::Network& network;  // as well
    // Attached while the member runs. The Gossip shares them, because it may outlive the node.
    std::shared_ptr<remoting::Streams> streams;
    std::function<void(MemberChange, const Member&)> on_change;
    // A simulation replaces these. Its wait runs the executors, and handlers then run on `io`.
    Clock* clock = &SystemClock();  // the one that the timers of `io` follow
    Random* random = &SystemRandom();
    remoting::Streams::Wait simulated_wait{};
  };

  // Starts a cluster of one. It uses no UDP if that port is taken, and logs it. `options.logger`
  // must be set, and outlive this object. Fails as Gossip::Start().
  static StatusOr<std::unique_ptr<HostedGossip>> Start(Parts parts, GossipOptions options);

  // Stops the member without a word, and waits for its handlers.
  virtual ~HostedGossip() = default;

  virtual std::shared_ptr<Gossip> gossip() const = 0;

  // Joins the member at `address`. `done` is not called if this one stops before.
  virtual void Join(const std::string& address, std::function<void(Status)> done) = 0;

  // Reports a member as kFailed or kLeft, unless that has happened, and removes it for good.
  virtual void Ban(const MemberId& id, MemberState end) = 0;

  // Begin to stop the member: the first as Gossip::Leave(), the second without a word. Its calls then
  // fail with `why`.
  virtual void Leave(const Status& why) = 0;
  virtual void Halt(const Status& why) = 0;
  virtual bool stopped() const = 0;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_INTERNAL_HOSTED_GOSSIP_H_

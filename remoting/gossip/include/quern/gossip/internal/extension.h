// An Extension is a protocol of a higher module that runs on the executor of a Gossip, beside
// membership. It has its own channel of the carrier and its own keys in the member's metadata, and
// its packets do not pass through the threads of the handlers. Gossip::Extend() installs it.
//
// Unless a method says otherwise, it is for the executor only and must not block. No method of an
// Extension is called inside a method of its port.

#ifndef QUERN_GOSSIP_INTERNAL_EXTENSION_H_
#define QUERN_GOSSIP_INTERNAL_EXTENSION_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/gossip/member.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/random.h"
#include "quern/runtime/status.h"

namespace quern::gossip {

// The numbers are channels of the carrier, and part of the wire format.
enum class ExtensionId : uint8_t {
  kChannels = 5,
  kTopics = 6,
};

// Returns the text with which the metadata keys of an extension begin. Programs cannot set them.
constexpr std::string_view MetadataPrefixOf(ExtensionId id) {
  return id == ExtensionId::kChannels ? "quern.ch/" : "quern.to/";
}

// The services of a Gossip for one extension. The port is valid from OnStart() until OnStop() returns.
class ExtensionPort {
 public:
  using OnReply = std::function<void(StatusOr<std::string>)>;

  // Returns an executor whose closures and timers do not run after OnStop().
  virtual Executor& executor() = 0;
  virtual const Clock& clock() const = 0;
  virtual Random& random() = 0;

  // The view. Pointers are valid until the next closure. It may be ahead of OnMemberChange().
  virtual const Member& self() const = 0;
  virtual const Member* Find(const MemberId& id) const = 0;  // in any state; null if unknown
  virtual std::vector<const Member*> LivePeers() const = 0;

  // Returns the largest packet, request, reply or broadcast.
  virtual size_t packet_bytes_max() const = 0;

  // Sends a packet to a live peer. Packets and calls on one connection arrive in order. If the
  // connection fails they are lost without a notice, and its last ones may arrive after the first
  // ones of the next connection. A peer without this extension drops them.
  //   UNAVAILABLE         `to` is not a live peer.
  //   INVALID_ARGUMENT    The packet is too large.
  //   RESOURCE_EXHAUSTED  Too much is queued for this peer.
  virtual Status Send(const MemberId& to, std::string_view bytes) = 0;

  // Sends a request to a live peer. `done` runs once in a later closure, unless the extension stops
  // before. It gets the reply, a code of Send(), or one of these:
  //   UNAVAILABLE        The request is guaranteed not to have been handled.
  //   DEADLINE_EXCEEDED  The outcome is unknown.
  //   ABORTED            The peer has dropped the request.
  virtual void Call(const MemberId& to, std::string_view bytes, Duration timeout, OnReply done) = 0;

  // Sends a packet to all peers, with the guarantees of Gossip::Broadcast().
  //   INVALID_ARGUMENT     The packet is too large.
  //   RESOURCE_EXHAUSTED   Earlier broadcasts are not yet acknowledged; back off.
  //   FAILED_PRECONDITION  This member has left.
  virtual Status Broadcast(std::string_view bytes) = 0;

  // Sets or erases the key MetadataPrefixOf(id) + `key` of this member, and fails as
  // Metadata::Set(). The change travels after Timing::metadata_delay, or at FlushMetadata(). The
  // keys are erased when the extension is removed.
  virtual Status SetMetadata(std::string_view key, MetadataValue value) = 0;
  virtual void EraseMetadata(std::string_view key) = 0;
  virtual void FlushMetadata() = 0;

  // Counts a problem in GossipStats::problems, and logs the first of its kind.
  virtual void Report(std::string_view kind, std::string_view advice, std::string_view detail) = 0;

 protected:
  ~ExtensionPort() = default;
};

class Extension {
 public:
  // Answers a call. The first answer counts, and may be given later, but not after OnStop().
  using Respond = std::function<void(StatusOr<std::string>)>;

  virtual ~Extension() = default;

  // Called first. LivePeers() is then a snapshot that OnMemberChange() continues exactly.
  virtual void OnStart(ExtensionPort& port) = 0;

  // The sender's id is authenticated, but the sender may not be in the view yet, or any more.
  virtual void OnPacket(const MemberId& from, std::string_view bytes) = 0;
  virtual void OnCall(const MemberId& /*from*/, std::string_view /*bytes*/, Respond /*respond*/) {}
  virtual void OnBroadcast(const Member& /*origin*/, std::string_view /*bytes*/) {}

  // Called with each change in order (member.h), including changes of this member's metadata.
  virtual void OnMemberChange(MemberChange change, const Member& member) = 0;

  // Called when a connection to a peer was reset or refused. Packets may have been lost, and the
  // peer's process may have ended.
  virtual void OnPeerReset(const MemberId& /*peer*/) {}

  // Called every millisecond during Gossip::Leave(). The member announces its leave when this
  // returns true, or after Timing::leave_timeout.
  virtual bool Drain() { return true; }

  // Called last, and exactly once: when the Gossip stops, when the extension is removed, or in place
  // of OnStart() if the Gossip has stopped before. In that case it may run on any thread.
  virtual void OnStop(const Status& why) = 0;
};

// The way from other threads to an extension. Thread-safe. It may outlive its Gossip.
class ExtensionLink {
 public:
  virtual ~ExtensionLink() = default;

  // Runs `closure` on the executor, after OnStart(). After OnStop() it is destroyed without a call.
  virtual void Post(Executor::Closure closure) = 0;

  // Stops the extension behind the closures that were posted before. Never waits. Idempotent.
  virtual void Remove() = 0;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_INTERNAL_EXTENSION_H_

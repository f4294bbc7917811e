// The membership of one node: SWIM (Das, Gupta and Motivala, 2002) with the Lifeguard extensions
// (Dadgar, Phillips and Currey, 2018), as a state machine on a Carrier (docs/internals/wire.md).
//
// Executor only, and so is the destructor. No callback runs inside a method, or after the
// destructor. A callback may call any method, but must not destroy the Membership.

#ifndef QUERN_GOSSIP_SRC_SWIM_MEMBERSHIP_H_
#define QUERN_GOSSIP_SRC_SWIM_MEMBERSHIP_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/hybrid_clock.h"
#include "carrier/carrier.h"
#include "quern/gossip/member.h"
#include "quern/gossip/timing.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/random.h"

namespace quern::gossip {

inline constexpr uint32_t kProtocolVersion = 1;

inline Peer PeerOf(const Member& member) { return {member.address, member.id.bytes}; }
inline MemberId IdOf(const Peer& peer) { return {peer.process_id}; }

// The id and the address are those of Carrier::self().
struct MembershipOptions {
  std::string name{};  // may be empty
  std::vector<std::string> tags{};
  Metadata metadata{};
  std::string application_version{};
  // Returns whether a member with this application version is accepted. Null accepts all.
  std::function<bool(std::string_view)> accept_version{};
  // Two members need one version in common.
  uint32_t protocol_min = kProtocolVersion;
  uint32_t protocol_max = kProtocolVersion;
  Timing timing{};
};

struct MembershipStats {
  uint64_t probes = 0;
  uint64_t indirect_probes = 0;  // probes whose direct answer did not come in time
  uint64_t suspicions = 0;       // raised or confirmed by this member
  uint64_t refutations = 0;
  uint64_t syncs = 0;  // exchanges of state that this member began
  size_t rumors = 0;   // that wait to be sent, at present
  int health = 0;      // 0 is healthy, limits::kHealthScoreMax the worst
  // Dropped packets and refused members by reason, such as "malformed" or "duplicate_name".
  std::map<std::string, uint64_t> problems{};
};

class Membership {
 public:
  class Observer {
   public:
    // Receives each change in order (member.h), with the member as it was right after the change.
    // The view may be further ahead; Settle() closes that gap.
    virtual void OnMemberChange(MemberChange change, const Member& member) = 0;

    // Called if an older process turns out to have this member's id. The membership has stopped.
    virtual void OnExpelled(const Status& /*why*/) {}

    // Called when this member has peers and hears none of them any more, and when that ends.
    virtual void OnIsolation(bool /*isolated*/) {}

   protected:
    ~Observer() = default;
  };

  // These must outlive the Membership.
  struct Parts {
    Carrier& carrier;
    Executor& executor;
    const Clock& clock;
    HybridClock& stamps;
    Random& random;
    Logger& logger;
  };
  using Done = std::function<void(Status)>;

  // Starts a cluster of one, which receives Channel::kSwim.
  //   INVALID_ARGUMENT  An option is invalid or exceeds its limit.
  static StatusOr<std::unique_ptr<Membership>> Start(MembershipOptions options, const Parts& parts);

  virtual ~Membership() = default;

  // Observers are called in the order in which they were added.
  virtual void AddObserver(Observer* observer) = 0;
  virtual void RemoveObserver(Observer* observer) = 0;

  // Calls the observers now for all changes that wait, unless it is called by one of them. A
  // snapshot that is taken right afterwards is continued exactly by the later changes.
  virtual void Settle() = 0;

  // Joins the cluster of the member at `address`. After OK both list each other, and this member
  // has the other's view. With `reconnect`, it also ends a Disconnect() of the two. `done` gets a
  // code of Carrier::Call(), or one of these:
  //   FAILED_PRECONDITION  One side refuses the other, and the message says why: its version, its
  //                        id or name, an address that cannot be reached, or a Disconnect().
  //   RESOURCE_EXHAUSTED   The other member is busy with joins, or its table is full.
  //   DATA_LOSS            The answer is malformed.
  virtual void Join(const std::string& address, bool reconnect, Done done) = 0;

  // Announces to all members that this one leaves, for good. `done` runs when all have acknowledged
  // it, or after Timing::leave_timeout.
  //   DEADLINE_EXCEEDED  No member has acknowledged it.
  virtual void Leave(Done done) = 0;

  // Makes this member and a live one drop each other (kLeft, kRemoved), and not reconnect. Both
  // remain members for all others.
  //   NOT_FOUND  There is no such live member, apart from this one.
  virtual Status Disconnect(const MemberId& id) = 0;

  // Declares on all members that a failed member has left, so that it is no longer contacted, and
  // removes it here. If it is in fact running, it joins again.
  //   NOT_FOUND            There is no such member.
  //   FAILED_PRECONDITION  It is live.
  virtual Status Forget(const MemberId& id) = 0;

  // Ends a member in the state `end`, kFailed or kLeft, and removes it for good. Nothing is sent: each
  // member is meant to learn it from the same source.
  virtual void Ban(const MemberId& id, MemberState end) = 0;

  // Change the own metadata; they fail as those of Metadata. Changes are sent after
  // Timing::metadata_delay, or at FlushMetadata().
  virtual Status SetMetadata(std::string_view key, MetadataValue value) = 0;
  virtual bool EraseMetadata(std::string_view key) = 0;
  virtual void FlushMetadata() = 0;

  // Fails as Timing::Validate().
  virtual Status SetTiming(const Timing& timing) = 0;
  virtual const Timing& timing() const = 0;

  // The view. Pointers are valid until the executor's next closure, or the next change by a method.
  virtual const Member& self() const = 0;
  virtual const Member* Find(const MemberId& id) const = 0;  // in any state, self included
  virtual std::vector<Member> Members() const = 0;           // the same, in the order of their ids
  virtual size_t live_count() const = 0;                     // alive or suspect, self included
  virtual std::vector<const Member*> LivePeers() const = 0;  // without self
  virtual std::vector<const Member*> RandomPeers(size_t count) = 0;  // some of LivePeers()
  // Returns true if another member has this address and is live or disconnected. Discovery does not
  // need to join such an address, or must not.
  virtual bool IsSettledAddress(std::string_view address) const = 0;

  // Returns up to six live peers. If views agree, the relation is symmetric and connects them all.
  virtual std::vector<const Member*> Neighbors() = 0;

  // Returns a stamp of this member's start, which tells two processes with one id apart.
  virtual uint64_t run() const = 0;

  // Returns a hash of the view, in which alive and suspect are the same.
  virtual uint64_t view_hash() const = 0;

  virtual MembershipStats stats() const = 0;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_SWIM_MEMBERSHIP_H_

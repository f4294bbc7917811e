// The changes of a cluster as one member sees them, in order: a snapshot first, then what follows.
//
//   quern::gossip::Subscription events = gossip->Subscribe();
//   for (auto event = events.Next(); event.ok(); event = events.Next()) {
//     std::cout << event->kind << " " << event->member.name << "\n";
//   }
//
// A slow reader delays nothing else. If it falls limits::kQueuedEventsMax events behind, a new
// snapshot replaces them.
//
// Thread-safe. A Subscription may outlive its Gossip.

#ifndef QUERN_GOSSIP_EVENTS_H_
#define QUERN_GOSSIP_EVENTS_H_

#include <cstdint>
#include <iosfwd>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "quern/gossip/member.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::gossip {

struct Event {
  // The events of one member come in the order that MemberChange describes.
  enum Kind : uint8_t {
    kSnapshot,  // `members` replaces all that the reader knew
    kJoined,
    kUpdated,  // its metadata has changed
    kSuspect,
    kAlive,  // it has refuted the suspicion
    kFailed,
    kLeft,
    kRemoved,  // it had failed or left, and is no longer listed
    kQuorumGained,
    kQuorumLost,
  };

  Kind kind = kSnapshot;
  Member member{};                 // after the change; this member in snapshots and quorum events
  std::vector<Member> members{};   // of a snapshot: the live members, this one included
  bool has_quorum = false;         // after the event
  std::optional<Member> before{};  // `member` before the change, if it was listed
};

// Prints "snapshot", "joined", "quorum gained" and so on.
std::ostream& operator<<(std::ostream& out, Event::Kind kind);

class EventQueue;

class Subscription {
 public:
  explicit Subscription(std::shared_ptr<EventQueue> queue) : queue_(std::move(queue)) {}
  Subscription(Subscription&&) noexcept = default;
  Subscription& operator=(Subscription&&) noexcept = default;

  // Returns the next event. Waits.
  //   DEADLINE_EXCEEDED  None has come within `timeout`.
  //   CANCELLED          The member has stopped and all events were read, or the actor is stopping.
  StatusOr<Event> Next(Duration timeout = Duration::max());

 private:
  std::shared_ptr<EventQueue> queue_;  // the Gossip fills it for as long as it exists
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_EVENTS_H_

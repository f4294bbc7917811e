// A TopicStats shows the subscribers of a hub and of its cluster, with their depths and losses.
//
// Plain values.

#ifndef QUERN_CHANNEL_TOPIC_STATS_H_
#define QUERN_CHANNEL_TOPIC_STATS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace quern {

struct TopicStats {
  // A subscription in this process.
  struct Subscription {
    std::string pattern{};
    std::string type{};
    std::string name{};  // of a durable subscription, or of the actor or grain that listens
    bool durable = false;
    size_t queued = 0;
    size_t capacity = 0;
    uint64_t delivered = 0;  // into its buffer
    uint64_t lost = 0;
    std::string trouble{};  // why a durable subscription cannot read at present
  };

  // Another member that subscribes. A bridge also lists other datacenters, as "name/".
  struct Member {
    std::string node{};
    std::vector<std::string> patterns{};
    bool reachable = true;
    size_t queued = 0;     // for it, and not yet acknowledged
    uint64_t dropped = 0;  // for it, while it was not reachable
  };

  // Returns one line for the counters, and one for each subscription and member.
  std::string ToString() const;

  std::vector<Subscription> subscriptions;  // by their patterns
  std::vector<Member> members;              // by their ids

  // Counters since the start of the hub.
  uint64_t published = 0;
  uint64_t delivered = 0;    // into the buffers of subscriptions here
  uint64_t lost = 0;         // by subscriptions here
  uint64_t other_type = 0;   // not given to a subscription whose pattern matches but not its type
  uint64_t dropped = 0;      // for members that were not reachable, or datacenters too far behind
  uint64_t resent = 0;       // to members, after a connection had lost them
  uint64_t unconfirmed = 0;  // on their way to a member that is gone for good

  // The durable log, as of this hub's last survey: the name whose unread messages make publishers wait,
  // if any, and the subscriptions that the limits of the log have overtaken.
  std::string log_held_by{};
  std::vector<std::string> overtaken{};
  std::vector<std::string> unused{};  // closed for kUnusedNameTime; the log keeps their messages
};

}  // namespace quern

#endif  // QUERN_CHANNEL_TOPIC_STATS_H_

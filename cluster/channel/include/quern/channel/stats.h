// The state of the named channels of one process at one moment: which receivers listen, how full
// their buffers are, and what became of the values that were sent.
//
// Plain values.

#ifndef QUERN_CHANNEL_STATS_H_
#define QUERN_CHANNEL_STATS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace quern {

// A receive buffer in this process.
struct LocalReceiverStats {
  size_t handles = 0;
  size_t depth = 0;
  size_t capacity = 0;
  size_t waiting = 0;  // calls that wait for a value
};

// The flow between an end in this process and one on another node.
struct RemoteEndStats {
  std::string node{};
  std::string type{};
  size_t credits = 0;    // values that the sender may send without waiting
  size_t in_flight = 0;  // values that were sent and have no outcome yet
  bool suspect = false;
};

struct ChannelStats {
  std::string name{};
  std::string type{};
  bool travels = false;  // the type can leave the process
  bool durable = false;
  size_t senders = 0;  // open handles in this process
  std::vector<LocalReceiverStats> receivers{};
  std::vector<RemoteEndStats> remote_receivers{};
  std::vector<RemoteEndStats> remote_senders{};
  size_t waiting_sends = 0;  // values that wait for a receiver or for room

  // The outcomes of the sends of this process, and the values that it has received.
  uint64_t accepted = 0;
  uint64_t rejected = 0;
  uint64_t expired = 0;
  uint64_t unknown = 0;
  uint64_t received = 0;
  // Accepted values that were left unread in this process, or that a Feed has given up.
  uint64_t lost = 0;
  // Beyond at most once: the sends of this process that have no outcome yet, and the values in its
  // receive buffers if it has had such a sender.
  size_t unsettled = 0;
  size_t unread = 0;

  // Returns the number of values in the receive buffers of this process.
  size_t depth() const;
};

struct ChannelsStats {
  // Ordered by name. A channel without handles stays, with its counts, until its place is needed.
  std::vector<ChannelStats> channels{};
  // The counters of the protocol between nodes, since the last Attach().
  std::map<std::string, uint64_t> network{};

  // Returns the channel with this name, or null.
  const ChannelStats* Find(std::string_view name) const;

  // Returns one line per channel that is in use, and one per receiver of it.
  std::string ToString() const;
};

}  // namespace quern

#endif  // QUERN_CHANNEL_STATS_H_

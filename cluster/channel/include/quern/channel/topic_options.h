// The options of topics, and the messages that subscribers get (docs/use/channels/topics.md).
//
// Plain values.

#ifndef QUERN_CHANNEL_TOPIC_OPTIONS_H_
#define QUERN_CHANNEL_TOPIC_OPTIONS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "quern/runtime/clock.h"

namespace quern {

// Says what happens to a message for a subscriber whose buffer is full.
enum class SlowSubscriber : uint8_t {
  kDropOldest,  // the oldest message in the buffer is lost
  kDropNewest,  // the new message is lost
  kDisconnect,  // the subscription ends with RESOURCE_EXHAUSTED, after its buffer has been read
  kBlock,       // publishers wait, and so do other messages from their process to this one
};

// The place in the log at which a durable subscription begins.
struct Replay {
  static Replay FromStart() { return {.time = WallTime::min()}; }
  static Replay FromNow() { return {.time = WallTime::max()}; }
  static Replay FromTime(WallTime time) { return {.time = time}; }  // by the store's clock
  static Replay FromSequence(uint64_t sequence) { return {.sequence = sequence}; }

  uint64_t sequence = 0;
  std::optional<WallTime> time{};  // it counts if it is set
};

struct SubscriptionOptions {
  size_t buffer = 1024;            // messages; at least 1
  size_t buffer_bytes = 8u << 20;  // the buffer is also full with this many encoded bytes
  SlowSubscriber when_full = SlowSubscriber::kDropOldest;
  // Either of these two makes the subscription durable. It then reads the durable messages from the
  // log at its own pace, and `when_full` has no effect. A subscription with a name continues behind
  // the last message that one of this name has handled; `replay` is for its first time. The log
  // keeps the unread messages of a name until the name is dropped.
  std::optional<Replay> replay{};
  std::string name{};
  // For an actor or grain with a durable subscription: a message on which its handler fails is
  // discarded after this many tries. 0: never; it holds up all later messages, and the log says so.
  int tries = 0;
  // In place of `tries`: a message on which the handler has failed for this long is parked in the
  // system's durable store, and later ones overtake it (docs/operate/parked.md).
  Duration park_after = Duration::max();
  // Each datacenter has its own log. On a node of one, a durable subscription is refused unless this
  // declares that it wants only the messages that are published there.
  bool local = false;
  // A name has one position, so a pattern with further topics is refused: it would skip their earlier
  // messages. To accept that, give the former pattern here.
  std::string widened_from{};
};

struct PublishOptions {
  Duration timeout = std::chrono::seconds(5);  // for room, and for the store
  bool durable = false;                        // stores the message in the log first
  // Durable only: a message that repeats it on the same topic within two minutes is dropped.
  std::string_view id{};
  bool this_datacenter_only = false;  // subscribers in other datacenters do not get it
};

// The result of a Publish().
struct Published {
  size_t subscribers = 0;  // in this process, without the durable ones
  size_t members = 0;      // other processes to which it is on its way, bridges included
  uint64_t sequence = 0;   // in the log; 0 unless it is durable
  bool duplicate = false;  // the log had its id already
};

// The facts that come with a message.
struct TopicHeader {
  std::string topic{};
  // The publisher's member, as "datacenter/member" if it is in another datacenter. It is empty for this
  // process, and from the log.
  std::string node{};
  uint64_t sequence = 0;  // in the log of this datacenter; 0 unless it is durable
  // Messages that this subscription has lost so far. From the log, it counts the messages of all
  // topics that were removed before the subscription had come to them.
  uint64_t lost = 0;
  // How often messages may have been lost that cannot be counted: a member that had published to
  // this process has failed, this process has lost its place in the cluster, the way from another
  // datacenter has changed or has been silent, or the store has lost records of the log.
  uint64_t interruptions = 0;
};

template <typename T>
struct TopicMessage : TopicHeader {
  T value{};
};

}  // namespace quern

#endif  // QUERN_CHANNEL_TOPIC_OPTIONS_H_

// The links of a bridge to the bridges of other datacenters: what each side subscribes to, and one stream in
// each direction (docs/internals/wire.md). A member that is not the bridge points to it, and exports only
// while it retires. Nothing here ever makes a publisher wait.
//
// Any gateway answers a greeting with a pointer to its bridge, so finding a new bridge needs no
// write to the global control plane. When the receiving bridge changes, the sender repeats what the
// former one had not acknowledged.
//
// Owner only. It does no I/O, and the time is an argument.

#ifndef QUERN_CHANNEL_SRC_TOPIC_DATACENTER_LINKS_H_
#define QUERN_CHANNEL_SRC_TOPIC_DATACENTER_LINKS_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "quern/channel/topic_stats.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/internal/topic_bridge.h"
#include "topic/bridge_shift.h"
#include "topic/in_streams.h"
#include "topic/interests.h"
#include "topic/out_stream.h"
#include "topic/pattern_index.h"

namespace quern::topic {

struct BridgePacketTo {
  std::string address;
  std::string bytes;
};

class DatacenterLinks {
 public:
  using Packets = std::vector<BridgePacketTo>;

  // `host.random` must live until Close().
  void Open(const internal::BridgeHost& host);
  void Close();
  void SetLayout(const internal::BridgeLayout& layout, Time now);

  bool is_bridge() const { return !address_.empty() && bridge_ == address_; }
  const std::string& node() const { return node_; }

  // Returns true if it accepts messages for other datacenters.
  bool exports() const { return is_bridge() || shift_.retires(); }
  // Returns true if the own messages should take this way even if another member offers one.
  bool exports_own() const {
    return is_bridge() ? !shift_.learns() : shift_.retires() && !shift_.has_successor();
  }
  // Advances a change of the bridge. Call it before Pump() and Tick() while shifts().
  void Shift(const OtherBridges& others, Time now);
  bool shifts() const { return shift_.is_active(); }
  // Implements Topics::ExportWait().
  Duration ExportWait(Time now) const;

  // Sets the interests of the members of this datacenter.
  void SetInterests(std::vector<Interest> interests);
  // Returns those of the other datacenters. foreign_version() rises when they may have changed.
  std::vector<Interest> ForeignInterests() const;
  uint64_t foreign_version() const { return foreign_version_; }
  // Returns how many processes there subscribe to it, at least.
  size_t CountSubscribers(std::string_view topic, std::string_view type) const;

  // Queues a message or a notice for each datacenter that wants it, or counts it as lost. Returns for how
  // many it was queued.
  size_t Export(Publication publication);
  // Notifies the datacenters that have had messages from here that some may be missing.
  void Interrupt();

  // These append packets to `out`. `import` gets messages, notices and interruptions, and must take all.
  void OnPacket(const std::string& datacenter, const std::string& from,
                channel::v1::BridgePacket& packet, InStreams::Deliver import, Time now,
                Packets* out);
  void Pump(Time now, Packets* out);
  // Call it every kProbeInterval while busy().
  void Tick(InStreams::Deliver import, Time now, Packets* out);

  bool busy() const;
  void AddTo(Time now, TopicStats* stats) const;

 private:
  struct Link {
    Link(uint64_t stream_id, Time now) : stream(stream_id), heard_at(now) {}

    std::vector<std::string> gateways;
    size_t next_gateway = 0;
    std::string address;  // of its bridge; empty until that has greeted
    std::vector<Interest> interests;
    uint64_t version = 0;    // of `interests`
    uint64_t told = 0;       // the version of the own interests that was sent last
    uint64_t confirmed = 0;  // and the one that it has
    OutStream stream;
    uint64_t inbound = 0;  // the id of its stream; 0: none since the last interruption
    Time heard_at;
    Time greeted_at = Time::min();
    Time probed_at = Time::min();  // or sent to
    bool was_pointed = false;      // since the last greeting
    bool has_carried = false;
    uint64_t dropped = 0;
    uint64_t matched = 0;  // the last export that has found it
  };
  using Links = std::map<std::string, Link>;
  using Target = std::pair<Link*, const Interest*>;

  static bool IsSilent(const Link& link, Time now) {
    return now - link.heard_at >= topic_limits::kSilenceMax;
  }
  bool HasSentAll(Time now) const;
  void DropInterests();
  void Probe(Link& link, Time now, Packets* out) const;
  bool NeedsGreetings(const Link& link) const;
  std::string Greeting(const Link& link, bool complete, bool is_answer) const;
  void Greet(Link& link, Time now, Packets* out);
  void OnGreeting(Link& link, const std::string& from, const channel::v1::BridgeGreeting& greeting,
                  Time now, Packets* out);
  void SetInterests(Link& link, std::vector<Interest> interests);
  Links::iterator Remove(Links::iterator link);
  Link& Add(const std::string& datacenter, Time now);

  std::string datacenter_;
  std::string node_;
  std::string address_;  // empty while it is closed
  Random* random_ = nullptr;
  std::string bridge_;
  BridgeShift shift_;
  std::vector<Interest> interests_;
  uint64_t version_ = 0;  // of `interests_`; it begins at random, so no other bridge has the same
  uint64_t foreign_version_ = 0;
  Links links_;
  PatternIndex<Target> index_;
  InStreams inbound_;
  uint64_t exports_ = 0;
  uint64_t dropped_ = 0;
  uint64_t resent_ = 0;
  uint64_t unconfirmed_ = 0;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_DATACENTER_LINKS_H_

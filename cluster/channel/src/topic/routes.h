// The other members that subscribe: their patterns, and the stream to each. A member that has failed
// keeps its stream for a while, because it may return and must then learn what it has missed.
//
// Owner only. It does no I/O, and the time is an argument.

#ifndef QUERN_CHANNEL_SRC_TOPIC_ROUTES_H_
#define QUERN_CHANNEL_SRC_TOPIC_ROUTES_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "quern/channel/topic_stats.h"
#include "quern/gossip/member.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/random.h"
#include "topic/audience.h"
#include "topic/bridge_shift.h"
#include "topic/interests.h"
#include "topic/out_stream.h"
#include "topic/packet_to.h"
#include "topic/pattern_index.h"

namespace quern::topic {

struct Route {
  Route(const gossip::MemberId& member_id, uint64_t stream_id) : id(member_id), stream(stream_id) {}

  // Publishers wait for the full stream of a reachable member; for another one, they drop.
  bool reachable() const { return state == gossip::MemberState::kAlive && !silent; }
  bool blocks() const { return stream.full() && reachable(); }
  bool live() const { return state <= gossip::MemberState::kSuspect; }

  const gossip::MemberId id;
  std::string node;
  gossip::MemberState state = gossip::MemberState::kAlive;
  std::vector<Interest> interests;
  bool exports = false;  // some of them are foreign
  bool retires = false;  // one is the RetirementMark()
  OutStream stream;
  Time quiet_since = kNever;  // since when it owes an answer, or has failed
  bool silent = false;
  uint64_t dropped = 0;
  uint64_t matched = 0;  // the last lookup that has found it
};

// The member that takes a message to its subscribers in other datacenters.
struct Exporter {
  Route* route = nullptr;  // null: none is known there
  size_t processes = 0;    // that subscribe there, at least
};

class Routes {
 public:
  // Adds or updates a member, or removes one that has left. `random` names a new stream.
  void Update(const gossip::Member& member, Random& random, Time now);
  // Counts all members as failed, because this process has lost its Gossip.
  void FailAll(Time now);

  // Returns the members that want a message. The result is valid until the next call.
  const Audience<Route>& Find(std::string_view topic, std::string_view type);
  // Returns the exporter for the message of the last Find().
  const Exporter& exporter() const { return exporter_; }
  OtherBridges FindBridges() const;
  // Returns a member of the audience for which a publisher has to wait, or null.
  static const Route* Blocker(const Audience<Route>& audience);
  // Queues a message or counts it as lost. Returns for how many members it was queued.
  size_t Push(const Audience<Route>& audience, const Publication& publication,
              const Route* except = nullptr);
  size_t PushToExporter(Route& route, const Publication& publication);
  // Gives an interruption, or a notice without a topic, to all members.
  void NotifyAll(const Publication& notice);

  // Adds the interests of the live members themselves. version() rises when they may have changed.
  void AddInterests(InterestSum* sum) const;
  uint64_t version() const { return version_; }

  void OnAck(const gossip::MemberId& from, const channel::v1::TopicPacket& packet, Time now);

  // Appends the packets that may be sent now. `node` is the own name.
  void Pump(const std::string& node, size_t packet_bytes, Time now, std::vector<PacketTo>* out);
  // Probes the streams that owe an answer. Call it every kProbeInterval while busy().
  void Tick(const std::string& node, Time now, std::vector<PacketTo>* out);
  // Removes the members whose kStreamRetention has passed.
  void Expire(Time now);

  bool busy() const { return !busy_.empty(); }
  // Returns true if every reachable member has acknowledged everything.
  bool flushed() const;
  void AddTo(TopicStats* stats) const;

 private:
  using Target = std::pair<Route*, const Interest*>;

  void Consider(Route& route, const Interest& foreign);
  bool Queue(Route& route, const Publication& publication, Entry* entry);
  void SetInterests(Route& route, std::vector<Interest> interests);
  void Remove(Route& route);

  std::map<gossip::MemberId, Route> routes_;
  std::map<gossip::MemberId, Route*> busy_;  // live, with a stream that is not idle
  PatternIndex<Target> index_;
  Audience<Route> audience_;
  Exporter exporter_;
  gossip::MemberId last_exporter_{};
  uint64_t version_ = 0;
  uint64_t lookups_ = 0;
  uint64_t dropped_ = 0;
  uint64_t resent_ = 0;
  uint64_t unconfirmed_ = 0;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_ROUTES_H_

// Spreads news by gossip, and on the back of other packets. It keeps only the latest record of each
// member, so its queue is never longer than the table.
//
// Executor only.

#ifndef QUERN_GOSSIP_SRC_SWIM_DISSEMINATOR_H_
#define QUERN_GOSSIP_SRC_SWIM_DISSEMINATOR_H_

#include <cstdint>
#include <map>
#include <string>
#include <tuple>

#include <absl/container/flat_hash_map.h>

#include "quern/support/alarm.h"
#include "swim/view.h"

namespace quern::gossip {

class Disseminator {
 public:
  Disseminator(SwimContext& context, View& view)
      : context_(context), view_(view), alarm_(context.executor, [this] { Gossip(); }) {}

  // Queues the entry's record in place of an earlier one.
  void Spread(const MemberEntry& entry, uint64_t since);

  // Sends a packet, and fills its datagram with news.
  void Send(const Peer& to, const v1::SwimPacket& packet);

  // Drops the rumors that equal hashes prove to be known. After a cold start these are thousands.
  void DropKnown();

  void Retime();
  void Stop();
  size_t size() const { return queue_.size(); }

 private:
  // Transmissions so far, urgency, and the order of arrival. The lowest rank is sent first.
  using Rank = std::tuple<size_t, int, int64_t>;
  struct Rumor {
    MemberId id;
    uint64_t since;
    std::string bytes;  // a packet with only this record; protobuf messages can be concatenated
  };

  void Gossip();
  void Fill(std::string& bytes);
  bool IsSmall() const { return view_.table().live_count() <= limits::kDirectMembersMax; }
  size_t TransmissionsMax() const;

  SwimContext& context_;
  View& view_;
  std::map<Rank, Rumor> queue_;
  absl::flat_hash_map<MemberId, Rank> ranks_;
  int64_t arrivals_ = 0;
  size_t cursor_ = 0;  // the next target among the peers
  Time last_round_ = Time::min();
  support::Alarm alarm_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_SWIM_DISSEMINATOR_H_

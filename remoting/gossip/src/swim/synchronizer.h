// Anti-entropy. Each ack has a hash of its sender's view. If that keeps differing from the own one,
// the two members compare digests and exchange the records of the buckets that differ.
//
// A periodic exchange would cost a TLS handshake per member and period at rest, and would repair a
// lost rumor only after that period.
//
// Executor only.

#ifndef QUERN_GOSSIP_SRC_SWIM_SYNCHRONIZER_H_
#define QUERN_GOSSIP_SRC_SWIM_SYNCHRONIZER_H_

#include <cstdint>
#include <string>

#include "swim/view.h"

namespace quern::gossip {

class Synchronizer {
 public:
  Synchronizer(SwimContext& context, View& view) : context_(context), view_(view) {}

  void OnAck(const Peer& from, const v1::SwimPacket::Ack& ack);

  // Returns true if the last few acks have all shown the view that this member has.
  bool Agreed() const { return agreeing_ >= 3; }

  // Exchanges state with a peer. `done` gets a code of Carrier::Call(), or DATA_LOSS.
  void Sync(const Peer& peer, Membership::Done done);

  // Returns the reply to a Sync call, whose records have been applied.
  //   DATA_LOSS  The call is malformed.
  StatusOr<std::string> Answer(const Peer& from, const v1::SwimPacket::Sync& request);

  // Applies the records of a Sync call, reply or packet.
  void Apply(const Peer& from, const v1::SwimPacket& packet);

 private:
  Status OnReply(const Peer& peer, const std::string& bytes);
  void PushNewer(const Peer& peer, const v1::SwimPacket& reply);
  size_t BytesMax() const;

  SwimContext& context_;
  View& view_;
  bool syncing_ = false;  // on its own initiative
  bool differing_ = false;
  int agreeing_ = 0;  // acks in a row
  Time differing_since_{};
  uint64_t hash_at_last_ack_ = 0;
  int futile_ = 0;  // exchanges in a row that have changed nothing here
  Time not_before_ = Time::min();
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_SWIM_SYNCHRONIZER_H_

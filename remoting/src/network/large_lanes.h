// Carries the chunks of large bodies on connections of their own, so that they delay no small
// message. Such a connection is dialled when it is first needed, and used in both directions. The
// newest one of a peer is used first, and the common tick closes those that are idle.
//
// If none can be had within limits::kLargeLanePatience, chunks take turns with the messages of their
// own lane.
//
// Executor only, but the reader of a lent channel calls OnChunk().

#ifndef QUERN_REMOTING_SRC_NETWORK_LARGE_LANES_H_
#define QUERN_REMOTING_SRC_NETWORK_LARGE_LANES_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "chunk/chunk.h"
#include "network/network_context.h"
#include "quern/support/lifetime.h"

namespace quern::remoting {

class Channel;
class Channels;

class LargeLanes {
 public:
  LargeLanes(NetworkContext& env, Channels& channels) : env_(env), channels_(channels) {}

  // Sends the chunks of a channel of a user lane.
  void Serve(Channel& user);

  // Continues, because a channel has opened, has ended or is writable again.
  void Continue();

  CloseReason OnChunk(Channel& channel, std::string_view body);

  void OnOpen(const Channel& large);
  void Tick(Time now);

 private:
  // The way of one user channel's chunks. It stays while the carrier lives, which keeps their order.
  struct Route {
    uint64_t carrier = 0;
    Time wanted_since = kNever;  // while there is none
  };

  void SendAll();
  bool SendOne(Channel& user, Route& route);
  Channel* CarrierOf(Channel& user, Route& route);
  void Open(Channel& user);
  CloseReason OnData(Channel& carrier, const Chunk& chunk);
  void MarkUsed(const Channel& carrier);

  NetworkContext& env_;
  Channels& channels_;
  std::map<uint64_t, Route> routes_;  // by user channel, while it has large bodies
  std::map<uint64_t, Time> used_at_;  // by large channel
  uint64_t served_last_ = 0;          // the user channel that has sent the last chunk
  std::string copy_;                  // of the chunk that is being sent
  bool posted_ = false;
  support::Lifetime lifetime_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_LARGE_LANES_H_

// Ends the connections whose key or CA is no longer accepted, and moves their traffic away before.
//
// The dialler of an outdated connection dials a second one. When that opens with another proof, each
// side stops writing messages to the old one, waits until the peer has read them all, and continues on
// the new one. The old one still carries the replies to open requests, until its proof is revoked.
//
// Executor only.

#ifndef QUERN_REMOTING_SRC_NETWORK_RENEWALS_H_
#define QUERN_REMOTING_SRC_NETWORK_RENEWALS_H_

#include <cstdint>
#include <span>

#include "network/network_context.h"
#include "quern/support/lifetime.h"

namespace quern::remoting {

class Channel;
class Channels;

class Renewals {
 public:
  Renewals(NetworkContext& env, Channels& channels) : env_(env), channels_(channels) {}

  void Tick(Time now, std::span<Channel* const> channels);

  // Supersedes the channels that `fresh` replaces. It has joined its process.
  void OnOpen(Channel& fresh);

 private:
  void Review(Channel& channel, Time now);
  void Supersede(Channel& old);
  void HandOverSoon(uint64_t id);
  bool TryHandOver(Channel& old);

  NetworkContext& env_;
  Channels& channels_;
  Time next_review_ = Time::min();
  support::Lifetime lifetime_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_RENEWALS_H_

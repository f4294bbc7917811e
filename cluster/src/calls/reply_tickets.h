// The marks by which the reply to a forwarded ask bypasses a forwarder that leaves
// (docs/internals/cluster.md). Pure functions.
//
//   forwarder -> host    the ask, with a ticket in its call chain
//   forwarder -> host    a flush whose body is that ticket; the answer is a secret token
//   forwarder -> asker   an error that names the host and the token
//   asker     -> host    the same ask again, with the token: a claim, which is never handled

#ifndef QUERN_CLUSTER_SRC_NODE_REPLY_TICKETS_H_
#define QUERN_CLUSTER_SRC_NODE_REPLY_TICKETS_H_

#include <string>
#include <string_view>
#include <vector>

#include "calls/route_flush.h"

namespace quern::cluster {

// The beginnings of a ticket and of a token. Either comes before the other marks of a call chain. Older
// versions take a ticket for an asker, and answer its flush without a token.
inline constexpr std::string_view kTicketMark = "(reply)";
inline constexpr std::string_view kTokenMark = "(reply)!";

inline bool EndsWithTicketOrToken(const std::vector<std::string>& chain) {
  return !chain.empty() && chain.back().starts_with(kTicketMark);
}

inline bool AsksForToken(const remoting::UserMessage& flush) {
  return flush.type_name == kFlushType && !flush.body.empty();
}

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_REPLY_TICKETS_H_

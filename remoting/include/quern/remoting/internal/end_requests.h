// Ends the requests of a Network whose connections have to stay open, and counts the tells that are left.

#ifndef QUERN_REMOTING_INTERNAL_END_REQUESTS_H_
#define QUERN_REMOTING_INTERNAL_END_REQUESTS_H_

#include "quern/remoting/network.h"

namespace quern::remoting {

// Fails the asks and system calls that await a reply, as Network::Stop() does, and all later asks.
// Tells, replies and later system calls still travel. `network` comes from Network::Start(). Executor
// only.
void EndRequests(Network& network);

// Returns the number of the program's tells among Network::HasUndeliveredMessages(). Executor only.
uint64_t CountUndeliveredTells(Network& network);

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_INTERNAL_END_REQUESTS_H_

// The wait of all modules that may be called by actors, by handlers of a Gossip and by plain threads.
//
// Thread-safe.

#ifndef QUERN_GOSSIP_INTERNAL_WAIT_H_
#define QUERN_GOSSIP_INTERNAL_WAIT_H_

#include <functional>

#include "quern/runtime/clock.h"

namespace quern::gossip {

// A remoting::Streams::Wait. It suspends the handler of an actor, and blocks any other thread. If
// that runs a handler of a Gossip, the next handler runs meanwhile.
bool SuspendOrBlock(Duration timeout, const std::function<void(std::function<void()> wake)>& arm);

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_INTERNAL_WAIT_H_

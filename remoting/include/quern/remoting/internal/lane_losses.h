// Reports the processes to which a Network has lost a connection for user messages, or could not open one.

#ifndef QUERN_REMOTING_INTERNAL_LANE_LOSSES_H_
#define QUERN_REMOTING_INTERNAL_LANE_LOSSES_H_

#include <functional>

#include "quern/remoting/network.h"

namespace quern::remoting {

using OnLaneLost = std::function<void(const ProcessId&)>;

// Calls `on_lost` on the executor after each such loss, until the network stops. Returns false if `network` does not
// come from Network::Start(). Executor only.
bool ObserveLaneLosses(Network& network, OnLaneLost on_lost);

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_INTERNAL_LANE_LOSSES_H_

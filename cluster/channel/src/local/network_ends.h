// The ends of a named channel as the network sees them (seam.h).

#ifndef QUERN_CHANNEL_SRC_LOCAL_NETWORK_ENDS_H_
#define QUERN_CHANNEL_SRC_LOCAL_NETWORK_ENDS_H_

#include <memory>

#include "local/ends.h"
#include "local/seam.h"

namespace quern::channel {

// The type of the channel must be one that can leave the process.
std::shared_ptr<Outlet> MakeOutlet(std::shared_ptr<SendEnd> end);
std::shared_ptr<Inlet> MakeInlet(std::shared_ptr<ReceiveEnd> end);

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_LOCAL_NETWORK_ENDS_H_

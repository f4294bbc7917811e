// Opens a replicated map. The rest of the folder stays behind this header, with its generated code.

#ifndef QUERN_GOSSIP_SRC_MAP_MAP_SERVICE_H_
#define QUERN_GOSSIP_SRC_MAP_MAP_SERVICE_H_

#include <memory>
#include <string_view>

#include "messaging/dispatcher.h"
#include "messaging/sender.h"
#include "quern/gossip/replicated_map.h"

namespace quern::gossip {

// Shared, because a map may outlive its Gossip.
struct MapParts {
  std::shared_ptr<Bridge> bridge;
  std::shared_ptr<Roster> roster;
  std::shared_ptr<Sender> sender;
  std::shared_ptr<Dispatcher> dispatcher;
};

// Fails as Gossip::OpenMap(). Thread-safe.
StatusOr<ReplicatedMapBase> StartMap(MapParts parts, std::string_view name,
                                     const MapOptions& options);

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_MAP_MAP_SERVICE_H_

// The system messages about actors on other nodes, as structs of the runtime. Messages of a peer
// are checked. Pure functions.
//
//   network.CallSystem(peer, ToBody(request), timeout, [](const StatusOr<SystemBody>& answer) {
//     const StatusOr<FoundActor> found = ReadFoundActor(answer);
//   });
//
// Each Read function returns DATA_LOSS for malformed bytes, and INVALID_ARGUMENT for names that no
// actor can have or that are too long. Given a failed answer, they return its error; UNIMPLEMENTED
// then says that the peer is older.

#ifndef QUERN_CLUSTER_SRC_NODE_ACTOR_WIRE_H_
#define QUERN_CLUSTER_SRC_NODE_ACTOR_WIRE_H_

#include <cstdint>
#include <string>
#include <vector>

#include "quern/cluster/v1/cluster.pb.h"
#include "quern/remoting/network.h"
#include "quern/runtime/remote_actor.h"
#include "quern/runtime/spawn_options.h"
#include "quern/runtime/status.h"

namespace quern::cluster {

enum class ActorMessage : uint8_t { kOther, kSpawn, kRequest, kWatch, kEnded };

// Returns what a system message of this type is about.
ActorMessage ActorMessageOf(const std::string& type);

remoting::SystemBody ToBody(const ActorRequest& request);
StatusOr<ActorRequest> ReadActorRequest(const remoting::SystemBody& body);
remoting::SystemBody ToBody(const FoundActor& found);
StatusOr<FoundActor> ReadFoundActor(const StatusOr<remoting::SystemBody>& answer);

// Begins or ends a watch. `actor` is LocalActor::ToString() with an id.
struct WatchOrder {
  std::string actor;
  bool ends = false;
};
enum class WatchState : uint8_t { kWatched, kEnded, kTooMany };

remoting::SystemBody ToBody(const WatchOrder& order);
StatusOr<WatchOrder> ReadWatchOrder(const remoting::SystemBody& body);
remoting::SystemBody ToBody(WatchState state);
StatusOr<WatchState> ReadWatchState(const StatusOr<remoting::SystemBody>& answer);

// Reports watched actors that have ended.
remoting::SystemBody EndedBody(const std::vector<std::string>& actors);
StatusOr<std::vector<std::string>> ReadEnded(const remoting::SystemBody& body);
remoting::SystemBody EndedReply();

struct SpawnOrder {
  v1::SpawnRequest request;
  SpawnOptions options;
};
remoting::SystemBody ToBody(const SpawnOrder& order);
StatusOr<SpawnOrder> ReadSpawnOrder(const remoting::SystemBody& body);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_ACTOR_WIRE_H_

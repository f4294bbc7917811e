#include "actor_message_fuzz.h"

#include <string>

#include "actors/actor_wire.h"
#include "quern/runtime/check.h"

namespace quern::cluster {
namespace {

// Gives `bytes` to a Read function, in a body of the type that `example` has.
template <typename Read>
void Try(std::string_view bytes, const remoting::SystemBody& example, Read read) {
  const auto value = read(remoting::SystemBody{.type = example.type, .bytes = std::string(bytes)});
  if (value.ok()) QUERN_CHECK(read(ToBody(*value)).ok());
}

}  // namespace

void FuzzActorMessages(std::string_view input) {
  Try(input, ToBody(ActorRequest()), ReadActorRequest);
  Try(input, ToBody(WatchOrder()), ReadWatchOrder);
  Try(input, ToBody(SpawnOrder()), ReadSpawnOrder);
  Try(input, ToBody(FoundActor()),
      [](const remoting::SystemBody& body) { return ReadFoundActor(body); });
  (void)ReadEnded({.type = EndedBody({}).type, .bytes = std::string(input)});
}

}  // namespace quern::cluster

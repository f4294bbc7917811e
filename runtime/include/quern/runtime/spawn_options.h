// The options of a single actor, beyond its name and arguments.
//
//   auto worker = system.Spawn<Worker>({.passivate_after = 5min, .stash_capacity = 100}, "worker");

#ifndef QUERN_RUNTIME_SPAWN_OPTIONS_H_
#define QUERN_RUNTIME_SPAWN_OPTIONS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "quern/runtime/clock.h"
#include "quern/runtime/mailbox.h"
#include "quern/runtime/reentrancy.h"
#include "quern/runtime/supervision.h"

namespace quern {

class Extensions;

struct SpawnOptions {
  // Says what follows a failure. Default: the system's supervisor, which by default restarts the
  // actor.
  Supervisor supervisor = {};
  // The first start: it is tried this often, each time with a new object, within this time. Then
  // the actor stops and its name is free again, because an actor that never started has nothing to
  // restart. These limits hold whatever the supervisor allows; the log and the waiting callers get
  // the reason. The timeout also bounds what OnStart asks. 0: the system's values.
  // No try begins after the timeout, but other work of a running OnStart is not interrupted.
  int start_tries = 0;
  Duration start_timeout = Duration::zero();
  // Passivation: after this long without a message, or after this many messages, the actor refuses
  // new messages, handles those that it has accepted, and stops. Not while it is suspended or has
  // paused passivation (Context::PausePassivation).
  // Pipes, open Deferreds and asks under way count as messages until they end. So do ticks: an
  // actor whose Every() timer ticks more often than this is never idle. Zero: never.
  // Idleness is measured to 100 ms, and is never cut short. An actor with a busy child is not idle.
  Duration passivate_after = Duration::zero();
  uint64_t passivate_after_messages = 0;
  // The mailbox. Default: unbounded, in order of arrival.
  MailboxOptions mailbox = {};
  // How many messages Context::Stash() may set aside at a time. 0: none.
  size_t stash_capacity = 0;
  // Whether further messages are handled while a handler waits for an answer (reentrancy.h).
  Reentrancy reentrancy = Reentrancy::kOff;
  // How many asks this actor may have in flight; further ones fail with RESOURCE_EXHAUSTED. 0: no
  // bound.
  uint32_t asks_in_flight_max = 0;
  // The one of SystemOptions::dispatchers whose threads run the actor; its children choose their
  // own. Empty: the system's workers. An unknown name is refused with INVALID_ARGUMENT.
  std::string dispatcher = {};
  // Objects that only this actor finds with Context::Dependency(), before the system's extensions.
  // Shared by all actors that are spawned with them.
  std::shared_ptr<const Extensions> dependencies = nullptr;
  // Bounds a spawn in another datacenter or on another node.
  Duration timeout = std::chrono::seconds(10);
  // For a spawn by kind: the options of this name that System::HostActor() has registered on the
  // actor's node, instead of its usual ones. The options above that are set here replace those,
  // except functions and objects, which cannot travel: a supervisor, dependencies, the functions of
  // a mailbox. Register them there.
  std::string profile = {};
};

// The options of actors that are spawned by kind, given where the kind is hosted.
//
//   system.HostActor<Reader>({.options = {.supervisor = careful},
//                             .profiles = {{"batch", {.mailbox = quern::BoundedMailbox(1000)}}}});
struct HostedActorOptions {
  SpawnOptions options = {};
  std::map<std::string, SpawnOptions> profiles = {};  // by SpawnOptions::profile
};

}  // namespace quern

#endif  // QUERN_RUNTIME_SPAWN_OPTIONS_H_

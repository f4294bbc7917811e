// Implements Datacenter::Spawn().

#include <memory>
#include <string>
#include <utility>

#include <absl/strings/str_cat.h>

#include "actor/ended_actor.h"
#include "actor/spawn_durations.h"
#include "cell/turn.h"
#include "network/hosted_options.h"
#include "network/proxy_cell.h"
#include "network/router_call.h"
#include "quern/runtime/internal/spawn.h"
#include "quern/runtime/logger.h"
#include "scheduler/call_keys.h"
#include "system/actor_refs.h"
#include "system/spawn_notes.h"
#include "system/system_core.h"
#include "system/system_network_port.h"

namespace quern::internal {
namespace {

constexpr char kOnlyProcess[] = "outside a cluster, this process fits every choice of a datacenter";
constexpr char kOnlyCluster[] = "without datacenters, the own cluster stands for each of them";

// A node that has lost its network for a while is not alone: its spawns must not land here instead.
bool IsAlone(SystemCore& core) {
  return !core.foreign() && !core.stopped() && core.router().empty() &&
         !static_cast<SystemNetworkPort&>(core.network_port()).has_had_network();
}

StatusOr<CellPtr<Cell>> SpawnAlone(SystemCore& core, const ActorSpawn& spawn) {
  StatusOr<LocalActor> actor = core.network_port().SpawnActor(spawn);
  if (!actor.ok()) return actor.status();
  CellPtr<Cell> cell = FindLocal(core, *actor);
  return cell ? cell : CellPtr<Cell>::Adopt(new EndedActor(core, *std::move(actor)));
}

// `note` says what the router has reported, and gets the rest.
void Remember(SystemCore& core, Cell& cell, const ActorSpawn& spawn, SpawnNote note) {
  note.role = spawn.role;
  const auto add = [&](const std::string& reason) {
    absl::StrAppend(&note.why, note.why.empty() ? "" : ", and ", reason);
  };
  const bool wants_datacenter = spawn.choice.has_value() || !spawn.datacenter.empty();
  if (wants_datacenter && note.why.empty()) add(kOnlyCluster);
  if (!spawn.node.empty()) add("its spawn named the node " + spawn.node);
  if (!spawn.role.empty() && note.why != kOnlyProcess) add("its spawn asked for this role");
  if (note == SpawnNote()) return;
  if (auto* const remote = dynamic_cast<RemoteActorCell*>(&cell)) {
    return remote->set_note(std::move(note));
  }
  SpawnNotes::Of(core).Add(core, {cell.Path(), cell.id()}, std::move(note));
}

}  // namespace

StatusOr<CellPtr<Cell>> SpawnRemote(SystemCore* core, const SpawnPlace& where,
                                    std::string_view name, const WireTable& wire,
                                    std::string arguments, const SpawnOptions& options) {
  if (Status valid = CheckDurations(options); !valid.ok()) return valid;
  if (Status saved = AwaitOtherWork(); !saved.ok()) return saved;
  const auto note = std::make_shared<SpawnNote>();  // the router may answer after the deadline
  const ActorSpawn spawn{.datacenter = where.datacenter,
                         .node = where.node,
                         .role = where.role,
                         .kind = std::string(wire.kind),
                         .name = std::string(name),
                         .arguments = std::move(arguments),
                         .options = &options,
                         .choice = where.choice,
                         .on_placed = [note](std::string datacenter, std::string why) {
                           *note = {.datacenter = std::move(datacenter), .why = std::move(why)};
                         }};
  if (HasLocalParts(options)) {
    core->logger().Log(LogLevel::kWarn, "options that cannot travel to another node were ignored",
                       {{"actor", spawn.name},
                        {"advice",
                         "Register supervisors, dependencies and functions of mailboxes where the "
                         "kind is hosted (HostedActorOptions)."}});
  }
  if (where.choice.has_value() && where.node.empty() && IsAlone(*core)) {
    StatusOr<CellPtr<Cell>> cell = SpawnAlone(*core, spawn);
    if (cell.ok()) Remember(*core, **cell, spawn, {.why = kOnlyProcess});
    return cell;
  }
  const std::string place = where.node.empty() ? where.datacenter : "//" + where.node;
  const std::string what = where.choice.has_value() && place.empty()
                               ? absl::StrCat("spawn ", spawn.name, ": ")
                               : absl::StrCat("spawn ", spawn.name, " in \"", place, "\": ");
  StatusOr<std::string> address = AwaitRouter<std::string>(
      *core, what, RouterDeadline(*core, options.timeout), [&](MessageRouter& router, auto done) {
        router.SpawnActor(spawn, options.timeout, std::move(done));
      });
  if (HandlerEffects* effects = EffectsOfCaller(); effects != nullptr)
    effects->NoteResult(address.status());
  if (!address.ok()) return address.status();
  CellPtr<Cell> cell = ActorAt(*core, wire, std::string(wire.kind), *std::move(address));
  Remember(*core, *cell, spawn, std::move(*note));
  return cell;
}

}  // namespace quern::internal

#include "member/self_description.h"

#include <algorithm>
#include <string>

#include "quern/runtime/internal/system_access.h"

namespace quern::cluster {
namespace {

// Each member applies the role and the labels of a kind to itself, so they also hold for owners that
// do not know them. `placement` is null for a kind of actors.
void AddKind(const std::string& kind, const GrainPlacement* placement, Member* self) {
  if (placement == nullptr) {
    self->placements.push_back({.kind = kind, .is_actor = true});
    return self->kinds.push_back(kind);
  }
  KindPlacement announced{.kind = kind,
                          .strategy = placement->strategy,
                          .chooses = placement->choose != nullptr,
                          .needs = placement->role.empty() ? "" : "role " + placement->role,
                          .eager = placement->relocation == Relocation::kEager,
                          .scope = placement->scope};
  bool fits = self->HasRole(placement->role);
  for (const std::string& label : placement->labels) {
    announced.needs += (announced.needs.empty() ? "label " : " and label ") + label;
    fits = fits && std::ranges::count(self->labels, label) > 0;
  }
  if (fits) self->kinds.push_back(kind);
  if (announced != KindPlacement{.kind = kind}) self->placements.push_back(announced);
}

}  // namespace

Member DescribeSelf(const NodeContext& context, System& system) {
  const NodeOptions& options = context.options;
  Member self;
  self.node_id = options.node_id;
  self.process_id = context.process_id;
  self.bound_address = context.network->bound_address();
  self.address = context.network->identity().advertised_address;
  self.roles = options.roles;
  self.labels = options.labels;
  for (const std::string& kind : context.port.HostedKinds()) {
    AddKind(kind, quern::internal::PlacementOf(system, kind), &self);
  }
  for (const KindPlacement& rule : self.placements) {
    quern::internal::SetFitsNode(system, rule.kind, self.Hosts(rule.kind));
  }
  // The port or path is exclusive, and this node listens before it joins. At another address, a
  // proxy or another machine may refuse connections while this node lives. A port with several
  // acceptors is not exclusive: another process may answer there.
  self.exit_provable = options.trust_connection_resets && self.address == self.bound_address &&
                       options.wire.sockets.acceptors == 1;
  self.pid = context.simulated ? 0 : context.process.pid;
  self.pid_start_time = context.process.start_time;
  self.boot_id = context.process.boot_id;
  self.network_id = context.process.network_id;
  // Each simulated node has a machine of its own.
  self.host_name = context.simulated ? options.node_id : context.process.host_name;
  self.secured = options.security.on();
  self.knows_homes = options.extension != nullptr;
  self.gateway_weight = options.gateway_weight;
  self.protocol_min = kProtocolLevelMin;
  self.protocol_max = kProtocolLevelMax;
  return self;
}

}  // namespace quern::cluster

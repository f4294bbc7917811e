#include "registry/record_format.h"

#include <algorithm>
#include <utility>

#include "quern/cluster/option_text.h"
#include "quern/cluster/process_id.h"
#include "quern/datacenter/registry_limits.h"
#include "quern/runtime/internal/schedule_homes.h"
#include "quern/support/fixed_homes.h"

namespace quern::datacenter {
namespace {

using Labels = google::protobuf::RepeatedPtrField<v1::Label>;

// A coordinator of an older version keeps `drained`, but writes STATE_ACTIVE.
DatacenterState StateOf(const v1::Datacenter& record) {
  if (record.state() == v1::Datacenter::STATE_INACTIVE) return DatacenterState::kInactive;
  if (record.drained() || record.state() == v1::Datacenter::STATE_DRAINING) {
    return DatacenterState::kDraining;
  }
  return record.state() == v1::Datacenter::STATE_ACTIVE ? DatacenterState::kActive
                                                        : DatacenterState::kRegistered;
}

v1::Datacenter::State StateToProto(DatacenterState state, bool drained) {
  switch (state) {
    case DatacenterState::kRegistered:
      return v1::Datacenter::STATE_REGISTERED;
    case DatacenterState::kActive:
      return drained ? v1::Datacenter::STATE_DRAINING : v1::Datacenter::STATE_ACTIVE;
    case DatacenterState::kDraining:
      return v1::Datacenter::STATE_DRAINING;
    case DatacenterState::kInactive:
      return v1::Datacenter::STATE_INACTIVE;
  }
  return v1::Datacenter::STATE_UNSPECIFIED;
}

void SetLabels(const std::vector<std::string>& labels, Labels& out) {
  out.Clear();
  for (const std::string& text : labels) {
    const size_t equals = text.find('=');
    v1::Label* label = out.Add();
    label->set_name(text.substr(0, equals));
    if (equals != std::string::npos) label->set_value(text.substr(equals + 1));
  }
}

void AddGateway(const v1::Endpoint& endpoint, DatacenterInfo& info) {
  remoting::PeerAddress gateway{.address = endpoint.address(), .process_id = {}};
  if (gateway.address.empty() || !cluster::CheckName("gateway", gateway.address).ok()) return;
  if (endpoint.process_id().size() != gateway.process_id.size()) return;
  std::ranges::copy(endpoint.process_id(), gateway.process_id.begin());
  info.gateways.push_back(std::move(gateway));
  info.gateway_weights.push_back(endpoint.has_weight() ? endpoint.weight() : 1);
}

}  // namespace

DatacenterInfo InfoFromProto(const v1::Datacenter& record) {
  DatacenterInfo info;
  info.id = record.id();
  info.region = record.region();
  info.zone = record.zone();
  info.store_region = record.store_region();
  info.state = StateOf(record);
  for (const v1::Endpoint& endpoint : record.gateways()) {
    if (info.gateways.size() < kGatewaysMax) AddGateway(endpoint, info);
  }
  const Labels& labels =
      record.operator_labels().empty() ? record.labels() : record.operator_labels();
  for (const v1::Label& label : labels) info.labels.push_back(label.name() + "=" + label.value());
  info.kinds.assign(record.kinds().begin(), record.kinds().end());
  info.global_kinds.assign(record.global_kinds().begin(), record.global_kinds().end());
  info.local_kinds.assign(record.local_kinds().begin(), record.local_kinds().end());
  info.automatic_kinds.assign(record.automatic_kinds().begin(), record.automatic_kinds().end());
  info.claims_homes = record.claims_homes();
  info.drained = record.drained();
  info.drain_to = record.drain_to();
  info.nodes = record.nodes();
  info.load = record.load();
  info.accepted_level = record.accepted_level();
  info.final_level = record.final_level();
  info.has_hosted_schedules = record.has_hosted_schedules();
  return info;
}

void ApplyAuthorship(const Authorship& author, v1::Datacenter& record) {
  const DatacenterInfo& info = author.info;
  record.set_id(info.id);
  record.set_region(info.region);
  record.set_zone(info.zone);
  record.set_store_region(info.store_region);
  record.set_state(StateToProto(info.state, record.drained()));
  SetLabels(info.labels, *record.mutable_labels());
  record.clear_gateways();
  for (size_t i = 0; i < info.gateways.size(); ++i) {
    v1::Endpoint* endpoint = record.add_gateways();
    endpoint->set_address(info.gateways[i].address);
    endpoint->set_process_id(cluster::ToBytes(info.gateways[i].process_id));
    if (i < author.gateway_node_ids.size()) endpoint->set_node_id(author.gateway_node_ids[i]);
    if (i < info.gateway_weights.size()) endpoint->set_weight(info.gateway_weights[i]);
  }
  record.mutable_kinds()->Assign(info.kinds.begin(), info.kinds.end());
  record.mutable_global_kinds()->Assign(info.global_kinds.begin(), info.global_kinds.end());
  record.mutable_local_kinds()->Assign(info.local_kinds.begin(), info.local_kinds.end());
  record.mutable_automatic_kinds()->Assign(info.automatic_kinds.begin(),
                                           info.automatic_kinds.end());
  record.set_claims_homes(info.claims_homes);
  if (std::ranges::count(info.kinds, quern::internal::kHomeShardKind) > 0 ||
      std::ranges::count(info.kinds, support::kShardRelayKind) > 0) {
    record.set_has_hosted_schedules(true);
  }
  record.set_nodes(info.state == DatacenterState::kInactive ? 0 : info.nodes);
  record.set_load(info.load);
  record.set_store_id(author.store_id);
  record.set_author_incarnation(author.incarnation);
  record.set_author_view_version(author.view_version);
  record.set_author_node_id(author.node_id);
}

void ApplyDrain(bool drained, std::string_view to, v1::Datacenter& record) {
  record.set_drained(drained);
  record.set_drain_to(std::string(to));
  if (record.state() == v1::Datacenter::STATE_INACTIVE) return;
  record.set_state(StateToProto(DatacenterState::kActive, drained));
}

void ApplyLabels(const std::vector<std::string>& labels, v1::Datacenter& record) {
  SetLabels(labels, *record.mutable_operator_labels());
}

}  // namespace quern::datacenter

// The methods that show and change datacenters: Datacenters, DrainDatacenter and LabelDatacenter. The node
// that is asked answers alone, so they work while other datacenters are lost.

#include "methods/datacenters.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include <absl/strings/match.h>
#include <absl/strings/str_join.h>

#include "local/home_state.h"
#include "text/text.h"

namespace quern::admin {
namespace {

using datacenter::DatacenterInfo;

// Returns the datacenter with this name, in any letter case if only one fits.
StatusOr<DatacenterInfo> Find(const LocalNode& node, const std::string& name) {
  if (node.facts.datacenter.empty()) {
    return absl::FailedPreconditionError(
        "this cluster is no datacenter; its nodes would need QUERN_DATACENTER");
  }
  std::vector<DatacenterInfo> similar;
  std::vector<std::string> names;
  for (const DatacenterInfo& known : node.host.membership().datacenters) {
    if (known.id == name) return known;
    if (http::Normalized(known.id) == http::Normalized(name)) similar.push_back(known);
    names.push_back(known.id);
  }
  if (similar.size() == 1) return similar.front();
  if (names.empty())
    return absl::UnavailableError(node.name + " is no member, so ask another node");
  if (name.empty())
    return absl::InvalidArgumentError("name is missing: " + http::Choices("", names));
  return absl::NotFoundError("no datacenter \"" + name + "\": " + http::Choices(name, names));
}

Status List(const Call& call, const v1::DatacentersRequest& request,
            v1::DatacentersResponse& response) {
  const Membership membership = call.node.host.membership();
  if (membership.datacenters.empty() && !call.node.facts.datacenter.empty()) {
    return Find(call.node, "").status();
  }
  response.set_node(call.node.name);
  for (const DatacenterInfo& known : membership.datacenters) {
    if (known.id > request.after())
      DescribeDatacenter(membership, known, *response.add_datacenters());
  }
  KeepFirst(PageRows(request.limit()) + 1, *response.mutable_datacenters(),
            [](const v1::Datacenter& row) -> std::string_view { return row.name(); });
  AddHomes(membership, *response.mutable_homes());
  return absl::OkStatus();
}

std::string DatacenterCursor(const v1::Datacenter& row) { return row.name(); }

Status ChangeDrain(const Call& call, const v1::DrainDatacenterRequest& request,
                   const DatacenterInfo& before) {
  Host& host = call.node.host;
  const Status changed = request.undo() ? host.UndrainDatacenter(before.id)
                                        : host.BeginDatacenterDrain(before.id, request.to());
  if (!changed.ok()) return changed;
  const StatusOr<DatacenterInfo> now = Find(call.node, before.id);
  if (now.ok() && now->drained == before.drained && now->drain_to == before.drain_to)
    return changed;
  const std::string to = request.to().empty() ? "" : " to " + request.to();
  call.NoteChange(
      before.id, request.undo() ? "end of the datacenter's drain" : "drain of the datacenter" + to);
  return changed;
}

Status Drain(const Call& call, const v1::DrainDatacenterRequest& request,
             v1::DrainDatacenterResponse& response) {
  if (request.undo() && (request.only_wait() || !request.to().empty())) {
    return absl::InvalidArgumentError("undo excludes the fields to and only_wait");
  }
  const StatusOr<DatacenterInfo> known = Find(call.node, request.name());
  if (!known.ok()) return known.status();
  if (!request.only_wait()) {
    if (Status changed = ChangeDrain(call, request, *known); !changed.ok()) return changed;
  }
  const Status moved = request.undo()
                           ? absl::OkStatus()
                           : call.node.host.AwaitDatacenterDrain(known->id, call.timeout);
  if (!moved.ok() && !absl::IsDeadlineExceeded(moved)) return moved;
  response.set_name(known->id);
  response.set_done(moved.ok());
  response.set_waits_for(std::string(moved.message()));
  AddHomes(call.node.host.membership(), *response.mutable_homes());
  return absl::OkStatus();
}

Status Label(const Call& call, const v1::LabelDatacenterRequest& request,
             v1::LabelDatacenterResponse& response) {
  const StatusOr<DatacenterInfo> known = Find(call.node, request.name());
  if (!known.ok()) return known.status();
  std::vector<std::string> labels = known->labels;
  const auto remove = [&](const std::string& key) {
    std::erase_if(labels, [&](const std::string& label) { return label.starts_with(key + "="); });
  };
  for (const std::string& key : request.remove()) remove(key);
  for (const std::string& label : request.set()) {
    remove(label.substr(0, label.find('=')));
    labels.push_back(label);
  }
  std::ranges::sort(labels);
  if (!std::ranges::is_permutation(labels, known->labels)) {
    if (Status set = call.node.host.LabelDatacenter(known->id, labels); !set.ok()) return set;
    call.NoteChange(known->id, labels.empty() ? "the labels of its options"
                                              : "labels " + absl::StrJoin(labels, ","));
  }
  const StatusOr<DatacenterInfo> now = Find(call.node, known->id);
  if (now.ok()) labels = now->labels;  // an empty list has restored those of the options
  response.set_name(known->id);
  response.mutable_labels()->Add(labels.begin(), labels.end());
  return absl::OkStatus();
}

using enum Method::Reach;

}  // namespace

void DescribeDatacenter(const Membership& membership, const DatacenterInfo& known,
                        v1::Datacenter& row) {
  const bool is_gone = known.state == datacenter::DatacenterState::kInactive;
  row.set_name(known.id);
  row.set_region(known.region);
  row.set_zone(known.zone);
  row.set_state(std::string(known.stale && !is_gone ? "stale" : DatacenterStateName(known.state)));
  row.set_round_trip_ms(http::Milliseconds(known.round_trip.value_or(Duration::zero())));
  row.mutable_labels()->Add(known.labels.begin(), known.labels.end());
  row.set_nodes(known.nodes);
  row.set_load(known.load);
  row.set_drained(known.drained);
  row.set_drain_to(known.drain_to);
  row.set_unreachable(known.unreachable);
  for (const datacenter::HomeInfo& home : membership.homes) {
    if (home.holder == known.id) row.add_homes(home.name);
  }
}

void AddHomes(const Membership& membership, google::protobuf::RepeatedPtrField<v1::Home>& rows) {
  for (const datacenter::HomeInfo& home : membership.homes) {
    v1::Home& row = *rows.Add();
    row.set_name(home.name);
    row.set_holder(home.holder);
    row.set_generation(static_cast<double>(home.generation));
    row.set_moving(home.moving);
    row.set_served(HasLiveHolder(membership, home));
  }
}

constinit const Method kDatacenters = {.name = "Datacenters",
                                       .reach = kOneNode,
                                       .answer = kTyped<List>,
                                       .rows = "datacenters",
                                       .cursor = kTyped<DatacenterCursor>};
constinit const Method kDrainDatacenter = {
    .name = "DrainDatacenter", .reach = kOneNode, .answer = kTyped<Drain>};
constinit const Method kLabelDatacenter = {
    .name = "LabelDatacenter", .reach = kOneNode, .answer = kTyped<Label>};

}  // namespace quern::admin

// The method that erases a grain.

#include "quern/erase.h"

#include <string>

#include "methods/method.h"

namespace quern::admin {
namespace {

Status EraseGrain(const Call& call, const v1::EraseRequest& request, v1::EraseResponse& response) {
  const std::string& target = request.target();
  const size_t slash = target.find('/');
  if (slash == 0 || slash == std::string::npos) {
    return absl::InvalidArgumentError("\"" + target + "\" is no grain: write KIND/KEY");
  }
  const GrainId id(target.substr(0, slash), target.substr(slash + 1));
  if (Status valid = id.Validate(); !valid.ok()) return valid;
  call.NoteChange(target, "erase");  // an attempt that fails may have changed something, too
  const auto& deleted = request.deleted_datacenters();
  const EraseOptions options{call.timeout, {deleted.begin(), deleted.end()}};
  const StatusOr<Erased> erased = Erase(call.node.system, id, options);
  if (!erased.ok()) return erased.status();
  response.set_node(call.node.name);
  response.set_datacenter(call.node.facts.datacenter);
  response.set_target(target);
  response.set_schedules(static_cast<double>(erased->schedules));
  response.set_parked_messages(static_cast<double>(erased->parked_messages));
  response.set_global(erased->is_global);
  return absl::OkStatus();
}

}  // namespace

constinit const Method kErase = {
    .name = "Erase", .reach = Method::Reach::kTarget, .answer = kTyped<EraseGrain>};

}  // namespace quern::admin

// The method that adds layouts to stored states.

#include "methods/method.h"
#include "methods/store_loss.h"
#include "quern/cluster/internal/stored_grains.h"
#include "quern/runtime/state_transfer.h"

namespace quern::admin {
namespace {

Status AddLayoutsOfPage(const Call& call, const v1::AddLayoutsRequest& request,
                        v1::AddLayoutsResponse& response) {
  if (request.kind().empty()) return absl::InvalidArgumentError("name a kind: see quern kinds");
  System& system = call.node.system;
  const auto page = system.Service<cluster::internal::StoredGrains>().List(
      request.kind(), request.after(), call.timeout);
  if (!page.ok()) return page.status();
  Status intact = VerifyOwnStore(system, call.timeout);
  if (intact.ok()) intact = VerifyGlobalStore(system, call.timeout);
  if (!intact.ok()) return intact;
  if (request.after().empty()) call.NoteChange(request.kind(), "add layouts");
  const StatusOr<size_t> added = AddLayouts(system, page->grains, call.timeout);
  if (!added.ok()) return added.status();
  response.set_node(call.node.name);
  response.set_states(static_cast<double>(page->grains.size()));
  response.set_added(static_cast<double>(*added));
  response.set_next(page->cursor);
  return absl::OkStatus();
}

}  // namespace

constinit const Method kAddLayouts = {
    .name = "AddLayouts", .reach = Method::Reach::kOneNode, .answer = kTyped<AddLayoutsOfPage>};

}  // namespace quern::admin

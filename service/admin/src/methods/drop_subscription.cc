// The method that drops the name of a durable subscription.

#include "methods/method.h"
#include "quern/channel/system_topics.h"

namespace quern::admin {
namespace {

Status DropSubscriptionName(const Call& call, const v1::DropSubscriptionRequest& request,
                            v1::DropSubscriptionResponse& response) {
  Status dropped = call.node.system.topics().DropSubscription(request.name());
  if (!dropped.ok()) return dropped;
  call.NoteChange(request.name(), "drop of a durable subscription");
  response.set_node(call.node.name);
  response.set_name(request.name());
  return absl::OkStatus();
}

}  // namespace

constinit const Method kDropSubscription = {.name = "DropSubscription",
                                            .reach = Method::Reach::kOneNode,
                                            .answer = kTyped<DropSubscriptionName>};

}  // namespace quern::admin

#include "methods/store_loss.h"

#include <memory>
#include <string>
#include <utility>

#include <absl/synchronization/notification.h>

#include "methods/problem_list.h"
#include "quern/cluster/internal/store_guards.h"
#include "quern/runtime/internal/loss_id.h"
#include "text/text.h"

namespace quern::admin {
namespace {

using cluster::internal::StoreGuards;

constexpr size_t kLossTextBytesMax = 300;

// All nodes that use a store describe it alike, so that their reports become one problem.
std::string DescribeStore(const LocalNode& node, const cluster::StoreGuard& guard) {
  using cluster::internal::kKindStorePrefix;
  const std::string& name = guard.name();
  if (name == cluster::internal::kGlobalStore) return "the global control plane";
  if (name == cluster::internal::kGlobalDatabase) return "the global state store";
  if (name == cluster::internal::kRegionStore)
    return "the region's state store of " + node.facts.datacenter;
  if (name.starts_with(kKindStorePrefix)) {
    return "the store of the kind " + name.substr(kKindStorePrefix.size());
  }
  const std::string store = name == cluster::internal::kOwnDatabase ? "the state store"
                            : name == cluster::internal::kDurableStore
                                ? "the store of queues and topics"
                                : "the control plane";
  const std::string& datacenter = node.facts.datacenter;
  return datacenter.empty() ? store : store + " of " + datacenter;
}

std::string CommandFor(const LocalNode& node, const std::string& loss) {
  return "quern accept-loss " +
         http::CleanText(quern::internal::LossIdIn(loss), kLossTextBytesMax) +
         (node.facts.datacenter.empty() ? "" : " --node DATACENTER/NODE");
}

// Returns the answer to a request that has accepted nothing.
Status ExplainWhyNot(const LocalNode& node, const std::string& id) {
  std::string text =
      id.empty() ? "" : "no store has the loss " + http::CleanText(id, kLossTextBytesMax);
  for (const auto& guard : node.system.Service<StoreGuards>().All()) {
    const std::string loss = guard->health().loss;
    if (loss.empty()) continue;
    text += (text.empty() ? "" : "; ") + DescribeStore(node, *guard) + " has lost state (" +
            http::CleanText(loss, kLossTextBytesMax) +
            "): accept that with: " + CommandFor(node, loss);
  }
  return text.empty() ? absl::OkStatus() : absl::FailedPreconditionError(text);
}

Status AcceptLosses(const Call& call, const v1::AcceptLossRequest& request,
                    v1::AcceptLossResponse& response) {
  response.set_node(call.node.name);
  const Time deadline = TimeAfter(SystemClock().Now(), call.timeout);
  for (const auto& guard : call.node.system.Service<StoreGuards>().All()) {
    StatusOr<std::string> loss;
    absl::Notification answered;
    guard->AcceptLossById(request.id(), deadline - SystemClock().Now(),
                          [&](StatusOr<std::string> accepted) {
                            loss = std::move(accepted);
                            answered.Notify();
                          });
    answered.WaitForNotification();
    const std::string store = DescribeStore(call.node, *guard);
    if (!loss.ok()) {
      return {loss.status().code(), store + ": " + std::string(loss.status().message())};
    }
    if (loss->empty()) continue;
    call.NoteChange(call.node.name, "acceptance of the loss in " + store);
    v1::AcceptedLoss& row = *response.add_accepted();
    row.set_store(store);
    row.set_loss(http::CleanText(*loss, kLossTextBytesMax));
  }
  return response.accepted().empty() ? ExplainWhyNot(call.node, request.id()) : absl::OkStatus();
}

Status Verify(const std::shared_ptr<cluster::StoreGuard>& guard, Duration timeout) {
  if (guard == nullptr) return absl::OkStatus();
  Status verdict;
  absl::Notification answered;
  guard->Verify(timeout, [&](Status found) {
    verdict = std::move(found);
    answered.Notify();
  });
  answered.WaitForNotification();
  return verdict;
}

}  // namespace

Status VerifyOwnStore(System& system, Duration timeout) {
  return Verify(system.Service<StoreGuards>().Own(), timeout);
}

Status VerifyGlobalStore(System& system, Duration timeout) {
  return Verify(system.Service<StoreGuards>().Global(), timeout);
}

void AddLostStateProblems(LocalNode& node, v1::OverviewResponse& overview) {
  for (const auto& guard : node.system.Service<StoreGuards>().All()) {
    const cluster::StoreHealth health = guard->health();
    if (!health.damage.empty()) {
      Problems{overview}.Add(kCritical, "record_damaged",
                             DescribeStore(node, *guard) + " cannot read the record of " +
                                 http::CleanText(health.damage, kLossTextBytesMax) +
                                 ", so that grain answers DATA_LOSS",
                             "Replace the damaged replica, or restore a backup into an empty store "
                             "(docs/operate/backup.md).");
    }
    const std::string& loss = health.loss;
    if (loss.empty()) continue;
    v1::Problem& problem = *overview.add_problems();
    problem.set_severity(v1::Problem::CRITICAL);
    problem.set_id("state_lost");
    problem.set_text(
        DescribeStore(node, *guard) + " has lost state (" +
        http::CleanText(loss, kLossTextBytesMax) + "), so " +
        (guard->name() == cluster::internal::kDurableStore ? "its calls" : "its grains") +
        " answer DATA_LOSS");
    problem.set_advice(
        "Restore a backup (docs/operate/backup.md), or continue with what is left: " +
        CommandFor(node, loss));
  }
}

constinit const Method kAcceptLoss = {
    .name = "AcceptLoss", .reach = Method::Reach::kOneNode, .answer = kTyped<AcceptLosses>};

}  // namespace quern::admin

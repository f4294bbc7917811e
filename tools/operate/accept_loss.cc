// `quern accept-loss`: lets grains start empty after their store has lost state.

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/commands.h"
#include "tools/operate/session.h"
#include "tools/output/text.h"

namespace quern::tools {
namespace {

constexpr char kAcceptLossHelp[] = R"(Lets grains start empty after their store has lost state.

Usage: quern accept-loss [options]

Examples
  quern accept-loss                       after quern check has reported state_lost
  quern accept-loss --node eu-west/web-1  for the stores that this node uses

A store that has lost state cannot tell a lost grain from a new one, so each grain without stored state
answers DATA_LOSS. This command ends that on all nodes, and cannot be undone: a grain that has
started empty keeps its new state. If there is a backup, import it instead.

It covers all stores of one node, including the global ones. That node must allow changes
(QUERN_ADMIN_WRITABLE=yes). If none does, start one with QUERN_RECOVER_CONTROL_PLANE=yes, which
accepts each loss while it runs.
)";

constexpr std::chrono::seconds kAcceptLossTime{10};

}  // namespace

int RunAcceptLoss(std::vector<std::string> arguments) {
  v1::AcceptLossRequest request;
  Session session("accept-loss", kAcceptLossHelp, 0);
  session.line().Add("--node", "NODE", "the node whose stores are meant", request.mutable_node());
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;

  v1::AcceptLossResponse response;
  const Status status = session.Call("AcceptLoss", request, &response, kAcceptLossTime);
  if (!status.ok()) return session.Fail(status);

  std::string text;
  for (const v1::AcceptedLoss& row : response.accepted()) {
    text += "The loss in " + row.store() + " is accepted: " + row.loss() + ". ";
  }
  text += text.empty() ? "The stores of " + response.node() + " have no loss to accept."
                       : "Grains without stored state now start empty.";
  return session.ShowResult(response, Paragraph("", Printable(text), session.terminal().columns));
}

}  // namespace quern::tools

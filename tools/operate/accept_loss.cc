// `quern accept-loss`: lets grains continue after their store has lost state.

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/commands.h"
#include "tools/operate/session.h"
#include "tools/output/text.h"

namespace quern::tools {
namespace {

constexpr char kAcceptLossHelp[] = R"(Lets grains continue after their store has lost state.

Usage: quern accept-loss [ID] [options]

Examples
  quern accept-loss 3f2a9c1d5e7b                       with the id that quern check shows
  quern accept-loss 3f2a9c1d5e7b --node eu-west/web-1  for a store that this node uses

While a store has lost state, all its grains answer DATA_LOSS, and so does a lost queue or topic.
This command accepts one loss on all nodes, and cannot be undone: they continue with older contents,
or start empty. If there is a backup, restore it instead. Without an id, the command only names the
losses.

The node must allow changes (QUERN_ADMIN_WRITABLE=yes). If none does, start one with
QUERN_ACCEPT_LOSS=ID.
)";

constexpr std::chrono::seconds kAcceptLossTime{10};

}  // namespace

int RunAcceptLoss(std::vector<std::string> arguments) {
  v1::AcceptLossRequest request;
  Session session("accept-loss", kAcceptLossHelp, 0);
  session.line().AddOptional("ID", request.mutable_id());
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
                       : "Work now continues with what is left.";
  return session.ShowResult(response, Paragraph("", Printable(text), session.terminal().columns));
}

}  // namespace quern::tools

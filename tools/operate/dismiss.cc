// `quern dismiss`: ends the report of a lost node, or of actors that could not restart.

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/commands.h"
#include "tools/operate/session.h"
#include "tools/output/text.h"

namespace quern::tools {
namespace {

constexpr char kDismissHelp[] =
    R"(Ends the report of a lost node, or of actors that could not restart.

Usage: quern dismiss NODE|/PATH [options]

Examples
  quern dismiss eu-west/web-3             this node will not return
  quern dismiss /shop --node web-1        the actors that web-1 has given up at or below this path

"quern check" and the dashboard report a lost node until it returns, until another node with the same
roles and kinds takes its place, or until you dismiss it. The timeline keeps its eviction.

The node that is asked must allow changes (QUERN_ADMIN_WRITABLE=yes).
)";

}  // namespace

int RunDismiss(std::vector<std::string> arguments) {
  v1::DismissRequest request;
  Session session("dismiss", kDismissHelp, /*features=*/0);
  session.line().Add("NODE|/PATH", request.mutable_subject());
  session.line().Add("--node", "NODE", "the node that reports the actors", request.mutable_node());
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;

  v1::DismissResponse response;
  const Status status = session.Call("Dismiss", request, &response);
  if (!status.ok()) return session.Fail(status);

  const std::string text = "The loss of " + response.subject() + " is no longer reported.";
  return session.ShowResult(response, Paragraph("", Printable(text), session.terminal().columns));
}

}  // namespace quern::tools

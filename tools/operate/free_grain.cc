// `quern free`: ends the quarantine of a grain.

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/commands.h"
#include "tools/operate/session.h"
#include "tools/output/text.h"

namespace quern::tools {
namespace {

constexpr char kFreeHelp[] = R"(Ends the quarantine of a grain that kept crashing its process.

Usage: quern free KIND/KEY [options]

Examples
  quern free cart/alice
  quern free cart/alice --node eu-west/web-1  each datacenter has its own quarantine

"quern check" names the grains in quarantine. A freed grain gets the reminders and stored messages that have
waited for it. If it still has its fault, it crashes a few more processes, and is set aside again. A new
release of the program frees all grains without this command.

The node must allow changes (QUERN_ADMIN_WRITABLE=yes).
)";

}  // namespace

int RunFree(std::vector<std::string> arguments) {
  v1::FreeGrainRequest request;
  Session session("free", kFreeHelp, /*features=*/0);
  session.line().Add("KIND/KEY", request.mutable_target());
  session.line().Add("--node", "NODE", "a node of the grain's datacenter", request.mutable_node());
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;

  v1::FreeGrainResponse response;
  const Status status = session.Call("FreeGrain", request, &response);
  if (!status.ok()) return session.Fail(status);

  const std::string text = response.target() + " is no longer in quarantine.";
  return session.ShowResult(response, Paragraph("", Printable(text), session.terminal().columns));
}

}  // namespace quern::tools

// `quern end`: ends the activation of a grain by force.

#include <string>
#include <utility>
#include <vector>

#include "tools/commands.h"
#include "tools/operate/session.h"
#include "tools/output/text.h"

namespace quern::tools {
namespace {

constexpr char kEndHelp[] = R"(Ends the activation of a grain whose handler does not return.

Usage: quern end KIND/KEY [options]

Examples
  quern end cart/alice                 its handlers have a second to return
  quern end cart/alice --timeout 20s

The asks and sleeps of its handlers are cancelled, and the next activation gets the messages that wait. A
handler that has not returned by --timeout is abandoned: it can no longer save, and the messages behind it
are not handled. The grain continues with its saved state. Look first with quern waits or quern stack.

The node of the grain must allow changes (QUERN_ADMIN_WRITABLE=yes).
)";

}  // namespace

int RunEnd(std::vector<std::string> arguments) {
  v1::ExplainRequest where;
  Session session("end", kEndHelp, /*features=*/0);
  session.line().Add("KIND/KEY", where.mutable_target());
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;

  v1::ExplainResponse found;
  Status status = session.Call("Explain", where, &found);
  if (!status.ok()) return session.Fail(status);
  if (!found.active()) return session.Fail(absl::NotFoundError(where.target() + " is not active"));
  v1::EndGrainRequest request;
  request.set_node(found.node());
  request.set_target(where.target());
  v1::EndGrainResponse response;
  status = session.Call("EndGrain", request, &response);
  if (!status.ok()) return session.Fail(status);

  std::string text = response.target() + " has ended on " + response.node() + ".";
  if (response.abandoned()) {
    text += " Its handler still runs, and is abandoned with " +
            CountText(response.messages(), "message") + ". Restart that node when you can.";
  }
  return session.ShowResult(response, Paragraph("", Printable(text), session.terminal().columns));
}

}  // namespace quern::tools

// `quern drop-subscription`: forgets the position of a durable subscription.

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/commands.h"
#include "tools/operate/session.h"
#include "tools/output/text.h"

namespace quern::tools {
namespace {

constexpr char kDropSubscriptionHelp[] =
    R"(Forgets the position of a durable subscription, and gives up its unread messages.

Usage: quern drop-subscription NAME [options]

Examples
  quern drop-subscription audit
  quern drop-subscription audit --node eu-west/web-1  each datacenter has its own log

The log of topics keeps the unread messages of a name, and refuses publishes when it is full of them. Drop a
name that is no longer used; "quern check" reports those. A name that is open is refused. The next
subscription of a dropped name begins as a new one.

The node must allow changes (QUERN_ADMIN_WRITABLE=yes).
)";

}  // namespace

int RunDropSubscription(std::vector<std::string> arguments) {
  v1::DropSubscriptionRequest request;
  Session session("drop-subscription", kDropSubscriptionHelp, /*features=*/0);
  session.line().Add("NAME", request.mutable_name());
  session.line().Add("--node", "NODE", "a node whose log is meant", request.mutable_node());
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;

  v1::DropSubscriptionResponse response;
  const Status status = session.Call("DropSubscription", request, &response);
  if (!status.ok()) return session.Fail(status);

  const std::string text =
      "Dropped the subscription " + response.name() + " from the log of " + response.node() + ".";
  return session.ShowResult(response, Paragraph("", Printable(text), session.terminal().columns));
}

}  // namespace quern::tools

// `quern add-layouts`: lets stored states record the names of their fields.

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "quern/runtime/clock.h"
#include "tools/commands.h"
#include "tools/operate/session.h"
#include "tools/output/text.h"

namespace quern::tools {
namespace {

constexpr char kAddLayoutsHelp[] =
    R"(Lets the stored states of a kind record the names of their fields.

Usage: quern add-layouts KIND [options]

Examples
  quern add-layouts account
  quern add-layouts cart --node eu-west/web-1  a kind with one grain per datacenter needs one run in each

States that earlier versions of Quern have saved are read by the position of their fields. Run this before
a release that inserts, removes or reorders fields. It activates each stored grain of the kind, changes no
value, and can be repeated.

The node must allow changes (QUERN_ADMIN_WRITABLE=yes).
)";

constexpr std::chrono::seconds kPageTime{10};
constexpr std::chrono::seconds kProgressEvery{2};

}  // namespace

int RunAddLayouts(std::vector<std::string> arguments) {
  v1::AddLayoutsRequest request;
  Session session("add-layouts", kAddLayoutsHelp, /*features=*/0);
  session.line().Add("KIND", request.mutable_kind());
  session.line().Add("--node", "NODE", "the node whose stores are meant", request.mutable_node());
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;

  v1::AddLayoutsResponse total;
  Time reported_at = SystemClock().Now();
  do {
    v1::AddLayoutsResponse page;
    const Status status = session.Call("AddLayouts", request, &page, kPageTime);
    if (!status.ok()) return session.Fail(status);
    total.set_node(page.node());
    total.set_states(total.states() + page.states());
    total.set_added(total.added() + page.added());
    request.set_node(page.node());
    request.set_after(page.next());
    if (SystemClock().Now() - reported_at < kProgressEvery) continue;
    reported_at = SystemClock().Now();
    session.Remark(CountText(total.states(), "state") + " so far");
  } while (!request.after().empty());

  const std::string text =
      total.states() == 0
          ? "The stores of " + total.node() + " have no state of the kind " + request.kind() +
                ". If the kind has a store of its own, call quern::AddLayouts() in the program."
          : "Added " + CountText(total.added(), "layout") + " to " +
                CountText(total.states(), "state") + " of the kind " + request.kind() + ".";
  return session.ShowResult(total, Paragraph("", Printable(text), session.terminal().columns));
}

}  // namespace quern::tools

// `quern down`: removes a node from its cluster.

#include <algorithm>
#include <chrono>
#include <cmath>
#include <string>
#include <utility>
#include <vector>

#include "quern/runtime/clock.h"
#include "tools/commands.h"
#include "tools/operate/session.h"
#include "tools/output/text.h"

namespace quern::tools {
namespace {

constexpr char kDownHelp[] = R"(Removes a node from its cluster, and waits for that.

Usage: quern down NODE [options]

Examples
  quern down web-1              it may still run: its grains move when it can no longer serve them
  quern down web-1 --exited     you know that its process has ended: its grains move at once

Without --exited the command is always safe. It revokes the node's lease, and waits until the node has
stopped serving, or until its lease and its peer lease have run out. It gives up after 10 minutes or
--timeout with exit code 4, and the removal continues. A node that still runs joins again as a new member;
to keep grains off it, use quern drain.

Give --exited only if the process has ended or its machine is switched off. It is refused for a node that
answers or renews its lease. But a node behind a network partition does neither, and its grains and locks
would have two owners.

The node that is asked must allow changes (QUERN_ADMIN_WRITABLE=yes). If several datacenters have a node of
that name, write DATACENTER/NODE.
)";

constexpr std::chrono::minutes kDownTimeoutDefault{10};
constexpr std::chrono::milliseconds kDownStep = std::chrono::seconds(1);
// The check of --exited watches the lease for a part of its length.
constexpr std::chrono::milliseconds kDownBeginTimeout = std::chrono::seconds(30);

// Returns what the removal waits for. The text changes every ten seconds at most.
std::string DownProgress(const v1::DownResponse& response, bool exited) {
  if (response.peer_lease_ms() > 0 && !exited) {
    return response.node() + " may still serve on a peer lease, for at most " +
           MillisText(std::ceil(response.peer_lease_ms() / 10'000) * 10'000) + " more.";
  }
  return exited ? "The exit of " + response.node() + " is being written to the control plane."
                : "The lease of " + response.node() +
                      " is revoked. Waiting until it stops, or the lease runs out.";
}

// Repeats the request until the node is removed or the time is over.
Status AwaitRemoval(Session& session, v1::DownRequest request, Time deadline,
                    v1::DownResponse* response) {
  std::string shown;
  while (!response->done() && SystemClock().Now() < deadline) {
    const std::string progress = DownProgress(*response, request.exited());
    if (std::exchange(shown, progress) != progress) session.Remark(progress);
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - SystemClock().Now());
    request.set_node(response->node());  // with its datacenter
    request.set_incarnation(response->incarnation());
    request.set_timeout_ms(
        static_cast<uint32_t>(std::clamp(left, kDownStep / 10, kDownStep).count()));
    if (const Status status = session.Call("Down", request, response); !status.ok()) {
      return {status.code(), std::string(status.message()) + ". The removal of " + request.node() +
                                 " continues.  See: quern members"};
    }
  }
  return absl::OkStatus();
}

}  // namespace

int RunDown(std::vector<std::string> arguments) {
  v1::DownRequest request;
  bool exited = false;
  Session session("down", kDownHelp, Session::kLongTimeout);
  session.line().Add("NODE", request.mutable_node());
  session.line().Add("--exited", "its process has ended, so no lease is waited for", &exited);
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;

  const std::chrono::milliseconds timeout =
      session.timeout().count() > 0 ? session.timeout() : kDownTimeoutDefault;
  const Time deadline = TimeAfter(SystemClock().Now(), timeout);
  request.set_exited(exited);
  request.set_timeout_ms(static_cast<uint32_t>(std::min(timeout, kDownBeginTimeout).count()));
  v1::DownResponse response;
  Status status = session.Call("Down", request, &response);
  if (status.ok()) status = AwaitRemoval(session, request, deadline, &response);
  if (!status.ok()) return session.Fail(status);
  if (!response.done()) {
    session.ShowResult(response, "");
    return session.Fail(absl::DeadlineExceededError(
        response.node() + " is still a member, and its removal continues.  See: quern check"));
  }
  const std::string text =
      response.node() + (response.incarnation() == 0 ? " was removed before." : " is removed.");
  return session.ShowResult(response, Paragraph("", Printable(text), session.terminal().columns));
}

}  // namespace quern::tools

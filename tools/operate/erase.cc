// `quern erase`: removes the stored content of a grain.

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/commands.h"
#include "tools/operate/session.h"
#include "tools/output/text.h"

namespace quern::tools {
namespace {

constexpr char kEraseHelp[] = R"(Removes the stored content of a grain for good.

Usage: quern erase KIND/KEY [options]

Examples
  quern erase user/7
  quern erase cart/7 --datacenter eu-west  a kind with one grain per datacenter needs one run in each

It removes the state with its events, maps, stored replies and unsent messages, and the schedules and parked
messages of the grain. For a global grain it also removes the copies in all datacenters. The key remains, as
do older backups and the tables of your program. If the command fails, some content may remain: run it again.

The nodes must allow changes (QUERN_ADMIN_WRITABLE=yes).
)";

// Repeats the request in the datacenters other than that of `total`, and adds their counts to it. One that
// fails does not keep the others from it. A node of the previous version erases only in its own datacenter.
Status EraseElsewhere(Session& session, const v1::EraseRequest& request, v1::EraseResponse& total) {
  session.set_datacenter("");
  v1::DatacentersRequest all;
  all.set_limit(Session::kPageRowsMax);
  v1::DatacentersResponse known;
  if (Status listed = session.Call("Datacenters", all, &known); !listed.ok()) return listed;
  Status result;
  for (const v1::Datacenter& datacenter : known.datacenters()) {
    const auto& deleted = request.deleted_datacenters();
    if (datacenter.name() == total.datacenter()) continue;
    if (std::find(deleted.begin(), deleted.end(), datacenter.name()) != deleted.end()) continue;
    if (datacenter.state() == "inactive" || datacenter.state() == "registered") {
      v1::Unanswered& stopped = *total.add_unanswered();
      stopped.set_node(datacenter.name() + "/");
      stopped.set_why("it has no nodes, so its store may keep a copy");
      continue;
    }
    session.set_datacenter(datacenter.name());
    v1::EraseResponse response;
    const Status status = session.Call("Erase", request, &response);
    total.set_schedules(total.schedules() + response.schedules());
    total.set_parked_messages(total.parked_messages() + response.parked_messages());
    // A datacenter that runs and does not host the kind has no copy.
    if (status.ok() || (absl::IsNotFound(status) && datacenter.state() == "active")) continue;
    result.Update(absl::UnavailableError(request.target() + " is erased, but " + datacenter.name() +
                                         " may keep a copy; run the command again when that "
                                         "datacenter answers: " +
                                         std::string(status.message())));
  }
  return result;
}

}  // namespace

int RunErase(std::vector<std::string> arguments) {
  v1::EraseRequest request;
  std::string datacenter;
  Session session("erase", kEraseHelp, /*features=*/0);
  session.line().Add("KIND/KEY", request.mutable_target());
  session.line().Add("--datacenter", "NAME", "the datacenter whose grain is meant", &datacenter);
  std::vector<std::string> deleted;
  session.line().Add("--deleted-datacenter", "NAME", "one whose stores you have deleted", &deleted);
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;
  for (const std::string& name : deleted) request.add_deleted_datacenters(name);

  session.set_datacenter(datacenter);
  v1::EraseResponse response;
  Status status = session.Call("Erase", request, &response);
  if (status.ok() && response.global()) status = EraseElsewhere(session, request, response);
  if (!status.ok()) return session.Fail(status);

  const bool is_local = !response.global() && !response.datacenter().empty();
  const std::string text = "Erased " + response.target() +
                           (is_local ? " through " + response.datacenter() : "") + ", with " +
                           CountText(response.schedules(), "schedule") + " and " +
                           CountText(response.parked_messages(), "parked message") + ".";
  return session.ShowResult(response, Paragraph("", Printable(text), session.terminal().columns));
}

}  // namespace quern::tools

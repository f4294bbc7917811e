// `quern members`, `actors`, `kinds` and `grains`: the commands that list what runs.

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/str_join.h>

#include "tools/commands.h"
#include "tools/operate/name_checks.h"
#include "tools/operate/session.h"
#include "tools/output/text.h"
#include "tools/output/text_table.h"

namespace quern::tools {
namespace {

using enum TextTable::Trait;

constexpr char kMembersHelp[] = R"(Lists the nodes of the cluster, in all its datacenters.

Usage: quern members [options]

Examples
  quern members                        the cluster that runs on this machine
  quern members --dc eu-west           one datacenter
  quern members -o jsonl | jq .name    one line of JSON per node

A star marks the coordinator of a datacenter.
)";

constexpr char kActorsHelp[] = R"(Lists actors by node and path.

Usage: quern actors [PATH] [options]

Examples
  quern actors --node web-1        the actors of one node
  quern actors /shop               those below /shop
  quern actors /shop --children    only its children
)";

constexpr char kKindsHelp[] =
    R"(Lists the kinds that each node hosts, and counts their active grains.

Usage: quern kinds [options]

Examples
  quern kinds                 how the grains are spread over the nodes
  quern kinds --node web-1    what one node hosts
)";

constexpr char kGrainsHelp[] = R"(Lists active grains by kind and key.

Usage: quern grains [KIND] [options]

Examples
  quern grains account                       the grains of one kind
  quern grains account/al                    those whose key begins with "al"
  quern grains account --limit 0 -o jsonl    all of them, page by page
)";

TextTable MembersTable(const v1::OverviewResponse& response) {
  const bool has_app = std::ranges::any_of(
      response.nodes(), [](const v1::Node& node) { return !node.app_version().empty(); });
  std::vector<TextTable::Column> columns = {{"NODE"},
                                            {"STATE"},
                                            {"GRAINS", kNumber},
                                            {"ACTORS", kNumber | kMinor},
                                            {"MEMORY", kNumber | kMinor},
                                            {"UP", kNumber | kMinor},
                                            {"ADDRESS", kMinor},
                                            {"ROLES", kMinor},
                                            {"PID", kNumber | kMinor},
                                            {"VERSION", kMinor}};
  if (has_app) columns.push_back({"APP"});
  TextTable table(columns);
  const auto add = [&](std::vector<TextTable::Cell> cells) {
    cells.erase(cells.begin() + std::ssize(columns), cells.end());
    table.Add(std::move(cells));
  };
  for (const v1::Node& node : response.nodes()) {
    const bool unready = node.state() == "active" && !node.ready();
    const std::string state =
        (unready ? "unready" : node.state()) + (node.coordinator() ? "*" : "");
    add({node.name(),
         {state, node.ready() ? Tone::kGood : Tone::kWarning},
         CountText(node.counts().grains()),
         CountText(node.counts().actors()),
         BytesText(node.counts().resident_bytes()),
         MillisText(node.uptime_ms()),
         node.address(),
         absl::StrJoin(node.roles(), ","),
         CountText(node.pid()),
         node.version(),
         node.app_version()});
  }
  for (const v1::Unanswered& missing : response.unanswered()) {
    add({missing.node(), {"silent", Tone::kBad}, "", "", "", "", "", "", "", "", ""});
  }
  return table;
}

// Returns true for the actors of which Quern has one per subscription or outbox.
bool IsPlumbing(const v1::Actor& actor) {
  const std::string& name = actor.actor_class();
  if (name.starts_with("quern::outbox::")) return name.ends_with("::RelayActor");
  return name.starts_with("quern::channel::") &&
         (name.ends_with("::ChannelFeed") || name.ends_with("::FeedWatch"));
}

}  // namespace

int RunMembers(std::vector<std::string> arguments) {
  Session session("members", kMembersHelp, Session::kScoped | Session::kPaged);
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;

  v1::OverviewResponse response;
  const Status status = session.List("Overview", v1::OverviewRequest(), &response, "nodes");
  if (!status.ok()) return session.Fail(status);
  const int code = session.Show(response, MembersTable(response).Format(session.terminal()));
  if (!response.problems().empty()) {
    session.Remark("The cluster has " + CountText(response.problems_size(), "problem") +
                   ". See: quern check");
  }
  return code;
}

int RunActors(std::vector<std::string> arguments) {
  std::string path;
  bool children = false;
  bool all = false;
  Session session("actors", kActorsHelp, Session::kScoped | Session::kPaged);
  session.line().AddOptional("PATH", &path);
  session.line().Add("--children", "leaves out the descendants of the children", &children);
  session.line().Add("--all", "also shows the actors that serve subscriptions and outboxes", &all);
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;

  if (!path.empty() && !path.starts_with('/')) path.insert(0, 1, '/');
  if (path.size() > 1 && path.ends_with('/')) path.pop_back();
  v1::ActorsRequest request;
  request.set_under(path);
  request.set_children_only(children);
  int hidden = 0;
  session.Hide([&](const google::protobuf::Message& row) {
    const bool hides = !all && IsPlumbing(static_cast<const v1::Actor&>(row));
    hidden += hides ? 1 : 0;
    return hides;
  });
  v1::ActorsResponse response;
  Status status = session.List("Actors", request, &response);
  if (status.ok() && session.listed_nothing()) status = CheckTarget(session, path);
  if (!status.ok()) return session.Fail(status);

  TextTable table({{"PATH"},
                   {"NODE"},
                   {"STATE"},
                   {"QUEUED", kNumber},
                   {"CHILDREN", kNumber | kMinor},
                   {"CLASS", kMinor}});
  for (const v1::Actor& actor : response.actors()) {
    table.Add({actor.path(), actor.node(), actor.waiting() ? "waiting" : actor.state(),
               actor.has_queued() ? CountText(actor.queued()) : "?", CountText(actor.children()),
               actor.actor_class()});
  }
  const int code = session.Show(response, table.Format(session.terminal()));
  if (hidden > 0) {
    session.Remark("--all also shows " + CountText(hidden, "actor") +
                   " of subscriptions and outboxes.");
  }
  if (session.listed_nothing()) {
    session.Remark(path.empty() ? "There are no actors."
                                : "There are no actors below " + path + ". \"quern explain " +
                                      path + "\" shows that one itself.");
  }
  return code;
}

int RunKinds(std::vector<std::string> arguments) {
  Session session("kinds", kKindsHelp, Session::kScoped | Session::kPaged);
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;

  v1::KindsResponse response;
  if (Status status = session.List("Kinds", v1::KindsRequest(), &response); !status.ok()) {
    return session.Fail(status);
  }
  TextTable table({{"KIND"}, {"NODE"}, {"OF", kMinor}, {"ACTIVE", kNumber}});
  for (const v1::Kind& kind : response.kinds()) {
    table.Add({kind.kind(), kind.node(), kind.of_grains() ? "grains" : "actors",
               kind.of_grains() ? CountText(kind.active()) : ""});
  }
  const int code = session.Show(response, table.Format(session.terminal()));
  if (session.listed_nothing()) session.Remark("No kind is hosted.");
  return code;
}

int RunGrains(std::vector<std::string> arguments) {
  std::string filter;
  Session session("grains", kGrainsHelp, Session::kScoped | Session::kPaged);
  session.line().AddOptional("KIND", &filter);
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;
  if (filter.starts_with('/')) {
    return session.line().Refuse("a path names actors, which \"quern actors\" lists");
  }

  v1::GrainsRequest request;
  const size_t slash = filter.find('/');
  request.set_kind(filter.substr(0, slash));
  if (slash != std::string::npos) request.set_key_prefix(filter.substr(slash + 1));
  v1::GrainsResponse response;
  Status status = session.List("Grains", request, &response);
  if (status.ok() && session.listed_nothing()) status = CheckTarget(session, filter);
  if (!status.ok()) return session.Fail(status);

  TextTable table({{"GRAIN"},
                   {"NODE"},
                   {"STATE", kMinor},
                   {"QUEUED", kNumber},
                   {"IDLE", kNumber | kMinor},
                   {"AGE", kNumber | kMinor},
                   {"EPOCH", kMinor}});
  for (const v1::Grain& grain : response.grains()) {
    table.Add({grain.kind() + "/" + grain.key(), grain.node(), grain.state(),
               CountText(grain.queued()), MillisText(grain.idle_ms()),
               MillisText(grain.active_for_ms()), grain.epoch()});
  }
  const int code = session.Show(response, table.Format(session.terminal()));
  if (session.listed_nothing()) session.Remark("No such grain is active.");
  return code;
}

}  // namespace quern::tools

// `quern check`: the health of a cluster, or of the nodes of this machine.

#include <algorithm>
#include <iostream>
#include <string>
#include <utility>
#include <vector>

#include "tools/commands.h"
#include "tools/operate/session.h"
#include "tools/operate/verdict.h"
#include "tools/output/text.h"

namespace quern::tools {
namespace {

using Level = Verdict::Level;

constexpr char kHealthHelp[] = R"(Says whether the cluster is healthy, and what to do if it is not.

Usage: quern check [options]

Examples
  quern check                                   the problems of the whole cluster
  quern check --min-nodes 3 --output nagios     as a plugin of Nagios or Icinga
  quern check --output prometheus               for the textfile collector of node_exporter
  quern check --ready                           only the local node, as the HEALTHCHECK of a container

The exit code is 5 if a problem is critical, and 4 if no node answers. With nagios it is 0, 1, 2 or 3 as
Nagios expects. With prometheus it is 0, because the result is in quern_check_status.
)";

struct Options {
  bool ready = false;
  bool alive = false;
  bool strict = false;
  int min_nodes = 0;
};

StatusOr<Verdict> CheckCluster(Session& session, const Options& options) {
  v1::OverviewRequest request;
  request.set_limit(1);
  v1::OverviewResponse response;
  if (Status status = session.Call("Overview", request, &response); !status.ok()) return status;

  Verdict verdict;
  verdict.cluster = response.cluster();
  const double nodes = response.nodes_answered();
  if (nodes < std::max(options.min_nodes, 1)) {
    verdict.problems.push_back({.id = "too_few_nodes",
                                .text = "only " + CountText(nodes) + " of at least " +
                                        CountText(std::max(options.min_nodes, 1), "node") +
                                        " answered",
                                .advice = "See which are left: quern members"});
  }
  for (const v1::Problem& problem : response.problems()) {
    const bool critical = problem.severity() == v1::Problem::CRITICAL;
    const bool is_lost_datacenter =
        problem.id() == "unanswered" &&
        std::ranges::any_of(response.datacenters(),
                            [&](const auto& row) { return row.name() + "/" == problem.node(); });
    verdict.problems.push_back({critical ? Level::kCritical : Level::kWarning, problem.id(),
                                problem.node(), problem.text(), problem.advice(),
                                is_lost_datacenter});
  }
  for (const v1::Unanswered& missing : response.unanswered()) {
    if (std::ranges::count(verdict.problems, missing.node(), &Verdict::Problem::node) > 0) continue;
    verdict.problems.push_back(
        {Level::kWarning, "unanswered", missing.node(), "no answer: " + missing.why()});
  }
  verdict.summary = response.cluster() + " has " + CountText(nodes, "node") + ", " +
                    CountText(response.total().grains(), "grain") + " and " +
                    CountText(static_cast<double>(verdict.problems.size()), "problem");
  verdict.figures = {
      {"nodes", "The nodes that have answered.", nodes},
      {"unanswered", "The nodes and datacenters that have not.", 1.0 * response.unanswered_size()},
      {"grains", "The active grains.", response.total().grains()},
      {"actors", "The actors.", response.total().actors()}};
  return verdict;
}

// Asks every local node of the cluster. Skipping a paused one would hide what this check looks for.
StatusOr<Verdict> CheckLocalNodes(Session& session, const std::string& state) {
  session.choice().needs_token = false;
  const StatusOr<std::vector<LocalNode>> nodes = session.choice().Candidates();
  if (!nodes.ok()) return nodes.status();

  Verdict verdict;
  verdict.cluster = nodes->front().cluster;
  for (const LocalNode& node : *nodes) {
    v1::Health health;
    const Status status =
        AdminClient(node.endpoint)
            .GetHealth("/" + state, &health,
                       session.timeout().count() > 0 ? session.timeout() : kAnswerGrace);
    if (!status.ok()) return status;
    if (health.ok()) continue;
    const std::string name = nodes->size() > 1 ? "process " + std::to_string(node.pid) : "";
    const size_t before = verdict.problems.size();
    for (const v1::Health::Check& check : health.checks()) {
      if (check.ok()) continue;
      std::string text = check.detail();
      if (check.failing_for_ms() > 0) text += " (for " + MillisText(check.failing_for_ms()) + ")";
      verdict.problems.push_back({.id = check.name(), .node = name, .text = text});
    }
    if (verdict.problems.size() == before) {
      verdict.problems.push_back({.id = state, .node = name, .text = "no reason was given"});
    }
  }
  verdict.summary = (verdict.problems.empty() ? "" : "not ") + state;
  return verdict;
}

// Monitoring needs a result also if the check could not be made.
Verdict VerdictOf(const Status& failure) {
  const bool unreachable = ExitCodeOf(failure) == kExitUnanswered;
  Verdict verdict;
  verdict.summary = std::string(failure.message());
  verdict.problems.push_back({.level = unreachable ? Level::kCritical : Level::kUnknown,
                              .id = unreachable ? "unreachable" : "check_failed",
                              .text = verdict.summary});
  return verdict;
}

int Report(Session& session, const Options& options, const StatusOr<Verdict>& result) {
  if (!result.ok() && session.format() == OutputFormat::kText) return session.Fail(result.status());
  const Verdict verdict = result.ok() ? *result : VerdictOf(result.status());
  if (session.format() == OutputFormat::kNagios) {
    std::cout << verdict.ToNagios();
    return static_cast<int>(verdict.level());
  }
  if (session.format() == OutputFormat::kPrometheus) {
    std::cout << verdict.ToPrometheus();
    if (!result.ok()) session.Fail(result.status());
    return kExitOk;
  }
  std::cout << (session.format() == OutputFormat::kJson ? verdict.ToJson()
                                                        : verdict.ToText(session.terminal()));
  if (!result.ok()) return ExitCodeOf(result.status());
  const Level least = options.strict ? Level::kWarning : Level::kCritical;
  return verdict.level() >= least ? kExitUnhealthy : kExitOk;
}

}  // namespace

int RunCheck(std::vector<std::string> arguments) {
  Options options;
  Session session("check", kHealthHelp, Session::kScoped | Session::kVerdict);
  CommandLine& line = session.line();
  line.Add("--ready", "asks only whether the local node serves", &options.ready);
  line.Add("--alive", "asks only whether the local node makes progress", &options.alive);
  line.AddNumber("--min-nodes", "it is critical if fewer nodes answer", 1, 100'000,
                 &options.min_nodes);
  line.Add("--strict", "exit code 5 for a warning, too", &options.strict);
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;

  if (!options.ready && !options.alive)
    return Report(session, options, CheckCluster(session, options));
  if (options.ready && options.alive) return line.Refuse("--ready and --alive exclude each other");
  if (!session.node().empty() || !session.datacenter().empty() || options.min_nodes > 0) {
    return line.Refuse(
        "--ready and --alive ask the local node, or the one of --admin, and no others");
  }
  return Report(session, options, CheckLocalNodes(session, options.ready ? "ready" : "alive"));
}

}  // namespace quern::tools

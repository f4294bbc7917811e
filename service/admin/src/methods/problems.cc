#include "methods/problems.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>

#include "base/process_usage.h"
#include "methods/durable_problems.h"
#include "methods/losses.h"
#include "methods/member_servers.h"
#include "methods/memory_problem.h"
#include "methods/parked.h"
#include "methods/paused_members.h"
#include "methods/problem_list.h"
#include "methods/quarantine.h"
#include "methods/store_loss.h"
#include "methods/store_risks.h"
#include "methods/topic_problems.h"
#include "methods/wait_graph.h"
#include "quern/cluster/events.h"
#include "quern/datacenter/global_plane_health.h"
#include "quern/remoting/internal/socket.h"
#include "text/text.h"

namespace quern::admin {
namespace {

using absl::StrCat;

constexpr size_t kProblemsMax = 50;
constexpr Duration kRecent = std::chrono::minutes(1);
constexpr Duration kLongAsk = std::chrono::seconds(10);
constexpr size_t kLongMailbox = 1'000;
constexpr size_t kSpareDescriptorsMin = 32;
constexpr std::string_view kGlobalWritesLost = "global_writes_lost";
constexpr std::string_view kEvictionWaits = "eviction_waits";
constexpr std::string_view kClaimsFrozen = "quern_cluster_claims_frozen";

std::string Seconds(Duration duration) { return StrCat(duration / std::chrono::seconds(1), " s"); }

void CheckMembership(LocalNode& node, const MetricsSnapshot& metrics, const Problems& problems) {
  for (const HealthCheck& check : node.health.Ready()) {
    const bool is_severe = check.name == "member" || check.name == "lease" ||
                           check.name.ends_with("store") || check.name == "global_control_plane" ||
                           check.name == "homes" || check.name == kReachesPeers;
    // CheckHomes() and CheckSilentMembers() report these two once for all nodes.
    if (!check.ok && check.name != kDatacenterNotDrained && check.name != kFewEvictionsWait)
      problems.Add(is_severe ? kCritical : kWarning, "not_ready", check.detail, check.advice);
  }
  if (const double left = metrics.Value(metric_names::kPeerLeaseSecondsLeft); left > 0) {
    problems.Add(kCritical, "control_plane_away",
                 StrCat("the control plane does not answer; the node serves for at most ",
                        static_cast<int64_t>(left), " s more"),
                 "Bring the control plane back; if it runs, the log of the node says why it "
                 "refuses. Until then no state is saved there, and no node joins.");
  }
  for (const StoreRisk& risk : kStoreRisks) {
    if (metrics.Value(risk.gauge) > 0) problems.Add(kWarning, risk.id, risk.text, risk.advice);
  }
  if (metrics.Value(kClaimsFrozen) > 0) {
    problems.Add(kCritical, "claims_frozen",
                 "the control plane has lost writes, so no grain starts and no lock is granted",
                 "With QUERN_RECOVER_CONTROL_PLANE=no, stop all nodes and then start them again. "
                 "Otherwise the cluster recovers by itself.");
  }
  if (node.host.ServerIsDown()) {
    problems.Add(
        kWarning, "servers_missing", "its server of the control plane does not run",
        "Its log says why. If another of the three fails, the control plane loses its quorum.");
  } else if (const Status contact = node.host.CheckServerContact(); !contact.ok()) {
    problems.Add(kWarning, "server_partitioned",
                 StrCat("its server of the control plane has no leader; ", contact.message()),
                 "Check that the servers reach each other on PORT + 1. Until then stop no other.");
  }
  const cluster::ViewInfo view = node.host.membership().view;
  if (view.is_coordinator && view.members.size() < node.facts.expected_members) {
    problems.Add(kWarning, "members_missing",
                 StrCat("its cluster has ", http::Counted(view.members.size(), "node"),
                        " instead of ", node.facts.expected_members),
                 "Start the missing nodes.");
  }
}

void CheckSilentMembers(const LocalNode& node, const Problems& problems) {
  cluster::MembershipHealth health = node.host.membership().health;
  for (const auto& waiting : health.waiting_evictions) {
    const std::string name = FullName(node.facts.datacenter, waiting.node);
    Problems{problems.overview, name}.Add(
        kCritical, std::string(kEvictionWaits),
        StrCat("it is silent, but may serve behind a network partition, so its grains and locks "
               "wait for at most ",
               Seconds(waiting.at_most), " more"),
        StrCat("Only if its process has ended, end the wait",
               node.writable ? "" : " through a node with QUERN_ADMIN_WRITABLE=yes",
               ": quern down ", http::PastableName(name, "NODE"), " --exited"));
  }
  for (const auto& name : AddPausedMembers(node, problems.overview))
    std::erase(health.unreachable, name);
  if (health.unreachable.empty()) return;
  problems.Add(kCritical, "members_unreachable",
               "it cannot reach " + absl::StrJoin(health.unreachable, ", "),
               "Unless they have ended, check the network and the firewalls between them. The "
               "cluster removes as few nodes as it can, and they return when the links work.");
}

// A node without descriptors may be unable to answer, so the warning comes while some are left.
void CheckDescriptors(const Problems& problems) {
  const size_t limit = remoting::DescriptorsMax();
  const size_t open = std::min(OpenDescriptors().value_or(limit), limit);
  if (limit - open >= std::max(limit / 10, kSpareDescriptorsMin)) return;
  problems.Add(open == limit ? kCritical : kWarning, "descriptors_low",
               StrCat("its process uses ", open, " of ", limit, " file descriptors"),
               "Raise the limit (ulimit -n, LimitNOFILE), or let the program accept fewer "
               "connections. Without descriptors the node cannot connect to others.");
}

// A node that is cut off alone is reported as not ready.
void CheckGlobalPlane(LocalNode& node, const Problems& problems) {
  using datacenter::GlobalPlaneHealth;
  const GlobalPlaneHealth::State state = GlobalPlaneHealth::Of(node.system)->state();
  if (state == GlobalPlaneHealth::State::kAway) {
    problems.Add(
        kCritical, "global_plane_away", "the global control plane does not answer",
        "Bring it back, or mend the link to it. Until then global grains do not run here.");
  } else if (state == GlobalPlaneHealth::State::kLostWrites) {
    Problems{problems.overview}.Add(
        kCritical, std::string(kGlobalWritesLost),
        "the global control plane has lost writes, so global grains have stopped",
        "They continue by themselves after one lease. With QUERN_RECOVER_CONTROL_PLANE=no, stop "
        "all "
        "nodes of all datacenters, and only then start them.");
  }
}

void CheckHandlers(LocalNode& node, const std::vector<WaitingHandler>& waits,
                   const Problems& problems) {
  const std::vector<HeldWorker> held = node.inspector.HeldWorkers();
  for (const HeldWorker& worker : held) {
    problems.Add(std::cmp_less(held.size(), node.system.workers()) ? kWarning : kCritical,
                 "worker_held",
                 StrCat(worker.target.empty() ? "a handler" : worker.target, " has held worker ",
                        worker.worker, " for ", Seconds(worker.held)),
                 "See where with: quern stack. Calls that block belong in Offload().");
  }
  const auto is_long = [](const WaitingHandler& wait) {
    return !wait.waits_for.empty() && wait.waited >= kLongAsk;
  };
  if (const auto longest = std::ranges::find_if(waits, is_long); longest != waits.end()) {
    problems.Add(kWarning, "long_wait",
                 StrCat(NameWithTitle(node, longest->target), " has waited for the answer to ",
                        longest->asked, " for ", Seconds(longest->waited)),
                 "See all waits with: quern waits");
  }
  const auto fullest = std::ranges::max_element(waits, {}, &WaitingHandler::queued);
  if (fullest != waits.end() && fullest->queued.value_or(0) >= kLongMailbox) {
    problems.Add(kWarning, "backlog",
                 StrCat(*fullest->queued, " or more messages wait behind a handler of ",
                        NameWithTitle(node, fullest->target)),
                 "See the longest mailboxes with: quern top --sort queued");
  }
}

// A burst is no problem, and its callers retry.
void CheckOverload(const MetricsSnapshot& metrics, const Problems& problems) {
  constexpr double kLastingSeconds = 5;
  for (const Metric& metric : metrics.metrics) {
    if (metric.name != "quern_overload_seconds" || metric.value < kLastingSeconds) continue;
    problems.Add(
        kWarning, "overloaded",
        StrCat("it has refused asks that would be late for ", static_cast<int64_t>(metric.value),
               " s, such as those to ", metric.label_value),
        "See what is busy with: quern top. Spread that work over more grains or nodes.");
  }
}

void CheckDeadLetters(LocalNode& node, const Problems& problems) {
  std::vector<DeadLetter> letters = node.system.RecentDeadLetters();
  const Time now = node.system.clock().Now();
  std::erase_if(letters, [&](const DeadLetter& letter) {
    return now - letter.at > kRecent || letter.reason == DeadLetterReason::kSystemStopping;
  });
  if (letters.empty()) return;
  const DeadLetter& last = letters.back();
  problems.Add(kWarning, "dead_letters",
               StrCat("at least ", http::Counted(letters.size(), "dead letter"),
                      " within a minute; the last is ", last.message, " for ", last.target, " (",
                      std::string(DeadLetterReasonName(last.reason)), ")"),
               "See them, and what to do, with: quern dead-letters");
}

void CheckTimeline(LocalNode& node, const Problems& problems) {
  const WallTime now = SystemClock().WallNow();
  size_t failures = 0;
  std::string last;
  for (const Timeline::Event& event : node.timeline.Events()) {
    if (event.type.ends_with("_failed") && now - event.time < kRecent) {
      failures += event.count;
      last = event.subject + ": " + event.text;
    }
  }
  if (failures == 0) return;
  problems.Add(kWarning, "failures",
               StrCat(http::Counted(failures, "failure"), " within a minute, such as ", last),
               "See them with: quern timeline");
}

// A mistyped successor would otherwise show only when the datacenter is lost.
void CheckSuccessors(LocalNode& node, v1::OverviewResponse& overview) {
  const auto setting = std::ranges::find(node.facts.settings, "successors", &Setting::key);
  if (setting == node.facts.settings.end() || setting->value.empty()) return;
  std::vector<std::string> names;
  for (const auto& known : node.host.membership().datacenters) names.push_back(known.id);
  if (names.empty()) return;
  const std::vector<std::string> successors = absl::StrSplit(setting->value, ',');
  for (const std::string& successor : successors) {
    const auto is_it = [&](const std::string& name) {
      return absl::EqualsIgnoreCase(name, successor);
    };
    if (std::ranges::any_of(names, is_it)) continue;
    Problems{overview}.Add(
        kWarning, "successor_unknown",
        StrCat(node.facts.datacenter, " has the successor \"", successor,
               "\", which is no datacenter: ", http::Choices(successor, names)),
        "Correct QUERN_SUCCESSORS, or start that datacenter. Until then no home fails over to it.");
  }
}

// Reports a node, or a whole datacenter if the name ends with a slash.
void AddUnansweredProblem(const v1::Unanswered& silent, v1::OverviewResponse& overview) {
  const Problems problems{overview, silent.node()};
  const auto row = std::ranges::find_if(overview.datacenters(), [&](const v1::Datacenter& one) {
    return one.name() + "/" == silent.node();
  });
  if (row == overview.datacenters().end()) {
    return problems.Add(
        kCritical, "unanswered", silent.why(),
        "Check that it runs, and that it is not paused, cut off or out of file descriptors.");
  }
  const std::string evidence =
      row->state() == "stale"
          ? "it does not answer, and has not renewed its record for a lease"
          : StrCat(overview.asked_node(), " gets no answer from it (", silent.why(), ")");
  problems.Add(kCritical, "unanswered",
               StrCat("the datacenter ", row->name(), " is down or cut off: ", evidence),
               "Check its nodes and its network. See where its homes are with: quern datacenters");
}

// The server of a node ends with that node, and a node restarts a server that has failed.
void CheckMemberServers(const LocalNode& asker, v1::OverviewResponse& overview) {
  const auto setting = std::ranges::find(asker.facts.settings, "control_plane", &Setting::key);
  const std::vector<cluster::MemberInfo> members = asker.host.membership().view.members;
  if (setting == asker.facts.settings.end() || members.empty() || asker.health.stopping()) return;
  const auto is_up = [&](const std::string& node) {
    const std::string name = FullName(asker.facts.datacenter, node);
    return std::ranges::count(members, node, &cluster::MemberInfo::node_id) > 0 &&
           std::ranges::count(overview.unanswered(), name, &v1::Unanswered::node) == 0;
  };
  const std::vector<std::string> missing = MissingServers(setting->value, is_up);
  if (missing.size() == 1) {
    Problems{overview}.Add(
        kWarning, "servers_missing",
        StrCat("the node ", missing[0], ", which runs one of the three servers, is gone or silent"),
        "Start it, unless it runs. If another of the three fails, the control plane loses its "
        "quorum.");
  } else if (missing.size() > 1) {
    Problems{overview}.Add(
        kCritical, "servers_missing",
        StrCat("the nodes ", absl::StrJoin(missing, " and "),
               " are gone or silent; if their servers are too, the control plane has no quorum"),
        "Start them: no state is saved until two of the three servers run. If they are only busy, "
        "check again with a longer --timeout.");
  }
}

std::string DrainCommand(const std::string& name) {
  return "quern drain dc " + http::PastableName(name, "DATACENTER");
}

void CheckHomes(const LocalNode& asker, v1::OverviewResponse& overview) {
  const Problems problems{overview};
  std::set<std::string> drained;
  std::string standing_by;  // a drained datacenter that still runs
  for (const v1::Datacenter& row : overview.datacenters()) {
    if (!row.drained()) continue;
    drained.insert(row.name());
    const std::string held = absl::StrJoin(row.homes(), ", ");
    const bool is_gone = row.state() == "stale" || row.state() == "inactive";
    if (is_gone && held.empty()) continue;  // it is retired
    if (!is_gone) standing_by = row.name();
    problems.Add(kWarning, "datacenter_drained",
                 row.name() + " is drained" + (held.empty() ? "" : ", but still holds " + held),
                 held.empty() ? "End that with: " + DrainCommand(row.name()) + " --undo"
                              : "See what it waits for with: " + DrainCommand(row.name()));
  }
  const bool has_active = std::ranges::any_of(
      overview.datacenters(), [](const v1::Datacenter& row) { return row.state() == "active"; });
  // After lost writes no datacenter renews its record, and neither a start nor a drain helps.
  if (std::ranges::count(overview.problems(), kGlobalWritesLost, &v1::Problem::id) > 0) return;
  // A node that does not reach the global control plane sees no renewals, also of live holders.
  using datacenter::GlobalPlaneHealth;
  if (GlobalPlaneHealth::Of(asker.system)->state() == GlobalPlaneHealth::State::kAway) return;
  for (const v1::Home& home : overview.homes()) {
    if (!home.served()) {
      const std::string command = has_active || standing_by.empty()
                                      ? DrainCommand(home.holder())
                                      : DrainCommand(standing_by) + " --undo";
      problems.Add(
          kCritical, "home_unserved",
          StrCat("the home ", home.name(), " has no live holder: ", home.holder(),
                 " has no nodes or does not renew its record"),
          StrCat("Check the global control plane. Start the datacenter, or move its homes",
                 command.ends_with(" --undo")
                     ? ""
                     : "; if none of its successors runs, add --to DATACENTER to the command",
                 ": ", command));
    } else if (home.holder() != home.name() && !drained.contains(home.name())) {
      problems.Add(kWarning, "home_away",
                   StrCat("the home ", home.name(), " is held by ", home.holder()),
                   "It returns once its datacenter has run for one lease. See: quern datacenters");
    }
  }
}

}  // namespace

void AddProblemsOfNode(LocalNode& node, const MetricsSnapshot& metrics,
                       const std::vector<WaitingHandler>& waits, v1::OverviewResponse& overview) {
  const Problems problems{overview, node.name};
  CheckMembership(node, metrics, problems);
  CheckSilentMembers(node, problems);
  CheckGlobalPlane(node, problems);
  AddLostStateProblems(node, overview);
  AddDurableWorkProblems(node, metrics, overview);
  AddParkedProblems(node, overview);
  AddQuarantineProblems(node, overview);
  AddTopicProblems(node, overview);
  CheckDescriptors(problems);
  CheckMemory(metrics, problems);
  CheckOverload(metrics, problems);
  CheckHandlers(node, waits, problems);
  CheckDeadLetters(node, problems);
  CheckTimeline(node, problems);
  AddGivenUpActors(node, overview);
  CheckSuccessors(node, overview);
}

void AddProblemsOfCluster(const LocalNode& asker, v1::OverviewResponse& overview) {
  for (const v1::Unanswered& silent : overview.unanswered()) {
    if (asker.health.stopping()) break;  // it closes its own streams
    AddUnansweredProblem(silent, overview);
  }
  CheckMemberServers(asker, overview);
  CheckHomes(asker, overview);
  for (const v1::Cycle& cycle : MarkCycles(*overview.mutable_long_waits())) {
    Problems{overview}.Add(
        kCritical, "deadlock",
        StrCat("handlers wait for each other: ", absl::StrJoin(cycle.targets(), " -> "), " -> ",
               cycle.targets(0)),
        "See it with: quern waits. One of them should tell instead of ask, or be reentrant.");
  }
}

void ReduceProblems(v1::OverviewResponse& overview) {
  const auto key = [](const v1::Problem& problem) {
    return std::tuple<int, const std::string&, const std::string&, const std::string&>(
        -problem.severity(), problem.id(), problem.node(), problem.text());
  };
  auto& problems = *overview.mutable_problems();
  KeepFirst(static_cast<size_t>(problems.size()), problems, key);
  for (int i = problems.size() - 1; i > 0; --i) {
    // Each node that waits for an eviction has its own estimate of the time.
    const bool is_same_wait = problems[i].id() == kEvictionWaits &&
                              problems[i - 1].id() == kEvictionWaits &&
                              problems[i].node() == problems[i - 1].node();
    if (is_same_wait || key(problems[i]) == key(problems[i - 1])) problems.DeleteSubrange(i, 1);
  }
  KeepFirst(kProblemsMax, problems, key);
}

}  // namespace quern::admin

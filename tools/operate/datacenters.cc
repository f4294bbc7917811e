// `quern datacenters`, `label` and `drain dc`: the commands that show and change datacenters.

#include "tools/operate/datacenters.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include <absl/strings/match.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>

#include "quern/cluster/wake_event.h"
#include "tools/commands.h"
#include "tools/output/text.h"
#include "tools/output/text_table.h"

namespace quern::tools {
namespace {

using enum TextTable::Trait;
using std::chrono::milliseconds;

constexpr char kDatacentersHelp[] =
    R"(Lists the datacenters with their labels and the homes that they hold.

Usage: quern datacenters [options]

Examples
  quern datacenters                         as the node that is found sees them
  quern datacenters --node eu-west/web-1    with the round trips from eu-west
  quern datacenters --json | jq .homes      the holder and the generation of each home

A home is a set of grains that fail over together. Each datacenter has one of its name, which another one
holds after a loss or a drain.
)";

constexpr char kLabelHelp[] = R"(Shows or changes the labels of a datacenter.

Usage: quern label DATACENTER [KEY=VALUE..] [options]

Examples
  quern label eu-west                      its labels
  quern label eu-west shift=day gpu=yes    sets two, and keeps the others
  quern label eu-west --remove gpu         removes one

Spawns with a DatacenterChoice follow the labels. A change is stored in the global control plane, so it
outlasts restarts. It replaces QUERN_DATACENTER_LABELS until the last label is removed. The node must
allow changes (QUERN_ADMIN_WRITABLE=yes).
)";

constexpr milliseconds kDatacenterDrainStep{500};
// A node may wait so long to join again and for the global control plane.
constexpr milliseconds kChangeTime = std::chrono::seconds(20);
constexpr uint32_t kJobsAnswerMs = 2000;

TextTable::Cell StateOf(const v1::Datacenter& row) {
  const bool is_gone = row.state() == "stale" || row.state() == "inactive";
  if (is_gone || row.unreachable()) {
    return {(is_gone ? row.state() : "unreachable") + (row.drained() ? ",drained" : ""),
            Tone::kBad};
  }
  if (row.drained()) return {row.homes().empty() ? "drained" : "draining", Tone::kWarning};
  return {row.state(), row.state() == "active" ? Tone::kGood : Tone::kWarning};
}

TextTable DatacentersTable(const v1::DatacentersResponse& response) {
  TextTable table({{"DATACENTER"},
                   {"STATE"},
                   {"HOMES"},
                   {"RTT", kNumber},
                   {"NODES", kNumber},
                   {"LOAD", kNumber | kMinor},
                   {"LABELS"},
                   {"REGION", kMinor},
                   {"ZONE", kMinor}});
  for (const v1::Datacenter& row : response.datacenters()) {
    table.Add({row.name(), StateOf(row), absl::StrJoin(row.homes(), ","),
               row.round_trip_ms() > 0 ? MillisText(row.round_trip_ms()) : "",
               CountText(row.nodes()), CountText(row.load()), absl::StrJoin(row.labels(), ","),
               row.region(), row.zone()});
  }
  return table;
}

// Says on standard error which homes have moved, and what the drain waits for, whenever that changes.
class DrainReport {
 public:
  explicit DrainReport(const Session& session) : session_(session) {}

  void Show(const v1::DrainDatacenterResponse& response) {
    for (const v1::Home& home : response.homes()) {
      const std::string before = std::exchange(holders_[home.name()], home.holder());
      if (before != response.name() || before == home.holder()) continue;
      session_.Remark("the home " + home.name() + " has moved to " + home.holder());
    }
    if (!response.done() && std::exchange(awaited_, response.waits_for()) != response.waits_for()) {
      session_.Remark(awaited_);
    }
  }

 private:
  const Session& session_;
  std::map<std::string, std::string> holders_;  // by home
  std::string awaited_;
};

std::string ResultText(const v1::DrainDatacenterResponse& response, bool undo) {
  const auto own = std::ranges::find(response.homes(), response.name(), &v1::Home::name);
  const bool is_away = own != response.homes().end() && own->holder() != response.name();
  if (undo) {
    return response.name() + " is no longer drained." +
           (is_away ? " Its home returns from " + own->holder() + " once it has run for one lease."
                    : "");
  }
  return response.name() + " is drained." +
         (is_away ? " " + own->holder() + " holds its home." : "");
}

// Returns the datacenter with this name in any letter case, or nothing if there is none or no answer.
std::optional<v1::Datacenter> FindDatacenter(Session& session, const std::string& name) {
  v1::DatacentersRequest request;
  request.set_limit(Session::kPageRowsMax);
  request.set_timeout_ms(1000);
  v1::DatacentersResponse response;
  if (!session.Call("Datacenters", request, &response).ok()) return std::nullopt;
  std::optional<v1::Datacenter> found;
  for (const v1::Datacenter& row : response.datacenters()) {
    if (row.name() == name) return row;
    if (absl::EqualsIgnoreCase(row.name(), name)) found = row;
  }
  return found;
}

void RemarkOnMissingKeys(const Session& session, const v1::Datacenter& before,
                         const v1::LabelDatacenterRequest& request) {
  std::vector<std::string> keys;
  for (const std::string& label : before.labels()) keys.push_back(label.substr(0, label.find('=')));
  for (const std::string& key : request.remove()) {
    if (std::ranges::count(keys, key) > 0) continue;
    session.Remark(before.name() + " had no label \"" + key + "\"." + DidYouMean(key, keys));
  }
}

// Says how many schedules stay in a drained datacenter, which only its own nodes know.
void RemarkOnSchedules(Session& session, const std::string& name) {
  v1::OverviewRequest request;
  request.set_datacenter(name);
  request.set_limit(1);
  v1::OverviewResponse response;
  const Status status = session.Call("Overview", request, &response);
  std::string advice;
  for (const v1::Problem& problem : response.problems()) {
    if (problem.id() != "schedules_left") continue;
    session.Remark(problem.node() + ": " + problem.text() + ".");
    advice = problem.advice();
  }
  if (!advice.empty()) session.Remark(advice);
  const auto is_its_own = [&](const v1::Unanswered& silent) {
    return silent.node().starts_with(name + "/");
  };
  if (status.ok() && std::ranges::none_of(response.unanswered(), is_its_own)) return;
  session.Remark(
      "Any schedules of " + name +
      " stay there, as do its jobs. They cannot be counted, because not all of its nodes answer.");
}

// Returns a sentence about the jobs that a drained datacenter keeps, or an empty string. One that is lost
// has none here, because its drain is the manual failover.
std::string JobsLeftIn(Session& session, const std::string& name) {
  const std::optional<v1::Datacenter> known = FindDatacenter(session, name);
  if (known && (known->state() == "stale" || known->state() == "inactive")) return "";
  v1::DatacentersRequest own;
  own.set_datacenter(name);
  own.set_limit(Session::kPageRowsMax);
  own.set_timeout_ms(kJobsAnswerMs);
  v1::DatacentersResponse seen;
  if (!session.Call("Datacenters", own, &seen).ok()) return "";
  for (const v1::Datacenter& row : seen.datacenters()) {
    if (row.name() == name && !row.drained()) return name + " has not learned of its drain yet";
  }
  v1::OverviewRequest request;
  request.set_datacenter(name);
  request.set_limit(1);
  request.set_timeout_ms(kJobsAnswerMs);
  v1::OverviewResponse response;
  const Status status = session.Call("Overview", request, &response);
  for (const v1::Problem& problem : response.problems()) {
    if (problem.id() == "jobs_left") return problem.text();
  }
  return status.ok() && response.nodes_answered() > 0 ? "" : name + " has not counted its jobs yet";
}

int ShowLabels(Session& session, const std::string& name) {
  v1::DatacentersResponse all;
  const Status status = session.List("Datacenters", v1::DatacentersRequest(), &all);
  if (!status.ok()) return session.Fail(status);
  std::vector<std::string> names;
  for (const v1::Datacenter& row : all.datacenters()) names.push_back(row.name());
  const bool is_exact = std::ranges::count(names, name) > 0;
  for (const v1::Datacenter& row : all.datacenters()) {
    if (is_exact ? row.name() != name : !absl::EqualsIgnoreCase(row.name(), name)) continue;
    v1::LabelDatacenterResponse labels;
    labels.set_name(row.name());
    *labels.mutable_labels() = row.labels();
    std::string text;
    for (const std::string& label : row.labels()) text += Printable(label) + "\n";
    session.ShowResult(labels, text);
    if (text.empty()) session.Remark(row.name() + " has no labels.");
    return kExitOk;
  }
  return session.Fail(absl::NotFoundError("no datacenter \"" + name + "\"." +
                                          DidYouMean(name, names) + "  See: quern datacenters"));
}

}  // namespace

int RunDatacenters(std::vector<std::string> arguments) {
  v1::DatacentersRequest request;
  Session session("datacenters", kDatacentersHelp, 0);
  session.line().Add("--node", "NODE", "as this node sees them, NODE or DATACENTER/NODE",
                     request.mutable_node());
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;

  v1::DatacentersResponse response;
  if (Status status = session.List("Datacenters", request, &response); !status.ok()) {
    return session.Fail(status);
  }
  const int code = session.Show(response, DatacentersTable(response).Format(session.terminal()));
  if (session.listed_nothing()) session.Remark("The cluster is no datacenter. See: quern members");
  if (!std::ranges::all_of(response.homes(), &v1::Home::served)) {
    session.Remark("A home has no live holder. See: quern check");
  }
  return code;
}

int RunLabel(std::vector<std::string> arguments) {
  v1::LabelDatacenterRequest request;
  std::vector<std::string> set;
  std::vector<std::string> remove;
  Session session("label", kLabelHelp, 0);
  session.line().Add("DATACENTER", request.mutable_name());
  session.line().Add("LABEL", &set);
  session.line().AddRepeated("--remove", "KEY", "removes the label with this key", &remove);
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;
  if (set.empty() && remove.empty()) return ShowLabels(session, request.name());

  // Commas separate labels, as in QUERN_DATACENTER_LABELS and in the table.
  for (const auto piece : absl::StrSplit(absl::StrJoin(set, ","), ',', absl::SkipEmpty())) {
    const std::string label(piece);
    if (const size_t equals = label.find('='); equals == 0 || equals == std::string::npos) {
      return session.line().Refuse("\"" + label +
                                   "\" is not of the form KEY=VALUE; --remove KEY removes a label");
    }
    request.add_set(label);
  }
  for (const auto key : absl::StrSplit(absl::StrJoin(remove, ","), ',', absl::SkipEmpty())) {
    request.add_remove(std::string(key.substr(0, key.find('='))));
  }
  const auto before = remove.empty() ? std::nullopt : FindDatacenter(session, request.name());
  v1::LabelDatacenterResponse response;
  const Status status = session.Call("LabelDatacenter", request, &response, kChangeTime);
  if (!status.ok()) return session.Fail(status);
  const std::string text =
      response.name() + (response.labels().empty()
                             ? " has no labels."
                             : " has the labels " + absl::StrJoin(response.labels(), ",") + ".");
  session.ShowResult(response, Paragraph("", Printable(text), session.terminal().columns));
  if (before) RemarkOnMissingKeys(session, *before, request);
  const auto is_back = [&](const std::string& label) {
    return std::ranges::count(request.remove(), label.substr(0, label.find('='))) > 0;
  };
  if (set.empty() && std::ranges::any_of(response.labels(), is_back)) {
    session.Remark("No label was left, so those of QUERN_DATACENTER_LABELS apply again.");
  }
  return kExitOk;
}

int DrainDatacenter(Session& session, v1::DrainDatacenterRequest request, Time deadline,
                    bool leaves_jobs) {
  const auto before = request.undo() ? FindDatacenter(session, request.name()) : std::nullopt;
  DrainReport report(session);
  v1::DrainDatacenterResponse response;
  do {
    const auto left = std::chrono::ceil<milliseconds>(deadline - SystemClock().Now());
    request.set_timeout_ms(
        static_cast<uint32_t>(std::clamp(left, milliseconds(1), kDatacenterDrainStep).count()));
    const Status status = session.Call("DrainDatacenter", request, &response, kChangeTime);
    if (!status.ok()) return session.Fail(status);
    request.set_only_wait(true);  // so that it does not reverse an undo from another terminal
    const bool counts_jobs = response.done() && !request.undo() && !leaves_jobs;
    const std::string jobs = counts_jobs ? JobsLeftIn(session, response.name()) : "";
    if (!jobs.empty()) {
      response.set_done(false);
      response.set_waits_for(jobs + " (--leave-jobs ends the wait)");
    }
    report.Show(response);
    if (!jobs.empty()) cluster::WakeEvent().Wait(kDatacenterDrainStep);
  } while (!response.done() && SystemClock().Now() < deadline);

  if (!response.done()) {
    session.ShowResult(response, "");
    return session.Fail(absl::DeadlineExceededError(
        response.waits_for() + ". The drain continues.  See: quern datacenters"));
  }
  const std::string text = before && !before->drained() ? response.name() + " was not drained."
                                                        : ResultText(response, request.undo());
  const int code =
      session.ShowResult(response, Paragraph("", Printable(text), session.terminal().columns));
  if (!request.undo()) RemarkOnSchedules(session, response.name());
  return code;
}

bool IsDatacenter(Session& session, const std::string& name) {
  return FindDatacenter(session, name).has_value();
}

}  // namespace quern::tools

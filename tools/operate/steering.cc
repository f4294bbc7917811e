// `quern log-level` and `drain`: the commands that change how nodes run.

#include <unistd.h>

#include <algorithm>
#include <iostream>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/match.h>

#include "quern/runtime/clock.h"
#include "quern/runtime/internal/named_kind.h"
#include "tools/commands.h"
#include "tools/operate/datacenters.h"
#include "tools/operate/name_checks.h"
#include "tools/operate/session.h"
#include "tools/output/text.h"
#include "tools/output/text_table.h"

namespace quern::tools {
namespace {

constexpr char kLogLevelHelp[] = R"(Shows or changes the log levels of running nodes.

Usage: quern log-level [LEVEL] [options]

Examples
  quern log-level                           the levels of all nodes
  quern log-level debug --node web-1        changes one node
  quern log-level trace --kind account      changes one kind on all nodes
  quern log-level default --kind account    makes the kind follow its node again

LEVEL is trace, debug, info, warn, error or off. A change lasts until the node restarts. The node must
allow changes (QUERN_ADMIN_WRITABLE=yes).
)";

constexpr char kDrainHelp[] =
    R"(Moves the grains off a node or a datacenter, and waits for that.

Usage: quern drain [NODE] [options]
       quern drain dc DATACENTER [--to DATACENTER] [options]

Examples
  quern drain web-1                      before maintenance; it waits for up to 10 minutes
  quern drain web-1 --timeout 30s        exit code 4 if grains are left by then
  quern drain web-1 --undo               the node gets its share of the grains again
  quern drain dc eu-west --to us-east    moves its global grains there, with their state
  quern drain dc eu-west --undo          they return once it has run for one lease

NODE may be left out if --admin names a node, or if only one runs on this machine. After a timeout or
Ctrl-C the grains continue to move. The node must allow changes (QUERN_ADMIN_WRITABLE=yes). If several
datacenters have a node of that name, write DATACENTER/NODE.

A drained datacenter gets no spawns, and /ready fails on its nodes. That lasts until --undo, also across
restarts. Draining a dead datacenter is the manual failover. Jobs and parked messages do not move, so the
command waits until a running datacenter has none.
)";

constexpr std::chrono::minutes kDrainTimeoutDefault{10};
constexpr std::chrono::milliseconds kDrainStep = std::chrono::seconds(1);

// The grains that are left, on standard error: one line that is redrawn, or a line per tenth.
class DrainProgress {
 public:
  ~DrainProgress() {
    if (terminal_.redraws && most_ > 0) std::cerr << "\r\x1b[K";
  }

  void Show(double left) {
    most_ = std::max({most_, left, 1.0});
    const int tenths = static_cast<int>(10 * (most_ - std::max(left, 0.0)) / most_);
    const std::string text = CountText(left, "grain") + " left";
    if (terminal_.redraws) {
      std::cerr << "\r\x1b[K[" + std::string(tenths, '=') + std::string(10 - tenths, ' ') + "] " +
                       text;
    } else if (std::exchange(tenths_shown_, tenths) != tenths) {
      std::cerr << text + "\n";
    }
  }

 private:
  const Terminal terminal_ = Terminal::Of(STDERR_FILENO);
  double most_ = 0;
  int tenths_shown_ = -1;
};

Time DrainDeadline(const Session& session) {
  return TimeAfter(SystemClock().Now(),
                   session.timeout().count() > 0 ? session.timeout() : kDrainTimeoutDefault);
}

bool MeansDatacenter(const std::string& word) {
  return absl::EqualsIgnoreCase(word, "dc") || absl::EqualsIgnoreCase(word, "datacenter");
}

// Adds the way to drain a datacenter if the name of the missing node suggests that this was meant.
Status WithDatacenterHint(Session& session, const std::string& node, const Status& failure) {
  if (!absl::IsNotFound(failure) || node.empty()) return failure;
  if (MeansDatacenter(node)) {
    return absl::InvalidArgumentError("name the datacenter: quern drain dc DATACENTER");
  }
  if (!IsDatacenter(session, node)) return failure;
  return absl::NotFoundError(
      node + " is a datacenter, not a node.  Drain all of it with: quern drain dc " +
      ShellWord(node));
}

// Repeats the request until the drain is done or the time is over.
Status AwaitDrain(Session& session, v1::DrainRequest request, v1::DrainResponse* response) {
  const Clock& clock = SystemClock();
  const Time deadline = DrainDeadline(session);
  DrainProgress progress;
  while (true) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - clock.Now());
    request.set_timeout_ms(
        static_cast<uint32_t>(std::clamp(left, kDrainStep / 10, kDrainStep).count()));
    Status status = session.Call("Drain", request, response);
    if (absl::IsDeadlineExceeded(status)) {
      return absl::DeadlineExceededError(
          std::string(status.message()) +
          ". A drain also needs the control plane, and may still begin.  See: quern check");
    }
    if (!status.ok()) return status;
    if (response->done() || request.undo() || clock.Now() >= deadline) return absl::OkStatus();
    if (!request.node().empty()) request.set_node(response->node());  // with its datacenter
    if (session.prints_table()) progress.Show(response->grains());
  }
}

// Nodes accept any name, because it may be a class of actors.
void RemarkOnKind(Session& session, const std::string& kind) {
  const std::optional<std::vector<std::string>> kinds = HostedKinds(session);
  if (!kinds || std::ranges::count(*kinds, kind) > 0) return;
  if (std::ranges::count(*kinds, std::string(internal::kNamedKindPrefix) + kind) > 0) {
    return session.Remark("\"" + kind +
                          "\" is a kind of named actors. The level applies if their class has that "
                          "name, too, in any letter case. See their class with: quern actors");
  }
  session.Remark("\"" + kind +
                 "\" is no hosted kind, so the level applies only to actors of such a class." +
                 DidYouMean(kind, *kinds));
}

// Returns false also if the state of the node cannot be read. An empty name is the only local node.
bool IsActive(Session& session, const std::string& node) {
  v1::OverviewRequest request;
  request.set_node(node);
  v1::OverviewResponse response;
  return session.Call("Overview", request, &response).ok() &&
         std::ranges::any_of(response.nodes(), [&](const v1::Node& row) {
           return row.state() == "active" && (!node.empty() || row.name() == response.asked_node());
         });
}

// Refuses to drain whichever node is found first.
Status CheckOnlyNode(Session& session) {
  const StatusOr<std::vector<LocalNode>> nodes = session.choice().Candidates();
  if (!nodes.ok() || nodes->size() == 1) return nodes.status();
  return absl::InvalidArgumentError(std::to_string(nodes->size()) +
                                    " nodes run on this machine, so name one.  See: quern members");
}

}  // namespace

int RunLogLevel(std::vector<std::string> arguments) {
  std::string level;
  v1::SetLogLevelRequest change;
  Session session("log-level", kLogLevelHelp, Session::kScoped);
  session.line().AddOptional("LEVEL", &level);
  session.line().Add("--kind", "KIND", "changes only a kind of grains or a class of actors",
                     change.mutable_kind());
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;
  if (level.empty() && !change.kind().empty()) return session.line().Refuse("--kind needs a LEVEL");

  v1::LogLevelsResponse response;
  Status status;
  if (level.empty()) {
    status = session.List("LogLevels", v1::LogLevelsRequest(), &response);
  } else {
    const StatusOr<std::string> known =
        OneOf(absl::EqualsIgnoreCase(level, "warning") ? "warn" : level,
              {"trace", "debug", "info", "warn", "error", "off", "default"});
    if (!known.ok()) return session.line().Refuse(std::string(known.status().message()));
    if (*known == "default" && change.kind().empty())
      return session.line().Refuse("the level default needs --kind");
    change.set_level(*known);
    status = session.Call("SetLogLevel", change, &response);
  }
  if (!status.ok()) return session.Fail(status);

  const bool is_cut = !response.next().empty();
  response.clear_next();
  TextTable table({{"NODE"}, {"KIND"}, {"LEVEL"}});
  for (const v1::LogLevel& row : response.levels())
    table.Add({row.node(), row.kind(), row.level()});
  const int code = session.Show(response, table.Format(session.terminal()));
  if (is_cut) session.Remark("There are more levels. See: quern log-level");
  if (!change.kind().empty() && change.level() != "default") RemarkOnKind(session, change.kind());
  return code;
}

int RunDrain(std::vector<std::string> arguments) {
  v1::DrainRequest request;
  v1::DrainDatacenterRequest whole;
  bool undo = false;
  bool leaves_jobs = false;
  Session session("drain", kDrainHelp, Session::kLongTimeout);
  session.line().AddOptional("NODE", request.mutable_node());
  session.line().AddOptional("DATACENTER", whole.mutable_name());
  session.line().Add("--to", "DATACENTER", "gets the homes of a datacenter; default: a successor",
                     whole.mutable_to());
  session.line().Add("--leave-jobs", "does not wait for the jobs of a datacenter", &leaves_jobs);
  session.line().Add("--undo", "ends the drain", &undo);
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;

  if (!whole.name().empty() || !whole.to().empty() || leaves_jobs) {
    if (!MeansDatacenter(request.node()) || whole.name().empty()) {
      return session.line().Refuse(
          "write: quern drain NODE, or quern drain dc DATACENTER [--to DATACENTER]");
    }
    if (undo && !whole.to().empty())
      return session.line().Refuse("--undo and --to exclude each other");
    whole.set_undo(undo);
    return DrainDatacenter(session, whole, DrainDeadline(session), leaves_jobs);
  }
  request.set_undo(undo);
  v1::DrainResponse response;
  Status status = request.node().empty() ? CheckOnlyNode(session) : absl::OkStatus();
  const bool was_active = status.ok() && undo && IsActive(session, request.node());
  if (status.ok()) status = AwaitDrain(session, request, &response);
  if (!status.ok()) return session.Fail(WithDatacenterHint(session, request.node(), status));

  const std::string grains = CountText(response.grains(), "grain");
  if (!undo && !response.done()) {
    session.ShowResult(response, "");
    return session.Fail(absl::DeadlineExceededError(
        response.node() + " still has " + grains +
        ", and the drain continues.  See: quern grains --node " + ShellWord(response.node())));
  }
  std::string text = response.node() + (was_active ? " was not drained."
                                        : undo     ? " takes grains again."
                                                   : " is drained.");
  if (!undo && response.grains() > 0) text += " It keeps " + grains + " that cannot move.";
  return session.ShowResult(response, Paragraph("", Printable(text), session.terminal().columns));
}

}  // namespace quern::tools

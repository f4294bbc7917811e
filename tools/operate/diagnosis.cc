// `quern stack`, `waits`, `dead-letters` and `timeline`: the commands that show what went wrong.

#include <set>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/str_format.h>
#include <absl/strings/str_join.h>
#include <absl/time/time.h>

#include "tools/commands.h"
#include "tools/operate/name_checks.h"
#include "tools/operate/session.h"
#include "tools/output/text.h"
#include "tools/output/text_table.h"

namespace quern::tools {
namespace {

using enum TextTable::Trait;

constexpr char kStackHelp[] = R"(Shows the stacks of handlers that wait or hold their worker.

Usage: quern stack [TARGET] [options]

Examples
  quern stack                  those that hold a worker, then those that have waited longest
  quern stack account/alice    the handlers of one grain
)";

constexpr char kWaitsHelp[] = R"(Shows which handlers wait for what, and the cycles among them.

Usage: quern waits [options]

Examples
  quern waits             cycles first, then the longest waits
  quern waits --min 5s    only long waits

The handlers in a cycle wait for each other until one of their asks times out.
)";

constexpr char kDeadLettersHelp[] =
    R"(Shows the recent messages that were not delivered, and what to do about them.

Usage: quern dead-letters [options]

Examples
  quern dead-letters                  groups of like messages, the latest first
  quern dead-letters --reason full    only those that found a mailbox full
)";

constexpr char kTimelineHelp[] = R"(Shows the recent events of the cluster, the latest first.

Usage: quern timeline [options]

Examples
  quern timeline --limit 20    joins, evictions, moves, failures and changes by operators
  TZ=UTC quern timeline        times in another zone than the local one
)";

std::string StackText(const v1::HandlerStack& stack, const Terminal& terminal) {
  std::string heading = stack.target() + " on " + stack.node() + ", in " +
                        (stack.message().empty() ? "a hook" : stack.message()) + ", ";
  heading += stack.running()             ? "holds its worker"
             : stack.waits_for().empty() ? "waits"
                                         : "waits for " + stack.waits_for();
  if (stack.waited_ms() > 0) heading += " (" + MillisText(stack.waited_ms()) + ")";
  std::string text =
      terminal.Paint(Tone::kHeading, Paragraph("", Printable(heading), terminal.columns));
  for (int i = 0; i < stack.frames_size(); ++i) {
    text += Paragraph(absl::StrFormat("  #%-3d", i), Printable(stack.frames(i)), terminal.columns);
  }
  return text;
}

std::string WaitsText(const v1::WaitsResponse& response, const Terminal& terminal) {
  std::string text;
  for (const v1::Cycle& cycle : response.cycles()) {
    if (cycle.targets().empty()) continue;
    const std::string chain = absl::StrJoin(cycle.targets(), " -> ") + " -> " + cycle.targets(0);
    text += terminal.Paint(Tone::kBad, Paragraph("cycle: ", Printable(chain), terminal.columns));
  }
  if (!text.empty()) text += '\n';
  TextTable table({{"TARGET"},
                   {"WAITS FOR"},
                   {"WAITED", kNumber},
                   {"QUEUED", kNumber | kMinor},
                   {"NODE", kMinor},
                   {"HANDLES", kMinor},
                   {"ASKED", kMinor}});
  const auto titled = [](const std::string& target, const std::string& title) {
    return title.empty() ? target : target + " (" + title + ")";
  };
  for (const v1::Wait& wait : response.waits()) {
    table.Add({{titled(wait.target(), wait.title()), wait.in_cycle() ? Tone::kBad : Tone::kPlain},
               titled(wait.waits_for(), wait.waits_for_title()),
               MillisText(wait.waited_ms()),
               wait.has_queued() ? CountText(wait.queued()) : "?",
               wait.node(),
               wait.message(),
               wait.asked()});
  }
  return text + table.Format(terminal);
}

std::string DeadLettersText(const v1::DeadLettersResponse& response, const Terminal& terminal) {
  TextTable table({{"REASON"},
                   {"MESSAGE"},
                   {"COUNT", kNumber},
                   {"AGO", kNumber},
                   {"TARGET"},
                   {"NODE", kMinor},
                   {"SENDER", kMinor},
                   {"WHY", kMinor | kProse}});
  std::set<std::string> advice;
  for (const v1::DeadLetterGroup& group : response.groups()) {
    table.Add({group.reason(), group.message(), CountText(group.count()),
               MillisText(group.age_ms()), group.target(), group.node(), group.sender(),
               group.why()});
    if (!group.advice().empty()) advice.insert(group.reason() + ": " + group.advice());
  }
  std::string text = table.Format(terminal) + (advice.empty() ? "" : "\n");
  for (const std::string& line : advice) text += Paragraph("", Printable(line), terminal.columns);
  return text;
}

}  // namespace

int RunStack(std::vector<std::string> arguments) {
  v1::StackRequest request;
  Session session("stack", kStackHelp, Session::kScoped | Session::kLimited);
  session.line().AddOptional("TARGET", request.mutable_target());
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;

  v1::StackResponse response;
  Status status = session.Call("Stack", request, &response);
  if (status.ok() && response.stacks().empty()) status = CheckTarget(session, request.target());
  if (!status.ok()) return session.Fail(status);

  std::string text;
  for (const v1::HandlerStack& stack : response.stacks()) {
    text += (text.empty() ? "" : "\n") + StackText(stack, session.terminal());
  }
  const int code = session.Show(response, text);
  if (text.empty()) session.Remark("No handler waits or holds a worker.");
  return code;
}

int RunWaits(std::vector<std::string> arguments) {
  std::chrono::milliseconds least{0};
  Session session("waits", kWaitsHelp, Session::kScoped | Session::kLimited);
  session.line().AddDuration("--min", "leaves out shorter waits", std::chrono::hours(24), &least);
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;

  v1::WaitsRequest request;
  request.set_min_ms(static_cast<uint32_t>(least.count()));
  v1::WaitsResponse response;
  if (Status status = session.Call("Waits", request, &response); !status.ok()) {
    return session.Fail(status);
  }
  const int code = session.Show(response, WaitsText(response, session.terminal()));
  if (response.waits().empty()) {
    session.Remark(least.count() == 0 ? "No handler waits." : "No handler has waited that long.");
  } else if (response.total() > response.waits_size()) {
    session.Remark("These are " + CountText(response.waits_size()) + " of " +
                   CountText(response.total(), "wait") + ". --limit shows up to 200.");
  }
  return code;
}

int RunDeadLetters(std::vector<std::string> arguments) {
  v1::DeadLettersRequest request;
  Session session("dead-letters", kDeadLettersHelp, Session::kScoped | Session::kLimited);
  session.line().Add("--reason", "REASON", "only those with this reason", request.mutable_reason());
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;

  v1::DeadLettersResponse response;
  if (Status status = session.Call("DeadLetters", request, &response); !status.ok()) {
    return session.Fail(status);
  }
  const int code = session.Show(response, DeadLettersText(response, session.terminal()));
  session.Remark("The nodes have had " + CountText(response.total(), "dead letter") +
                 " since they started. For those of durable queues, see: quern parked");
  return code;
}

int RunTimeline(std::vector<std::string> arguments) {
  Session session("timeline", kTimelineHelp, Session::kScoped | Session::kPaged);
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;

  v1::TimelineResponse response;
  if (Status status = session.List("Timeline", v1::TimelineRequest(), &response); !status.ok()) {
    return session.Fail(status);
  }
  const absl::TimeZone zone = absl::LocalTimeZone();
  TextTable table({{"TIME"}, {"EVENT"}, {"SUBJECT"}, {"SEEN BY", kMinor}, {"TEXT", kProse}});
  for (const v1::Event& event : response.events()) {
    const absl::Time time = absl::UnixEpoch() + absl::Milliseconds(event.time_ms());
    const std::string times = event.count() > 1 ? " (" + CountText(event.count()) + " times)" : "";
    table.Add({absl::FormatTime("%m-%d %H:%M:%E3S", time, zone), event.type(), event.subject(),
               event.node(), event.text() + times});
  }
  const int code = session.Show(response, table.Format(session.terminal()));
  if (session.listed_nothing()) session.Remark("There are no events.");
  return code;
}

}  // namespace quern::tools

// `quern top`: the busiest actors and grains, redrawn on a terminal.

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <iostream>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/str_format.h>
#include <absl/strings/str_split.h>

#include "tools/commands.h"
#include "tools/operate/session.h"
#include "tools/output/text.h"
#include "tools/output/text_table.h"

namespace quern::tools {
namespace {

using enum TextTable::Trait;
using std::chrono::milliseconds;

constexpr char kTopHelp[] =
    R"(Shows the busiest actors and grains. The figures are estimates from samples.

Usage: quern top [options]

Examples
  quern top                  refreshes on a terminal until Ctrl-C; elsewhere it prints once
  quern top --sort queued    the longest mailboxes
  quern top --once           prints once on a terminal, too

CPU is the share of one worker. The refresh slows down if it would cost a node more than 1 % of a core.
)";

constexpr double kPausePerCost = 100;
constexpr double kPauseMillisMax = 60'000;

TextTable SpotsTable(const v1::TopResponse& response) {
  TextTable table({{"TARGET"},
                   {"NODE", kMinor},
                   {"CPU", kNumber},
                   {"MSG/S", kNumber},
                   {"QUEUED", kNumber},
                   {"CLASS", kMinor}});
  for (const v1::HotSpot& spot : response.spots()) {
    table.Add({spot.target(), spot.node(), absl::StrFormat("%.1f%%", spot.cpu() * 100),
               CountText(spot.messages_per_second()), CountText(spot.queued()),
               spot.actor_class()});
  }
  return table;
}

std::string Heading(const v1::OverviewResponse& overview, const v1::TopResponse& top,
                    const Terminal& terminal) {
  const auto line = [&](Tone tone, const std::string& text) {
    std::string lines;
    for (const std::string& part : Wrap(Printable(text), terminal.columns)) {
      lines += terminal.Paint(tone, part) + "\n";
    }
    return lines;
  };
  const v1::Counts& total = overview.total();
  std::string text = line(
      Tone::kHeading,
      overview.cluster() + ": " + CountText(overview.nodes_answered(), "node") + ", " +
          CountText(total.grains(), "grain") + ", " + CountText(total.actors(), "actor") + ", " +
          CountText(total.waiting_handlers()) + " waiting, " + BytesText(total.resident_bytes()));
  if (!overview.problems().empty()) {
    text +=
        line(Tone::kWarning, CountText(overview.problems_size(), "problem") + ". See: quern check");
  }
  for (const v1::Unanswered& missing : top.unanswered()) {
    text += line(Tone::kBad, "no answer from " + missing.node() + ": " + missing.why());
  }
  return text + "\n";
}

// Overwrites the screen line by line, which does not flicker. The terminal stays in its mode, so a
// signal leaves nothing to restore.
void Redraw(const std::string& text, const Terminal& terminal) {
  std::string screen = "\x1b[H";
  size_t row = 0;
  for (const absl::string_view line : absl::StrSplit(text, '\n')) {
    if (++row == terminal.rows) break;
    screen += "\x1b[K" + std::string(line) + "\n";
  }
  std::cout << screen << "\x1b[J" << std::flush;
}

int Refresh(Session& session, const v1::TopRequest& request, milliseconds interval) {
  v1::OverviewRequest totals;
  totals.set_limit(1);
  for (bool first = true; std::cout; first = false) {
    v1::TopResponse top;
    v1::OverviewResponse overview;
    Status status = session.Call("Top", request, &top);
    if (status.ok()) status = session.Call("Overview", totals, &overview);
    if (first && !status.ok()) return session.Fail(status);

    const Terminal terminal = session.terminal();
    if (first) std::cout << "\x1b[2J";
    if (status.ok()) {
      const std::string spots = SpotsTable(top).Format(terminal);
      Redraw(Heading(overview, top, terminal) + (spots.empty() ? "Nothing is busy." : spots),
             terminal);
    } else {
      Redraw(Paragraph("", Printable(std::string(status.message())), terminal.columns), terminal);
      session.ForgetNode();  // another node of this machine may answer
    }
    const double pause =
        std::min((top.cost_ms() + overview.cost_ms()) * kPausePerCost, kPauseMillisMax);
    pollfd hangup = {.fd = STDOUT_FILENO, .events = 0, .revents = 0};
    if (poll(&hangup, 1,
             static_cast<int>(std::max<double>(pause, static_cast<double>(interval.count())))) > 0)
      break;
  }
  return kExitFailure;  // the terminal is gone
}

}  // namespace

int RunTop(std::vector<std::string> arguments) {
  v1::TopRequest request;
  bool once = false;
  milliseconds interval = std::chrono::seconds(2);
  Session session("top", kTopHelp, Session::kScoped | Session::kLimited);
  session.line().AddChoice("--sort", {"cpu", "messages", "queued"}, "the order of the rows",
                           request.mutable_sort());
  session.line().AddDuration("--interval", "the pause between two refreshes", std::chrono::hours(1),
                             &interval);
  session.line().Add("--once", "does not refresh", &once);
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;
  if (!once && session.prints_table() && session.terminal().redraws) {
    return Refresh(session, request, interval);
  }

  v1::TopResponse response;
  if (Status status = session.Call("Top", request, &response); !status.ok()) {
    return session.Fail(status);
  }
  const int code = session.Show(response, SpotsTable(response).Format(session.terminal()));
  if (response.spots().empty()) session.Remark("Nothing is busy.");
  return code;
}

}  // namespace quern::tools

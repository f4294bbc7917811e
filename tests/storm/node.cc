// The service of the storm in a real process, which tests/integration/service_cases.py deploys and kills.
//
//   quern_storm_node serve|audit NODE RELEASE START LEDGER_FILE PLAN
//
// START is the wall time at which the load begins, in milliseconds. The variables QUERN_* configure the node.
// With `serve` the process runs its callers, once a line of input has said that its peers are open. With `audit` it
// waits for the work that is owed, judges the conservation of all pieces, and exits with 1 if that is violated.
// A busy machine could not keep the times of the other oracles.

#include <iostream>
#include <string>
#include <vector>

#include "oracles.h"
#include "quern/cluster_node.h"
#include "seat.h"

namespace quern::storm {
namespace {

constexpr Millis kPollPeriod = 2000;

std::string NodeName(int node) { return "node-" + std::to_string(node); }

Status Serve(Stage& stage, const Routes& routes, Process& process, ClusterNode& node) {
  std::cout << "is open" << std::endl;
  std::cin.get();
  const int nodes = stage.ledger.plan.world.nodes;
  for (int other = 0; other < nodes; ++other) {
    if (other != process.node) process.peers.push_back("//" + NodeName(other));
  }
  for (const auto& route : routes) route->Connect(process);

  std::vector<Seat> seats(stage.ledger.callers.size());
  const auto stop_callers = [&seats] {
    for (Seat& seat : seats) ++seat.turn;
    return absl::OkStatus();
  };
  Status hooked = node.system().shutdown().On(ShutdownPhase::kBeforeStop, "callers", stop_callers);
  if (!hooked.ok()) return hooked;
  for (size_t i = 0; i < seats.size(); ++i) {
    const Caller& caller = stage.ledger.callers[i];
    if (caller.node % nodes != process.node) continue;
    // The last process may have sent what was due before now.
    const auto is_past = [&](int id) { return stage.ledger.pieces[id].due <= stage.Now(); };
    seats[i].next = std::ranges::count_if(caller.pieces, is_past);
    seats[i].process = &process;
    StartCaller(stage, routes, i, seats[i]);
  }
  std::cout << "serves" << std::endl;
  return node.RunUntilSignal();
}

void PrintSums(const Ledger& books) {
  for (const Stream& stream : books.plan.streams) {
    int sent = 0;
    int accepted = 0;
    int done = 0;
    for (const Piece& piece : books.pieces) {
      if (piece.stream != stream.feature || !piece.sent) continue;
      ++sent;
      accepted += piece.is_accepted() ? 1 : 0;
      done += piece.is_accepted() && piece.done ? 1 : 0;
    }
    std::cout << "sums: " << NameOf(stream.feature) << " " << sent << " sent, " << accepted
              << " accepted, " << done << " of these done\n";
  }
}

Status Audit(Stage& stage, const Routes& routes, const Process& process) {
  const Plan& plan = stage.ledger.plan;
  Status result;
  do {
    result = process.system->Grain<ProviderApi>("pause").Ask(Wait{kPollPeriod}, kLongTimeout);
    for (const auto& route : routes) result.Update(route->FindSetAside(process));
  } while (stage.Now() < OwedUntil(stage.file->Read(plan)));
  for (const auto& route : routes) {
    if (StoredCopies(route->stream()) != 0) result.Update(route->Audit(process));
  }

  Ledger books = stage.file->Read(plan);
  for (Piece& piece : books.pieces) piece.stored = stage.ledger.pieces[piece.id].stored;
  PrintSums(books);
  for (const Violation& violation : Judge(books)) {
    if (!violation.name.starts_with("conservation")) continue;
    std::cout << violation.name << " (" << violation.count << " times): " << violation.example
              << "\n";
    result.Update(absl::DataLossError("the books do not balance"));
  }
  return result;
}

Status Run(const std::vector<std::string>& words) {
  const std::optional<Plan> plan = words.size() == 6 ? PlanFromText(words[5]) : std::nullopt;
  if (!plan || !IsSound(*plan)) return absl::InvalidArgumentError("see tests/storm/node.cc");
  const LedgerFile file(words[4]);
  const Clock& clock = SystemClock();
  const WallTime start(FromMillis(std::stoll(words[3])));
  Stage stage{.ledger = Ledger(*plan),
              .clock = &clock,
              .start = TimeAfter(clock.Now(), start - clock.WallNow()),
              .file = &file};
  Process process{std::stoi(words[1]), static_cast<uint32_t>(std::stoi(words[2]))};
  stage.is_subscribed = process.node != 0 || stage.Now() > 0;
  stage.ledger.datacenter_of[process.node] = "";
  const Routes routes = NewRoutes(stage);

  System::CatchSignals();
  const auto node =
      ClusterNode::Start({.kinds = KindsOf(routes, process), .node = NodeName(process.node)});
  if (!node.ok()) return node.status();
  process.system = &(*node)->system();
  for (const auto& route : routes) {
    if (Status opened = route->Open(process); !opened.ok()) return opened;
  }
  if (words[0] == "serve") return Serve(stage, routes, process, **node);
  return Audit(stage, routes, process);
}

}  // namespace
}  // namespace quern::storm

int main(int argc, char** argv) {
  const quern::Status result = quern::storm::Run({argv + 1, argv + argc});
  std::cout << "ends with " << result << std::endl;
  return result.ok() ? 0 : 1;
}

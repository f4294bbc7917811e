// The examples of docs/guide/operation.md.

#include <quern/runtime/header_scope.h>

#include <cstdlib>
#include <iostream>
#include <sstream>

#include "tour.h"

int RunShop(quern::System& system) {
  const auto stock = SpawnStock(system, 7);
  system.RequestStop();  // the example does not wait for Ctrl-C
  // begin: stop
  const auto take_inventory = [stock] {
    const quern::StatusOr<int> left = stock.Ask(Count{"tea"});
    if (left.ok()) std::cout << *left << " left at closing time\n";
    return left.status();
  };
  const quern::Status added =
      system.shutdown().On(quern::ShutdownPhase::kBeforeActorsStop, "inventory", take_inventory);
  if (!added.ok()) return 1;

  const quern::Status stopped = system.RunUntilSignal();
  if (stopped.ok()) return 0;
  std::cerr << stopped << "\n";
  std::_Exit(1);  // a handler may be stuck
  // end: stop
}

void ShowStop(quern::System& system) {
  const int status = RunShop(system);
  std::cout << "exit status " << status << "\n";
}

void ShowInside(quern::System& system) {
  const auto stock = SpawnStock(system, 7);
  const auto clerk = system.Spawn<Clerk>("clerk", stock).value();
  system.Spawn<Reservations>("reservations").value();
  clerk.StopAndWait(5s).IgnoreError();
  // begin: dead-letters
  clerk.Tell(Sell{"ann", "tea"});  // it has stopped
  for (const quern::DeadLetter& letter : system.RecentDeadLetters()) {
    std::cout << letter.message << " to " << letter.target << ": "
              << quern::DeadLetterReasonName(letter.reason) << "\n"
              << quern::DeadLetterAdvice(letter.reason) << "\n";
  }
  // end: dead-letters

  Heading("metrics");
  // begin: metrics
  const quern::MetricsSnapshot metrics = system.Metrics();
  std::cout << metrics.Value(quern::metric_names::kDeadLetters, "stopped") << " dead letter\n";

  std::istringstream page(metrics.ToPrometheus());  // serve this text at /metrics
  for (std::string line; std::getline(page, line);) {
    if (line.starts_with("quern_dead_letters_total{reason=\"stopped")) std::cout << line << "\n";
  }
  // end: metrics

  Heading("dump");
  system.WaitUntilQuiet();
  // begin: dump
  Pause(system, stock);
  stock.Tell(Deliver{"tea", 1});
  stock.Tell(Deliver{"scones", 1});
  std::cout << quern::DumpActors(system);
  // end: dump
}

void Operation() {
  Show("stop", ShowStop);
  Show("dead-letters", ShowInside);
}

// begin: journal
struct Sold {
  std::string item;
};
struct JournalApi : quern::Protocol<void(Sold)> {};

struct Journal : quern::Actor<JournalApi> {
  void On(const Sold& m, quern::Context& context) {
    context.logger().Log(quern::LogLevel::kInfo, "sold",
                         {{"item", m.item}, {"request", context.Header("request-id")}});
  }
};
// end: journal

void Logging() {
  // begin: logging
  const auto logger = quern::StderrLogger("shop", quern::LogLevel::kInfo, quern::LogFormat::kText,
                                          quern::SystemClock());
  quern::System system(quern::SystemOptions{.name = "shop", .logger = logger.get()});
  const auto journal = system.Spawn<Journal>("journal").value();

  const quern::HeaderScope scope({{"request-id", "42"}});  // for all that this thread sends
  journal.Ask(Sold{"tea"}).IgnoreError();
  // end: logging
}

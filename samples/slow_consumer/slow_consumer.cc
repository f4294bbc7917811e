// A fast producer and a slow consumer on another node. When the consumer has
// wire.receiver_messages_max messages left to handle, Tell() answers kFull, and the producer backs
// off. No message is lost, and another actor behind the same connection answers all the while.

#include <quern/cluster_node.h>
#include <quern/quern.h>

#include <algorithm>
#include <chrono>
#include <iostream>

using namespace std::chrono_literals;

constexpr int kPages = 300;

struct Page {
  int number = 0;
};
struct Printed {};
struct PrinterApi : quern::Protocol<void(Page), int(Printed)> {
  static constexpr std::string_view kKind = "printer";
  using Arguments = int;  // milliseconds per page
};
struct Printer : quern::Actor<PrinterApi> {
  explicit Printer(int milliseconds) : per_page(milliseconds) {}
  void On(const Page& page, quern::Context& context) {
    if (context.Sleep(per_page).ok() && page.number == in_order) ++in_order;
  }
  int On(const Printed&) const { return in_order; }
  const std::chrono::milliseconds per_page;
  int in_order = 0;
};

struct Produce {
  quern::Ref<PrinterApi> busy;
  quern::Ref<PrinterApi> idle;
};
struct Report {
  int refusals = 0;
  int answers_of_idle = 0;
  int printed = 0;
};
struct ProducerApi : quern::Protocol<Report(Produce)> {};
struct Producer : quern::Actor<ProducerApi> {
  quern::StatusOr<Report> On(const Produce& m, quern::Context& context) {
    Report report;
    for (int number = 0; number < kPages; ++number) {
      // A refused message was not sent, so sending it again cannot duplicate it.
      for (auto pause = 1ms; m.busy.Tell(Page{number}) == quern::TellResult::kFull;) {
        ++report.refusals;
        if (m.idle.Ask(Printed{}).ok()) ++report.answers_of_idle;
        if (quern::Status slept = context.Sleep(pause); !slept.ok()) return slept;
        pause = std::min(2 * pause, 50ms);
      }
    }
    // An ask needs room, too.
    quern::StatusOr<int> printed = m.busy.Ask(Printed{});
    while (absl::IsResourceExhausted(printed.status()) && context.Sleep(10ms).ok()) {
      printed = m.busy.Ask(Printed{});
    }
    if (!printed.ok()) return printed.status();
    report.printed = *printed;
    return report;
  }
};

int main() {
  const auto start = [](const char* name) {
    return quern::ClusterNode::Start({.kinds = {quern::KindOf<Printer>()},
                                      .node = name,
                                      .log = quern::LogLevel::kError,
                                      .wire = {.receiver_messages_max = 50}})
        .value();
  };
  const auto cellar = start("cellar");
  const auto office = start("office");
  const Produce order{.busy = office->OnNode("cellar").Spawn<PrinterApi>("busy", 2).value(),
                      .idle = office->OnNode("cellar").Spawn<PrinterApi>("idle", 2).value()};

  const Report report = office->Spawn<Producer>("producer").value().Ask(order, 50s).value();

  std::cout << std::boolalpha;
  std::cout << "the producer had to back off: " << (report.refusals > 0) << "\n";
  std::cout << "the other actor answered each time: " << (report.answers_of_idle == report.refusals)
            << "\n";
  std::cout << "pages printed in order: " << report.printed << " of " << kPages << "\n";
}

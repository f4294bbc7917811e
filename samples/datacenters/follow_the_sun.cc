// Tickets go to whichever datacenter has the label shift=day. The code that opens them names no datacenter,
// so moving the label moves the work. `quern label eu-west shift=day` does that from outside.
//
// The datacenters share this process to keep the sample short.

#include <quern/cluster_node.h>
#include <quern/datacenters.h>
#include <quern/quern.h>

#include <chrono>
#include <iostream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

struct Subject {};
struct TicketApi : quern::Protocol<std::string(Subject)> {
  static constexpr std::string_view kKind = "ticket";
  using Arguments = std::string;
};
struct Ticket : quern::Actor<TicketApi> {
  explicit Ticket(std::string its_subject) : subject(std::move(its_subject)) {}
  std::string On(const Subject&) const { return subject; }
  const std::string subject;
};

void Open(quern::ClusterNode& node, const std::string& name, const std::string& subject) {
  const auto ticket = node.In({.labels = {"shift=day"}}).Spawn<TicketApi>(name, subject);
  if (!ticket.ok()) {
    std::cout << name << " waits for the morning\n";
    return;
  }
  std::cout << name << ", \"" << ticket->Ask(Subject{}).value() << "\", is in "
            << node.system().Explain(*ticket).value().datacenter << "\n";
}

int main() {
  const std::vector<std::string> names = {"ap-south", "eu-west", "us-east"};
  std::vector<std::unique_ptr<quern::ClusterNode>> nodes;
  nodes.reserve(names.size());
  for (const std::string& name : names) {
    nodes.push_back(quern::ClusterNode::Start({.cluster = "support",
                                               .kinds = {quern::KindOf<Ticket>()},
                                               .datacenter = name,
                                               .global_control_plane = "embedded",
                                               .log = quern::LogLevel::kWarn,
                                               .datacenter_labels = {"shift=night"}})
                        .value());
  }
  quern::ClusterNode& desk = *nodes.back();
  quern::Datacenters& datacenters = desk.datacenters();
  if (!datacenters.WaitFor(names, std::chrono::minutes(1)).ok()) return 1;

  Open(desk, "ticket-0", "all is dark");
  int number = 0;
  for (const std::string& name : names) {
    std::cout << "sunrise in " << name << ": " << datacenters.SetLabels(name, {"shift=day"})
              << "\n";
    Open(desk, "ticket-" + std::to_string(++number), "the printer is on fire");
    std::cout << "sunset in " << name << ": " << datacenters.SetLabels(name, {"shift=night"})
              << "\n";
  }
}

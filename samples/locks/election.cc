// Two nodes stand for one role, and a third observes them. When the leader's node stops, its work ends
// before that of the next leader begins.

#include <quern/cluster_node.h>
#include <quern/election.h>
#include <quern/quern.h>

#include <chrono>
#include <iostream>
#include <memory>

using namespace std::chrono_literals;

struct Stand {};

// Its handler runs until the node stops. While it waits, it occupies no thread.
struct Candidate : quern::Actor<quern::Protocol<void(Stand)>> {
  void OnStart() { Self().Tell(Stand{}); }  // also after a restart
  void On(const Stand&, quern::Context& context) {
    const quern::Election election(context.system(), "compactor");
    const auto lead = [this](const quern::LockGuard& term) {
      while (term.HoldFor(1s).ok()) ++compactions;  // a real one passes term.token() to its store
    };
    election.KeepLeading(lead, {.require_quorum = true}).IgnoreError();
  }
  int compactions = 0;
};

std::unique_ptr<quern::ClusterNode> StartNode(const char* name) {
  return quern::ClusterNode::Start(
             {.cluster = "db", .node = name, .log = quern::LogLevel::kError, .expected_members = 3})
      .value();
}

void PrintNext(quern::LeaderObserver& observer) {
  const quern::LeaderEvent event = observer.Next(30s).value();
  const bool elected = event.kind == quern::LeaderEvent::Kind::kElected;
  std::cout << event.leader.node << (elected ? " leads\n" : " leads no more\n");
}

int main() {
  const auto a = StartNode("a");
  const auto b = StartNode("b");
  const auto c = StartNode("c");
  const quern::Election election(c->system(), "compactor");
  quern::LeaderObserver observer = election.Observe();
  std::cout << election.HealthyLeader().status().message() << "\n";

  if (!a->Spawn<Candidate>("candidate").ok()) return 1;
  PrintNext(observer);
  if (!b->Spawn<Candidate>("candidate").ok()) return 1;

  if (!a->Stop().ok()) return 1;
  PrintNext(observer);
  PrintNext(observer);
  std::cout << "healthy: " << election.HealthyLeader(30s).value().node << "\n";
}

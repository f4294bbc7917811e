// The examples of cluster.md and membership.md in docs/guide that run in one process.

#include <quern/cluster_node.h>
#include <quern/gossip/gossip.h>
#include <quern/topics.h>

#include <iostream>

#include "account.h"
#include "tour.h"

// begin: screen
struct Announce {
  std::string text;
};
struct ScreenApi : quern::Protocol<void(Announce)> {
  static constexpr std::string_view kKind = "screen";  // other nodes need a kind
  using Arguments = std::string;                       // and this, to spawn one
};

class Screen : public quern::Actor<ScreenApi> {
 public:
  explicit Screen(std::string place) : place_(std::move(place)) {}
  void On(const Announce& m, quern::Context& context) {
    std::cout << place_ << ": " << m.text << "\n";
    context.system().events().Publish(m);  // lets the example wait for this moment
  }

 private:
  const std::string place_;
};
// end: screen

// begin: office
struct Register {
  quern::Ref<ScreenApi> screen;  // a Ref travels like any other field
};
struct OfficeApi : quern::Protocol<void(Register), void(Announce)> {
  static constexpr std::string_view kKind = "office";
};

struct ScreenLost {
  bool with_node = false;
};

class Office : public quern::Actor<OfficeApi> {
 public:
  quern::Status On(const Register& m, quern::Context& context) {
    const quern::Status watched = context.Watch(*this, m.screen);
    if (watched.ok()) screens_[m.screen.id()] = m.screen;
    return watched;
  }
  void On(const Announce& m) {
    for (const auto& [id, screen] : screens_) screen.Tell(m);
  }
  void On(const quern::Terminated& m, quern::Context& context) {
    if (screens_.erase(m.id) > 0) context.system().events().Publish(ScreenLost{m.node_lost});
  }

 private:
  std::map<uint64_t, quern::Ref<ScreenApi>> screens_;
};
// end: office

// begin: two-nodes
std::unique_ptr<quern::ClusterNode> StartNode(const std::string& name) {
  return quern::ClusterNode::Start({.cluster = "shop",
                                    .control_plane = "embedded",
                                    .kinds = {quern::KindOf<Account>(), quern::KindOf<Screen>()},
                                    .node = name,
                                    .log = quern::LogLevel::kWarn})
      .value();
}

// end: two-nodes

void Cluster() {
  // begin: two-nodes
  const auto east = StartNode("east");
  const auto west = StartNode("west");
  east->WaitForMembers(2, 30s).IgnoreError();
  // end: two-nodes

  Heading("refs");
  auto shown = west->system().events().Subscribe<Announce>().value();
  // begin: refs
  east->Spawn<Office>("office").value();

  const auto office = west->Find<OfficeApi>("//east/office").value();  // //NODE/PATH
  const auto screen = west->Spawn<Screen>("screen", "window in the west").value();
  office.Ask(Register{screen}).IgnoreError();
  office.Tell(Announce{"tea is 250 today"});
  // end: refs
  shown.Next(30s).value();

  Heading("spawn");
  // begin: remote-spawn
  const auto door = east->OnNode("west").Spawn<ScreenApi>("door", "door in the west").value();
  door.Ask(Announce{"open until six"}).IgnoreError();
  // end: remote-spawn

  Heading("topic");
  // begin: cluster-topic
  const auto news = west->system().topics().Subscribe<Announce>("news").value();

  auto& topics = east->system().topics();
  topics.WaitForSubscribers<Announce>("news", 1, 30s).IgnoreError();
  topics.Publish("news", Announce{"fresh scones"}).IgnoreError();
  std::cout << "west reads: " << news.Receive(30s).value().value.text << "\n";
  // end: cluster-topic

  Heading("lost");
  // begin: node-lost
  auto lost = east->system().events().Subscribe<ScreenLost>().value();
  west->Stop().IgnoreError();
  std::cout << "a screen is gone; node_lost: " << lost.Next(30s).value().with_node << "\n";
  std::cout << "the door: " << door.Ask(Announce{"closed"}).code() << "\n";
  // end: node-lost
}

using quern::gossip::Gossip;

// Prints the next event about the member with this name, leaving out suspicions.
void PrintNext(quern::gossip::Subscription& events, std::string_view name) {
  while (true) {
    const quern::gossip::Event event = events.Next(60s).value();
    if (event.member.name != name || event.kind == quern::gossip::Event::kSuspect) continue;
    std::cout << event.member.name << " " << event.kind << "\n";
    return;
  }
}

void Membership() {
  Heading("join");
  // begin: gossip-join
  const auto web = Gossip::Start({.name = "web", .expected_members = 3}).value();
  const quern::gossip::DiscoveryOptions seeds{.seeds = {web->address()}};
  const auto east = Gossip::Start({.name = "east", .discovery = seeds, .tags = {"depot"}}).value();
  const auto west = Gossip::Start({.name = "west", .discovery = seeds, .tags = {"depot"}}).value();

  web->WaitForAll(30s).IgnoreError();
  std::cout << web->size() << " members, of which "
            << web->Members(quern::gossip::Tagged("depot")).size() << " are depots\n";
  // end: gossip-join

  Heading("request");
  // begin: gossip-request
  west->On<Count>([](const Count& m) { return m.item == "tea" ? 40 : 0; });
  west->SetMetadata("load", 0.25).IgnoreError();

  const auto idle = quern::gossip::Tagged("depot") && quern::gossip::Where("load").Below(0.5);
  web->WaitForMembers(1, 30s, idle).IgnoreError();
  for (const quern::gossip::Member& depot : web->Members(idle)) {
    std::cout << depot.name << " has " << web->Request<int>(depot.id, Count{"tea"}).value() << "\n";
  }
  // end: gossip-request

  Heading("failure");
  // begin: gossip-failure
  quern::gossip::Subscription events = web->Subscribe();
  east->Leave().IgnoreError();
  PrintNext(events, "east");  // prints member.name and kind of events.Next()
  std::cout << "quorum: " << web->HasQuorum() << "\n";

  west->Halt();  // like a crash
  PrintNext(events, "west");
  std::cout << "quorum: " << web->HasQuorum() << "\n";
  // end: gossip-failure
}

// A chat without a server. Each room is a topic. Two users and a moderator run on three members of a
// cluster, which could as well be three machines.

#include <quern/channel/topics.h>
#include <quern/gossip/gossip.h>

#include <iostream>

using namespace std::chrono_literals;

struct Line {
  std::string user;
  std::string text;
};

// One member of the cluster, with its hub.
struct Member {
  Member(const std::string& name, std::vector<std::string> seeds) {
    gossip = quern::gossip::Gossip::Start({.name = name, .discovery = {.seeds = seeds}}).value();
    topics.Attach(*gossip);
  }
  std::unique_ptr<quern::gossip::Gossip> gossip;
  quern::Topics topics;
};

// Users name the rooms, so a name may have dots or stars.
std::string TopicOf(std::string_view room) { return "chat." + quern::TopicLevel(room); }

void Show(const std::string& reader, const quern::Subscriber<Line>& lines) {
  const quern::TopicMessage<Line> line = lines.Receive(30s).value();
  if (line.lost > 0) std::cout << reader << " has missed " << line.lost << " lines\n";
  std::cout << reader << " reads in " << line.topic << ": <" << line.value.user << "> "
            << line.value.text << "\n";
}

int main() {
  Member ada("ada", {});
  Member bob("bob", {ada.gossip->address()});
  Member moderator("moderator", {ada.gossip->address()});

  const auto everything = moderator.topics.Subscribe<Line>("chat.*").value();
  const auto release = bob.topics.Subscribe<Line>(TopicOf("v1.0")).value();
  // Bob looks into this room rarely, and wants only its latest line.
  const auto lobby = bob.topics.Subscribe<Line>(TopicOf("lobby"), {.buffer = 1}).value();
  for (const char* room : {"v1.0", "lobby"}) {
    if (!ada.topics.WaitForSubscribers<Line>(TopicOf(room), 2, 30s).ok()) return 1;
  }

  if (!ada.topics.Publish(TopicOf("v1.0"), Line{"ada", "it is tagged"}).ok()) return 1;
  for (const char* text : {"lunch?", "anyone?", "I am off"}) {
    if (!ada.topics.Publish(TopicOf("lobby"), Line{"ada", text}).ok()) return 1;
  }
  if (!ada.topics.Flush(30s).ok()) return 1;

  Show("bob", release);
  Show("bob", lobby);
  for (int i = 0; i < 4; ++i) Show("moderator", everything);
}

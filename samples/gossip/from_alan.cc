// The quick start of rakunlabs/alan: peers from a DNS name, callbacks, and two ways to send.

#include <quern/gossip/gossip.h>

#include <iostream>

using quern::gossip::Event, quern::gossip::Gossip;

int main() {
  // This peer stands for the other machines behind the name.
  auto peer = Gossip::Start({.name = "peer"}).value();
  peer->On<std::string>([](const std::string& text, const quern::gossip::Member& from) {
    std::cout << "Received from " + from.name + ": " + text + "\n";
  });
  const std::string name = "localhost" + peer->address().substr(peer->address().rfind(':'));

  auto a = Gossip::Start({.name = "a", .discovery = {.seeds = {name}}}).value();
  const auto watching = a->OnEvent([](const Event& event) {
    if (event.kind == Event::kJoined) std::clog << "Peer joined: " + event.member.address + "\n";
    if (event.kind == Event::kLeft) std::clog << "Peer left: " + event.member.address + "\n";
  });
  if (!a->WaitForMembers(2, std::chrono::seconds(30)).ok()) return 1;

  if (!a->SendToMany(quern::gossip::kAllPeers, "Hello everyone!").ok()) return 1;
  if (!a->Request(peer->self().id, "Hello you!").ok()) return 1;  // as Send(), but confirmed
  return a->Leave().ok() ? 0 : 1;
}

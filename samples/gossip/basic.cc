// Three members form a cluster. Each needs the address of only one other, and learns the rest.

#include <quern/gossip/gossip.h>

#include <iostream>

using quern::gossip::Gossip;

int main() {
  auto db = Gossip::Start({.name = "db", .expected_members = 3}).value();
  auto web1 = Gossip::Start({.name = "web-1", .discovery = {.seeds = {db->address()}}}).value();
  auto web2 = Gossip::Start({.name = "web-2", .discovery = {.seeds = {web1->address()}}}).value();
  if (!db->WaitForAll(std::chrono::seconds(30)).ok()) return 1;
  std::cout << db->size() << " members; a quorum is " << db->quorum_size() << "\n";

  if (!web2->SetMetadata("load", 0.25).ok()) return 1;
  const auto idle = quern::gossip::Where("load").Below(0.5);
  if (!db->WaitForMembers(1, std::chrono::seconds(30), idle).ok()) return 1;
  for (const quern::gossip::Member& member : db->Members(idle)) {
    std::cout << member.name << " has the load " << member.metadata.AsDouble("load") << "\n";
  }
}

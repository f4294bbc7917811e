#include "actors/actor_spawner.h"

#include <string>

#include <gtest/gtest.h>

namespace quern::cluster {
namespace {

class ActorSpawnerTest : public ::testing::Test {
 protected:
  ActorSpawnerTest() {
    for (const char* name : {"a", "b", "c"}) {
      Member member;
      member.node_id = name;
      member.state = MemberState::kActive;
      member.kinds = {"worker"};
      view_.members.push_back(member);
    }
  }

  std::string HostOf(const std::string& name, const std::string& node = "") {
    v1::SpawnRequest request;
    request.set_kind("worker");
    request.set_name(name);
    request.set_node_id(node);
    const Member* host = ChooseSpawnHost(view_, request);
    return host == nullptr ? "none" : host->node_id;
  }

  View view_;
};

// A node of another version may repeat a request, so the expected hosts are literals.
TEST_F(ActorSpawnerTest, ANameSelectsTheSameMemberInEveryVersion) {
  std::string hosts;
  for (int i = 0; i < 16; ++i) hosts += HostOf(std::to_string(i));

  EXPECT_EQ(hosts, "abbacccaabaabbba");
}

TEST_F(ActorSpawnerTest, OnlyActiveMembersThatHostTheKindAreSelected) {
  view_.members[0].state = MemberState::kLeaving;
  view_.members[1].kinds.clear();

  EXPECT_EQ(HostOf("0"), "c");
  EXPECT_EQ(HostOf("0", "a"), "none");
}

TEST_F(ActorSpawnerTest, TheErrorTellsADrainedHostFromAMissingOne) {
  view_.members[1].roles = {"cron"};
  view_.members[1].state = MemberState::kLeaving;
  view_.members[1].drained = true;
  const auto why = [this](const char* kind, const char* role) {
    v1::SpawnRequest request;
    request.set_kind(kind);
    request.set_role(role);
    const Status status = WhyNoSpawnHost(view_, request);
    const std::string text(status.message());
    return absl::StatusCodeToString(status.code()) + text.substr(text.find(';'));
  };

  EXPECT_EQ(why("worker", "cron"), "UNAVAILABLE; b does, but is drained");
  EXPECT_EQ(why("worker", "disk"), "NOT_FOUND; the cluster has no such member");
  EXPECT_EQ(why("reader", "cron"),
            "NOT_FOUND; call System::HostActor for it before the node starts");
}

TEST_F(ActorSpawnerTest, ARoleRestrictsTheChoice) {
  view_.members[1].roles = {"web", "cron"};
  v1::SpawnRequest request;
  request.set_kind("worker");
  request.set_role("cron");

  for (int i = 0; i < 8; ++i) {
    request.set_name(std::to_string(i));
    EXPECT_EQ(ChooseSpawnHost(view_, request)->node_id, "b");
  }
  request.set_role("disk");
  EXPECT_EQ(ChooseSpawnHost(view_, request), nullptr);
}

}  // namespace
}  // namespace quern::cluster

// Two grains whose ids have the same 64-bit hash. Each table between a caller and a grain finds its place by that hash.

#include "node_test_kit.h"

namespace quern::cluster::collision_test {

// A birthday search over keys of 16 letters finds such a pair within a minute.
constexpr std::string_view kOne = "goeblfemjfjdmjjm";
constexpr std::string_view kOther = "bfdbiaamppjlafjp";

struct Sign {
  std::string text;
};
struct Show {};
struct NamesakeApi : Protocol<void(Sign), std::string(Show)> {
  static constexpr std::string_view kKind = "namesake";
};

struct Namesake : Grain<NamesakeApi> {
  void On(const Sign& m) { signatures += m.text; }
  std::string On(const Show&) const { return key() + ":" + signatures; }
  std::string signatures;
};

class NodeCollisionTest : public NodeTest {
 protected:
  void SetUp() override {
    ASSERT_EQ(GrainIdHash()(GrainId(NamesakeApi::kKind, kOne)),
              GrainIdHash()(GrainId(NamesakeApi::kKind, kOther)));
    // Only the last node hosts the kind, so both grains are in its tables.
    ASSERT_EQ(Start(MakePeer()), absl::OkStatus());
    ASSERT_EQ(MakePeer().system->Host<Namesake>(), absl::OkStatus());
    ASSERT_EQ(Start(peer(1)), absl::OkStatus());
    for (const auto& one : peers_) ASSERT_TRUE(one->AwaitMembers(2));
  }

  Ref<NamesakeApi> From(int node, std::string_view key) {
    return peer(node).system->Grain<NamesakeApi>(key);
  }
  static std::string Shown(const Ref<NamesakeApi>& grain) {
    const StatusOr<std::string> shown = grain.Ask(Show{}, kPatience);
    return shown.ok() ? *shown : shown.status().ToString();
  }
};

TEST_F(NodeCollisionTest, EachGrainGetsItsOwnMessagesFromBothNodes) {
  const Ref<NamesakeApi> one = From(0, kOne);
  const Ref<NamesakeApi> other = From(0, kOther);

  for (int i = 0; i < 3; ++i) {
    one.Tell(Sign{"a"});
    other.Tell(Sign{"b"});
  }

  for (const int node : {0, 0, 1, 1}) {
    EXPECT_EQ(Shown(From(node, kOne)), std::string(kOne) + ":aaa");
    EXPECT_EQ(Shown(From(node, kOther)), std::string(kOther) + ":bbb");
  }
}

TEST_F(NodeCollisionTest, TheRouteToAnEndedGrainLeadsToNoOtherGrain) {
  const Ref<NamesakeApi> one = From(0, kOne);
  ASSERT_EQ(Shown(one), std::string(kOne) + ":");
  ASSERT_EQ(peer(1).system->Deactivate(From(1, kOne)), absl::OkStatus());
  peer(1).system->WaitUntilQuiet();
  ASSERT_EQ(Shown(From(0, kOther)), std::string(kOther) + ":");

  one.Tell(Sign{"late"});

  EXPECT_EQ(Shown(one), std::string(kOne) + ":late");
  EXPECT_EQ(Shown(From(0, kOther)), std::string(kOther) + ":");
}

TEST_F(NodeCollisionTest, TheirRefsHaveDifferentIds) {
  EXPECT_NE(From(0, kOne).id(), From(0, kOther).id());
}

}  // namespace quern::cluster::collision_test

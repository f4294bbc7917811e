// Real nodes of two datacenters, whose next release has another home rule or scope.

#include <map>
#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "control_plane/embedded_cluster.h"
#include "home/claim_record.h"
#include "homes/home_check.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/cluster/internal/record_classes.h"
#include "quern/cluster_node.h"
#include "quern/quern.h"
#include "quern/runtime/state_transfer.h"

namespace quern::changed_homes_test {

using namespace std::chrono_literals;
using internal::HomeNote;
using ::testing::AllOf, ::testing::ElementsAre, ::testing::HasSubstr, ::testing::IsEmpty;

constexpr Duration kPatience = 30s;

struct UserApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "user";
};
struct User : Grain<UserApi> {
  StatusOr<int64_t> On(const int64_t& amount) { return sum.SaveThen(*sum += amount); }
  State<int64_t> sum{this};
};

struct Blank : Grain<UserApi> {
  int64_t On(const int64_t& amount) { return amount; }
};

// Returns a rule that names `home` for the users whose key begins with `prefix`.
internal::HomeFunction Pin(const std::string& home, const std::string& prefix = "") {
  return [=](const GrainId& id) {
    return id.kind == "user" && id.key.starts_with(prefix) ? home : "";
  };
}

auto IsRefused(const std::string& why) {
  return AllOf(HasSubstr("FAILED_PRECONDITION"), HasSubstr(why),
               HasSubstr("QUERN_ACCEPT_NEW_HOMES="));
}

// Returns the id that a refusal offers.
std::string IdIn(const std::string& refusal) {
  const std::string setting = "QUERN_ACCEPT_NEW_HOMES=";
  return refusal.substr(refusal.find(setting) + setting.size(), 16);
}

// Returns a rule that names us for one user, and eu for the others.
internal::HomeFunction MoveToUs(const std::string& key) {
  return [=](const GrainId& id) { return id.kind != "user" ? "" : id.key == key ? "us" : "eu"; };
}

class ChangedHomesTest : public ::testing::Test {
 protected:
  // The test holds the stores, so that they outlive the nodes.
  ChangedHomesTest() {
    release_.cluster = ::testing::UnitTest::GetInstance()->current_test_info()->name();
    release_.cluster.resize(std::min<size_t>(release_.cluster.size(), 40));
    release_.control_plane = release_.global_control_plane = "embedded";
    release_.lease = 10min;
    release_.log = LogLevel::kOff;
    release_.system.workers = 1;
    Host({});
    for (const char* place : {"", ".eu", ".us"})
      stores_[place] = internal::EmbeddedCluster::Find(release_.cluster + place).value();
    global_ = stores_[""]->Connect("test");
  }

  void Host(const GrainPlacement& placement) {
    release_.kinds = {KindOf<User>({.placement = placement})};
  }

  // Stops the node of the datacenter, and starts one of the present release.
  std::string Restart(const std::string& datacenter) {
    nodes_.erase(datacenter);
    release_.datacenter = datacenter;
    auto node = ClusterNode::Start(release_);
    if (!node.ok()) return node.status().ToString();
    nodes_[datacenter] = *std::move(node);
    return "OK";
  }

  void StartBoth() {
    ASSERT_EQ(Restart("eu"), "OK");
    ASSERT_EQ(Restart("us"), "OK");
  }

  // Repeats the call while it is guaranteed not to have run.
  StatusOr<int64_t> Ask(const std::string& datacenter, const std::string& key, int64_t amount) {
    const Time deadline = SystemClock().Now() + kPatience;
    StatusOr<int64_t> sum;
    do {
      sum = nodes_.at(datacenter)->Grain<UserApi>(key).Ask(amount, kPatience);
    } while (absl::IsUnavailable(sum.status()) && SystemClock().Now() < deadline);
    return sum;
  }

  int64_t Add(const std::string& datacenter, const std::string& key, int64_t amount) {
    const StatusOr<int64_t> sum = Ask(datacenter, key, amount);
    EXPECT_EQ(sum.status(), Status());
    return sum.value_or(-1);
  }

  void Copy(const std::string& from, const std::string& to) {
    ASSERT_EQ(CopyStates(*stores_[from]->Catalog(), *stores_[to]->Catalog(),
                         {.kind = "user", .replace = true})
                  .status(),
              Status());
  }

  void Stall(bool on) { stores_[""]->store().Stall(release_.node, on); }

  // Leaves the records of a version that made no claims for named homes.
  void DeleteClaim(const std::string& key) {
    const std::string name = datacenter::ClaimRecord::KeyOf(release_.cluster, {"user", key});
    const auto claim = internal::BlockFor<cluster::Record>(
        kPatience, [&](auto done) { global_->Get(cluster::Table::kState, name, kPatience, done); });
    const auto deleted = internal::BlockFor<cluster::CasResult>(kPatience, [&](auto done) {
      global_->Delete(cluster::Table::kState, name, claim.value().revision, kPatience, done);
    });
    ASSERT_EQ(deleted.value().outcome, cluster::CasOutcome::kApplied);
  }

  cluster::Record RecordOfUsers() {
    return internal::ReadControl(*global_, HomeNote::KeyOf(release_.cluster, "user"), kPatience)
        .value();
  }

  void OverwriteRecord(const std::string& value) {
    cluster::Record record = RecordOfUsers();
    record.value = value;
    ASSERT_EQ(internal::WriteControl(*global_, record, kPatience), Status());
  }

  ClusterNodeOptions release_;
  std::map<std::string, std::shared_ptr<internal::EmbeddedCluster>> stores_;
  std::unique_ptr<cluster::ControlPlane> global_;
  std::map<std::string, std::unique_ptr<ClusterNode>> nodes_;
};

TEST_F(ChangedHomesTest, AFirstRuleThatMovesAGrainIsRefusedInARollingRestartAndAfterAStop) {
  StartBoth();
  ASSERT_EQ(Add("us", "ann", 5), 5);

  release_.home = Pin("eu");

  EXPECT_THAT(Restart("eu"), IsRefused("user/ann has the home us of its first call"));
  EXPECT_EQ(Add("us", "ann", 1), 6);
  EXPECT_THAT(Restart("us"), IsRefused("CopyStates(from, to, {.kind = \"user\"})"));
  release_.home = nullptr;
  ASSERT_EQ(Restart("us"), "OK");
  EXPECT_EQ(Add("us", "ann", 1), 7);
}

TEST_F(ChangedHomesTest, OneMovedKeyAmongManyIsRefusedWhicheverDatacenterStartsFirst) {
  release_.home = Pin("eu");
  StartBoth();
  for (int key = 0; key < 100; ++key) ASSERT_EQ(Add("eu", std::to_string(key), 5), 5);
  nodes_.clear();

  for (int key = 0; key < 100; key += 9) {
    release_.home = MoveToUs(std::to_string(key));
    for (const char* datacenter : {"us", "eu"}) {
      EXPECT_THAT(Restart(datacenter),
                  IsRefused("user/" + std::to_string(key) +
                            " has the fixed home eu, and this program gives it the fixed home us"));
    }
  }
}

TEST_F(ChangedHomesTest, AnUnchangedRuleCreatesGrainsWhileTheOtherDatacenterIsDown) {
  release_.home = MoveToUs("bob");
  StartBoth();
  ASSERT_EQ(Add("eu", "ann", 5), 5);
  nodes_.clear();

  ASSERT_EQ(Restart("us"), "OK");

  EXPECT_EQ(Add("us", "bob", 1), 1);
}

TEST_F(ChangedHomesTest, AGrainThatIsCreatedWhileTheRulesDifferHasOneHome) {
  const std::pair<const char*, internal::HomeFunction> releases[] = {{"ann", Pin("us", "ann")},
                                                                     {"bob", nullptr}};
  release_.home = Pin("eu");
  ASSERT_EQ(Restart("eu"), "OK");

  for (const auto& [key, rule] : releases) {
    release_.home = [key, rule](const GrainId& id) -> std::string {
      if (id.kind != "user") return "";
      return id.key != key ? "eu" : rule == nullptr ? "" : rule(id);
    };
    ASSERT_EQ(Restart("us"), "OK");
    ASSERT_EQ(Add("eu", key, 5), 5);

    EXPECT_THAT(Ask("us", key, 0).status().ToString(),
                AllOf(HasSubstr("FAILED_PRECONDITION"), HasSubstr("has the fixed home eu")));
    EXPECT_EQ(Add("eu", key, 1), 6);
  }
}

TEST_F(ChangedHomesTest, AGlobalGrainThatIsCreatedWhileTheRulesDifferHasOneHome) {
  Host({.scope = GrainScope::kGlobal});
  ASSERT_EQ(Restart("eu"), "OK");
  release_.home = Pin("us");
  ASSERT_EQ(Restart("us"), "OK");

  ASSERT_EQ(Add("eu", "ann", 5), 5);

  EXPECT_THAT(Ask("us", "ann", 0).status().ToString(), HasSubstr("the home eu of its first call"));
  EXPECT_EQ(Add("eu", "ann", 1), 6);
}

TEST_F(ChangedHomesTest, AGrainWithoutAStateDoesNotMoveUnnoticedEither) {
  release_.kinds = {KindOf<Blank>()};
  release_.home = Pin("eu");
  ASSERT_EQ(Restart("eu"), "OK");
  ASSERT_EQ(Add("eu", "ann", 5), 5);

  release_.home = Pin("us");

  EXPECT_THAT(Restart("us"), IsRefused("user/ann has the fixed home eu"));
}

TEST_F(ChangedHomesTest, ANewFixedGrainWaitsForTheGlobalControlPlaneAndAStoredOneDoesNot) {
  release_.home = Pin("eu");
  release_.kinds = {KindOf<User>({.state_timeout = 200ms})};
  release_.node = "eu-1";
  ASSERT_EQ(Restart("eu"), "OK");
  ASSERT_EQ(Add("eu", "ann", 5), 5);
  ASSERT_EQ(Restart("eu"), "OK");

  Stall(true);
  EXPECT_EQ(Add("eu", "ann", 1), 6);
  EXPECT_EQ(nodes_.at("eu")->Grain<UserApi>("bob").Ask(int64_t{1}, kPatience).status().code(),
            absl::StatusCode::kUnavailable);
  Stall(false);

  EXPECT_EQ(Add("eu", "bob", 1), 1);
}

TEST_F(ChangedHomesTest, ARemovedRuleIsRefusedAfterAllNodesHaveStopped) {
  release_.home = Pin("eu");
  StartBoth();
  ASSERT_EQ(Add("eu", "ann", 5), 5);
  nodes_.clear();

  release_.home = nullptr;

  EXPECT_THAT(Restart("us"),
              IsRefused("user/ann has the fixed home eu, and this program gives it no home"));
  release_.kinds.clear();
  EXPECT_THAT(Restart("us"), IsRefused("user/ann")) << "it would route calls wrongly";
}

TEST_F(ChangedHomesTest, ARuleMayChangeForKeysWithoutGrains) {
  StartBoth();
  ASSERT_EQ(Add("us", "ann", 5), 5);

  for (const auto& rule : {Pin("eu", "de-"), Pin("us", "ca-"), internal::HomeFunction()}) {
    release_.home = rule;
    StartBoth();
    EXPECT_EQ(Add("us", "ann", 0), 5);
  }
}

TEST_F(ChangedHomesTest, AnotherVersionOfTheRuleIsRefused) {
  release_.home = Pin("eu");
  release_.home_version = "1";
  StartBoth();

  release_.home_version = "2";

  EXPECT_THAT(Restart("us"), IsRefused("(QUERN_HOME_VERSION) has changed from \"1\" to \"2\""));
}

TEST_F(ChangedHomesTest, MovedStateIsAcceptedByItsIdAndThenTheFormerRuleIsRefused) {
  release_.home = Pin("eu");
  StartBoth();
  ASSERT_EQ(Add("eu", "ann", 5), 5);
  nodes_.clear();
  release_.home = Pin("us");
  release_.accept_new_homes = "yes";
  const std::string refusal = Restart("eu");
  ASSERT_THAT(refusal, IsRefused("user/ann"));

  Copy(".eu", ".us");
  release_.accept_new_homes = IdIn(refusal);
  ASSERT_EQ(Restart("us"), "OK");
  release_.accept_new_homes = "";

  StartBoth();
  EXPECT_EQ(Add("us", "ann", 1), 6);
  release_.home = Pin("eu");
  EXPECT_THAT(Restart("eu"), IsRefused("user/ann"));
}

TEST_F(ChangedHomesTest, AnIdAcceptsNoLaterChangeEvenIfThatIsTheSame) {
  release_.home = Pin("eu");
  ASSERT_EQ(Restart("eu"), "OK");
  ASSERT_EQ(Add("eu", "ann", 5), 5);

  for (const bool changes_rule : {true, false}) {
    for (const char* step : {"us", "eu", "us", "eu"}) {
      changes_rule ? void(release_.home = Pin(step)) : void(release_.home_version = step);
      const std::string refusal = Restart("eu");
      ASSERT_THAT(refusal, IsRefused("changed"));
      release_.accept_new_homes += "," + IdIn(refusal);
      ASSERT_EQ(Restart("eu"), "OK");
    }
  }
}

TEST_F(ChangedHomesTest, StoredKeysWithoutAClaimAreComparedAndClaimedByTheirDatacenter) {
  release_.home = Pin("eu");
  StartBoth();
  ASSERT_EQ(Add("eu", "ann", 5), 5);
  nodes_.clear();
  OverwriteRecord("");
  DeleteClaim("ann");

  release_.home = Pin("us");
  EXPECT_THAT(Restart("eu"), IsRefused("user/ann has a state in eu"));
  release_.home = Pin("eu");
  StartBoth();

  release_.home = Pin("us");
  EXPECT_THAT(Restart("us"), IsRefused("user/ann"));
  EXPECT_EQ(Add("eu", "ann", 1), 6);
}

TEST_F(ChangedHomesTest, AGlobalStateWithoutAClaimIsNotHiddenByAFixedHome) {
  ASSERT_EQ(Restart("eu"), "OK");
  ASSERT_EQ(Add("eu", "ann", 5), 5);
  nodes_.clear();
  DeleteClaim("ann");

  release_.home = Pin("eu");

  EXPECT_THAT(Restart("eu"), IsRefused("user/ann has a state in the global store"));
}

TEST_F(ChangedHomesTest, TheSampleOfAnEarlierFormatStillCounts) {
  release_.home = Pin("eu");
  ASSERT_EQ(Restart("us"), "OK");
  HomeNote note = HomeNote::Parse(RecordOfUsers().value).value();
  note.answers = {{"eu", {"ann"}}};
  OverwriteRecord(note.Encode());

  release_.home = Pin("us");

  EXPECT_THAT(Restart("us"), IsRefused("user/ann"));
}

TEST_F(ChangedHomesTest, ADamagedRecordIsRefusedUntilItIsAccepted) {
  ASSERT_EQ(Restart("eu"), "OK");

  OverwriteRecord("\xff\xff");

  const std::string refusal = Restart("eu");
  ASSERT_THAT(refusal, IsRefused("is damaged"));
  release_.accept_new_homes = IdIn(refusal);
  EXPECT_EQ(Restart("eu"), "OK");
  EXPECT_EQ(HomeNote::Parse(RecordOfUsers().value).status(), Status());
}

TEST_F(ChangedHomesTest, ALocalKindOfTwoDatacentersCannotBecomeGlobalWithoutACopy) {
  Host({.scope = GrainScope::kDatacenter});
  StartBoth();

  for (const GrainScope scope : {GrainScope::kGlobal, GrainScope::kAutomatic}) {
    Host({.scope = scope});
    EXPECT_THAT(Restart("us"), IsRefused("CopyStates(own, global, {.kind = \"user\"})"));
  }
}

TEST_F(ChangedHomesTest, TheOnlyDatacenterTakesItsStateAlongToGlobalButNotBack) {
  Host({.scope = GrainScope::kDatacenter});
  ASSERT_EQ(Restart("eu"), "OK");
  ASSERT_EQ(Add("eu", "ann", 5), 5);

  Host({.scope = GrainScope::kGlobal});
  ASSERT_EQ(Restart("eu"), "OK");
  EXPECT_EQ(Add("eu", "ann", 1), 6);

  Host({.scope = GrainScope::kDatacenter});
  EXPECT_THAT(Restart("eu"),
              IsRefused("CopyStates(global, own, {.kind = \"user\", .replace = true})"));
}

TEST_F(ChangedHomesTest, ASecondDatacenterIsRefusedWhileAGlobalStateIsOnlyInTheFirst) {
  Host({.scope = GrainScope::kDatacenter});
  ASSERT_EQ(Restart("eu"), "OK");
  for (const char* key : {"ann", "bob"}) ASSERT_EQ(Add("eu", key, 5), 5);
  Host({.scope = GrainScope::kGlobal});
  ASSERT_EQ(Restart("eu"), "OK");
  ASSERT_EQ(Add("eu", "ann", 0), 5);

  EXPECT_THAT(Restart("us"),
              IsRefused("user/bob is global, but its state is only in the store of eu"));

  ASSERT_EQ(Add("eu", "bob", 0), 5);
  ASSERT_EQ(Restart("us"), "OK");
  nodes_.erase("eu");
  EXPECT_EQ(Add("us", "bob", 1), 6);
}

TEST_F(ChangedHomesTest, FixedGrainsCannotBecomeGlobalWithoutACopy) {
  release_.home = Pin("eu");
  StartBoth();
  ASSERT_EQ(Add("eu", "ann", 5), 5);
  nodes_.clear();

  Host({.scope = GrainScope::kGlobal});

  EXPECT_THAT(Restart("us"),
              IsRefused("has the fixed home eu, and this program gives it the global home eu"));
}

TEST_F(ChangedHomesTest, PlacementsThatKeepTheStateInReachMayChange) {
  release_.home = Pin("eu", "de-");
  StartBoth();
  ASSERT_EQ(Add("us", "ann", 5), 5);

  for (const HomeState state : {HomeState::kMirrored, HomeState::kGlobalStore}) {
    Host({.scope = state == HomeState::kMirrored ? GrainScope::kGlobal : GrainScope::kAutomatic,
          .home_state = state});
    StartBoth();
    EXPECT_EQ(Add("us", "ann", 0), 5);
  }
}

TEST_F(ChangedHomesTest, TheCheckOfAReleaseListsRefusalsAndWritesNothing) {
  StartBoth();
  ASSERT_EQ(Add("us", "ann", 5), 5);
  const uint64_t revision = RecordOfUsers().revision;
  System system({.workers = 1});
  ASSERT_EQ(release_.kinds.front()(system), Status());

  release_.home = Pin("eu", "de-");
  EXPECT_THAT(internal::HomeRefusals(release_, global_.get(), system).value(), IsEmpty());
  release_.home = Pin("eu");
  EXPECT_THAT(internal::HomeRefusals(release_, global_.get(), system).value(),
              ElementsAre(HasSubstr("user/ann")));
  EXPECT_EQ(RecordOfUsers().revision, revision);
}

TEST(HomeNoteTest, BackupsCopyIt) {
  const auto key = cluster::internal::ClassifyKey("shop", cluster::Table::kControl,
                                                  HomeNote::KeyOf("shop", "quern.named.room"));

  ASSERT_NE(key.of, nullptr);
  EXPECT_EQ(key.of->backup, cluster::internal::RecordBackup::kRecord);
}

}  // namespace quern::changed_homes_test

#include "quern/datacenter/registry.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/cluster/embedded_control_plane.h"
#include "quern/cluster/embedded_store.h"
#include "quern/datacenter/v1/datacenter.pb.h"
#include "quern/testing/virtual_time.h"

namespace quern::datacenter {
namespace {

using cluster::EmbeddedControlPlane;
using cluster::EmbeddedFate;
using cluster::EmbeddedStore;
using cluster::Table;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using namespace std::chrono_literals;

// One node's registry with its own executor and its own connection to the global store.
struct Observer {
  Observer(testing::VirtualTime& time, EmbeddedStore& store, std::string name)
      : executor(time.NewExecutor()),
        plane(store.Connect(name, *executor)),
        random(SeededRandom(std::hash<std::string>()(name))),
        registry({.cluster_id = "flights"}, *plane, *executor, time, *random, NullLogger()) {
    registry.Start();
  }

  std::unique_ptr<testing::VirtualExecutor> executor;
  std::unique_ptr<EmbeddedControlPlane> plane;
  std::unique_ptr<Random> random;
  Registry registry;
};

Authorship West(uint64_t view_version, std::string gateway) {
  Authorship author;
  author.info.id = "us-west";
  author.info.region = "america";
  author.info.state = DatacenterState::kActive;
  author.info.gateways = {{.address = std::move(gateway), .process_id = {7}}};
  author.info.kinds = {"airport"};
  author.incarnation = 1;
  author.view_version = view_version;
  author.node_id = "node-" + std::to_string(view_version);
  author.gateway_node_ids = {author.node_id};
  return author;
}

class RegistryTest : public ::testing::Test {
 protected:
  // Returns "<state> <gateway>", or the reason why the datacenter cannot be used.
  static std::string Show(const Registry& registry) {
    const StatusOr<DatacenterInfo> info = registry.Find("us-west");
    if (absl::IsNotFound(info.status())) return "not found";
    if (!info.ok()) return std::string(ReasonName(ReasonOf(info.status())));
    return std::string(DatacenterStateName(info->state)) + " " + info->gateways.at(0).address;
  }

  // Starts an edit, and returns its result.
  Status Edit(const std::function<void(std::function<void(Status)>)>& start) {
    std::optional<Status> result;
    start([&](const Status& status) { result = status; });
    time_.RunUntil([&] { return result.has_value(); }, 60s);
    return result.value();
  }
  Status Drain(Observer& at, std::string_view id, bool drained, std::string_view to = "") {
    return Edit([&](auto done) { at.registry.SetDrained(id, drained, to, done); });
  }
  Status Label(Observer& at, const std::vector<std::string>& labels) {
    return Edit([&](auto done) { at.registry.SetLabels("us-west", labels, done); });
  }

  // Returns the stored record of us-west, after `change` has been written if it is set.
  v1::Datacenter Stored(Observer& at, const std::function<void(v1::Datacenter&)>& change = {}) {
    v1::Datacenter parsed;
    at.plane->List(Table::kControl, "flights", 1s, [&](const auto& records) {
      for (const auto& found : *records) {
        if (!found.key.ends_with(".us-west") || !parsed.ParseFromString(found.value)) continue;
        if (!change) continue;
        change(parsed);
        at.plane->Update(Table::kControl, found.key, parsed.SerializeAsString(), found.revision, 1s,
                         [](const auto&) {});
      }
    });
    time_.RunFor(100ms);
    return parsed;
  }

  testing::VirtualTime time_;
  std::unique_ptr<testing::VirtualExecutor> store_executor_ = time_.NewExecutor();
  EmbeddedStore store_{*store_executor_, SeededRandom(1), {.latency_min = 1ms, .latency_max = 3ms}};
};

TEST_F(RegistryTest, EveryObserverSeesWhatTheCoordinatorWrote) {
  Observer author(time_, store_, "west-1");
  Observer other(time_, store_, "east-1");

  author.registry.Author(West(3, "127.0.0.1:1001"));
  time_.RunFor(1s);

  EXPECT_EQ(Show(author.registry), "active 127.0.0.1:1001");
  EXPECT_EQ(Show(other.registry), "active 127.0.0.1:1001");
  const DatacenterInfo info = other.registry.Find("us-west").value();
  EXPECT_EQ(info.region, "america");
  EXPECT_EQ(info.gateways[0].process_id, remoting::ProcessId{7});
  EXPECT_THAT(info.kinds, ElementsAre("airport"));
}

TEST_F(RegistryTest, AnUnknownDatacenterIsNotFound) {
  Observer observer(time_, store_, "east-1");

  time_.RunFor(1s);

  EXPECT_EQ(observer.registry.Find("mars").status().code(), absl::StatusCode::kNotFound);
}

TEST_F(RegistryTest, ARenewedRecordStaysFreshAndASilentOneTurnsStale) {
  Observer author(time_, store_, "west-1");
  Observer other(time_, store_, "east-1");
  author.registry.Author(West(3, "127.0.0.1:1001"));

  time_.RunFor(60s);
  EXPECT_EQ(Show(other.registry), "active 127.0.0.1:1001");

  author.executor->Freeze();
  time_.RunFor(25s);
  EXPECT_EQ(Show(other.registry), "dc_stale");

  author.executor->Thaw();
  time_.RunFor(5s);
  EXPECT_EQ(Show(other.registry), "active 127.0.0.1:1001");
}

TEST_F(RegistryTest, AnAuthorWithAnOlderViewNeverOverwritesANewerOne) {
  Observer old_author(time_, store_, "west-1");
  Observer new_author(time_, store_, "west-2");
  old_author.registry.Author(West(3, "127.0.0.1:1001"));
  time_.RunFor(1s);

  new_author.registry.Author(West(4, "127.0.0.1:1002"));
  time_.RunFor(10s);
  EXPECT_EQ(Show(old_author.registry), "active 127.0.0.1:1002");

  old_author.registry.Author(West(3, "127.0.0.1:1001"));
  time_.RunFor(10s);
  EXPECT_EQ(Show(new_author.registry), "active 127.0.0.1:1002");
}

TEST_F(RegistryTest, AnAuthorThatYieldedWritesNoMore) {
  Observer author(time_, store_, "west-1");
  Observer other(time_, store_, "east-1");
  author.registry.Author(West(3, "127.0.0.1:1001"));
  time_.RunFor(1s);

  author.registry.Yield();
  time_.RunFor(25s);

  EXPECT_EQ(Show(other.registry), "dc_stale");
}

TEST_F(RegistryTest, ARetiredDatacenterIsRefusedAtOnce) {
  Observer author(time_, store_, "west-1");
  Observer other(time_, store_, "east-1");
  author.registry.Author(West(3, "127.0.0.1:1001"));
  time_.RunFor(1s);

  Status retired = absl::UnknownError("not called");
  author.registry.Retire(DatacenterState::kInactive, [&](const Status& s) { retired = s; });
  time_.RunFor(1s);

  EXPECT_TRUE(retired.ok()) << retired;
  EXPECT_EQ(Show(other.registry), "dc_draining");
}

TEST_F(RegistryTest, ADatacenterStaysActiveAfterAFailedRetirement) {
  Observer author(time_, store_, "west-1");
  Observer other(time_, store_, "east-1");
  author.registry.Author(West(3, "127.0.0.1:1001"));
  time_.RunFor(1s);

  store_.CutOff("west-1", true);
  Status retired;
  author.registry.Retire(DatacenterState::kInactive, [&](const Status& s) { retired = s; });
  time_.RunFor(1s);
  author.registry.Author(West(3, "127.0.0.1:1001"));
  EXPECT_TRUE(absl::IsAborted(retired)) << retired;
  store_.CutOff("west-1", false);
  time_.RunFor(60s);

  EXPECT_EQ(Show(other.registry), "active 127.0.0.1:1001");
}

TEST_F(RegistryTest, AFailedWriteIsRepeatedUntilItIsApplied) {
  for (const EmbeddedFate fate : {EmbeddedFate::kUnsent, EmbeddedFate::kAppliedUnanswered,
                                  EmbeddedFate::kLost, EmbeddedFate::kAppliedLate}) {
    EmbeddedStore store(*store_executor_, SeededRandom(2),
                        {.latency_min = 1ms, .latency_max = 3ms});
    Observer author(time_, store, "west-1");
    Observer other(time_, store, "east-1");
    time_.RunFor(1s);

    store.NextMutations("west-1", fate);
    author.registry.Author(West(3, "127.0.0.1:1001"));
    time_.RunFor(10s);

    EXPECT_EQ(Show(other.registry), "active 127.0.0.1:1001") << "fate " << static_cast<int>(fate);
  }
}

// The first write is lost, and the author changes in the pause before the next try.
TEST_F(RegistryTest, AChangeDuringARetryAddsNoRenewals) {
  Observer author(time_, store_, "west-1");
  time_.RunFor(1s);
  store_.NextMutations("west-1", EmbeddedFate::kUnsent);
  author.registry.Author(West(3, "127.0.0.1:1001"));
  time_.RunFor(100ms);
  author.registry.Author(West(4, "127.0.0.1:1001"));
  time_.RunFor(5s);

  const uint64_t before = Stored(author).lease_counter();
  time_.RunFor(60s);

  const auto periods = static_cast<uint64_t>(60s / Registry::Options().renew_every);
  EXPECT_LE(Stored(author).lease_counter() - before, periods + 1);
}

TEST_F(RegistryTest, AnOutageOfTheGlobalControlPlaneIsSurvived) {
  Observer author(time_, store_, "west-1");
  Observer other(time_, store_, "east-1");
  author.registry.Author(West(3, "127.0.0.1:1001"));
  time_.RunFor(1s);

  store_.CutOff("west-1", true);
  time_.RunFor(30s);
  EXPECT_EQ(Show(other.registry), "dc_stale");

  store_.CutOff("west-1", false);
  time_.RunFor(5s);
  EXPECT_EQ(Show(other.registry), "active 127.0.0.1:1001");
}

TEST_F(RegistryTest, ARecordThatWasDeletedDuringAGapGoesOnceItIsStale) {
  Observer author(time_, store_, "west-1");
  Observer other(time_, store_, "east-1");
  Authorship east = West(3, "127.0.0.1:1002");
  east.info.id = "us-east";
  other.registry.Author(east);
  author.registry.Author(West(3, "127.0.0.1:1001"));
  time_.RunFor(1s);
  author.executor->Freeze();
  Observer admin(time_, store_, "admin");

  store_.CutOff("east-1", true);
  admin.plane->List(Table::kControl, "flights", 1s, [&](const auto& records) {
    for (const auto& found : *records) {
      if (!found.key.ends_with(".us-west")) continue;
      admin.plane->Delete(Table::kControl, found.key, found.revision, 1s, [](const auto&) {});
    }
  });
  time_.RunFor(1s);
  store_.CutOff("east-1", false);

  time_.RunFor(1s);
  EXPECT_EQ(Show(other.registry), "active 127.0.0.1:1001");
  time_.RunFor(60s);
  EXPECT_EQ(Show(other.registry), "not found");
  EXPECT_TRUE(other.registry.Find("us-east").ok());
}

TEST_F(RegistryTest, FieldsOfANewerVersionSurviveARewrite) {
  Observer author(time_, store_, "west-1");
  author.registry.Author(West(3, "127.0.0.1:1001"));
  time_.RunFor(1s);
  author.registry.Yield();
  cluster::Record record;
  author.plane->List(Table::kControl, "flights", 1s, [&](auto records) {
    for (const auto& found : *records) {
      if (found.key.find("datacenter") != std::string::npos) record = found;
    }
  });
  time_.RunFor(1s);

  // Field 1000, varint 42: unknown to this version.
  const std::string unknown("\xC0\x3E\x2A", 3);
  author.plane->Update(Table::kControl, record.key, record.value + unknown, record.revision, 1s,
                       [](const auto&) {});
  time_.RunFor(1s);
  author.registry.Author(West(4, "127.0.0.1:1002"));
  time_.RunFor(1s);

  std::string value;
  author.plane->Get(Table::kControl, record.key, 1s, [&](auto read) { value = read->value; });
  time_.RunFor(1s);
  EXPECT_NE(value.find("127.0.0.1:1002"), std::string::npos);
  EXPECT_NE(value.find(unknown), std::string::npos);
}

TEST_F(RegistryTest, ObserversAreNotifiedOfChangesButNotOfRenewals) {
  Observer author(time_, store_, "west-1");
  int heard = 0;
  author.registry.Observe([&] { ++heard; });
  author.registry.Author(West(3, "127.0.0.1:1001"));
  time_.RunFor(1s);
  const int after_first = heard;

  time_.RunFor(30s);
  EXPECT_EQ(heard, after_first);

  author.registry.Author(West(4, "127.0.0.1:1002"));
  time_.RunFor(1s);
  EXPECT_EQ(heard, after_first + 1);
}

TEST_F(RegistryTest, EveryFieldOfTheAuthorArrives) {
  Observer author(time_, store_, "west-1");
  Observer other(time_, store_, "east-1");
  Authorship west = West(3, "127.0.0.1:1001");
  west.info.labels = {"gpu=yes", "rule=a=b", "empty="};
  west.info.gateway_weights = {0};
  west.info.global_kinds = {"airport"};
  west.info.local_kinds = {"cache"};
  west.info.claims_homes = true;
  west.info.nodes = 12;
  west.info.load = 35;

  author.registry.Author(west);
  time_.RunFor(1s);

  EXPECT_EQ(other.registry.Find("us-west").value(), west.info);
}

TEST_F(RegistryTest, ADrainOutlastsRenewalsAndARestart) {
  Observer author(time_, store_, "west-1");
  Observer other(time_, store_, "east-1");
  Authorship east = West(1, "127.0.0.1:2001");
  east.info.id = "zurich";
  other.registry.Author(east);
  author.registry.Author(West(3, "127.0.0.1:1001"));
  time_.RunFor(1s);

  ASSERT_EQ(Drain(other, "us-west", true, "zurich"), absl::OkStatus());
  EXPECT_EQ(Show(other.registry), "dc_draining");
  time_.RunFor(30s);
  EXPECT_TRUE(other.registry.Check("us-west", Registry::Purpose::kHeldHome).ok());
  EXPECT_EQ(Stored(other).state(), v1::Datacenter::STATE_DRAINING);  // for older readers

  author.registry.Retire(DatacenterState::kInactive, [](const Status&) {});
  time_.RunFor(1s);
  EXPECT_FALSE(other.registry.Check("us-west", Registry::Purpose::kHeldHome).ok());
  EXPECT_TRUE(other.registry.All().at(0).drained);

  Observer restarted(time_, store_, "west-2");
  restarted.registry.Author(West(4, "127.0.0.1:1002"));
  time_.RunFor(1s);
  EXPECT_EQ(other.registry.Find("us-west", Registry::Purpose::kHeldHome)->drain_to, "zurich");

  ASSERT_EQ(Drain(other, "us-west", false), absl::OkStatus());
  EXPECT_EQ(Show(other.registry), "active 127.0.0.1:1002");
}

TEST_F(RegistryTest, ADrainHoldsUnderACoordinatorOfAnOlderVersion) {
  Observer author(time_, store_, "west-1");
  author.registry.Author(West(3, "127.0.0.1:1001"));
  time_.RunFor(1s);
  author.registry.Yield();
  ASSERT_EQ(Drain(author, "us-west", true), absl::OkStatus());

  Stored(author, [](v1::Datacenter& record) { record.set_state(v1::Datacenter::STATE_ACTIVE); });

  EXPECT_EQ(Show(author.registry), "dc_draining");
}

TEST_F(RegistryTest, AnOperatorsWriteLeavesAStaleRecordStale) {
  Observer author(time_, store_, "west-1");
  Observer other(time_, store_, "east-1");
  author.registry.Author(West(3, "127.0.0.1:1001"));
  time_.RunFor(5s);
  author.registry.Yield();
  time_.RunFor(25s);

  EXPECT_EQ(Label(other, {"shift=night"}), absl::OkStatus());
  EXPECT_EQ(Drain(other, "us-west", true), absl::OkStatus());
  time_.RunFor(1s);

  for (const Observer* observer : {&author, &other}) {
    EXPECT_EQ(ReasonOf(observer->registry.Check("us-west", Registry::Purpose::kHeldHome)),
              Reason::kDcStale);
  }
}

TEST_F(RegistryTest, AnOperatorsLabelsReplaceThoseOfTheOptionsUntilTheyAreCleared) {
  Observer author(time_, store_, "west-1");
  Observer other(time_, store_, "east-1");
  Authorship west = West(3, "127.0.0.1:1001");
  west.info.labels = {"shift=night"};
  author.registry.Author(west);
  time_.RunFor(1s);
  int heard = -1;
  author.registry.Observe([&] { ++heard; });

  ASSERT_EQ(Label(other, {"shift=day"}), absl::OkStatus());
  time_.RunFor(10s);
  EXPECT_THAT(author.registry.All().at(0).labels, ElementsAre("shift=day"));
  EXPECT_EQ(heard, 1);

  ASSERT_EQ(Label(other, {}), absl::OkStatus());
  EXPECT_THAT(other.registry.All().at(0).labels, ElementsAre("shift=night"));
}

TEST_F(RegistryTest, AWrongEditSaysWhatIsWrong) {
  Observer at(time_, store_, "west-1");
  at.registry.Author(West(3, "127.0.0.1:1001"));
  time_.RunFor(1s);

  EXPECT_EQ(Drain(at, "US-West", true),
            absl::NotFoundError("datacenter US-West: no such record in the global control plane; "
                                "there are us-west"));
  EXPECT_THAT(Drain(at, "us-west", true, "mars").ToString(),
              HasSubstr("NOT_FOUND: datacenter mars"));
  EXPECT_TRUE(absl::IsInvalidArgument(Drain(at, "us-west", true, "us-west")));
  EXPECT_TRUE(absl::IsInvalidArgument(Drain(at, "us-west", false, "mars")));
  EXPECT_TRUE(absl::IsInvalidArgument(Drain(at, "", true)));
  EXPECT_THAT(Label(at, {"gpu"}).ToString(), HasSubstr("\"gpu\" is not of the form key=value"));
  EXPECT_TRUE(absl::IsInvalidArgument(Label(at, {"a=b\nc"})));
  EXPECT_TRUE(absl::IsInvalidArgument(Label(at, {"a=" + std::string(300, 'b')})));
  EXPECT_TRUE(absl::IsInvalidArgument(Label(at, std::vector<std::string>(65, "a=b"))));
  EXPECT_EQ(Show(at.registry), "active 127.0.0.1:1001");
}

TEST_F(RegistryTest, AnEditSaysWhetherItMayHaveBeenMade) {
  Observer author(time_, store_, "west-1");
  auto other = std::make_unique<Observer>(time_, store_, "east-1");
  author.registry.Author(West(3, "127.0.0.1:1001"));
  time_.RunFor(1s);

  store_.NextMutations("east-1", EmbeddedFate::kAppliedUnanswered);
  EXPECT_EQ(Label(*other, {"a=1"}), absl::OkStatus());
  store_.NextMutations("east-1", EmbeddedFate::kLost, 100);
  EXPECT_TRUE(absl::IsDeadlineExceeded(Label(*other, {"a=2"})));
  store_.CutOff("east-1", true);
  EXPECT_TRUE(absl::IsUnavailable(Label(*other, {"a=3"})));

  Status cancelled;
  other->registry.SetLabels("us-west", {}, [&](const Status& status) { cancelled = status; });
  other.reset();
  EXPECT_TRUE(absl::IsCancelled(cancelled));
}

TEST_F(RegistryTest, MalformedGatewaysAndRecordsAreLeftOut) {
  Observer at(time_, store_, "west-1");
  at.registry.Author(West(3, "127.0.0.1:1001"));
  time_.RunFor(1s);
  at.registry.Yield();

  Stored(at, [](v1::Datacenter& record) {
    const v1::Endpoint valid = record.gateways(0);
    for (int i = 0; i < 3; ++i) *record.add_gateways() = valid;
    record.mutable_gateways(0)->clear_address();
    record.mutable_gateways(1)->set_address("a\n:1");
    record.mutable_gateways(2)->set_process_id("short");
  });
  EXPECT_EQ(at.registry.Find("us-west")->gateways.size(), 1u);

  Stored(at, [](v1::Datacenter& record) { record.set_id("us-east"); });
  EXPECT_EQ(at.registry.All().size(), 1u);
  EXPECT_TRUE(absl::IsDataLoss(Drain(at, "us-west", true)));
}

TEST_F(RegistryTest, AnotherClusterGetsTheNameOnlyAfterTheFirstHasFallenSilent) {
  Observer first(time_, store_, "first");
  Observer second(time_, store_, "second");
  Authorship old_cluster = West(90, "127.0.0.1:1001");
  old_cluster.store_id = 1;
  Authorship new_cluster = West(1, "127.0.0.1:1002");
  new_cluster.store_id = 2;
  first.registry.Author(old_cluster);
  time_.RunFor(1s);

  second.registry.Author(new_cluster);
  time_.RunFor(60s);
  EXPECT_EQ(Show(second.registry), "active 127.0.0.1:1001");

  first.executor->Freeze();
  time_.RunFor(11s);
  EXPECT_EQ(Show(second.registry), "active 127.0.0.1:1002");

  first.executor->Thaw();
  time_.RunFor(60s);
  EXPECT_EQ(Show(first.registry), "active 127.0.0.1:1002");
}

}  // namespace
}  // namespace quern::datacenter

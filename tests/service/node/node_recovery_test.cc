// Nodes on one real nats-server that loses its data.

#include <filesystem>
#include <fstream>
#include <functional>
#include <future>
#include <memory>
#include <sstream>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../cluster/nats/collected_log.h"
#include "../../runtime/temp_folder.h"
#include "quern/cluster/control_plane_state_catalog.h"
#include "quern/cluster/internal/store_guards.h"
#include "quern/cluster/nats_control_plane.h"
#include "quern/cluster/nats_server.h"
#include "quern/cluster_node.h"
#include "quern/quern.h"
#include "quern/remoting/asio_io.h"
#include "quern/runtime/state_transfer.h"

namespace quern {
namespace {

using namespace std::chrono_literals;

// Counts its calls, and answers "COUNT in incarnation NUMBER".
struct TallyApi : Protocol<std::string(int64_t)> {
  static constexpr std::string_view kKind = "tally";
};
struct Tally : Grain<TallyApi> {
  StatusOr<std::string> On(const int64_t& more) {
    *count += more;
    return count.SaveThen(std::to_string(*count) + " in incarnation " +
                          std::to_string(epoch().incarnation));
  }
  State<int64_t> count{this};
};

// Counts the calls of one activation, and saves nothing. A call with `true` ends the activation.
struct GlanceApi : Protocol<int(bool)> {
  static constexpr std::string_view kKind = "glance";
};
struct Glance : Grain<GlanceApi> {
  int On(const bool& is_last) {
    if (is_last) DeactivateSoon();
    return ++calls;
  }
  int calls = 0;
  State<int64_t> unsaved{this};
};

class NodeRecoveryTest : public ::testing::Test {
 protected:
  ClusterNodeOptions Options() {
    ClusterNodeOptions options{
        .cluster = "shop", .control_plane = server_->url(), .kinds = {KindOf<Tally>()}};
    options.lease = 3s;
    options.system.logger = &log_;
    return options;
  }

  void ReplaceTheServerByAnEmptyOne() {
    const uint16_t port = server_->port();
    server_.reset();
    const std::string empty = folder_.path() + "/empty" + std::to_string(++replacements_);
    server_ =
        cluster::NatsServer::Start({.data_folder = empty, .port = port, .token = "common"}).value();
  }

  void WithCatalog(const std::function<void(StateCatalog&)>& use) {
    const auto plane =
        cluster::NatsControlPlane::Connect({.url = server_->url(), .cluster = "shop"}).value();
    const auto io = remoting::AsioIo::Start({}).value();
    cluster::ControlPlaneStateCatalog catalog(*plane, *io, {.cluster = "shop"});
    use(catalog);
  }

  // Asks again while the ask is guaranteed not to have run, because a loaded machine may fence the node.
  static std::string Add(ClusterNode& node, const char* key = "a") {
    StatusOr<std::string> answer = absl::UnavailableError("not asked");
    for (const Time end = SystemClock().Now() + 60s;
         absl::IsUnavailable(answer.status()) && SystemClock().Now() < end;) {
      answer = node.Grain<TallyApi>(key).Ask(int64_t{1}, 30s);
    }
    return answer.ok() ? *answer : answer.status().ToString();
  }

  static bool HasRecord(StateCatalog& catalog, const GrainId& id) {
    std::promise<bool> found;
    catalog.Find(id, 30s, [&](const StatusOr<StoredState>& state) {
      found.set_value(!state.ok() || !state->epoch.IsZero());
    });
    return found.get_future().get();
  }

  static std::string AcceptLoss(ClusterNode& node) {
    std::promise<StatusOr<std::string>> loss;
    node.system().Service<cluster::internal::StoreGuards>().All().at(0)->AcceptLoss(
        30s, [&](const StatusOr<std::string>& accepted) { loss.set_value(accepted); });
    return loss.get_future().get().value();
  }
  // Makes the node read the census. There is no loss to accept.
  static void Audit(ClusterNode& node) { EXPECT_EQ(AcceptLoss(node), ""); }

  int replacements_ = 0;
  const TempFolder folder_;
  cluster::CollectedLog log_;
  std::unique_ptr<cluster::NatsServer> server_ =
      cluster::NatsServer::Start({.data_folder = folder_.path() + "/first", .token = "common"})
          .value();
};

TEST_F(NodeRecoveryTest, AnImportFillsALostStoreThatServesOnceTheLossIsAccepted) {
  const auto node = ClusterNode::Start(Options()).value();
  ASSERT_EQ(Add(*node), "1 in incarnation 1");
  std::stringstream backup;
  WithCatalog([&](StateCatalog& catalog) { ASSERT_TRUE(ExportStates(catalog, backup).ok()); });

  ReplaceTheServerByAnEmptyOne();

  ASSERT_TRUE(log_.Await("joined the cluster again")) << log_.Text();
  EXPECT_THAT(Add(*node), ::testing::StartsWith("DATA_LOSS"));
  EXPECT_EQ(node->system().Metrics().Value("quern_store_lost_state", "control_plane"), 1);
  WithCatalog([&](StateCatalog& catalog) { ASSERT_TRUE(ImportStates(backup, catalog).ok()); });
  EXPECT_THAT(Add(*node), ::testing::StartsWith("DATA_LOSS"));
  EXPECT_NE(AcceptLoss(*node), "");
  EXPECT_EQ(Add(*node, "new"), "1 in incarnation 2");
  EXPECT_EQ(Add(*node), "2 in incarnation 2");
}

TEST_F(NodeRecoveryTest, AnImportEndsTheActivationsButARetiredRecordDoesNot) {
  ClusterNodeOptions options = Options();
  options.kinds.push_back(KindOf<Glance>());
  options.lease = 20s;
  const auto node = ClusterNode::Start(options).value();
  const auto kept = node->Grain<GlanceApi>("kept");
  ASSERT_EQ(kept.Ask(false, 30s).value(), 1);

  ASSERT_EQ(node->Grain<GlanceApi>("ended").Ask(true, 30s).value(), 1);
  WithCatalog([](StateCatalog& catalog) {
    const Time end = SystemClock().Now() + 60s;
    while (HasRecord(catalog, GrainId("glance", "ended"))) ASSERT_LT(SystemClock().Now(), end);
  });
  Audit(*node);
  EXPECT_EQ(kept.Ask(false, 30s).value(), 2);

  ASSERT_EQ(Add(*node), "1 in incarnation 1");  // an empty backup restores nothing
  WithCatalog([](StateCatalog& catalog) {
    std::stringstream backup;
    ASSERT_TRUE(ExportStates(catalog, backup).ok());
    ASSERT_TRUE(ImportStates(backup, catalog).ok());
  });
  Audit(*node);
  EXPECT_EQ(kept.Ask(false, 30s).value(), 1);
}

TEST_F(NodeRecoveryTest, OnlyAnImportOfAllKindsIntoAnEmptyServerSatisfiesTheDataFolder) {
  ClusterNodeOptions options = Options();
  options.data = folder_.path() + "/node";
  ASSERT_EQ(Add(*ClusterNode::Start(options).value()), "1 in incarnation 1");
  std::stringstream backup;
  WithCatalog([&](StateCatalog& catalog) { ASSERT_TRUE(ExportStates(catalog, backup).ok()); });
  const auto add_after_import = [&](const std::string& kind) {
    ReplaceTheServerByAnEmptyOne();
    std::stringstream in(backup.str());
    WithCatalog([&](StateCatalog& to) { ASSERT_TRUE(ImportStates(in, to, {.kind = kind}).ok()); });
    return Add(*ClusterNode::Start(options).value(), "new");
  };

  EXPECT_THAT(add_after_import("tally"), ::testing::StartsWith("DATA_LOSS"));
  EXPECT_EQ(add_after_import(""), "1 in incarnation 1");
}

TEST_F(NodeRecoveryTest, AGlobalGrainIsRefusedOnAGlobalPlaneThatLacksThePinnedId) {
  ClusterNodeOptions options = Options();
  options.datacenter = "west";
  options.global_control_plane = server_->url();
  options.global_control_plane_id = "00000000000000A7";
  const auto node = ClusterNode::Start(options).value();

  EXPECT_THAT(Add(*node), ::testing::StartsWith("DATA_LOSS"));

  const MetricsSnapshot metrics = node->system().Metrics();
  EXPECT_EQ(metrics.Value("quern_store_lost_state", "global_control_plane"), 1);
  EXPECT_EQ(metrics.Value("quern_store_lost_state", "control_plane"), 0);
}

TEST_F(NodeRecoveryTest, AMistypedPinnedIdStopsOnlyItsOwnNode) {
  const auto node = ClusterNode::Start(Options()).value();
  ASSERT_EQ(Add(*node), "1 in incarnation 1");
  ClusterNodeOptions mistyped = Options();
  mistyped.control_plane_id = "00000000000000a7";

  EXPECT_THAT(ClusterNode::Start(mistyped).status().ToString(),
              ::testing::HasSubstr("not 00000000000000a7: correct this setting"));

  EXPECT_EQ(Add(*node, "new"), "1 in incarnation 1");
}

TEST_F(NodeRecoveryTest, ADataFolderTellsAnOldCopyOfTheServerFromACompleteOne) {
  ClusterNodeOptions options = Options();
  options.data = folder_.path() + "/node";
  const auto visit_copy = [&](const std::string& from, const std::string& to) {
    server_.reset();
    std::filesystem::copy(folder_.path() + from, folder_.path() + to,
                          std::filesystem::copy_options::recursive);
    server_ = cluster::NatsServer::Start({.data_folder = folder_.path() + to}).value();
    options.control_plane = server_->url();
    return Add(*ClusterNode::Start(options).value());
  };
  ASSERT_EQ(Add(*ClusterNode::Start(options).value()), "1 in incarnation 1");

  EXPECT_EQ(visit_copy("/first", "/complete"), "2 in incarnation 1");
  EXPECT_THAT(visit_copy("/first", "/old"), ::testing::HasSubstr("its last saves have vanished"));
}

TEST_F(NodeRecoveryTest, ADataFolderRefusesAnEmptyStoreUnderAWrongOrMissingSetting) {
  ClusterNodeOptions right = Options();
  right.data = folder_.path() + "/node";
  ClusterNodeOptions renamed = right;
  renamed.cluster = "shpo";
  ClusterNodeOptions embedded = right;
  embedded.control_plane = "embedded";
  const auto visit = [](const ClusterNodeOptions& options) {
    const auto node = ClusterNode::Start(options);
    return node.ok() ? Add(**node) : node.status().ToString();
  };
  ASSERT_EQ(visit(right), "1 in incarnation 1");

  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_THAT(visit(renamed), ::testing::HasSubstr("under the name \"shop\""));
    EXPECT_THAT(visit(embedded), ::testing::HasSubstr("in NATS or etcd"));
  }

  EXPECT_EQ(visit(right), "2 in incarnation 1");
  embedded.data = renamed.data = folder_.path() + "/other";
  ASSERT_THAT(visit(embedded), ::testing::StartsWith("1 in"));
  EXPECT_THAT(visit(renamed), ::testing::HasSubstr("state.db"));
}

TEST_F(NodeRecoveryTest, AWrongPinnedIdOrACorruptFileIsRefused) {
  const auto refusal = [](const ClusterNodeOptions& options) {
    return ClusterNode::Start(options).status().ToString();
  };
  ClusterNodeOptions malformed = Options();
  malformed.control_plane_id = "12345";
  ClusterNodeOptions embedded{.control_plane_id = "00000000000000a7"};
  embedded.system.logger = &log_;
  ClusterNodeOptions corrupt = Options();
  corrupt.data = folder_.path();
  std::ofstream(folder_.path() + "/control_plane.shop.census") << "id=";

  EXPECT_THAT(refusal(malformed), ::testing::HasSubstr("(QUERN_CONTROL_PLANE_ID): write the 16"));
  EXPECT_THAT(refusal(embedded), ::testing::HasSubstr("only NATS and etcd have an id"));
  EXPECT_THAT(refusal(corrupt), ::testing::HasSubstr("census is corrupt"));
}

TEST_F(NodeRecoveryTest, ANodeThatExitsLeavesTheRecoveryToTheNextOne) {
  ClusterNodeOptions exiting = Options();
  exiting.after_eviction = AfterEviction::kExit;
  exiting.lease = 5s;  // it has so long to close the store
  auto node = ClusterNode::Start(exiting).value();

  ReplaceTheServerByAnEmptyOne();
  const Status ended = node->RunUntilSignal();
  node.reset();
  node = ClusterNode::Start(Options()).value();

  EXPECT_EQ(ended.code(), absl::StatusCode::kAborted) << ended;
  EXPECT_THAT(Add(*node), ::testing::ContainsRegex("^DATA_LOSS.* at epoch 0.2")) << log_.Text();
}

}  // namespace
}  // namespace quern

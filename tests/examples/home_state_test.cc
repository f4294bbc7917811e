// The examples of home_state_store.h and global_state_catalog.h, and the catalog's behaviour beside a
// running store. Its functions block, so these tests use a real thread.

#include <future>
#include <sstream>

#include <gtest/gtest.h>

#include "quern/cluster/embedded_control_plane.h"
#include "quern/datacenter/global_state_catalog.h"
#include "quern/datacenter/home_state_store.h"
#include "quern/remoting/asio_io.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/state_transfer.h"
#include "quern/runtime/system.h"

namespace quern::datacenter {
namespace {

using namespace std::chrono_literals;

template <typename T, typename Start>
T Await(Start start) {
  const auto result = std::make_shared<std::promise<T>>();
  start([result](T given) { result->set_value(std::move(given)); });
  return result->get_future().get();
}

class GlobalStateCatalogTest : public ::testing::Test {
 protected:
  ~GlobalStateCatalogTest() override {
    io->Run([this] { store_.reset(); });
  }

  ClaimedState Claim(const GrainId& id, uint64_t term) { return TryClaim(id, term).value(); }
  StatusOr<ClaimedState> TryClaim(const GrainId& id, uint64_t term) {
    return Await<StatusOr<ClaimedState>>(
        [&](auto done) { store_->Claim(id, {term, 1, 1, ++counter_}, 60s, done); });
  }
  StatusOr<StateClaim> Save(const StateClaim& claim, const std::string& data) {
    return Await<StatusOr<StateClaim>>(
        [&](auto done) { store_->Save(claim, {data, 2, {{"orders", 7}}}, 60s, done); });
  }
  StateClaim Put(const GrainId& id, uint64_t term, const std::string& data) {
    return Save(Claim(id, term).claim, data).value();
  }
  void Flush() {
    ASSERT_TRUE(Await<Status>([&](auto done) { store_->FlushAll(done); }).ok());
  }
  static std::string Listed(StateCatalog& catalog) {
    std::string ids;
    const auto states = ListStates(catalog);
    for (const StateSummary& state : states.value()) ids += state.id.ToString() + " ";
    return ids;
  }

  const GrainId stored_{"account", "alice"};
  const GrainId mirrored_{"cart", "alice"};
  uint64_t counter_ = 0;
  const std::unique_ptr<remoting::AsioIo> io = remoting::AsioIo::Start({}).value();
  const std::unique_ptr<cluster::ControlPlane> west_plane =
      std::make_unique<cluster::EmbeddedControlPlane>(*io);
  const std::unique_ptr<cluster::ControlPlane> global_plane =
      std::make_unique<cluster::EmbeddedControlPlane>(*io);
  cluster::ControlPlaneStateCatalog west_{*west_plane, *io, {.cluster = "shop"}};
  GlobalStateCatalog global_{*global_plane, *io, {.cluster = "shop"}, {&west_}};
  std::unique_ptr<HomeStateStore> store_ = std::make_unique<HomeStateStore>(
      *io, HomeStateStoreOptions{.cluster = "shop",
                                 .own = &west_.store(),
                                 .own_plane = west_plane.get(),
                                 .global = global_plane.get(),
                                 .mirror_every = 1h,
                                 .home_state = [](std::string_view kind) {
                                   return kind == "cart" ? HomeState::kMirrored
                                                         : HomeState::kGlobalStore;
                                 }});
};

TEST_F(GlobalStateCatalogTest, AnExportHasTheStatesOfBothChoicesAsTheGrainsSavedThem) {
  Put(stored_, 1, "100");
  Put(mirrored_, 1, "tea");
  Claim({"cart", "never saved"}, 1);
  const StateClaim cleared = Put({"account", "cleared"}, 1, "5");
  ASSERT_TRUE(
      Await<StatusOr<StateClaim>>([&](auto done) { store_->Clear(cleared, 60s, done); }).ok());
  Flush();
  std::stringstream out;

  quern::cluster::ControlPlaneStateCatalog west(*west_plane, *io, {.cluster = "shop"});
  quern::datacenter::GlobalStateCatalog global(*global_plane, *io, {.cluster = "shop"}, {&west});
  quern::StatusOr<size_t> exported = quern::ExportStates(global, out);

  EXPECT_EQ(exported.value(), 2);
  cluster::ControlPlaneStateCatalog plain(*west_plane, *io, {.cluster = "another"});
  ASSERT_TRUE(ImportStates(out, plain).ok());
  EXPECT_EQ(Listed(plain), "account/alice cart/alice ");
  const auto cart =
      Await<StatusOr<StoredState>>([&](auto done) { plain.Find(mirrored_, 60s, done); });
  EXPECT_EQ(cart.value().snapshot.marks, (std::map<std::string, uint64_t>{{"orders", 7}}));
}

TEST_F(GlobalStateCatalogTest, AnImportFencesTheGrainsAndOutranksPendingCopies) {
  cluster::ControlPlaneStateCatalog backup(*west_plane, *io, {.cluster = "backup"});
  for (const GrainId& id : {stored_, mirrored_}) Put(id, 1, "restored");
  Flush();
  ASSERT_TRUE(CopyStates(global_, backup).ok());
  const StateClaim running[] = {Put(stored_, 1, "spoiled"), Put(mirrored_, 1, "spoiled")};

  ASSERT_EQ(CopyStates(backup, global_, {.replace = true}).value().written, 2);

  Flush();
  for (const StateClaim& claim : running) {
    EXPECT_EQ(ReasonOf(Save(claim, "late").status()), Reason::kStaleEpoch);
    const ClaimedState next = Claim(claim.id, 1);
    EXPECT_EQ(next.snapshot.data, "restored");
    ASSERT_TRUE(Save(next.claim, "later").ok());
    Flush();
    EXPECT_EQ(Claim(claim.id, 2).snapshot.data, "later");
  }
}

TEST_F(GlobalStateCatalogTest, ADeletedStateStaysDeletedAlthoughAFormerOneExists) {
  for (const GrainId& id : {stored_, mirrored_}) {
    Put(id, 0, "former");
    Claim(id, 1);

    ASSERT_EQ(DeleteState(global_, id), absl::OkStatus());

    EXPECT_FALSE(Claim(id, 1).exists);
  }
  ASSERT_TRUE(CopyStates(west_, global_).ok());
  EXPECT_EQ(Listed(global_), "");
}

// Like a datacenter other than the first one, this store has no former state of its own.
TEST_F(GlobalStateCatalogTest, TheCopiedStateOfAPlainClusterIsFoundInAnyDatacenter) {
  cluster::ControlPlaneStateCatalog plain(*west_plane, *io, {.cluster = "plain"});
  for (const GrainId& id : {stored_, mirrored_}) {
    const auto claimed = Await<StatusOr<ClaimedState>>(
        [&](auto done) { plain.store().Claim(id, {0, 9, 9, 9}, 60s, done); });
    ASSERT_TRUE(Await<StatusOr<StateClaim>>([&](auto done) {
                  plain.store().Save(claimed->claim, {"old", 1, {}}, 60s, done);
                }).ok());

    ASSERT_TRUE(CopyStates(plain, global_, {.kind = id.kind}).ok());

    EXPECT_EQ(Claim(id, 1).snapshot.data, "old");
  }
}

TEST_F(GlobalStateCatalogTest, ChangingAMirroredStateNeedsTheCatalogsOfTheDatacenters) {
  GlobalStateCatalog alone(*global_plane, *io, {.cluster = "shop"});
  for (const GrainId& id : {stored_, mirrored_}) Put(id, 1, "tea");
  Flush();

  EXPECT_EQ(DeleteState(alone, stored_), absl::OkStatus());
  EXPECT_EQ(DeleteState(alone, mirrored_).code(), absl::StatusCode::kFailedPrecondition);

  EXPECT_EQ(Listed(alone), "cart/alice ");
}

TEST_F(GlobalStateCatalogTest, TheAdviceOfTheErrorBringsAKindBackAndForthAgain) {
  for (const GrainId& id : {stored_, mirrored_}) {
    Put(id, 0, "former");
    Put(id, 1, "global");
    Flush();
    ASSERT_EQ(TryClaim(id, 0).status().code(), absl::StatusCode::kFailedPrecondition);

    ASSERT_TRUE(CopyStates(global_, west_, {.kind = id.kind, .replace = true}).ok());
    EXPECT_EQ(Claim(id, 0).snapshot.data, "global");

    Put(id, 0, "local again");
    ASSERT_TRUE(CopyStates(west_, global_, {.kind = id.kind, .replace = true}).ok());
    EXPECT_EQ(Claim(id, 1).snapshot.data, "local again");
  }
}

TEST_F(GlobalStateCatalogTest, TheExampleOfTheStoreAddsItsMetrics) {
  Executor& executor = *io;
  StateStore& own = west_.store();
  struct {
    HomeOptions homes;
  } options;
  cluster::ControlPlane& plane = *west_plane;
  cluster::ControlPlane& global = *global_plane;

  quern::datacenter::HomeStateStore store(
      executor, {.cluster = "shop", .own = &own, .own_plane = &plane, .global = &global});
  quern::System system({.name = "shop", .state_store = &store});
  store.Attach(system);
  options.homes.mirror = &store;

  EXPECT_NE(system.Metrics().Find("quern_mirror_pending"), nullptr);
}

}  // namespace
}  // namespace quern::datacenter

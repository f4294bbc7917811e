// Ticks, outboxes, producers and pools continue after a fault without a further call of the program.

#include "quern/delivery.h"
#include "quern/runtime/internal/imported_work.h"
#include "quern/testing/test_cluster.h"
#include "with_rows.h"

namespace quern::schedule_test::unattended {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using testing::IsOk;
using testing::StatusIs;
using testing::TestCluster;

std::vector<int64_t> Booked(System& system, const std::string& book = "main") {
  return system.Grain<BookApi>(book).Ask(GetSales{}).value()["t"];
}

// Leaves a till with a waiting message in `store`, as an import does.
void ImportTill(StoreWithRows& store) {
  store.has_rows = false;
  FaultyStore source;
  testing::StepSystem system({.system = {.logger = &NullLogger(), .state_store = &source}});
  ASSERT_THAT(system.Host<Till>(), IsOk());
  ASSERT_THAT(HostSchedules(system), IsOk());
  ASSERT_THAT(system.Grain<TillApi>("t").Ask(Sell{}), IsOk());
  const std::vector<GrainId> tills = {{"till", "t"}};
  store.Put(tills[0], source.records.at("till/t"));
  ASSERT_THAT(internal::NoteImportedWork(store, tills, 1s), IsOk());
}

TEST(OwnStoreImportTest, AnOutboxIsSentInOneProcess) {
  StoreWithRows own;
  ImportTill(own);
  testing::StepSystem system;
  ASSERT_THAT(system.Host<Till>({.state_store = &own}), IsOk());
  ASSERT_THAT(system.Host<Book>(), IsOk());
  ASSERT_THAT(HostSchedules(system), IsOk());

  system.RunFor(20s);

  EXPECT_EQ(Booked(system), UpTo(1));
  EXPECT_EQ(own.records.size(), 1);
}

TEST(OwnStoreImportTest, AnOutboxIsSentAlthoughNoHostOfSchedulesKnowsItsStore) {
  StoreWithRows own;
  ImportTill(own);
  const HostedKind tills = [&](System& system) { return system.Host<Till>({.state_store = &own}); };
  const auto configure = [&](int node, ClusterNodeOptions& options) {
    options.kinds.push_back(node == 0 ? SchedulesKind() : tills);
  };
  TestCluster cluster({.nodes = 2, .kinds = {KindOf<Book>()}, .configure = configure});

  cluster.RunFor(20s);

  EXPECT_EQ(Booked(cluster.system(0)), UpTo(1));
}

}  // namespace quern::schedule_test::unattended

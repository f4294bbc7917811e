// Wake-ups and cold pages in simulated clusters whose state is in databases.

#include <optional>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "grains.h"
#include "quern/runtime/internal/imported_work.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/memory_state_store.h"
#include "quern/runtime/metrics.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"
#include "schedule/wake_up.h"

namespace quern::schedule_test::databases {

using namespace std::chrono_literals;
using testing::IsOk;
using testing::IsOkAndHolds;
using ::testing::SizeIs;

// Refuses all batches while `*open` is false.
struct GatedBook : Book {
  explicit GatedBook(const bool* is_open) : open(is_open) {}
  using Book::On;
  StatusOr<Confirmation> On(const Batch<Sold>& batch) {
    if (!*open) return absl::UnavailableError("the book is closed");
    return Book::On(batch);
  }

  const bool* open;
};

// Each datacenter has two nodes, and only its second one hosts schedules.
class SchedulesInDatabasesTest : public ::testing::Test {
 protected:
  static constexpr int kEast = 2;
  static constexpr int kTills = 24;

  void Start(std::vector<std::string> datacenters = {}) {
    const auto configure = [this](int node, ClusterNodeOptions& options) {
      options.system.logger = &NullLogger();
      options.home = rule_;
      options.state_store = options.global_state_store = database_;
      if (node % 2 == 1) options.kinds.push_back(SchedulesKind());
    };
    cluster_.emplace(testing::TestClusterOptions{
        .nodes = 2,
        .kinds = {KindOf<Diary>(), KindOf<Till>(), KindOf<GatedBook>({}, &open_),
                  KindOf<Diary>({.kind = "apart", .state_store = &apart_})},
        .configure = configure,
        .datacenters = std::move(datacenters)});
  }

  System& at(int node) { return cluster_->system(node); }
  double SchedulesAt(int node) { return at(node).Metrics().Value(metric_names::kSchedules); }
  Ref<DiaryApi> diary(int node) { return at(node).Grain<DiaryApi>("d"); }
  Sales SalesAt(int node) { return at(node).Grain<BookApi>("main").Ask(GetSales{}).value(); }

  Sales SellToAClosedBook() {
    Sales sales;
    for (int key = 0; key < kTills; ++key) {
      EXPECT_THAT(at(0).Grain<TillApi>(std::to_string(key)).Ask(Sell{}), IsOk());
      sales[std::to_string(key)] = {1};
    }
    return sales;
  }

  // NoteImportedWork() would block the thread of the simulation.
  void PutImportedWork(uint64_t home_term, uint32_t number, const internal::ImportedWork& work) {
    StateStore& store = internal::StateStoreOf(at(0));
    StateSnapshot snapshot;
    DerivedCodec<internal::ImportedWork>::Encode(work, &snapshot.data);
    bool saved = false;
    store.Claim(internal::ImportedWorkId(number), {.home_term = home_term, .counter = 1}, 5s,
                [&](const StatusOr<ClaimedState>& claimed) {
                  store.Save(claimed.value().claim, snapshot, 5s,
                             [&](const auto& claim) { saved = claim.ok(); });
                });
    ASSERT_TRUE(cluster_->RunUntil([&] { return saved; }));
  }

  bool open_ = false;
  bool is_global_ = false;
  std::string database_ = "postgres://simulated";
  datacenter::HomeRule rule_;
  MemoryStateStore apart_;
  std::optional<testing::TestCluster> cluster_;
};

TEST_F(SchedulesInDatabasesTest, OutboxesOfACrashedNodeDeliverWithoutAnEntryOrACall) {
  for (const int crashed : {0, 1}) {
    open_ = false;
    Start();
    const Sales sales = SellToAClosedBook();
    EXPECT_EQ(SchedulesAt(1), 0);

    cluster_->Crash(crashed);
    open_ = true;
    cluster_->Restart(crashed);
    cluster_->RunFor(1min);

    EXPECT_EQ(SalesAt(0), sales) << crashed;
  }
}

TEST_F(SchedulesInDatabasesTest, OutboxesOfALostDatacenterDeliverWithoutAnEntryOrACall) {
  Start({"west", "east"});
  ASSERT_THAT(SalesAt(kEast), SizeIs(0));
  const Sales sales = SellToAClosedBook();
  EXPECT_EQ(SchedulesAt(1), 0);

  cluster_->CrashDatacenter("west");
  open_ = true;
  cluster_->RunFor(2min);

  EXPECT_EQ(SalesAt(kEast), sales);
}

TEST_F(SchedulesInDatabasesTest, AGrainGetsAnEntryIfThePollerMayNotSeeItsStore) {
  Start();
  EXPECT_THAT(schedule::ArrangeWakeUp(at(0), {"diary", "d"}, true), IsOkAndHolds(true));
  EXPECT_THAT(schedule::ArrangeWakeUp(at(0), {"apart", "d"}, true), IsOkAndHolds(false));

  rule_ = [](const GrainId&) { return "east"; };
  Start({"west", "east"});

  EXPECT_THAT(schedule::ArrangeWakeUp(at(0), {"diary", "d"}, true), IsOkAndHolds(false));
}

TEST_F(SchedulesInDatabasesTest, ImportsIntoTheOwnAndTheGlobalControlPlaneWakeTheirGrains) {
  database_.clear();
  Start({"west", "east"});
  cluster_->RunFor(10s);

  for (const uint64_t term : {0, 1}) {
    PutImportedWork(term, 1, {.grains = {{"diary", std::to_string(term)}}});
    PutImportedWork(term, 0, {.lists = 1});
  }
  cluster_->RunFor(45s);

  size_t active = 0;
  for (int node = 0; node < 4; ++node) active += at(node).CountGrains("diary");
  EXPECT_EQ(active, 2);
}

TEST_F(SchedulesInDatabasesTest, ColdPagesMoveToANewHomeAndTickAfterItsFailover) {
  constexpr int kReminders = 3 * kSchedulesPerPage;
  rule_ = [&](const GrainId& id) { return id.kind == "diary" && !is_global_ ? "west" : ""; };
  Start({"west", "east"});
  for (int i = 0; i < kReminders; ++i) {
    ASSERT_THAT(SetSchedule(diary(0), std::to_string(i), When::After(16min)), IsOk());
  }
  cluster_->RunFor(2min);

  is_global_ = true;
  cluster_->RunFor(3min);
  cluster_->CrashDatacenter("west");
  cluster_->RunFor(2min);

  int listed = 0;
  EXPECT_THAT(ForEachSchedule(at(kEast), [&](const ScheduleInfo&) { return ++listed > 0; }),
              IsOk());
  EXPECT_EQ(listed, kReminders);
  cluster_->RunFor(10min);
  EXPECT_THAT(diary(kEast).Ask(GetDues{}), IsOkAndHolds(SizeIs(kReminders)));
}

}  // namespace quern::schedule_test::databases

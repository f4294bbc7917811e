// The messages that wait for a busy grain while its node stops.

#include <thread>
#include <vector>

#include <absl/synchronization/blocking_counter.h>
#include <absl/synchronization/notification.h>
#include <gtest/gtest.h>

#include "ledger_cluster.h"
#include "quern/channels.h"
#include "quern/runtime/memory_state_store.h"
#include "quern/runtime/offload.h"
#include "quern/testing/status_matchers.h"

namespace quern::ledger {

struct BusyApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "busy";
};

namespace {

using namespace std::chrono_literals;
using testing::IsOk, testing::IsOkAndHolds;

enum class BusyIn : uint8_t { kWait, kOffload, kOnActivate };

// It is busy once, in its first activation or with its first message. It adds the numbers.
struct Busy : Grain<BusyApi> {
  Busy(BusyIn its_way, absl::Notification* has_begun, absl::BlockingCounter* unhandled)
      : way(its_way), begun(has_begun), left(unhandled) {}

  Status OnActivate() override { return way == BusyIn::kOnActivate ? BeBusy() : absl::OkStatus(); }
  int64_t On(const int64_t& n) {
    BeBusy().IgnoreError();
    if (n != 0) left->DecrementCount();
    return sum += n;
  }
  Status BeBusy() const {
    if (begun->HasBeenNotified()) return absl::OkStatus();
    begun->Notify();
    const Channel<int> silent(1);
    if (way != BusyIn::kOffload) return silent.Receive().status();
    return Offload([] { absl::Notification().WaitForNotificationWithTimeout(absl::Seconds(2)); });
  }

  const BusyIn way;
  absl::Notification* const begun;
  absl::BlockingCounter* const left;
  int64_t sum = 0;
};

class StopMailboxTest : public ::testing::TestWithParam<std::tuple<BusyIn, int>> {};
INSTANTIATE_TEST_SUITE_P(GrainsAndStatelessWorkers, StopMailboxTest,
                         ::testing::Combine(::testing::Values(BusyIn::kWait, BusyIn::kOffload,
                                                              BusyIn::kOnActivate),
                                            ::testing::Values(0, 1)));

TEST_P(StopMailboxTest, TheMessagesMoveToAnotherNode) {
  absl::Notification begun;
  absl::BlockingCounter left(3);
  GrainOptions options{.placement = {.strategy = PlacementStrategy::kLocal}};
  options.stateless_workers = std::get<int>(GetParam());
  ClusterNodeOptions node{.cluster = "stop-mailbox", .log = LogLevel::kError};
  node.stop_handler_timeout = 500ms;
  node.lease = 20s;
  // A host of stateless workers would ask one of its own.
  const auto caller = ClusterNode::Start(node).value();
  node.kinds = {KindOf<Busy>(options, std::get<BusyIn>(GetParam()), &begun, &left)};
  const auto stays = ClusterNode::Start(node).value();
  const auto stops = ClusterNode::Start(node).value();
  for (const int64_t n : {0, 1, 1, 1}) stops->Grain<BusyApi>("b").Tell(n);
  begun.WaitForNotification();

  ASSERT_THAT(stops->Stop(), IsOk());

  // Stateless workers share a backlog that has moved, so none of them has the whole sum.
  const auto sum = caller->Grain<BusyApi>("b").Ask(int64_t{0}, kPatience);
  EXPECT_THAT(sum, IsOkAndHolds(options.stateless_workers == 0 ? ::testing::Matcher<int64_t>(3)
                                                               : ::testing::Le(3)));
  left.Wait();
}

// Its last save fails, because the state is too large.
struct Hoarder : Grain<BusyApi> {
  int64_t On(const int64_t& n) {
    text->assign(static_cast<size_t>(n), 'x');
    return n;
  }
  void OnDeactivate(const Status& /*why*/) override { text.Save().IgnoreError(); }

  State<std::string> text{this};
};

struct SmallStore : MemoryStateStore {
  void Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
            std::function<void(StatusOr<StateClaim>)> done) override {
    if (snapshot.data.size() > 100) return done(absl::InvalidArgumentError("too large"));
    MemoryStateStore::Save(claim, std::move(snapshot), timeout, std::move(done));
  }
};

TEST(StopReportTest, StopCountsTheSavesInOnDeactivateThatHaveFailed) {
  SmallStore store;
  const auto node = ClusterNode::Start({.cluster = "stop-report",
                                        .kinds = {KindOf<Hoarder>({.state_store = &store})},
                                        .log = LogLevel::kError})
                        .value();
  ASSERT_THAT(node->Grain<BusyApi>("small").Ask(int64_t{1}, kPatience), IsOk());
  ASSERT_THAT(node->Grain<BusyApi>("large").Ask(int64_t{1000}, kPatience), IsOk());

  const Status stopped = node->Stop();

  EXPECT_THAT(
      std::string(stopped.message()),
      ::testing::StartsWith("1 of the saves in OnDeactivate failed, first that of busy/large"));
}

class DatacenterStopTest : public ::testing::TestWithParam<int> {};
INSTANTIATE_TEST_SUITE_P(Nodes, DatacenterStopTest, ::testing::Values(1, 3));

// A grain that ends again and again keeps its sum in its state.
struct BusySaver : Grain<BusyApi> {
  explicit BusySaver(Channel<int> has_begun) : begun(std::move(has_begun)) {}

  StatusOr<int64_t> On(const int64_t& n) {
    if (n >= 0) return sum.SaveThen(*sum += n);
    begun.Send(1);
    return Channel<int>(1).Receive().value_or(0);  // it waits for the stop, which is no failure
  }

  const Channel<int> begun;
  State<int64_t> sum{this};
};

TEST_P(DatacenterStopTest, TheMessagesOfGlobalGrainsFollowTheirHome) {
  const Channel<int> begun(1);
  ClusterNodeOptions node{.cluster = "stop-datacenter", .log = LogLevel::kError};
  node.control_plane = node.global_control_plane = "embedded";
  node.stop_handler_timeout = 500ms;
  node.lease = 20s;
  node.kinds = {KindOf<BusySaver>(GrainOptions{}, begun)};
  node.datacenter = "east";
  const auto east = ClusterNode::Start(node).value();
  node.datacenter = "west";
  std::vector<std::unique_ptr<ClusterNode>> west(GetParam());
  for (auto& member : west) member = ClusterNode::Start(node).value();
  const std::vector<std::string> keys = {"a", "b", "c", "d", "e", "f", "g", "h"};
  for (const std::string& key : keys) {
    west[0]->Grain<BusyApi>(key).Tell(int64_t{-1});
    for (int i = 0; i < 50; ++i) west[0]->Grain<BusyApi>(key).Tell(int64_t{1});
    ASSERT_THAT(begun.Receive(kPatience), IsOk());
  }

  std::vector<std::jthread> stops;
  stops.reserve(west.size());
  for (auto& member : west) stops.emplace_back([&] { EXPECT_THAT(member->Stop(), IsOk()); });
  stops.clear();

  for (const std::string& key : keys) {
    EXPECT_THAT(east->Grain<BusyApi>(key).Ask(int64_t{0}, kPatience), IsOkAndHolds(50)) << key;
  }
}

}  // namespace
}  // namespace quern::ledger

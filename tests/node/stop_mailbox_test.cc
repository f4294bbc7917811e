// The messages that wait for a busy grain while its node stops.

#include <absl/synchronization/notification.h>
#include <gtest/gtest.h>

#include "ledger_cluster.h"
#include "quern/channels.h"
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
  Busy(BusyIn its_way, absl::Notification* has_begun) : way(its_way), begun(has_begun) {}

  Status OnActivate() override { return way == BusyIn::kOnActivate ? BeBusy() : absl::OkStatus(); }
  int64_t On(const int64_t& n) {
    BeBusy().IgnoreError();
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
  int64_t sum = 0;
};

class StopMailboxTest : public ::testing::TestWithParam<std::tuple<BusyIn, int>> {};
INSTANTIATE_TEST_SUITE_P(GrainsAndStatelessWorkers, StopMailboxTest,
                         ::testing::Combine(::testing::Values(BusyIn::kWait, BusyIn::kOffload,
                                                              BusyIn::kOnActivate),
                                            ::testing::Values(0, 1)));

TEST_P(StopMailboxTest, TheMessagesMoveToAnotherNode) {
  absl::Notification begun;
  GrainOptions options{.placement = {.strategy = PlacementStrategy::kLocal}};
  options.stateless_workers = std::get<int>(GetParam());
  ClusterNodeOptions node{.cluster = "stop-mailbox", .log = LogLevel::kError};
  node.stop_handler_timeout = 500ms;
  node.lease = 20s;
  // A host of stateless workers would ask one of its own.
  const auto caller = ClusterNode::Start(node).value();
  node.kinds = {KindOf<Busy>(options, std::get<BusyIn>(GetParam()), &begun)};
  const auto stays = ClusterNode::Start(node).value();
  const auto stops = ClusterNode::Start(node).value();
  for (const int64_t n : {0, 1, 1, 1}) stops->Grain<BusyApi>("b").Tell(n);
  begun.WaitForNotification();

  ASSERT_THAT(stops->Stop(), IsOk());

  EXPECT_THAT(caller->Grain<BusyApi>("b").Ask(int64_t{0}, kPatience), IsOkAndHolds(3));
}

}  // namespace
}  // namespace quern::ledger

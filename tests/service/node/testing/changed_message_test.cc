// Nodes whose programs have different versions of a message, its reply or a state.

#include <string>
#include <type_traits>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/ask_many.h"
#include "quern/channels.h"
#include "quern/gossip/message.h"
#include "quern/runtime/state.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"
#include "quern/topics.h"

namespace quern::testing::changed_message_test {

using namespace std::chrono_literals;
using Code = absl::StatusCode;
using ::testing::HasSubstr;

struct OldOrder {
  static constexpr std::string_view kQuernName = "shop.Order";
  int64_t amount = 0;
  int64_t cents = 0;
};
struct NewOrder {
  static constexpr std::string_view kQuernName = "shop.Order";
  int64_t discount = 0;
  int64_t cents = 0;
  int64_t amount = 0;
};
struct RetypedOrder {
  static constexpr std::string_view kQuernName = "shop.Order";
  int64_t amount = 0;
  double cents = 0;
};
struct ReplacedOrder {
  static constexpr std::string_view kQuernName = "shop.Order";
  int64_t rebate = 0;
  int64_t cents = 0;
  int64_t amount = 0;
};
struct OldBill {
  int64_t total = 0;
  int64_t orders = 0;
};
struct NewBill {
  int64_t orders = 0;
  int64_t tax = 0;
  int64_t total = 0;
};

template <typename Order, typename Bill>
struct TillApi : Protocol<Bill(Order)> {
  static constexpr std::string_view kKind = "till";
};
using OldApi = TillApi<OldOrder, OldBill>;
using NewApi = TillApi<NewOrder, NewBill>;

template <typename Order, typename Bill>
struct Till : Grain<TillApi<Order, Bill>> {
  StatusOr<Bill> On(const Order& order) {
    if (order.amount < 0) return absl::UnavailableError("the till is closed");
    bill.total += order.amount * 1000 + order.cents;
    if constexpr (requires { order.discount; }) bill.total -= order.discount;
    ++bill.orders;
    return bill;
  }
  Bill bill;
};

// Node 0 hosts nothing, and node 1 the newer program.
class ChangedMessageTest : public ::testing::Test {
 protected:
  TestCluster cluster_{{.nodes = 2, .configure = [](int node, ClusterNodeOptions& options) {
                          if (node == 1) options.kinds = {KindOf<Till<NewOrder, NewBill>>()};
                        }}};
  System& sender_ = cluster_.system(0);
};

TEST_F(ChangedMessageTest, MessagesAndRepliesAreReadByName) {
  const auto till = sender_.Grain<OldApi>("a");

  till.Tell(OldOrder{.amount = 1, .cents = 20});
  const OldBill bill = till.Ask(OldOrder{.amount = 2, .cents = 30}).value();

  EXPECT_EQ(bill.total, 3050);
  EXPECT_EQ(bill.orders, 2);
  EXPECT_EQ(sender_.Grain<NewApi>("a").Ask(NewOrder{.discount = 50}).value().total, 3000);
}

TEST_F(ChangedMessageTest, ABatchOfAsksIsReadByName) {
  const std::vector<Ref<OldApi>> tills = {sender_.Grain<OldApi>("a"), sender_.Grain<OldApi>("b")};
  for (const auto& till : tills) ASSERT_THAT(till.Ask(OldOrder{}).status(), IsOk());

  const auto bills = AskMany(tills, OldOrder{.amount = 2, .cents = 30});

  ASSERT_EQ(bills.size(), 2U);
  for (const auto& bill : bills) EXPECT_EQ(bill.value().total, 2030);
}

TEST_F(ChangedMessageTest, AMessageThatCannotBeReadIsRefusedOrADeadLetter) {
  const auto till = sender_.Grain<TillApi<RetypedOrder, OldBill>>("a");

  till.Tell(RetypedOrder{});
  const Status refused = till.Ask(RetypedOrder{}).status();

  EXPECT_THAT(refused, StatusIs(Code::kDataLoss, HasSubstr("the field cents of NewOrder")));
  EXPECT_THAT(refused, StatusIs(Code::kDataLoss, HasSubstr("was not handled")));
  EXPECT_EQ(cluster_.system(1).dead_letters(DeadLetterReason::kFailed), 1U);
}

TEST_F(ChangedMessageTest, AFieldInThePlaceOfAnotherDoesNotGetItsValue) {
  const auto till = sender_.Grain<TillApi<ReplacedOrder, NewBill>>("a");

  EXPECT_THAT(till.Ask(ReplacedOrder{.rebate = 30}).status(),
              StatusIs(Code::kDataLoss, HasSubstr("removed rebate")));
}

TEST_F(ChangedMessageTest, AHandlersErrorIsMarkedOnlyOnRequest) {
  const auto till = sender_.Grain<OldApi>("a");
  const AskOptions marked{.mark_handler_errors = true};

  EXPECT_EQ(till.Ask(OldOrder{-1}).status(), absl::UnavailableError("the till is closed"));
  EXPECT_TRUE(IsHandlerError(till.Ask(OldOrder{-1}, marked).status()));
  cluster_.Crash(1);
  EXPECT_FALSE(IsHandlerError(till.Ask(OldOrder{-1}, marked).status()));
}

TEST_F(ChangedMessageTest, ChannelsTopicsAndGossipCarryTheLayout) {
  const OldOrder order{.amount = 2, .cents = 30};
  constexpr DeliveryMode kDurable = DeliveryMode::kDurable;
  System& reader = cluster_.system(1);
  const auto plain = reader.Receive<NewOrder>("plain").value();
  const auto jobs = reader.Receive<NewOrder>("jobs", {.delivery = kDurable}).value();
  const auto log = reader.topics().Subscribe<NewOrder>("log", {.replay = Replay::FromStart()});

  const auto to_plain = sender_.Send<OldOrder>("plain").value();
  const auto to_jobs = sender_.Send<OldOrder>("jobs", {.delivery = kDurable}).value();
  EXPECT_TRUE(to_plain.Send(order).Wait().accepted());
  EXPECT_TRUE(to_jobs.Send(order).Wait().accepted());
  EXPECT_THAT(sender_.topics().Publish("log", order, {.durable = true}).status(), IsOk());

  EXPECT_EQ(plain.Receive(5s).value().amount, 2);
  EXPECT_EQ(jobs.Receive(5s).value().amount, 2);
  EXPECT_EQ(log.value().Receive(5s).value().value.amount, 2);
  EXPECT_EQ(gossip::Payload(order).As<NewOrder>().value().amount, 2);
}

TEST(ForwardedMessageTest, AnOlderNodeForwardsTheFieldsThatItLacks) {
  TestCluster cluster({.nodes = 2, .configure = [](int node, ClusterNodeOptions& options) {
                         if (node == 1) options.kinds = {KindOf<Till<OldOrder, OldBill>>()};
                         if (node == 2) options.kinds = {KindOf<Till<NewOrder, NewBill>>()};
                       }});
  const auto till = cluster.system(0).Grain<NewApi>("a");
  ASSERT_THAT(till.Ask(NewOrder{}).status(), IsOk());
  cluster.Add();
  ASSERT_THAT(cluster.Settle(), IsOk());
  ASSERT_THAT(cluster.Drain(1), IsOk());

  till.Tell(NewOrder{.discount = 5, .cents = 30, .amount = 0});
  cluster.RunFor(1s);

  EXPECT_EQ(till.Ask(NewOrder{}).value().total, 25);
}

struct WithDiscount {
  int64_t visits = 0;
  int64_t discount = 0;
};
struct WithoutDiscount {
  int64_t visits = 0;
};
struct WithDebt {
  int64_t visits = 0;
  int64_t debt = 0;
};
struct Visit {};
struct CustomerApi : Protocol<int64_t(Visit)> {
  static constexpr std::string_view kKind = "customer";
};
// It answers with its debt.
template <typename T>
struct Customer : Grain<CustomerApi> {
  StatusOr<int64_t> On(const Visit&) {
    ++state->visits;
    if constexpr (std::is_same_v<T, WithDiscount>) state->discount = 30;
    if constexpr (std::is_same_v<T, WithDebt>) return state->debt;
    return state.SaveThen(int64_t{0});
  }
  State<T> state{this};
};

// The standby has never activated the kind, so its own store has seen none of the releases.
TEST(ChangedStateTest, AfterAFailoverANewFieldDoesNotGetTheValueOfARemovedOne) {
  for (const HomeState place : {HomeState::kGlobalStore, HomeState::kMirrored}) {
    const GrainOptions options{.placement = {.scope = GrainScope::kGlobal, .home_state = place}};
    HostedKind release = KindOf<Customer<WithDiscount>>(options);
    const auto configure = [&](int, ClusterNodeOptions& node) {
      node.lease = 4s;
      node.log = LogLevel::kOff;
      node.kinds = {release};
      node.home = [](const GrainId& id) { return id.kind == "customer" ? "eu" : ""; };
    };
    TestCluster cluster({.nodes = 1, .configure = configure, .datacenters = {"eu", "us"}});
    const auto visit = [&](const char* key) {
      return cluster.system(1).Grain<CustomerApi>(key).Ask(Visit{}, 1min).status();
    };
    const auto deploy = [&](const HostedKind& next) {
      release = next;
      for (const int node : {1, 0}) ASSERT_THAT(cluster.Stop(node), IsOk());
      for (const int node : {0, 1}) cluster.Restart(node);
      ASSERT_THAT(cluster.Settle(), IsOk());
      cluster.RunFor(20s);
    };
    ASSERT_THAT(visit("sleeper"), IsOk());
    deploy(KindOf<Customer<WithoutDiscount>>(options));
    ASSERT_THAT(visit("another"), IsOk());
    deploy(KindOf<Customer<WithDebt>>(options));
    const auto is_refused = StatusIs(Code::kDataLoss, HasSubstr("removed discount"));
    EXPECT_THAT(visit("sleeper"), is_refused);

    cluster.CrashDatacenter("eu");
    cluster.RunFor(1min);

    EXPECT_THAT(visit("sleeper"), is_refused);
    EXPECT_THAT(visit("another"), IsOk());
  }
}

}  // namespace quern::testing::changed_message_test

// Gossip, channels and topics.

#include <gtest/gtest.h>
#include <quern/channel/memory_durable_store.h>
#include <quern/gossip/gossip.h>
#include <quern/topics.h>

#include "../shop/kinds.h"

namespace compat_messaging {
namespace {

using namespace std::chrono_literals;
namespace gossip = quern::gossip;
using shop::Add;

class CompatGossipTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(worker_->SetMetadata("zone", "a").ok() && worker_->FlushMetadata().ok());
    ASSERT_TRUE(web_->Join({worker_->address()}).ok());
    ASSERT_TRUE(web_->WaitForAll(60s).ok() && worker_->WaitForMembers(2, 60s).ok());
  }

  std::unique_ptr<gossip::Gossip> web_ =
      gossip::Gossip::Start({.name = "web", .expected_members = 2, .inbox = true}).value();
  std::unique_ptr<gossip::Gossip> worker_ =
      gossip::Gossip::Start({.name = "worker", .tags = {"worker"}}).value();
};

TEST_F(CompatGossipTest, RequestsAndBroadcastsArrive) {
  worker_->On<Add>([](const Add& add) { return add.cents + 1; });
  const auto filter = gossip::Tagged("worker") && gossip::Where("zone").OneOf({"a", "b"});
  ASSERT_TRUE(web_->WaitForMembers(1, 60s, filter).ok());

  EXPECT_EQ(web_->Request<int64_t>(worker_->self().id, Add{"tea", 1}).value(), 2);
  const auto [member, outcome] =
      web_->RequestMany<int64_t>(web_->MakeGroup<int>(filter), Add{"tea", 2}).value().at(0);
  EXPECT_EQ(member.name, "worker");
  EXPECT_EQ(outcome.value(), 3);
  ASSERT_TRUE(worker_->Broadcast("closing").ok());
  EXPECT_EQ(web_->Receive(60s).value().payload().As<std::string>().value(), "closing");
}

TEST_F(CompatGossipTest, AMapIsReplicated) {
  const quern::Channel<std::string> changes(10);
  auto here = web_->OpenMap<int64_t>("prices").value();
  auto there = worker_->OpenMap<int64_t>("prices").value();
  const auto watch =
      there.OnChange([changes](const std::string& key, const auto&) { changes.Send(key); });

  ASSERT_TRUE(here.Set("tea", 3).ok());

  EXPECT_EQ(changes.Receive(60s).value(), "tea");
  EXPECT_EQ(there.Get("tea").value(), 3);
}

TEST_F(CompatGossipTest, ANamedChannelConnectsMembers) {
  quern::Channels here, there;
  ASSERT_TRUE(here.Attach(*web_).ok() && there.Attach(*worker_).ok());
  const auto in = there.Receive<Add>("orders", {.buffer = 4}).value();
  const auto out = here.Send<Add>("orders", {.buffer = 1,
                                             .timeout = 60s,
                                             .delivery = quern::DeliveryMode::kEffectivelyOnce,
                                             .choice = quern::ReceiverChoice::kByKey})
                       .value();

  const quern::Receipt receipt = out.Send({"tea", 3}, {.key = "alice"});
  EXPECT_EQ(in.ReceiveWithOrigin(60s).value().value.item, "tea");
  in.Ack();
  EXPECT_TRUE(receipt.Wait().accepted());
}

TEST_F(CompatGossipTest, ATopicReachesAPattern) {
  quern::Topics here, there;
  here.Attach(*web_);
  there.Attach(*worker_);
  const auto prices =
      there.Subscribe<Add>("prices.*", {.when_full = quern::SlowSubscriber::kBlock}).value();
  ASSERT_TRUE(here.WaitForSubscribers<Add>("prices.tea", 1, 60s).ok());

  EXPECT_EQ(here.Publish("prices.tea", Add{"tea", 3}).value().members, 1u);
  EXPECT_EQ(prices.Receive(60s).value().topic, "prices.tea");
}

TEST(CompatChannelTest, SelectTakesTheReadyCaseAndALoopEndsAtTheClose) {
  const quern::Channel<std::string> idle;
  const auto [out, in] = quern::MakeChannel<std::string>(1);

  EXPECT_EQ(quern::Select(quern::OnReceive(idle), quern::OnSend(out, std::string("tea")),
                          quern::OnTimeout(60s))
                .value(),
            1u);
  EXPECT_FALSE(out.TrySend("jam").accepted());
  EXPECT_TRUE(out.Close().ok());

  std::string all;
  for (const std::string& item : in) all += item;
  EXPECT_EQ(all, "tea");
}

TEST(CompatChannelTest, ADurableChannelKeepsAJobForALaterReceiver) {
  quern::Channels channels;
  channels.SetDurableStore(quern::MemoryDurableStore());

  EXPECT_TRUE(channels.Send<Add>("jobs", {.delivery = quern::DeliveryMode::kDurable})
                  .value()
                  .Send({"tea", 3})
                  .Wait()
                  .ok());

  const auto jobs =
      channels.Receive<Add>("jobs", {.delivery = quern::DeliveryMode::kDurable}).value();
  EXPECT_EQ(jobs.Receive(60s).value().cents, 3);
  jobs.Ack();
}

}  // namespace
}  // namespace compat_messaging

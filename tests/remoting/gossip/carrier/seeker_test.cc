#include "discovery/seeker.h"

#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "carrier/member_address.h"
#include "discovery/discovery_limits.h"
#include "fake_resolver.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/virtual_time.h"
#include "runtime/collecting_logger.h"
#include "runtime/temp_folder.h"

namespace quern::gossip {
namespace {

using namespace std::chrono_literals;
using enum absl::StatusCode;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using testing::IsOkAndHolds;
using ::testing::Pair;
using testing::StatusIs;

TEST(MemberAddressTest, AcceptsEveryFormOfASeed) {
  const std::map<std::string, std::string> forms = {
      {"10.0.0.7:4000", "10.0.0.7:4000"},
      {" 10.0.0.7\r", "10.0.0.7:3500"},
      {"Shop.Internal", "shop.internal:3500"},
      {"shop.internal:4000", "shop.internal:4000"},
      {"LOCALHOST", "127.0.0.1:3500"},
      {"4000", "127.0.0.1:4000"},
      {":4000", "127.0.0.1:4000"},
      {"FD00::7", "[fd00::7]:3500"},
      {"[fd00::7]", "[fd00::7]:3500"},
      {"[fd00::7]:4000", "[fd00::7]:4000"},
      {"SRV+_gossip._tcp.shop", "srv+_gossip._tcp.shop"},
      {"tcp://shop:4000", "tcp://shop:4000"},
      {"ws://shop", "ws://shop:80/"},
      {"HTTP://shop:8080/Gossip", "ws://shop:8080/Gossip"},
      {"https://shop/gossip", "wss://shop:443/gossip"},
      {"srv+https://shop/gossip", "srv+wss://shop:443/gossip"},
      {"unix:/run/shop.sock", "unix:/run/shop.sock"}};

  for (const auto& [text, usual] : forms) {
    const StatusOr<MemberAddress> address = MemberAddress::Parse(text, 3500);
    EXPECT_EQ(address.ok() ? address->ToString() : address.status().ToString(), usual);
  }
}

TEST(MemberAddressTest, AMalformedSeedIsRefusedWithAdvice) {
  const std::map<std::string, std::string> advice = {{"", "write HOST:PORT"},
                                                     {"10.0.0:4000", "write HOST:PORT"},
                                                     {"70000", "write HOST:PORT"},
                                                     {"udp://shop:1", "write HOST:PORT"},
                                                     {"a:1,b:2", "entry of its own"},
                                                     {"srv+10.0.0.7", "no name after srv+"},
                                                     {"0.0.0.0:4000", "cannot be dialled"},
                                                     {"shop:0", "cannot be dialled"},
                                                     {"nats://ann:secret@shop", "\"..@..\""}};

  for (const auto& [seed, text] : advice) {
    EXPECT_THAT(DiscoveryOptions{.seeds = {seed}}.Validate(),
                StatusIs(kInvalidArgument, HasSubstr(text)));
  }
}

// A provider that answers when the test says so.
struct SlowProvider : Discovery {
  std::string name() const override { return "slow"; }
  void Find(Found found) override { questions.push_back(std::move(found)); }
  void Stop() override { stopped = true; }

  std::vector<Found> questions;
  bool stopped = false;
};

class SeekerTest : public ::testing::Test, protected Seeker::Owner {
 protected:
  void Start(DiscoveryOptions options = {}) {
    const std::string own = "127.0.0.1:7000";
    seeker = Seeker::Start(std::move(options),
                           {{"shop", own, *executor, log}, own, resolver, *random, *this})
                 .value();
    time.RunFor(10ms);
  }

  StatusOr<size_t> Join(std::vector<std::string> seeds) {
    std::optional<StatusOr<size_t>> result;
    seeker->Join(std::move(seeds), [&](StatusOr<size_t> joined) { result = joined; });
    time.RunUntil([&] { return result.has_value(); }, 1min);
    return result.value();
  }

  bool LacksPeers() const override { return members.size() < wanted; }
  bool HasMemberAt(const std::string& address) const override { return members.contains(address); }
  void JoinAddress(const std::string& address, std::function<void(Status)> done) override {
    tried.push_back(address);
    executor->PostAfter(silent.contains(address) ? 2000ms : 1ms, [this, address, done] {
      if (address == "127.0.0.9:7000") return done(absl::AlreadyExistsError("its own"));
      if (!running.contains(address))
        return done(absl::UnavailableError("cannot reach " + address));
      members.insert(address);
      done(absl::OkStatus());
    });
  }

  testing::VirtualTime time;
  const std::unique_ptr<testing::VirtualExecutor> executor = time.NewExecutor();
  const std::unique_ptr<Random> random = SeededRandom(1);
  FakeResolver resolver{*executor};
  CollectingLogger log;
  std::set<std::string> running;
  std::set<std::string> silent;
  std::set<std::string> members;
  size_t wanted = 1;
  std::vector<std::string> tried;
  std::unique_ptr<Seeker> seeker;
};

TEST_F(SeekerTest, SkipsOnlyTheEndpointThatTheMemberIsBoundTo) {
  resolver.records["shop"] = {{"127.0.0.1"}, {"127.0.0.2"}, {"127.0.0.3"}};
  running = {"127.0.0.2:7000", "127.0.0.3:7000", "127.0.0.1:7001"};

  Start({.seeds = {"shop", "7001"}});

  EXPECT_EQ(members, running);
  EXPECT_THAT(seeker->problems(), ElementsAre(Pair("own_address", 1)));
}

TEST_F(SeekerTest, TriesEveryAddressOfAName) {
  for (int i = 1; i <= 20; ++i) resolver.records["shop"].push_back({"10.0.0." + std::to_string(i)});
  running = {"10.0.0.20:4000"};
  Start();

  EXPECT_THAT(Join({"shop:4000"}), IsOkAndHolds(1));
}

TEST_F(SeekerTest, FollowsServiceRecordsInTheirOrder) {
  resolver.records = {{"_g._tcp.shop", {{"b", 2}, {"gone", 3}, {"a", 1}}},
                      {"a", {{"10.0.0.1"}}},
                      {"b", {{"fd00::2"}}}};
  Start();

  Join({"srv+https://_g._tcp.shop/x"}).IgnoreError();
  EXPECT_THAT(tried, ElementsAre("wss://_g._tcp.shop:2/x", "wss://_g._tcp.shop:3/x",
                                 "wss://_g._tcp.shop:1/x"));
  tried.clear();
  Start({.seeds = {"srv+_g._tcp.shop"}});
  EXPECT_THAT(tried, ElementsAre("[fd00::2]:2", "10.0.0.1:1"));
}

TEST_F(SeekerTest, RetriesWithBackoffForAsLongAsItRuns) {
  Start({.seeds = {"7001"}});
  time.RunFor(4s);
  EXPECT_THAT(tried.size(), ::testing::AllOf(::testing::Ge(8), ::testing::Le(9)));
  time.RunFor(24h);
  EXPECT_LT(tried.size(), 24 * 3600 / 22);

  running = {"127.0.0.1:7001"};
  time.RunFor(30s);

  EXPECT_EQ(members, running);
  EXPECT_EQ(log.Count("check that it runs"), 1);
}

TEST_F(SeekerTest, AMemberWithPeersJoinsOnlySeedsThatAreNew) {
  resolver.records["shop"] = {{"10.0.0.1"}};
  running = {"10.0.0.1:7000", "10.0.0.2:7000"};
  Start({.seeds = {"shop"}});
  time.RunFor(10min);

  resolver.records["shop"].push_back({"10.0.0.2"});
  time.RunFor(30s);

  EXPECT_THAT(tried, ElementsAre("10.0.0.1:7000", "10.0.0.2:7000"));
}

TEST_F(SeekerTest, WithoutARefreshPeriodOnlyRefreshStartsARound) {
  running = {"127.0.0.1:7001"};
  Start({.seeds = {"7001"}, .refresh = Duration::max()});
  members.clear();
  time.RunFor(1h);
  ASSERT_THAT(members, IsEmpty());

  seeker->Refresh();
  time.RunFor(10ms);

  EXPECT_EQ(members, running);
}

TEST_F(SeekerTest, JoinSaysWhatHasHappenedAndKeepsItsSeeds) {
  running = {"127.0.0.1:7001"};
  silent = {"127.0.0.1:7002"};
  wanted = 2;
  Start();
  const Time began = time.Now();

  EXPECT_THAT(Join({"7002", "7001"}), IsOkAndHolds(1));
  EXPECT_LT(time.Now() - began, 1s);
  EXPECT_THAT(Join({}), StatusIs(kInvalidArgument, HasSubstr("empty")));
  EXPECT_THAT(Join({"7000", "127.0.0.9"}), IsOkAndHolds(0));
  EXPECT_THAT(Join({"nowhere"}), StatusIs(kNotFound, HasSubstr("nowhere")));
  EXPECT_THAT(Join({"7003", "nowhere"}), StatusIs(kUnavailable, HasSubstr("127.0.0.1:7003")));
  running.insert("127.0.0.1:7003");
  time.RunFor(5s);
  EXPECT_EQ(members, running);
}

TEST_F(SeekerTest, ASourceThatStallsDelaysNoOther) {
  const auto slow = std::make_shared<SlowProvider>();
  resolver.stalls = {"shop"};
  running = {"127.0.0.1:7001", "127.0.0.1:7002"};

  Start({.seeds = {"shop", "7001"}, .providers = {slow}});
  EXPECT_THAT(members, ElementsAre("127.0.0.1:7001"));
  time.RunFor(5min);
  ASSERT_EQ(slow->questions.size(), 1);
  slow->questions[0](std::vector<std::string>{"7002"});
  time.RunFor(40s);

  EXPECT_EQ(members, running);
  EXPECT_EQ(log.Count("check it and the name servers"), 1);
  EXPECT_EQ(log.Count("slow: it does not answer"), 1);
  seeker.reset();
  EXPECT_TRUE(slow->stopped);
}

TEST_F(SeekerTest, TenThousandSeedsCostABoundedNumberOfJoins) {
  for (int i = 0; i < 10'000; ++i) {
    resolver.records["shop"].push_back(
        {"10.0." + std::to_string(i / 250) + "." + std::to_string(i % 250)});
  }
  resolver.records["_g._tcp.shop"].assign(10'000, {"shop", 1});

  Start({.seeds = {"shop", "srv+_g._tcp.shop"}});
  time.RunFor(50ms);

  EXPECT_EQ(tried.size(), limits::kRetryRound.attempts);
  EXPECT_EQ(resolver.lookups, 2 + 64);
  EXPECT_EQ(log.Count("takes a sample"), 1);
  EXPECT_EQ(log.Count("check that it runs"), 16);
}

TEST_F(SeekerTest, AFileIsReadInEveryRoundAsEditorsWriteIt) {
  const TempFolder folder;
  const std::string path = folder.path() + "/seeds";
  wanted = 4;
  running = {"10.0.0.1:7000", "10.0.0.2:1", "10.0.0.3:7000"};
  Start({.providers = {FileDiscovery(path)}});
  const auto write = [&](const std::string& text) {
    std::ofstream(path) << text;
    time.RunFor(1min);
  };

  write("");
  write(
      "\xFF\xFE"
      "1");
  write("quern-key:node:secret\n");
  write(
      "\xEF\xBB\xBF"
      "10.0.0.1\r\n\r\n# 10.0.0.9\r\n  10.0.0.2:1, 10.0.0.3  # two\r\n10.0.0.:x");

  EXPECT_EQ(members, running);
  for (const char* text :
       {"No such file", "is empty", "UTF-16", "it is a key file", "\"10.0.0.:x\""}) {
    EXPECT_EQ(log.Count(text), 1) << text;
  }
  EXPECT_EQ(log.Count("secret"), 0);
}

}  // namespace
}  // namespace quern::gossip

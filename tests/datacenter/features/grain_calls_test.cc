// Explain(), AskIfActive() and AskMany() for grains of other datacenters, and the cost of calls on the
// wire.

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "features_world.h"
#include "quern/ask_many.h"

namespace quern::testing::features::calls {

using namespace std::chrono_literals;
using absl::StatusCode;
using ::testing::HasSubstr;
using ::testing::StartsWith;

struct CartApi : Protocol<int(std::string)> {
  static constexpr std::string_view kKind = "cart";
};
struct Cart : Grain<CartApi> {
  int On(const std::string& item) { return item.empty() ? items : ++items; }

  int items = 0;
};

const std::string kTea = "tea";
const std::string kCount;

class GrainCallsTest : public FeaturesTest {
 protected:
  // The rule names the datacenter of keys such as "eu:1", and leaves the others to claims.
  void StartWith(GrainScope scope = GrainScope::kAutomatic) {
    const GrainOptions carts{.idle_timeout = 1h, .placement = {.role = "shop", .scope = scope}};
    Start({KindOf<Cart>(carts)}, [](ClusterNodeOptions& node) {
      node.roles = {"shop"};
      node.gossip.timing.probe_interval = 10s;  // FramesOf() would count the probes
      node.home = [](const GrainId& id) {
        const size_t colon = id.key.find(':');
        return colon == std::string::npos ? "" : id.key.substr(0, colon);
      };
    });
  }

  Ref<CartApi> CartOf(std::string_view from, const std::string& key) {
    return In(from).Grain<CartApi>(key);
  }
  StatusOr<Explanation> Explain(std::string_view from, const std::string& key) {
    return In(from).Explain(CartOf(from, key));
  }

  remoting::NetworkStats StatsOf(int node) {
    return cluster_->datacenter_node(node)->cluster().network().stats();
  }
  // Returns the messages of users that all nodes have sent, without replies.
  uint64_t MessagesSent() {
    uint64_t sent = 0;
    for (int node = 0; node < cluster_->size(); ++node) sent += StatsOf(node).user_messages_sent;
    return sent;
  }

  // Returns the frames that the caller in "us" usually sends for one call. Some calls coincide with a
  // ping or with the renewal of a lease, so this is the median.
  uint64_t FramesOf(const std::function<void()>& call) {
    std::vector<uint64_t> frames;
    for (int i = 0; i < 21; ++i) {
      const uint64_t before = StatsOf(LastIn("us")).frames_sent;
      call();
      frames.push_back(StatsOf(LastIn("us")).frames_sent - before);
    }
    std::ranges::sort(frames);
    return frames[frames.size() / 2];
  }

  // Returns Refs in "us" to 60 grains that the three datacenters have claimed in turn.
  std::vector<Ref<CartApi>> CartsEverywhere() {
    std::vector<Ref<CartApi>> carts;
    for (int i = 0; i < 60; ++i) {
      const char* const datacenters[] = {"eu", "us", "asia"};
      EXPECT_THAT(CartOf(datacenters[i % 3], std::to_string(i)).Ask(kTea), IsOk());
      carts.push_back(CartOf("us", std::to_string(i)));
    }
    return carts;
  }
};

TEST_F(GrainCallsTest, ExplainNamesTheDatacenterAndTheClaim) {
  StartWith();
  ASSERT_THAT(CartOf("eu", "alice").Ask(kTea), IsOk());
  const std::string node = TestCluster::NameOf(cluster_->NodeOf({"cart", "alice"}).value());

  const Explanation far = Explain("us", "alice").value();

  EXPECT_EQ(
      far.ToString(),
      "cart/alice is active on " + node +
          " in eu (home eu, role shop): its first call has claimed the home eu, which eu holds "
          "in generation 1; there it is placed by the hash of its identity, among the nodes "
          "with role shop. It can run on node-0, node-1. A new activation goes to " +
          node + ".");
  EXPECT_EQ(far.ToString(), Explain("eu", "alice")->ToString());
  EXPECT_EQ(far.epoch.home_term, cluster_->FindHome("eu")->term);
}

TEST_F(GrainCallsTest, ExplainNamesTheRule) {
  StartWith();
  EXPECT_THAT(Explain("us", "asia:1")->ToString(),
              StartsWith("cart/asia:1 is not active in asia (role shop): the home rule names asia "
                         "for good; there it is placed"));
  EXPECT_THAT(Explain("us", "mars:1").status().ToString(),
              StartsWith("NOT_FOUND: look for cart/mars:1 in mars"));

  StartWith(GrainScope::kDatacenter);
  EXPECT_THAT(Explain("us", "asia:1")->ToString(), HasSubstr("in us (role shop): each datacenter"));
}

TEST_F(GrainCallsTest, ExplainNamesAFailoverAndADrain) {
  StartWith(GrainScope::kGlobal);

  cluster_->CrashDatacenter("eu");
  EXPECT_THAT(Explain("asia", "eu:1"), StatusIs(StatusCode::kUnavailable));
  ASSERT_TRUE(MovesTo("eu", "us"));
  cluster_->RunFor(3s);
  EXPECT_THAT(Explain("asia", "eu:1")->ToString(),
              HasSubstr("in us (home eu, role shop): the home rule names the home eu, which us "
                        "holds in generation 2 after a failover;"));

  ASSERT_THAT(cluster_->DrainDatacenter("asia", "us"), IsOk());
  ASSERT_TRUE(MovesTo("asia", "us"));
  cluster_->RunFor(3s);
  EXPECT_THAT(Explain("asia", "asia:1")->why, HasSubstr("generation 2 after a drain"));
}

TEST_F(GrainCallsTest, LookingClaimsNothingAndActivatesNothing) {
  StartWith();

  EXPECT_THAT(Explain("us", "alice")->ToString(),
              HasSubstr("not active in us (role shop): it has no home yet"));
  EXPECT_THAT(In("us").AskIfActive(CartOf("us", "alice"), kTea), StatusIs(StatusCode::kNotFound));
  EXPECT_THAT(In("us").AskIfActive(CartOf("us", "eu:1"), kTea), StatusIs(StatusCode::kNotFound));
  In("us").TellIfActive(CartOf("us", "eu:1"), kTea);
  cluster_->RunFor(1s);

  EXPECT_EQ(cluster_->GlobalWrites("test.claim."), 0u);
  EXPECT_EQ(Where({"cart", "alice"}) + " " + Where({"cart", "eu:1"}), "nowhere nowhere");
}

TEST_F(GrainCallsTest, IfActiveReachesAnActiveGrainOfAnotherDatacenter) {
  StartWith();
  for (const std::string key : {"alice", "eu:1"}) {
    ASSERT_THAT(CartOf("eu", key).Ask(kTea), IsOkAndHolds(1));

    In("us").TellIfActive(CartOf("us", key), kTea);
    cluster_->RunFor(1s);

    EXPECT_THAT(In("asia").AskIfActive(CartOf("asia", key), kCount), IsOkAndHolds(2)) << key;
  }
}

TEST_F(GrainCallsTest, AskManySendsOneMessagePerNode) {
  StartWith();
  const std::vector<Ref<CartApi>> carts = CartsEverywhere();
  EXPECT_THAT(AskMany(carts, kTea), ::testing::Each(IsOkAndHolds(2)));
  const uint64_t before = MessagesSent();
  const Time began = cluster_->clock().Now();

  EXPECT_THAT(AskMany(carts, kTea), ::testing::Each(IsOkAndHolds(3)));

  EXPECT_EQ(MessagesSent() - before, 5u);  // all nodes but the caller's
  EXPECT_LT(cluster_->clock().Now() - began, 100ms);
}

TEST_F(GrainCallsTest, AskManyHasTheAnswersOfTheDatacentersThatAreUp) {
  StartWith();
  const std::vector<Ref<CartApi>> carts = CartsEverywhere();
  ASSERT_THAT(AskMany(carts, kCount), ::testing::Each(IsOk()));

  cluster_->CrashDatacenter("eu");
  cluster_->CutBetween("us", "asia");
  cluster_->RunFor(1s);
  const std::vector<StatusOr<int>> counts = AskMany(carts, kCount, 2s);

  for (size_t i = 0; i < carts.size(); ++i) {
    if (i % 3 == 0) {
      EXPECT_THAT(counts[i], StatusIs(StatusCode::kUnavailable)) << i;
    }
    EXPECT_EQ(counts[i].ok(), i % 3 == 1) << i;
  }
  cluster_->Heal();
  ASSERT_TRUE(MovesTo("eu", "us"));
  cluster_->RunFor(3s);
  EXPECT_THAT(AskMany(carts, kCount), ::testing::Each(IsOk()));
}

TEST_F(GrainCallsTest, ALocatedAskIsOneFrameAndOneRoundTrip) {
  StartWith();
  ASSERT_THAT(CartOf("eu", "alice").Ask(kTea), IsOk());
  const Ref<CartApi> cart = CartOf("us", "alice");
  ASSERT_THAT(cart.Ask(kTea), IsOk());
  const uint64_t before = MessagesSent();
  const Time began = cluster_->clock().Now();

  EXPECT_EQ(FramesOf([&] { EXPECT_THAT(cart.Ask(kTea), IsOk()); }), 1u);

  EXPECT_EQ(MessagesSent() - before, 21u);
  EXPECT_LE((cluster_->clock().Now() - began) / 21, 84ms);
}

TEST_F(GrainCallsTest, ATellIsOneMessageOnTheWire) {
  StartWith();
  ASSERT_THAT(CartOf("eu", "alice").Ask(kCount), IsOk());
  const Ref<CartApi> cart = CartOf("us", "alice");
  const uint64_t before = MessagesSent();

  cart.Tell(kTea);  // the grain is not located yet
  cluster_->RunFor(1s);
  const uint64_t frames = FramesOf([&] {
    cart.Tell(kTea);
    cluster_->RunFor(50ms);
  });

  EXPECT_EQ(frames, 1u);
  EXPECT_EQ(MessagesSent() - before, 23u);  // the first tell waits for a probe of its host
  EXPECT_THAT(cart.Ask(kCount), IsOkAndHolds(22));
}

TEST_F(GrainCallsTest, OnlyFramesBetweenDatacentersAreCompressedByDefault) {
  StartWith();
  const std::string item(10'000, 'x');
  const auto bytes_saved_by = [&](const std::string& home) {
    const uint64_t before = StatsOf(LastIn("us")).bytes_saved;
    for (int i = 0; i < 10; ++i) {
      EXPECT_THAT(CartOf("us", home + ":" + std::to_string(i)).Ask(item), IsOk());
    }
    return StatsOf(LastIn("us")).bytes_saved - before;
  };
  const uint64_t before = MessagesSent();

  EXPECT_EQ(bytes_saved_by("us"), 0u);
  EXPECT_GT(MessagesSent(), before);
  EXPECT_GT(bytes_saved_by("eu"), 10u * 9'000);
}

}  // namespace quern::testing::features::calls

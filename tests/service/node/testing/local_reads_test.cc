// Asks with AskOptions::max_age, from a datacenter that is 80 ms from the grain.

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/runtime/grain_filter.h"
#include "quern/runtime/header_scope.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::testing::local_reads_test {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

struct GetPrice {
  static constexpr bool kQuernRead = true;
};
struct SetPrice {
  int64_t cents = 0;
};
struct SetPriceSoon {
  int64_t cents = 0;
};
struct GetPicture {
  static constexpr bool kQuernRead = true;
  int64_t number = 0;
  int64_t bytes = 0;
};

struct ProductApi
    : Protocol<int64_t(GetPrice), void(SetPrice), void(SetPriceSoon), std::string(GetPicture)> {
  static constexpr std::string_view kKind = "product";
};
struct PricingApi : Protocol<void(SetPrice)> {
  static constexpr std::string_view kKind = "product";
};

struct Product : Grain<ProductApi> {
  StatusOr<int64_t> On(const GetPrice&) const {
    if (*cents < 0) return absl::NotFoundError("not for sale");
    return *cents;
  }
  Status On(const SetPrice& m) {
    *cents = m.cents;
    return cents.Save();
  }
  Status On(const SetPriceSoon& m) {
    *cents = m.cents;
    return cents.SaveSoon();
  }
  std::string On(const GetPicture& m) const {
    return std::string(static_cast<size_t>(m.bytes), 'p');
  }

  State<int64_t> cents{this};
};

struct Guard : GrainFilter {
  Status Around(const GrainCall& call, GrainNext next) override {
    const bool is_refused =
        call.sender.key == "mallory" || CurrentHeaders().Find("user") == "mallory";
    return is_refused ? absl::PermissionDeniedError("not for mallory") : next();
  }
};

struct ShopperApi : Protocol<int64_t(GetPrice)> {
  static constexpr std::string_view kKind = "shopper";
};
struct Shopper : Grain<ShopperApi> {
  StatusOr<int64_t> On(const GetPrice&, Context& context) const {
    return context.Grain<ProductApi>("tea").Ask(GetPrice{}, {.max_age = 1min});
  }
};

class LocalReadsTest : public ::testing::Test {
 protected:
  static constexpr int kEurope = 0;
  static constexpr int kAmerica = 1;

  void Start(const GrainFilters& filters = {}) {
    cluster_.emplace(TestClusterOptions{
        .nodes = 1,
        .kinds = {KindOf<Product>(
                      {.filters = filters, .placement = {.scope = GrainScope::kGlobal}}),
                  KindOf<Shopper>({.placement = {.scope = GrainScope::kDatacenter}})},
        .configure =
            [](int, ClusterNodeOptions& node) {
              node.log = LogLevel::kOff;
              node.home = [](const GrainId&) { return "eu"; };
            },
        .datacenters = {"eu", "us"}});
    ASSERT_THAT(TeaOn(kEurope).Ask(SetPrice{100}), IsOk());
    ASSERT_THAT(TeaOn(kAmerica).Ask(GetPrice{}), IsOkAndHolds(100));
  }

  Ref<ProductApi> TeaOn(int node) { return cluster_->system(node).Grain<ProductApi>("tea"); }
  StatusOr<int64_t> Read(Duration max_age) {
    return TeaOn(kAmerica).Ask(GetPrice{}, {.max_age = max_age});
  }
  double Metric(std::string_view name) { return cluster_->system(kAmerica).Metrics().Value(name); }
  double Requests() { return Metric("quern_local_read_requests_total"); }
  Time Now() { return cluster_->clock().Now(); }

  std::optional<TestCluster> cluster_;
};

TEST_F(LocalReadsTest, ARecentReplyTakesNoRoundTrip) {
  Start();
  const auto product = TeaOn(kAmerica);
  ASSERT_THAT(Read(1s), IsOkAndHolds(100));
  ASSERT_THAT(TeaOn(kEurope).Ask(SetPrice{120}), IsOk());
  const Time before = Now();

  const quern::StatusOr<int64_t> recent = product.Ask(GetPrice{}, {.max_age = 1s});

  EXPECT_THAT(recent, IsOkAndHolds(100));
  EXPECT_EQ(Now(), before);
  EXPECT_THAT(product.Ask(GetPrice{}), IsOkAndHolds(120));
}

TEST_F(LocalReadsTest, TheAgeCountsFromTheRequest) {
  Start();
  ASSERT_THAT(Read(1s), IsOkAndHolds(100));

  ASSERT_THAT(Read(60ms), IsOkAndHolds(100));

  EXPECT_EQ(Requests(), 2);
}

TEST_F(LocalReadsTest, AReplyInUseIsRefreshedBeforeItExpires) {
  Start();
  ASSERT_THAT(Read(1s), IsOk());
  const Time before = Now();

  for (int i = 0; i < 500; ++i) {
    cluster_->RunFor(20ms);
    ASSERT_THAT(Read(1s), IsOk());
  }

  EXPECT_EQ(Now() - before, 10s);
  EXPECT_LE(Requests(), 14);
}

TEST_F(LocalReadsTest, SparseReadsAreRefreshedInTimeToo) {
  Start();
  ASSERT_THAT(Read(2s), IsOk());
  const Time before = Now();

  for (int i = 0; i < 20; ++i) {
    cluster_->RunFor(500ms);
    ASSERT_THAT(Read(2s), IsOk());
  }

  EXPECT_EQ(Now() - before, 10s);
  EXPECT_LE(Requests(), 8);
}

TEST_F(LocalReadsTest, AReadThatFailsInAPartitionLeavesTheReplyToOthers) {
  Start();
  ASSERT_THAT(Read(1h), IsOk());
  cluster_->CutBetween("eu", "us");

  for (int i = 0; i < 2; ++i) ASSERT_FALSE(Read(1ms).ok());

  EXPECT_THAT(Read(1h), IsOkAndHolds(100));
}

TEST_F(LocalReadsTest, APartitionAndAJumpOfTheWallClockDoNotProlongAReply) {
  Start();
  ASSERT_THAT(Read(1s), IsOk());
  cluster_->CutBetween("eu", "us");
  cluster_->ShiftWallClock(kAmerica, -1h);

  cluster_->RunFor(900ms);
  EXPECT_THAT(Read(1s), IsOkAndHolds(100));
  cluster_->RunFor(30ms);
  EXPECT_FALSE(Read(1s).ok());
}

TEST_F(LocalReadsTest, AnOlderReplyNeverFollowsANewerOne) {
  Start();
  ASSERT_THAT(Read(1h), IsOkAndHolds(100));
  ASSERT_THAT(TeaOn(kEurope).Ask(SetPrice{120}), IsOk());
  ASSERT_THAT(Read(1ms), IsOkAndHolds(120));
  EXPECT_THAT(Read(1h), IsOkAndHolds(120));

  ASSERT_THAT(TeaOn(kEurope).Ask(SetPrice{140}), IsOk());
  ASSERT_THAT(TeaOn(kAmerica).Ask(GetPrice{}), IsOkAndHolds(140));
  EXPECT_THAT(Read(1h), IsOkAndHolds(140));
}

TEST_F(LocalReadsTest, AnErrorIsNotKept) {
  Start();
  ASSERT_THAT(Read(1h), IsOk());
  ASSERT_THAT(TeaOn(kEurope).Ask(SetPrice{-1}), IsOk());
  ASSERT_EQ(Read(1ms).status(), absl::NotFoundError("not for sale"));

  ASSERT_THAT(TeaOn(kEurope).Ask(SetPrice{120}), IsOk());

  EXPECT_THAT(Read(1h), IsOkAndHolds(120));
}

TEST_F(LocalReadsTest, AnUnconfirmedSaveIsNeitherReturnedNorKept) {
  Start();
  cluster_->StallGlobalStore();
  TeaOn(kEurope).Tell(SetPriceSoon{120});
  cluster_->RunFor(10ms);

  EXPECT_FALSE(TeaOn(kAmerica).Ask(GetPrice{}, {.timeout = 1s, .max_age = 1h}).ok());
  EXPECT_EQ(Metric("quern_local_read_bytes"), 0);
}

TEST_F(LocalReadsTest, ACallerWithOtherHeadersPassesTheFilterItself) {
  Start({std::make_shared<Guard>()});
  const auto read_as = [this](const char* user) {
    const HeaderScope scope({{"user", user}});
    return Read(1h).status();
  };

  EXPECT_THAT(read_as("alice"), IsOk());
  EXPECT_EQ(read_as("mallory").code(), absl::StatusCode::kPermissionDenied);
  EXPECT_THAT(read_as("alice"), IsOk());
  EXPECT_EQ(Requests(), 2);
}

TEST_F(LocalReadsTest, AnotherSenderPassesTheFilterItself) {
  Start({std::make_shared<Guard>()});
  const auto read_as = [this](const char* key) {
    return cluster_->system(kAmerica).Grain<ShopperApi>(key).Ask(GetPrice{}).status();
  };

  EXPECT_THAT(read_as("alice"), IsOk());
  EXPECT_EQ(read_as("mallory").code(), absl::StatusCode::kPermissionDenied);
  EXPECT_THAT(read_as("alice"), IsOk());
  EXPECT_EQ(Requests(), 2);
}

TEST_F(LocalReadsTest, TracesShareAReply) {
  Start();

  for (const char* span : {"00f067aa0ba902b7", "00f067aa0ba902b8"}) {
    const std::string parent = std::string("00-4bf92f3577b34da6a3ce929d0e0e4736-") + span + "-01";
    const HeaderScope scope({{"traceparent", parent}});
    ASSERT_THAT(Read(1h), IsOk());
  }

  EXPECT_EQ(Requests(), 1);
}

TEST_F(LocalReadsTest, AThousandMissesShareOneRequest) {
  Start();
  std::vector<Pending<int64_t>> reads;
  reads.reserve(1000);

  for (int i = 0; i < 1000; ++i)
    reads.push_back(TeaOn(kAmerica).AskAsync(GetPrice{}, {.max_age = 1s}));

  for (Pending<int64_t>& read : reads) EXPECT_THAT(read.Await(), IsOkAndHolds(100));
  EXPECT_EQ(Requests(), 1);
}

TEST_F(LocalReadsTest, AReaderOutlastsTheTimeoutOfTheRequestThatItShares) {
  Start();
  auto hasty = TeaOn(kAmerica).AskAsync(GetPrice{}, {.timeout = 10ms, .max_age = 1s});

  EXPECT_THAT(Read(1s), IsOkAndHolds(100));
  EXPECT_EQ(hasty.Await().status().code(), absl::StatusCode::kDeadlineExceeded);
}

TEST_F(LocalReadsTest, TheMemoryIsBounded) {
  Start();
  System& system = cluster_->system(kEurope);
  double most = 0;

  for (int64_t i = 0; i < 400; ++i) {
    const auto product = system.Grain<ProductApi>(std::to_string(i % 100));
    ASSERT_THAT(product.Ask(GetPicture{i, 500'000}, {.max_age = 1h}).status(), IsOk());
    most = std::max(most, system.Metrics().Value("quern_local_read_bytes"));
  }

  EXPECT_GT(most, kLocalReadsBytesMax / 2);
  EXPECT_LE(most, kLocalReadsBytesMax);
}

TEST_F(LocalReadsTest, AReadFollowsTheNodesOwnWrite) {
  Start();
  ASSERT_THAT(Read(1h), IsOkAndHolds(100));

  ASSERT_THAT(TeaOn(kAmerica).Ask(SetPrice{120}), IsOk());
  EXPECT_THAT(Read(1h), IsOkAndHolds(120));
  TeaOn(kAmerica).Tell(SetPrice{140});
  EXPECT_THAT(Read(1h), IsOkAndHolds(140));
  cluster_->system(kAmerica).Grain<PricingApi>("tea").Tell(SetPrice{160});
  EXPECT_THAT(Read(1h), IsOkAndHolds(160));
}

TEST_F(LocalReadsTest, ARequestFromBeforeAWriteServesNoLaterRead) {
  Start();
  auto earlier = TeaOn(kAmerica).AskAsync(GetPrice{}, {.max_age = 1h});

  TeaOn(kAmerica).Tell(SetPrice{120});

  EXPECT_THAT(Read(1h), IsOkAndHolds(120));
  EXPECT_THAT(earlier.Await(), IsOkAndHolds(100));
}

TEST_F(LocalReadsTest, OnlyAReadTakesAnAge) {
  Start();

  const Status write = TeaOn(kAmerica).Ask(SetPrice{120}, {.max_age = 1s});

  EXPECT_EQ(write.code(), absl::StatusCode::kInvalidArgument);
  EXPECT_THAT(std::string(write.message()), HasSubstr("kQuernRead"));
  EXPECT_EQ(Read(-1s).status().code(), absl::StatusCode::kInvalidArgument);
  EXPECT_THAT(Read(Duration::max()), IsOkAndHolds(100));
  EXPECT_THAT(Read(Duration::max()), IsOkAndHolds(100));
}

TEST_F(LocalReadsTest, AStopEndsTheReadsThatWait) {
  Start();
  cluster_->CutBetween("eu", "us");
  auto first = TeaOn(kAmerica).AskAsync(GetPrice{}, {.timeout = 1h, .max_age = 1ms});
  cluster_->RunFor(10ms);
  auto queued = TeaOn(kAmerica).AskAsync(GetPrice{}, {.timeout = 1h, .max_age = 1ms});
  const Time before = Now();

  cluster_->Stop(kAmerica).IgnoreError();

  EXPECT_FALSE(first.Await().ok());
  EXPECT_FALSE(queued.Await().ok());
  EXPECT_LT(Now() - before, 5min);
}

}  // namespace quern::testing::local_reads_test

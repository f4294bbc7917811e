// Members on sockets of this machine that join by a shared list, by the program's resolver, and with
// different compressions.

#include <atomic>
#include <future>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/gossip/gossip.h"
#include "quern/gossip/name_resolver.h"
#include "quern/remoting/compressor.h"
#include "quern/testing/status_matchers.h"

namespace quern::gossip {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using testing::IsOk, testing::IsOkAndHolds, testing::StatusIs;

// A registry in which "NAME.test" is this machine. It answers on threads of its own.
class Registry final : public NameResolver {
 public:
  explicit Registry(std::vector<DnsRecord> service = {}) : service_(std::move(service)) {}

  void LookUpAddresses(const std::string& name, Done done) override {
    if (!name.ends_with(".test")) return done(absl::NotFoundError("it is not registered"));
    Answer(std::move(done), {{"127.0.0.1"}});
  }
  void LookUpService(const std::string& /*name*/, Done done) override {
    Answer(std::move(done), service_);
  }

 private:
  void Answer(Done done, std::vector<DnsRecord> records) {
    answers_.push_back(
        std::async(std::launch::async, std::move(done), DnsAnswer{std::move(records)}));
  }

  const std::vector<DnsRecord> service_;
  std::vector<std::future<void>> answers_;
};

// Stands in for a compressor, and counts the bytes that it restores.
struct CountingCompressor final : remoting::Compressor {
  explicit CountingCompressor(const Compressor& compressor) : inner(compressor) {}

  std::string_view name() const override { return inner.name(); }
  size_t Compress(std::string_view text, std::span<char> out) const override {
    return inner.Compress(text, out);
  }
  Status Decompress(std::string_view packed, std::span<char> out) const override {
    restored += out.size();
    return inner.Decompress(packed, out);
  }

  const Compressor& inner;
  mutable std::atomic<size_t> restored = 0;
};

std::string PortOf(const Gossip& member) {
  return member.address().substr(member.address().rfind(':') + 1);
}

TEST(GossipJoiningTest, TheFirstMemberFindsOnlyItselfAndIsJoinedByTheSameList) {
  const auto first =
      Gossip::Start({.discovery = {.resolver = std::make_shared<Registry>()}}).value();
  const auto second = Gossip::Start().value();
  const std::vector<std::string> seeds = {first->address()};

  EXPECT_THAT(first->Join(seeds), IsOkAndHolds(0));
  EXPECT_THAT(first->Join({PortOf(*first), "localhost", "shop.test"}), IsOkAndHolds(0));
  EXPECT_EQ(first->size(), 1u);

  EXPECT_THAT(second->Join(seeds), IsOkAndHolds(1));
  EXPECT_THAT(first->Join({first->address(), second->address()}), IsOkAndHolds(1));
}

TEST(GossipJoiningTest, TheOwnAddressDoesNotHideThatNoOtherSeedAccepts) {
  const auto first = Gossip::Start().value();
  const auto stranger = Gossip::Start({.cluster = "other"}).value();

  EXPECT_THAT(first->Join({first->address(), stranger->address()}),
              StatusIs(absl::StatusCode::kUnavailable, HasSubstr("another name")));

  EXPECT_THAT(Gossip::Start().value()->Join({first->address()}), IsOkAndHolds(1));
}

TEST(GossipJoiningTest, TheProgramsResolverLooksUpSeedsAndServices) {
  const auto seed = Gossip::Start().value();
  const auto port = static_cast<uint16_t>(std::stoi(PortOf(*seed)));
  const auto join = [](const std::string& name, std::vector<DnsRecord> service = {}) {
    const auto registry = std::make_shared<Registry>(std::move(service));
    return Gossip::Start({.discovery = {.resolver = registry}}).value()->Join({name});
  };

  EXPECT_THAT(join("shop.test:" + PortOf(*seed)), IsOkAndHolds(1));
  EXPECT_THAT(join("srv+shop", {{"web-1.test", port}}), IsOkAndHolds(1));
  EXPECT_THAT(join("srv+shop", {{"127.0.0.1", port}}), IsOkAndHolds(1));
  EXPECT_THAT(join("shop"), StatusIs(absl::StatusCode::kNotFound, HasSubstr("not registered")));
}

TEST(GossipJoiningTest, TheProgramsResolverLooksUpAnAdvertisedName) {
  const auto start = [](const std::string& name) {
    return Gossip::Start({.transport = {.advertise = name},
                          .discovery = {.resolver = std::make_shared<Registry>()}})
        .value();
  };
  const auto a = start("a.test");
  const auto b = start("b.test");
  a->On<int>([](int number) { return number + 1; });

  ASSERT_THAT(b->Join({a->address()}), IsOkAndHolds(1));

  EXPECT_THAT(a->address(), ::testing::StartsWith("tcp://a.test:"));
  EXPECT_THAT(b->Request<int>(a->self().id, 41, {.timeout = 30s}), IsOkAndHolds(42));
}

TEST(GossipJoiningTest, AMemberCompressesWithSnappyOrNamesThePackage) {
  const auto built_in = remoting::BuiltInCompressors();
  const auto sender = Gossip::Start({.transport = {.wire = {.compression = "Snappy"}}});
  if (built_in.empty() || built_in.back()->name() != "snappy") {
    EXPECT_THAT(sender, StatusIs(absl::StatusCode::kInvalidArgument, HasSubstr("libsnappy-dev")));
    return;
  }
  const auto snappy = std::make_shared<CountingCompressor>(*built_in.back());
  const auto echo = Gossip::Start({.transport = {.wire = {.compressors = {snappy}}}}).value();
  echo->On<std::string>([](const std::string& text) { return text; });
  ASSERT_THAT(sender.value()->Join({echo->address()}), IsOk());
  const std::string text(200'000, 'x');

  const auto reply = (*sender)->Request<std::string>(echo->self().id, text, {.timeout = 30s});

  EXPECT_TRUE(reply.value() == text);
  EXPECT_GE(snappy->restored.load(), text.size());
}

}  // namespace
}  // namespace quern::gossip

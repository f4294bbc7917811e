// The examples in the banners of quern/gossip/msgpack.h and name_resolver.h.

#include <gtest/gtest.h>

#include "quern/gossip/gossip.h"
#include "quern/gossip/msgpack.h"
#include "quern/gossip/name_resolver.h"

struct Trade {
  std::string symbol;
  double amount = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Trade, symbol, amount)
template <>
struct quern::Codec<Trade> : quern::gossip::MsgpackCodec<Trade> {};

namespace {

TEST(GossipPluginsExampleTest, MsgpackCarriesARequestAndItsReply) {
  const auto a = quern::gossip::Gossip::Start().value();
  const auto b = quern::gossip::Gossip::Start().value();
  a->On<Trade>([](const Trade& trade) { return Trade{trade.symbol, 2 * trade.amount}; });
  ASSERT_EQ(b->Join({a->address()}).status(), absl::OkStatus());

  const Trade reply =
      b->Request<Trade>(a->self().id, Trade{"Q", 1.5}, {.timeout = std::chrono::seconds(30)})
          .value();

  EXPECT_EQ(reply.symbol, "Q");
  EXPECT_EQ(reply.amount, 3.0);
}

TEST(GossipPluginsExampleTest, NameResolver) {
  const auto seed = quern::gossip::Gossip::Start().value();
  const std::string port = seed->address().substr(seed->address().rfind(':'));
  quern::gossip::GossipOptions options;
  struct Hosts : quern::gossip::NameResolver {
    void LookUpAddresses(const std::string& name, Done done) override {
      if (name != "shop.internal") return done(absl::UnimplementedError("ask DNS"));
      done(quern::gossip::DnsAnswer{.records = {{"127.0.0.1"}}});
    }
  };
  options.discovery.resolver = std::make_shared<Hosts>();

  const auto member = quern::gossip::Gossip::Start(options).value();

  EXPECT_EQ(member->Join({"shop.internal" + port}).status(), absl::OkStatus());
}

}  // namespace

#include "inbound/client_rules.h"

#include <string>
#include <string_view>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/cluster/v1/cluster.pb.h"

namespace quern::cluster {
namespace {

using ::testing::HasSubstr;

remoting::NodeIdentity Client(const std::string& role) {
  remoting::NodeIdentity client;
  client.role = remoting::NodeRole::kClient;
  client.client_role = role;
  return client;
}

remoting::SecurityOptions Secured(std::initializer_list<std::string_view> rules) {
  remoting::SecurityOptions options{.key_file = "shop.keys"};
  for (const std::string_view rule : rules) {
    options.client_rules.push_back(remoting::ClientRule::Parse(rule).value());
  }
  return options;
}

TEST(ClientRulesTest, AClientMayDoOnlyWhatARuleAllows) {
  const ClientRules rules(Secured({"web ask cart", "web tell *", "admin * *"}));

  EXPECT_TRUE(rules.Check(Client("web"), "ask", "cart").ok());
  EXPECT_TRUE(rules.Check(Client("web"), "tell", "order").ok());
  EXPECT_TRUE(rules.Check(Client("admin"), "stop", "order").ok());
  EXPECT_TRUE(absl::IsPermissionDenied(rules.Check(Client("web"), "ask", "order")));
  EXPECT_TRUE(absl::IsPermissionDenied(rules.Check(Client("other"), "ask", "cart")));
  EXPECT_THAT(std::string(rules.Check(Client("web"), "spawn", "cart").message()),
              HasSubstr("would allow it with \"web spawn cart\""));
}

template <typename Request>
remoting::SystemBody Body(const Request& request) {
  return {.type = std::string(request.descriptor()->full_name()),
          .bytes = request.SerializeAsString()};
}

TEST(ClientRulesTest, ANamedActorNeedsTheRulesOfItsOwnKind) {
  const ClientRules rules(Secured({"web ask room", "admin spawn room"}));
  const auto may = [&](const std::string& role, const std::string& type) {
    const remoting::UserMessage message{.grain = GrainId("quern.named.room", "a"),
                                        .type_name = type};
    return rules.CheckUser(Client(role), message, /*is_ask=*/true).ok();
  };
  v1::LocateRequest locate;
  locate.mutable_grain()->set_kind("quern.named.room");

  EXPECT_TRUE(may("web", "chat.Say"));
  for (const char* type : {"Spawn", "Find", "Stop", "Order"}) {
    EXPECT_FALSE(may("web", std::string("quern.named.") + type)) << type;
  }
  EXPECT_TRUE(may("admin", "quern.named.Spawn"));
  EXPECT_TRUE(rules.CheckSystem(Client("admin"), Body(locate)).ok());
  EXPECT_FALSE(rules.CheckSystem(Client("other"), Body(locate)).ok());
}

TEST(ClientRulesTest, RequestsToTheNodeNeedRulesToo) {
  const ClientRules rules(Secured({"web ask cart", "web spawn reader", "admin * *"}));
  v1::SpawnRequest spawn;
  spawn.set_kind("reader");
  v1::SpawnWithOptionsRequest other_spawn;
  other_spawn.mutable_spawn()->set_kind("cart");
  v1::LocateRequest locate;
  locate.mutable_grain()->set_kind("cart");
  v1::ActorRequest stop;
  stop.set_order(v1::ActorRequest::ORDER_STOP);

  EXPECT_TRUE(rules.CheckSystem(Client("web"), Body(spawn)).ok());
  EXPECT_TRUE(rules.CheckSystem(Client("web"), Body(locate)).ok());
  EXPECT_TRUE(rules.CheckSystem(Client("admin"), Body(stop)).ok());
  EXPECT_TRUE(absl::IsPermissionDenied(rules.CheckSystem(Client("web"), Body(other_spawn))));
  EXPECT_TRUE(absl::IsPermissionDenied(rules.CheckSystem(Client("web"), Body(stop))));
  EXPECT_TRUE(
      absl::IsPermissionDenied(rules.CheckSystem(Client("web"), Body(v1::ActorWatchRequest()))));
}

TEST(ClientRulesTest, AMessageIsCheckedByTheKindOfItsTarget) {
  const ClientRules rules(Secured({"web ask cart", "web tell reader"}));
  remoting::UserMessage to_grain;
  to_grain.grain = GrainId("cart", "alice");
  remoting::UserMessage to_actor;
  to_actor.actor_path = "reader@/reader-1";

  EXPECT_TRUE(rules.CheckUser(Client("web"), to_grain, /*is_ask=*/true).ok());
  EXPECT_TRUE(rules.CheckUser(Client("web"), to_actor, /*is_ask=*/false).ok());
  EXPECT_FALSE(rules.CheckUser(Client("web"), to_grain, /*is_ask=*/false).ok());
  EXPECT_FALSE(rules.CheckUser(Client("web"), to_actor, /*is_ask=*/true).ok());
}

TEST(ClientRulesTest, APeerWithANodesKeyNeedsNoRule) {
  EXPECT_TRUE(ClientRules(Secured({})).Check(Client(""), "stop", "cart").ok());
}

TEST(ClientRulesTest, WithoutKeysEveryClientIsAllowed) {
  EXPECT_TRUE(ClientRules({}).Check(Client(""), "stop", "cart").ok());
}

}  // namespace
}  // namespace quern::cluster

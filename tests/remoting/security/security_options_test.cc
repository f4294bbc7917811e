#include "quern/remoting/internal/client_rule_check.h"
#include "quern/remoting/security.h"

#include <string>
#include <string_view>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace quern::remoting {
namespace {

using ::testing::HasSubstr;

TEST(PeerIdentityTest, SurvivesItsUri) {
  const PeerIdentity identity{.cluster = "the shop", .role = "node", .name = "web/1 ü%"};

  const std::string uri = identity.ToUri();
  const StatusOr<PeerIdentity> read = PeerIdentity::FromUri(uri);

  EXPECT_EQ(uri, "quern://the%20shop/node/web%2F1%20%C3%BC%25");
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(read->cluster, identity.cluster);
  EXPECT_EQ(read->role, identity.role);
  EXPECT_EQ(read->name, identity.name);
}

TEST(PeerIdentityTest, OtherUrisAreRefused) {
  for (const std::string_view uri :
       {"", "quern://", "quern://shop", "quern://shop/", "quern:///node", "quern://shop/node/",
        "quern://shop/node/a/b", "quern://sh op/node", "quern://shop/node/%",
        "quern://shop/node/%4", "quern://shop/node/%zz", "spiffe://shop/node"}) {
    EXPECT_FALSE(PeerIdentity::FromUri(uri).ok()) << uri;
  }
}

TEST(ClientRuleTest, HasThreeWords) {
  const StatusOr<ClientRule> rule = ClientRule::Parse("  web  ask\tcart ");

  ASSERT_TRUE(rule.ok()) << rule.status();
  EXPECT_EQ(rule->role, "web");
  EXPECT_EQ(rule->operation, "ask");
  EXPECT_EQ(rule->kind, "cart");
  EXPECT_THAT(std::string(ClientRule::Parse("web ask").status().message()),
              HasSubstr("not of the form ROLE OPERATION KIND"));
  EXPECT_THAT(std::string(ClientRule::Parse("web eat cart").status().message()),
              HasSubstr("there is no operation \"eat\""));
  EXPECT_THAT(std::string(ClientRule::Parse("web find cart").status().message()),
              HasSubstr("write \"web find *\""));
}

TEST(SecurityOptionsTest, OptionsThatDoNotFitAreNamed) {
  const auto error = [](const SecurityOptions& options) {
    return std::string(options.Validate().message());
  };

  EXPECT_EQ(error({}), "");
  EXPECT_EQ(error({.key_file = "k"}), "");
  EXPECT_THAT(error({.certificate_file = "c"}), HasSubstr("private_key_file is missing"));
  EXPECT_THAT(error({.certificate_file = "c", .private_key_file = "p"}),
              HasSubstr("ca_file is missing"));
  EXPECT_THAT(error({.ca_file = "a"}), HasSubstr("certificate_file is missing"));
  EXPECT_THAT(error({.key_file = "k", .insecure = true}), HasSubstr("insecure contradicts"));
}

TEST(ClientRuleAdviceTest, ARefusalAdvisesARuleThatIsValid) {
  const Status refused = CheckClientRules({}, {.role = "web", .operation = "find", .kind = "cart"});

  EXPECT_TRUE(std::string(refused.message()).ends_with("with \"web find *\"")) << refused;
  EXPECT_TRUE(ClientRule::Parse("web find *").ok());
}

}  // namespace
}  // namespace quern::remoting

// Two bare numbers in one protocol, which have the same name on the wire.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/cluster_node.h"
#include "quern/quern.h"

namespace quern::namesakes_test {

using namespace std::chrono_literals;
using ::testing::AllOf, ::testing::HasSubstr;

struct AlikeApi : Protocol<int(int), int(bool), int(double)> {
  static constexpr std::string_view kKind = "alike";
};
struct Alike : Grain<AlikeApi> {
  int On(const int&) { return 1; }
  int On(const bool&) { return 2; }
  int On(const double&) { return 3; }
};

TEST(NamesakesTest, TheSecondOfTwoBareNumbersIsNotSentToAnotherNode) {
  ClusterNodeOptions options{.cluster = "namesakes"};
  options.system.workers = 1;
  options.log = LogLevel::kOff;
  const auto caller = ClusterNode::Start(options).value();
  options.kinds = {KindOf<Alike>()};
  const auto host = ClusterNode::Start(options).value();
  ASSERT_EQ(caller->WaitForMembers(2, 30s), Status());
  const auto remote = caller->Grain<AlikeApi>("a");

  EXPECT_EQ(host->Grain<AlikeApi>("a").Ask(true, 30s).value(), 2);
  EXPECT_EQ(remote.Ask(7, 30s).value(), 1);
  EXPECT_EQ(remote.Ask(0.5, 30s).value(), 3);
  EXPECT_THAT(remote.Ask(true, 30s).status().ToString(),
              AllOf(HasSubstr("INVALID_ARGUMENT: send bool to alike/a"),
                    HasSubstr("wrap one of them in a struct")));
  EXPECT_EQ(remote.Tell(true), TellResult::kUnreachable);
}

}  // namespace quern::namesakes_test

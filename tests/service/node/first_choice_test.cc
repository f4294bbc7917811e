// Two first nodes of a cluster with different state stores, on a real server.

#include <memory>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../cluster/nats_test_server.h"
#include "quern/runtime/memory_state_catalog.h"
#include "state_store/store_choice.h"

namespace quern::first_choice_test {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

// `first_` stands for a node that has passed its checks, and has not joined yet.
class FirstChoiceTest : public ::testing::Test {
 protected:
  // Starts a node without a database, and stops it. Returns the status of the start.
  std::string Try() {
    options_.admin.local_socket = false;
    options_.control_plane = server_.url();
    return ClusterNode::Start(options_).status().ToString();
  }

  // Runs the check of a node with a database.
  std::string ConfirmDatabase() {
    MemoryStateCatalog database;
    internal::FirstChoice own(options_, *plane_, 60s);
    const internal::StoreChoice choice{.options = options_,
                                       .plane = *plane_,
                                       .cluster = "bank",
                                       .timeout = 60s,
                                       .option = "",
                                       .database_name = "db",
                                       .migrate = "",
                                       .own_store = "",
                                       .first = &own};
    const auto sight = internal::PlaneEpochs::Read({*plane_, "bank", false, 3s, 60s, NullLogger()});
    return choice.ConfirmDatabase(database, 7, sight.value()).ToString();
  }

  cluster::NatsTestServer server_;
  ClusterNodeOptions options_{.cluster = "bank", .log = LogLevel::kError};
  const std::shared_ptr<cluster::ControlPlane> plane_ =
      server_.Connect({.url = "", .cluster = "bank"});
  internal::FirstChoice first_{options_, *plane_, 60s};
};

TEST_F(FirstChoiceTest, ADatabaseIsRefusedWhileANodeStartsWithoutOne) {
  ASSERT_EQ(first_.Settle(0, "the control plane", {}), Status());

  EXPECT_THAT(ConfirmDatabase(),
              HasSubstr("has begun to start with the states in the control plane"));

  ASSERT_EQ(Try(), "OK");  // the refusal has left no note, and the join ends the choice
  EXPECT_EQ(ConfirmDatabase(), "OK");
}

TEST_F(FirstChoiceTest, ANodeWithoutADatabaseIsRefusedUntilTheOtherOneIsKnownToHaveEnded) {
  ASSERT_EQ(first_.Settle(7, "db", {}), Status());

  const std::string refusal = Try();

  EXPECT_THAT(refusal, HasSubstr("has begun to start with the states in db"));
  options_.gone_members = {refusal.substr(refusal.rfind('=') + 1)};
  EXPECT_EQ(Try(), "OK");
}

TEST_F(FirstChoiceTest, AFailedStartTakesItsChoiceBackUnlessAnotherNodeSharesIt) {
  ASSERT_EQ(first_.Settle(7, "db", {}), Status());
  first_.Withdraw();
  ASSERT_EQ(first_.Settle(8, "other", {}), Status());

  ASSERT_EQ(internal::FirstChoice(options_, *plane_, 60s).Settle(8, "other", {}), Status());
  first_.Withdraw();

  EXPECT_THAT(ConfirmDatabase(), HasSubstr("has begun to start with the states in other"));
}

}  // namespace quern::first_choice_test

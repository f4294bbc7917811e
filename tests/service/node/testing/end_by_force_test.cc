// The forced end of a grain whose handler does not return.

#include "quern/runtime/end_by_force.h"

#include <optional>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/test_cluster.h"

namespace quern::end_by_force_test {

using namespace std::chrono_literals;
using testing::IsOk, testing::IsOkAndHolds, testing::StatusIs, testing::TestCluster;

struct Sleep {};
struct Hang {};
struct Add {};
struct UserApi : Protocol<void(Sleep), void(Hang), int64_t(Add)> {
  static constexpr std::string_view kKind = "user";
};

struct User : Grain<UserApi> {
  explicit User(std::optional<Status>* its_late_save) : late_save(its_late_save) {}

  Status On(const Sleep&, Context& context) { return context.Sleep(24h); }
  // Nothing cancels this wait, which ends after a minute.
  void On(const Hang&, Context& context) {
    const Ref<UserApi> sleeper = context.system().Grain<UserApi>("sleeper");
    sleeper.Ask(Sleep{}, {.timeout = 1min, .uninterruptible = true}).IgnoreError();
    *count = -1;
    *late_save = count.Save();
  }
  StatusOr<int64_t> On(const Add&) {
    ++*count;
    if (Status saved = count.Save(); !saved.ok()) return saved;
    return *count;
  }

  std::optional<Status>* const late_save;
  State<int64_t> count{this};
};

class EndByForceTest : public ::testing::TestWithParam<int> {
 protected:
  EndByForceTest() { EXPECT_THAT(user().Ask(Add{}), IsOkAndHolds(1)); }

  Ref<UserApi> user() { return cluster_.system(0).Grain<UserApi>(id_.key); }
  System& host() { return cluster_.system(cluster_.NodeOf(id_).value()); }

  const GrainId id_{"user", "ann"};
  std::optional<Status> late_save_;
  TestCluster cluster_{{.nodes = GetParam(), .kinds = {KindOf<User>({}, &late_save_)}}};
};
INSTANTIATE_TEST_SUITE_P(Nodes, EndByForceTest, ::testing::Values(1, 3));

TEST_P(EndByForceTest, AWaitIsCancelledAndTheNextActivationGetsTheMessagesBehindIt) {
  user().Tell(Sleep{});
  user().Tell(Add{});
  cluster_.RunFor(1s);

  const StatusOr<ForcedEnd> ended = EndByForce(host(), id_);

  ASSERT_THAT(ended, IsOk());
  EXPECT_FALSE(ended->abandoned);
  EXPECT_THAT(user().Ask(Add{}), IsOkAndHolds(3));
}

TEST_P(EndByForceTest, AHandlerThatDoesNotReturnIsReplacedAndCannotSave) {
  user().Tell(Hang{});
  user().Tell(Add{});
  cluster_.RunFor(1s);

  const StatusOr<ForcedEnd> ended = EndByForce(host(), id_);

  ASSERT_THAT(ended, IsOk());
  EXPECT_TRUE(ended->abandoned);
  EXPECT_EQ(ended->messages, 2);
  EXPECT_THAT(user().Ask(Add{}), IsOkAndHolds(2));
  ASSERT_TRUE(cluster_.RunUntil([&] { return late_save_.has_value(); }));
  EXPECT_THAT(*late_save_, StatusIs(absl::StatusCode::kUnavailable));
  EXPECT_THAT(user().Ask(Add{}), IsOkAndHolds(3));
}

TEST_P(EndByForceTest, AnAbandonedActivationIsFencedBeforeItHasASuccessor) {
  user().Tell(Hang{});
  cluster_.RunFor(1s);

  ASSERT_THAT(EndByForce(host(), id_), IsOk());
  ASSERT_TRUE(cluster_.RunUntil([&] { return late_save_.has_value(); }));

  EXPECT_THAT(user().Ask(Add{}), IsOkAndHolds(2));
}

TEST_P(EndByForceTest, AGrainThatIsNotActiveHereIsNotFound) {
  EXPECT_THAT(EndByForce(host(), {"user", "bob"}), StatusIs(absl::StatusCode::kNotFound));
}

}  // namespace quern::end_by_force_test

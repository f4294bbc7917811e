// Failed activations: the number of attempts and the status that callers get.

#include "directory_world.h"
#include "quern/runtime/activation_outcome.h"

namespace quern::cluster {
namespace {

class FailedActivationTest : public GrainDirectoryTest {
 protected:
  void StartFailing(const Status& outcome, Duration takes = Duration::zero()) {
    StartThree();
    for (const char* name : {"a", "b", "c"}) {
      cluster_.node(name).refuse_activation = AsActivationOutcome(outcome);
      cluster_.node(name).activation_takes = takes;
    }
  }
  int Activations() {
    return cluster_.node("a").activations + cluster_.node("b").activations +
           cluster_.node("c").activations;
  }
};

TEST_F(FailedActivationTest, AnyFailureReachesTheCallerAfterOneAttempt) {
  StartFailing(absl::OkStatus());
  for (int code = 1; code <= 16; ++code) {
    const Status outcome(static_cast<absl::StatusCode>(code), "no caf\xe9 today");
    for (const char* name : {"a", "b", "c"}) {
      cluster_.node(name).refuse_activation = AsActivationOutcome(outcome);
    }
    const Time before = cluster_.time.Now();

    const Status heard = cluster_.Locate("a", GrainId("cart", std::to_string(code))).status();

    EXPECT_EQ(WithoutOutcomeMark(heard), outcome);
    EXPECT_LT(cluster_.time.Now() - before, milliseconds(50)) << heard;
    EXPECT_EQ(Activations(), code);
  }
}

// During an upgrade, older programs cannot read the state that a newer one has written.
TEST_F(FailedActivationTest, AGrainIsPlacedOnANodeThatCanHostIt) {
  StartThree();
  const Status too_new = absl::FailedPreconditionError("its state has schema version 2");
  cluster_.node("a").refuse_activation = cluster_.node("b").refuse_activation = too_new;

  for (int i = 0; i < 20; ++i) {
    const auto located = cluster_.Locate("a", GrainId("cart", std::to_string(i)));
    ASSERT_TRUE(located.ok()) << located.status();
    EXPECT_EQ(located->peer.process_id, cluster_.node("c").member.process_id);
  }
}

TEST_F(FailedActivationTest, AGrainThatNoNodeCanHostFailsAtOnce) {
  StartThree();
  const Status too_new = absl::FailedPreconditionError("its state has schema version 2");
  for (const char* name : {"a", "b", "c"}) cluster_.node(name).refuse_activation = too_new;
  const Time before = cluster_.time.Now();

  const Status heard = cluster_.Locate("a", GrainId("cart", "1")).status();

  EXPECT_EQ(heard, too_new);
  EXPECT_LT(cluster_.time.Now() - before, milliseconds(100));
  EXPECT_EQ(Activations(), 3);
}

TEST_F(FailedActivationTest, AFailureSlowerThanOneCallReachesTheCaller) {
  StartFailing(absl::DeadlineExceededError("the database is silent"), seconds(12));

  const Status heard = cluster_.Locate("a", GrainId("cart", "1"), {}, seconds(30)).status();

  EXPECT_TRUE(absl::IsDeadlineExceeded(heard)) << heard;
  EXPECT_EQ(Activations(), 1);
}

// The times cover each phase of the caller's repeated requests.
TEST_F(FailedActivationTest, AFailureAtAnyTimeReachesTheCaller) {
  StartFailing(absl::DeadlineExceededError("the database is silent"));
  int count = 0;
  for (Duration takes = seconds(3); takes < seconds(5); takes += milliseconds(23)) {
    for (const char* name : {"a", "b", "c"}) cluster_.node(name).activation_takes = takes;
    const GrainId id("cart", std::to_string(++count));
    EXPECT_TRUE(absl::IsDeadlineExceeded(cluster_.Locate("a", id, {}, seconds(30)).status()));
    ASSERT_EQ(Activations(), count) << takes.count();
  }
}

TEST_F(FailedActivationTest, TheNextCallerStartsANewAttempt) {
  StartFailing(absl::UnavailableError("the database is away"), seconds(12));
  const GrainId id("cart", "1");
  EXPECT_FALSE(cluster_.Locate("a", id, {}, seconds(1)).ok());
  cluster_.time.RunFor(seconds(30));
  for (const char* name : {"a", "b", "c"}) {
    cluster_.node(name).refuse_activation = absl::OkStatus();
  }

  EXPECT_TRUE(cluster_.Locate("a", id, {}, seconds(30)).ok());
}

}  // namespace
}  // namespace quern::cluster

// Workflows share the places for open steps, and a large All() costs what its steps do.

#include <absl/strings/str_cat.h>

#include "workflow_kit.h"

namespace quern::bank_test::workflows {

class FanOutTest : public WorkflowTest {};
INSTANTIATE_TEST_SUITE_P(Stores, FanOutTest, ::testing::Bool(), NameOfStore);

TEST_P(FanOutTest, TenThousandStepsFinishAndACrashRepeatsOnlyTheOpenOnes) {
  size_t attempts = 0;
  Start([&](int, Flow& flow) -> Text {
    const auto send = [&](size_t index, const Attempt&) {
      ++attempts;
      return index == 7 ? absl::NotFoundError("no address") : SleepFor(10ms);
    };
    const std::vector<Status> sent = flow.All("send", 10'000, send);
    flow.Sleep("rest", 1min).IgnoreError();
    return absl::StrCat(std::ranges::count(sent, Status()), " ", sent[7].message());
  });
  ASSERT_TRUE(cluster_->RunUntil([&] { return attempts > 5000; }));

  Restart();

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("9999 no address"));
  EXPECT_LE(attempts, 10'000 + kWorkflowStepsAtOnceMax);
  const StepInfo all = Info().steps.at(0);
  EXPECT_EQ(absl::StrCat(all.sort, all.count, " ", all.count_ended, " ", all.count_failed),
            "steps10000 10000 1");
}

TEST_P(FanOutTest, ValuesComeBackInTheirOrderAfterRetriesAndARestart) {
  Start([](int, Flow& flow) -> Text {
    const auto square = [](size_t index, const Attempt& attempt) -> StatusOr<uint64_t> {
      if (index % 2 == 0 && attempt.number == 1) return absl::UnavailableError("busy");
      return index * index;
    };
    const auto squares = flow.All("square", 1000, square);
    flow.Await<Vote>("vote").IgnoreError();
    for (size_t i = 0; i < squares.size(); ++i) {
      if (squares[i].value() != i * i) return absl::StrCat("wrong at ", i);
    }
    return "right";
  });
  cluster_->RunFor(1min);

  Restart();
  ASSERT_THAT(Ask(Vote{}), IsOk());

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("right"));
}

TEST_P(FanOutTest, AnAllThatCannotFitStallsBeforeItsFirstStep) {
  Start([this](int, Flow& flow) -> Text {
    const auto work = [&](size_t, const Attempt&) {
      ran_ = "some";
      return 0.5;
    };
    return absl::StrCat(
        flow.All("work", GetParam() ? kWorkflowFanOutMax + 1 : 100'000, work).size());
  });

  EXPECT_EQ(Info().phase, WorkflowPhase::kStalled);
  EXPECT_EQ(ran_, "");
}

TEST_P(FanOutTest, AnotherCountStallsAndACancellationEndsAllItsSteps) {
  const auto lines = [](size_t count) -> Lines {
    return [count](int, Flow& flow) -> Text {
      const auto work = [](size_t index, const Attempt&) {
        return index < 10 ? Status() : absl::UnavailableError("busy");
      };
      return absl::StrCat(std::ranges::count_if(flow.All("work", count, work), absl::IsCancelled));
    };
  };
  Start(lines(2000));
  lines_ = lines(1999);
  cluster_->RunFor(10s);
  EXPECT_THAT(Info().error, HasSubstr("1/2000"));
  lines_ = lines(2000);

  EXPECT_THAT(Ask(CancelWorkflow{}), IsOk());

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("1990"));
}

// Round 0 hangs until the provider answers, round 1 does so in an All(), round 2 is quick, and round 3 is a long All().
class StepPlacesTest : public ::testing::Test {
 protected:
  StepPlacesTest() {
    EXPECT_THAT(HostSchedules(system_), IsOk());
    EXPECT_THAT(HostWorkflow<Script>(system_, {}, &lines_), IsOk());
  }

  Text Run(int round, Flow& flow) {
    const auto hang = [this](auto&&...) {
      ++attempts_;
      widest_ = std::max(widest_, ++open_);
      Status slept = SleepFor(std::max<Duration>(answers_ - system_.clock().Now(), 100ms));
      --open_;
      return slept;
    };
    if (round == 0) return flow.Step("charge", hang).ToString();
    if (round == 1) return absl::StrCat(flow.All("charge", 64, hang).size());
    if (round == 2) return flow.Step("greet", [](const Attempt&) { return Status(); }).ToString();
    const auto brief = [](size_t, const Attempt&) { return SleepFor(100ms); };
    return absl::StrCat(flow.All("charge", 6400, brief).size());
  }
  Ref<ScriptApi> Start(const std::string& key, int round) {
    Ref<ScriptApi> workflow = system_.Grain<ScriptApi>(key);
    EXPECT_THAT(workflow.Ask(Begin{round}), IsOk());
    return workflow;
  }

  const Lines lines_ = std::bind_front(&StepPlacesTest::Run, this);
  size_t attempts_ = 0;
  size_t open_ = 0;
  size_t widest_ = 0;
  testing::StepSystem system_{{.system = {.workers = 1, .logger = &NullLogger()}}};
  const Time answers_ = system_.clock().Now() + 20s;
};

TEST_F(StepPlacesTest, AProviderThatHangsDelaysNoOtherStepAndItsQueueDrains) {
  const size_t count = kWorkflowOpenStepsPerWorker * system_.workers();
  for (size_t i = 0; i < count; ++i) Start(absl::StrCat(i), 0);
  system_.RunFor(1s);

  EXPECT_THAT(Start("other", 2).Ask(AwaitResult{}, 10ms), IsOkAndHolds("OK"));
  EXPECT_TRUE(system_.Grain<ScriptApi>(absl::StrCat(count - 1)).Ask(DescribeWorkflow{})->is_queued);
  system_.RunFor(20s);

  EXPECT_EQ(widest_, count / 2);
  EXPECT_EQ(attempts_, count);
  EXPECT_EQ(open_, 0U);
}

TEST_F(StepPlacesTest, AnAllWidensWhenPlacesBecomeFree) {
  const size_t count = kWorkflowOpenStepsPerWorker * system_.workers() / 2 / 64;
  Start("first", 0);
  for (size_t i = 1; i < count; ++i) Start(absl::StrCat(i), 1);
  for (size_t i = 1; i < 63; ++i) Start(absl::StrCat("single ", i), 0);
  system_.RunFor(1s);
  const Ref<ScriptApi> late = Start("late", 3);

  system_.RunFor(18s);
  EXPECT_LT(late.Ask(DescribeWorkflow{})->steps.at(0).count_ended, 200U);

  EXPECT_THAT(late.Ask(AwaitResult{}, 13s), IsOkAndHolds("6400"));
}

}  // namespace quern::bank_test::workflows

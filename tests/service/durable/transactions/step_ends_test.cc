// Stops, moves and wrong clocks cost a workflow nothing, and each of its acknowledgements is true.

#include "workflow_kit.h"

namespace quern::bank_test::workflows {

class StepEndsTest : public WorkflowTest {
 protected:
  // Each of its steps takes that time.
  Lines Slow(const std::string& letters, Duration time) {
    return [=, this](int, Flow& flow) -> Text {
      for (const char letter : letters) {
        const auto work = [&](const Attempt&) {
          ran_ += letter;
          return SleepFor(time);
        };
        if (Status done = flow.Step({&letter, 1}, work); !done.ok()) return done;
      }
      return "done";
    };
  }
  int Host() { return cluster_->NodeOf({"script", "w"}).value(); }
  Text ResultAt(int node) {
    return cluster_->system(node).Grain<ScriptApi>("w").Ask(AwaitResult{}, 10min);
  }
};
INSTANTIATE_TEST_SUITE_P(Stores, StepEndsTest, ::testing::Bool(), NameOfStore);

TEST_P(StepEndsTest, AStopRecordsTheOpenStepAndBeginsNoOther) {
  Start(Slow("abc", 2s));

  EXPECT_THAT(cluster_->Stop(0), IsOk());
  EXPECT_EQ(ran_, "a");
  Restart();

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("done"));
  EXPECT_EQ(ran_, "abc");
}

TEST_P(StepEndsTest, AStartAndASignalDuringAStopHaveTheirEffects) {
  Start(Letters("?a"));
  lines_ = [this, rest = lines_](int round, Flow& flow) -> Text {
    const auto call_others = [&](const Attempt&) {
      Status done = SleepFor(1s);
      done.Update(flow.Grain<ScriptApi>("w").Ask(Vote{}));
      done.Update(flow.Grain<ScriptApi>("new").Ask(Begin{2}));
      return done;
    };
    if (round == 1) return flow.Step("call", call_others).ToString();
    return round == 2 ? Step(flow, "b") : rest(round, flow);
  };
  ASSERT_THAT(cluster_->system(0).Grain<ScriptApi>("caller").Ask(Begin{1}), IsOk());
  cluster_->RunFor(100ms);

  EXPECT_THAT(cluster_->Stop(0), IsOk());
  EXPECT_EQ(ran_, "");
  Restart();
  cluster_->RunFor(1min);

  EXPECT_THAT(ran_, ::testing::UnorderedElementsAre('a', 'b'));
}

TEST_P(StepEndsTest, ADrainMovesAWorkflowBetweenItsSteps) {
  Open({}, /*nodes=*/2);
  Start(Slow("abc", 2s));
  const int host = Host();

  EXPECT_THAT(cluster_->Drain(host), IsOk());

  EXPECT_THAT(ResultAt(1 - host), IsOkAndHolds("done"));
  EXPECT_EQ(ran_, "abc");
}

TEST_P(StepEndsTest, ADrainRecordsAllOpenStepsOfALargeAll) {
  Open({}, /*nodes=*/2);
  Start([this](int, Flow& flow) -> Text {
    const auto work = [&](size_t, const Attempt& attempt) {
      keys_.insert(attempt.key);
      return SleepFor(1s);
    };
    return std::to_string(flow.All("send", 300, work).size());
  });
  const int host = Host();

  EXPECT_THAT(cluster_->Drain(host), IsOk());

  EXPECT_THAT(ResultAt(1 - host), IsOkAndHolds("300"));
  EXPECT_EQ(keys_.size(), 300U);
}

TEST_P(StepEndsTest, AStepThatHangsDelaysAStopOnlyForTheHandlerTimeout) {
  Start(Slow("a", 5min));
  const Time began = cluster_->clock().Now();

  EXPECT_THAT(cluster_->Stop(0), IsOk());
  EXPECT_LT(cluster_->clock().Now() - began, 8s);
  Restart();

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("done"));
  EXPECT_EQ(ran_, "aa");
}

TEST_P(StepEndsTest, ACancellationThatReachesNoWaitIsRefused) {
  Start(Slow("ab", 2s));
  const auto workflow = cluster_->system(0).Grain<ScriptApi>("w");

  EXPECT_THAT(workflow.Ask(CancelWorkflow{}, 1s), StatusIs(Code::kDeadlineExceeded));
  EXPECT_TRUE(Info().awaits_cancellation);
  EXPECT_THAT(Ask(CancelWorkflow{}), StatusIs(Code::kFailedPrecondition));

  EXPECT_EQ(Info().phase, WorkflowPhase::kSucceeded);
}

TEST_P(StepEndsTest, ACancelledWorkflowThatReturnsAValueIsCancelled) {
  Start(Letters("?a"));

  const HeaderScope key({{kIdempotencyKeyHeader, "click"}});
  EXPECT_THAT(Ask(CancelWorkflow{}), IsOk());
  cluster_->RunFor(1s);

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("-"));
  EXPECT_EQ(Info().phase, WorkflowPhase::kCancelled);
}

TEST_P(StepEndsTest, ARetryIsRefusedIfNothingHasFailed) {
  Start(Letters("?"));

  EXPECT_THAT(Ask(RetryWorkflow{}), StatusIs(Code::kFailedPrecondition, HasSubstr("not stalled")));
}

TEST_P(StepEndsTest, AFinishedWorkflowShowsItsStepsAndUnreadSignals) {
  Start([](int, Flow& flow) -> Text {
    const auto flaky = [](const Attempt& attempt) {
      return attempt.number <= 6 ? absl::UnavailableError("busy") : SleepFor(2s);
    };
    return flow.Step("flaky", flaky).ToString();
  });
  const auto failing = [&] {
    return cluster_->system(0).Metrics().Value(metric_names::kWorkflowsFailing, "script");
  };
  ASSERT_THAT(Ask(Vote{}), IsOk());
  EXPECT_TRUE(cluster_->RunUntil([&] { return failing() == 1; }));

  ASSERT_THAT(Ask(AwaitResult{}), IsOk());

  const WorkflowInfo info = Info();
  ASSERT_EQ(info.steps.size(), 1U);
  EXPECT_EQ(info.steps[0].failures, 6U);
  EXPECT_EQ(info.steps[0].error, "");
  EXPECT_EQ(info.steps[0].last_failure, "UNAVAILABLE: busy");
  EXPECT_GT(info.steps[0].ended, *info.steps[0].began + 2s);
  EXPECT_GE(info.ended, info.steps[0].ended);
  EXPECT_EQ(info.unread_signals, 1U);
  EXPECT_EQ(failing(), 0);
}

TEST_P(StepEndsTest, AWaitThatBeganWhileTheClockWasAheadEndsUncalled) {
  for (const Duration length : {Duration(3s), Duration(5min)}) {
    Open({});
    ran_.clear();
    cluster_->ShiftWallClock(0, 24h);
    Start([=, this](int, Flow& flow) {
      flow.Sleep("rest", length).IgnoreError();
      return Step(flow, "a");
    });

    cluster_->ShiftWallClock(0, 0s);
    cluster_->RunFor(length - 1s);
    EXPECT_EQ(ran_, "");
    cluster_->RunFor(1min);

    EXPECT_EQ(ran_, "a");
  }
}

TEST_P(StepEndsTest, SoDoesALongOneWhoseNodeIsLostBeforeTheCorrection) {
  Open({}, /*nodes=*/3);
  Start([this](int, Flow& flow) {
    flow.Await<Vote>("vote", 1h).IgnoreError();
    flow.Sleep("rest", 5min).IgnoreError();
    return Step(flow, "a");
  });
  const int host = Host();
  cluster_->ShiftWallClock(host, 30min);
  ASSERT_THAT(Ask(Vote{}), IsOk());
  cluster_->RunFor(30s);

  cluster_->Crash(host);
  cluster_->RunFor(12min);

  EXPECT_EQ(ran_, "a");
}

TEST_P(StepEndsTest, AFirstAttemptIsDescribed) {
  Start(Slow("ab", 20s));
  const auto open_steps = [this] {
    std::string names;
    for (const StepInfo& step : Info().steps) names += step.has_ended ? "" : step.name;
    return names;
  };

  cluster_->RunFor(2s);
  EXPECT_EQ(open_steps(), "a");
  cluster_->RunFor(23s);
  EXPECT_EQ(open_steps(), "b");
  cluster_->RunFor(20s);
  EXPECT_EQ(open_steps(), "");
}

TEST_P(StepEndsTest, NoOtherStepTakesThePlaceOfAnInterruptedOne) {
  for (const auto& [before, after] : {std::pair("p", "xp"), {"ap", "axp"}, {"ap", "a"}}) {
    Open({});
    ran_.clear();
    Start(Slow(before, 300ms));
    ASSERT_TRUE(cluster_->RunUntil([this] { return ran_.contains('p'); }));
    cluster_->Crash(0);

    lines_ = Slow(after, 0s);
    Restart();
    cluster_->RunFor(1min);
    EXPECT_EQ(ran_, before);
    EXPECT_EQ(Info().phase, WorkflowPhase::kStalled);
  }
}

TEST_P(StepEndsTest, NorThatOfAnInterruptedAll) {
  const auto pay = [this](size_t, const Attempt&) { return ran_ += 'p', SleepFor(1s); };
  Start([&](int, Flow& flow) { return flow.All("pay", 2, pay), "done"; });
  cluster_->Crash(0);

  lines_ = Slow("x", 0s);
  Restart();
  cluster_->RunFor(1min);

  EXPECT_EQ(ran_, "pp");
  EXPECT_EQ(Info().phase, WorkflowPhase::kStalled);
}

TEST_P(StepEndsTest, AParallelStepIsRepeatedWhileAnotherHangs) {
  const auto work = [this](size_t index, const Attempt& attempt) {
    if (index == 0) return SleepFor(1h);
    ran_ += 'f';
    return attempt.number < 4 ? absl::UnavailableError("down") : Status();
  };
  Start([&](int, Flow& flow) { return flow.All("both", 2, work), "done"; });

  cluster_->RunFor(15s);

  EXPECT_EQ(ran_, "ffff");
}

TEST_P(StepEndsTest, ACancellationKeepsALargeAllFromBeginningFurtherSteps) {
  for (const bool cancellable : {true, false}) {
    Open({});
    ran_.clear();
    const auto pay = [this](size_t, const Attempt&) { return ran_ += 'p', SleepFor(2s); };
    Start([&](int, Flow& flow) {
      const auto paid = flow.All("pay", 200, pay, {.cancellable = cancellable});
      return std::to_string(std::ranges::count_if(paid, &Status::ok));
    });

    EXPECT_EQ(Ask(CancelWorkflow{}).ok(), cancellable);

    EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds(cancellable ? "64" : "200"));
    EXPECT_EQ(ran_.size(), cancellable ? 64U : 200U);
  }
}

TEST_P(StepEndsTest, AConflictWithAnEarlierAttemptIsNoRefusal) {
  serve_ = [this](const FetchRequest&) -> StatusOr<FetchResponse> {
    if ((ran_ += 'r').size() == 1) return absl::DeadlineExceededError("no response");
    return FetchResponse{.status = 409};
  };
  const auto charge = [](const Attempt& attempt) {
    return Fetch({.method = "POST",
                  .url = "https://bank.test/",
                  .headers = {{"Idempotency-Key", attempt.key}}});
  };
  Start([&](int, Flow& flow) {
    return absl::StatusCodeToString(
        flow.Step("charge", charge, {.attempts_max = 2}).status().code());
  });

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("DEADLINE_EXCEEDED"));
}

TEST_P(StepEndsTest, AFailingWorkflowIsCountedSoonAfterACrash) {
  Start([](int, Flow& flow) {
    const auto fail = [](const Attempt& attempt) -> Text {
      const Status down = absl::UnavailableError("down");
      return attempt.number < 6 ? down : WithRetryAfter(down, 1h);
    };
    return flow.Step("pay", fail, {.first_pause = 1ms});
  });
  cluster_->RunFor(5min);
  cluster_->Crash(0);

  Restart();
  cluster_->RunFor(12s);

  EXPECT_EQ(cluster_->system(0).Metrics().Value(metric_names::kWorkflowsFailing, "script"), 1);
}

TEST_P(StepEndsTest, AClockThatIsBehindForAWhileShortensNoWait) {
  Start(Letters("?"));
  cluster_->ShiftWallClock(0, -24h);
  cluster_->system(0).Grain<ScriptApi>("w").Ask(AwaitResult{}, 1s).IgnoreError();

  cluster_->ShiftWallClock(0, 0s);
  cluster_->RunFor(30min);
  ASSERT_THAT(Ask(Vote{"x"}), IsOk());

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("x"));
}

TEST_P(StepEndsTest, NorOneThatBeginsMeanwhile) {
  Start(Letters("??"));
  cluster_->ShiftWallClock(0, -24h);
  ASSERT_THAT(Ask(Vote{"x"}), IsOk());
  cluster_->RunFor(1s);

  cluster_->ShiftWallClock(0, 0s);
  cluster_->RunFor(30min);
  ASSERT_THAT(Ask(Vote{"y"}), IsOk());

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("xy"));
}

TEST_P(StepEndsTest, ASignalThatCameWhileTheClockWasAheadIsRead) {
  cluster_->ShiftWallClock(0, 24h);
  ASSERT_THAT(Ask(Vote{"x"}), IsOk());
  cluster_->ShiftWallClock(0, 0s);

  Start(Letters("?"));

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("x"));
}

}  // namespace quern::bank_test::workflows

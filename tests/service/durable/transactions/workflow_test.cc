// The rules of workflows in virtual time, on a store with rows and on one without. Each test brings its own code.

#include "quern/workflow.h"

#include <stdexcept>

#include <absl/cleanup/cleanup.h>

#include "workflow_kit.h"

namespace quern::bank_test::workflows {

INSTANTIATE_TEST_SUITE_P(Stores, WorkflowTest, ::testing::Bool(), NameOfStore);

TEST_P(WorkflowTest, AfterAKillItFinishesUncalledAndRepeatsOnlyTheInterruptedStep) {
  Start([this](int, Flow& flow) {
    Step(flow, "a").IgnoreError();
    flow.Step("slow",
              [&](const Attempt& attempt) {
                keys_.insert(attempt.key);
                return SleepFor(1s);
              })
        .IgnoreError();
    return Step(flow, "b");
  });

  Restart();
  cluster_->RunFor(1min);

  EXPECT_EQ(ran_, "ab");
  EXPECT_EQ(keys_.count(*keys_.begin()), 2U);
}

TEST_P(WorkflowTest, ASecondStartJoinsUntilTheResultExpires) {
  EXPECT_THAT(Ask(AwaitResult{}), StatusIs(Code::kNotFound));
  Start(Letters("a"));

  EXPECT_THAT(Ask(Begin{}), IsOk());
  EXPECT_THAT(Ask(Begin{1}), StatusIs(Code::kAlreadyExists));
  EXPECT_EQ(ran_, "a");
  Jump(25h);
  cluster_->RunFor(70min);

  EXPECT_THAT(Ask(AwaitResult{}), StatusIs(Code::kNotFound));
  Start(Letters("b"));
  EXPECT_EQ(ran_, "ab");
}

TEST_P(WorkflowTest, ASleepOf30DaysNeedsNoActivationAndSurvivesItsDatacenter) {
  Open({"eu", "us"});
  Start(Letters("a.b"));
  cluster_->RunFor(2min);
  const auto is_active = [&] { return cluster_->NodeOf({"script", "w"}).has_value(); };

  cluster_->CrashDatacenter("us");
  Restart();
  EXPECT_FALSE(cluster_->RunUntil(is_active, 3min));
  Jump(719h);
  EXPECT_EQ(ran_, "a");
  Jump(720h);

  EXPECT_EQ(ran_, "ab");
}

TEST_P(WorkflowTest, EarlySignalsAreKeptAndAKeyCountsOnce) {
  for (const char* word : {"x", "x", "y"}) {
    const HeaderScope key({{kIdempotencyKeyHeader, word}});
    ASSERT_THAT(Ask(Vote{word}), IsOk());
  }

  Start(Letters("??"));

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("xy"));
  EXPECT_THAT(Ask(Vote{}), StatusIs(Code::kFailedPrecondition));
}

TEST_P(WorkflowTest, ASignalAfterItsTimeoutLosesInEveryReplay) {
  Start(Letters("???"));
  cluster_->ShiftWallClock(0, 1h);

  ASSERT_THAT(Ask(Vote{"x"}), IsOk());
  Restart();
  ASSERT_THAT(Ask(Vote{"y"}), IsOk());

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("-xy"));
}

TEST_P(WorkflowTest, ChangedStepsStallUntilARollback) {
  Start(Letters("ab?c"));
  for (const char* changed : {"axb?c", "a?c", "ax?c", "a"}) {
    lines_ = Letters(changed);
    Restart();
    ASSERT_THAT(Ask(Vote{"v"}), IsOk());
    cluster_->RunFor(2min);
    EXPECT_EQ(Info().phase, WorkflowPhase::kStalled) << changed;
    EXPECT_THAT(Info().error, HasSubstr("\"b\""));
  }

  lines_ = Letters("ab?c");
  Restart();
  cluster_->RunFor(2min);

  EXPECT_EQ(ran_, "abc");
}

TEST_P(WorkflowTest, ItKeepsItsVersionAndOlderCodeRefusesIt) {
  version_ = 2;
  Restart();
  Start([](int, Flow& flow) {
    return flow.Await<Vote>("vote")->word + std::to_string(flow.version());
  });

  version_ = 1;
  Restart();
  ASSERT_THAT(Ask(Vote{"v"}), IsOk());
  cluster_->RunFor(1s);
  EXPECT_THAT(Info().error, HasSubstr("version 2"));
  version_ = 3;
  Restart();

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("v2"));
}

TEST_P(WorkflowTest, AWaitRunsNoStepOfACatchOrADestructor) {
  Start([this](int, Flow& flow) {
    try {
      const absl::Cleanup last = [&] { Step(flow, "d").IgnoreError(); };
      flow.Sleep("rest", 1min).IgnoreError();
    } catch (...) {
      return Step(flow, "compensate");
    }
    return Step(flow, "e");
  });

  EXPECT_EQ(ran_, "");
  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("de"));
}

TEST_P(WorkflowTest, ACancellationFailsOneWaitSoThatCompensationsRun) {
  Start([this](int, Flow& flow) -> Text {
    Status slept = flow.Sleep("rest", 720h);
    if (flow.Sleep("grace", 30s).ok()) Step(flow, "undo").IgnoreError();
    return slept;
  });

  ASSERT_THAT(Ask(CancelWorkflow{}), IsOk());
  Restart();
  ASSERT_THAT(Ask(CancelWorkflow{}), IsOk());

  EXPECT_THAT(Ask(AwaitResult{}), StatusIs(Code::kCancelled));
  EXPECT_EQ(ran_, "undo");
  EXPECT_EQ(Info().phase, WorkflowPhase::kCancelled);
}

TEST_P(WorkflowTest, ACancellationSparesLaterAndShieldedStepsAndTakesTheNextSleep) {
  Start([](int, Flow& flow) -> Text {
    const auto flaky = [](const Attempt& attempt) {
      return attempt.number < 3 ? absl::UnavailableError("busy") : Status();
    };
    Status steps = flow.Step("shielded", flaky, {.cancellable = false});
    steps.Update(flow.Step("later", flaky));
    return steps.ToString() + " " + flow.Sleep("rest", 1min).ToString();
  });

  ASSERT_THAT(Ask(CancelWorkflow{}), IsOk());

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds(HasSubstr("OK CANCELLED")));
}

TEST_P(WorkflowTest, AHandlerThatThrowsInItsTransactionStallsIt) {
  Start([](int, Flow& flow) -> Text {
    const auto broken = flow.Grain<AccountApi>("broken");
    return flow.Transact("book", {broken},
                         [&](Transaction& tx) { return tx.Ask(broken, Book{}).status(); },
                         {.attempts_max = 1});
  });

  EXPECT_EQ(Info().phase, WorkflowPhase::kStalled);
  cluster_->RunFor(3min);
  EXPECT_EQ(Info().phase, WorkflowPhase::kStalled) << "a stall is no attempt";
}

TEST_P(WorkflowTest, AReleaseThatCannotReadAGrainStallsItUntilARollback) {
  const auto good = purse_;
  const auto deploy = [this](const auto& kind) {
    purse_ = kind;
    Restart();
    cluster_->RunFor(2min);
  };
  for (const auto& bad : {KindOf<Purse<double, 2>>({.transactional = true}),
                          KindOf<Purse<int, 1>>({.transactional = true})}) {
    for (const bool transacts : {true, false}) {
      Open({});
      ASSERT_THAT(cluster_->system(0).Grain<PurseApi>("p").Ask(Book{}), IsOkAndHolds(1));
      deploy(bad);

      Start([transacts](int, Flow& flow) -> Text {
        const auto purse = flow.Grain<PurseApi>("p");
        const auto in_transaction = [&](Transaction& tx) { return tx.Ask(purse, Book{}); };
        const auto alone = [&](const Attempt&) { return purse.Ask(Book{}); };
        const auto cents =
            transacts ? flow.Transact("pay", {purse}, in_transaction) : flow.Step("pay", alone);
        return cents.ok() ? Text(std::to_string(*cents)) : cents.status();
      });
      cluster_->RunFor(3min);
      EXPECT_EQ(Info().phase, WorkflowPhase::kStalled) << Info().error;
      deploy(good);

      EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("2"));
    }
  }
}

TEST_P(WorkflowTest, ACancellationReachesAParallelStepThatFailsAfterAnotherHasEnded) {
  Start([](int, Flow& flow) {
    const auto work = [](size_t index, const Attempt&) -> Text {
      if (!SleepFor(1s + 1s * index).ok() || index == 1) return absl::UnavailableError("busy");
      return "done";
    };
    return flow.All("work", 2, work).back();
  });

  ASSERT_THAT(Ask(CancelWorkflow{}), IsOk());
  cluster_->RunFor(10s);

  EXPECT_EQ(Info().phase, WorkflowPhase::kCancelled);
}

struct RefusingStore : MemoryStateStore {
  StatusOr<std::string> CommitScopeOf(const StateClaim&) override { return "refusing"; }
  void SaveAll(std::vector<StateWrite>, Duration,
               std::function<void(StatusOr<std::vector<StateClaim>>)> done) override {
    done(++commits < 15 ? absl::UnavailableError("busy") : absl::InvalidArgumentError("too large"));
  }

  int commits = 0;
};

TEST(WorkflowCommitTest, AFailedCommitIsAnAttemptAndNoCrash) {
  RefusingStore store;
  const Lines lines = [](int, Flow& flow) -> Text {
    const auto account = flow.Grain<AccountApi>("a");
    const auto book = [&](Transaction& tx) { return tx.Ask(account, Book{1}).status(); };
    return flow.Transact("book", {account}, book, {.pause_max = 2s}).ToString();
  };
  testing::StepSystem system{{.system = {.logger = &NullLogger(), .state_store = &store}}};
  ASSERT_THAT(system.Host<Account>({.transactional = true}), IsOk());
  ASSERT_THAT(HostSchedules(system), IsOk());
  ASSERT_THAT(HostWorkflow<Script>(system, {}, &lines), IsOk());

  ASSERT_THAT(system.Grain<ScriptApi>("w").Ask(Begin{}), IsOk());
  system.RunFor(15min);

  EXPECT_THAT(system.Grain<ScriptApi>("w").Ask(AwaitResult{}),
              IsOkAndHolds(HasSubstr("too large")));
  EXPECT_EQ(store.commits, 15);
}

TEST_P(WorkflowTest, AStepThatKeepsKillingItsProcessStallsUntilARetry) {
  Start([this](int, Flow& flow) {
    return flow.Step("fatal", [&](const Attempt&) {
      ran_ += 'x';
      return SleepFor(1s).ToString();
    });
  });

  size_t kills = 0;
  for (; kills < 20 && cluster_->RunUntil([&] { return ran_.size() > kills; }, 5min); ++kills)
    cluster_->Restart(0);

  EXPECT_EQ(kills, kWorkflowRecoveriesMax);
  EXPECT_EQ(Info().phase, WorkflowPhase::kStalled);
  EXPECT_THAT(Ask(RetryWorkflow{}), IsOk());
  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("OK"));
}

TEST_P(WorkflowTest, RetriesHonourRetryAfterAndTheirLimit) {
  serve_ = [this](const FetchRequest& request) {
    keys_.insert(request.key);
    return FetchResponse{.status = 429, .headers = {{"Retry-After", "120"}}};
  };
  Start([](int, Flow& flow) -> Text {
    const auto pay = [](const Attempt& attempt) {
      return Fetch({.url = "http://bank.example", .key = attempt.key});
    };
    return flow.Step("pay", pay, {.attempts_max = 3}).status();
  });

  cluster_->RunFor(119s);
  EXPECT_EQ(keys_.size(), 1U);

  EXPECT_THAT(Ask(AwaitResult{}), StatusIs(Code::kFailedPrecondition, HasSubstr("429")));
  EXPECT_EQ(keys_.count(*keys_.begin()), 3U);
}

TEST_P(WorkflowTest, ParallelStepsOverlapAndOnlyTheFailedOneRepeats) {
  const Time began = cluster_->clock().Now();
  Start([this](int, Flow& flow) {
    const auto work = [&](size_t index, const Attempt& attempt) -> Text {
      keys_.insert(attempt.key);
      if (!SleepFor(1s).ok() || (index == 2 && attempt.number == 1))
        return absl::UnavailableError("busy");
      return std::to_string(index);
    };
    std::string all;
    for (const Text& one : flow.All("work", 8, work)) all += one.value();
    return all;
  });

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("01234567"));
  EXPECT_LT(cluster_->clock().Now() - began, 5s);
  EXPECT_EQ(keys_.size(), 9U);
}

TEST_P(WorkflowTest, ARestartKeepsUnreadSignals) {
  ASSERT_THAT(Ask(Vote{"x"}), IsOk());

  Start([this](int round, Flow& flow) -> Text {
    Step(flow, "a").IgnoreError();
    if (round < 2) return flow.Restart(Begin{round + 1});
    return flow.Await<Vote>("vote")->word;
  });

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("x"));
  EXPECT_EQ(ran_, "aaa");
}

TEST_P(WorkflowTest, AnExceptionOrAFullRecordStalls) {
  Start([](int, Flow&) -> Text { throw std::runtime_error("a bug"); });
  EXPECT_THAT(Info().error, HasSubstr("a bug"));

  lines_ = [](int, Flow& flow) {
    return flow.Step("large", [](const Attempt&) { return std::string(kWorkflowBytesMax, 'x'); });
  };
  cluster_->RunFor(2min);

  EXPECT_THAT(Info().error, HasSubstr("Flow::Restart()"));
}

TEST_P(WorkflowTest, ARefusedTransactionIsRecordedAndBooksNothing) {
  Start([](int, Flow& flow) -> Text {
    const Move move{{{"b", 500}, {"a", -500}}};
    const auto moved = flow.Transact("book", AccountsOf(flow.system(), move), [&](Transaction& tx) {
      return BookAll(flow.system(), tx, move);
    });
    flow.Sleep("rest", 1min).IgnoreError();
    return moved.status();
  });

  ASSERT_THAT(cluster_->system(0).Grain<AccountApi>("a").Ask(Book{1000}), IsOk());

  EXPECT_THAT(Ask(AwaitResult{}), StatusIs(Code::kOutOfRange));
  EXPECT_EQ(cluster_->system(0).Grain<AccountApi>("b").Ask(Dump{}).value().cents, kFirstCents);
}

}  // namespace quern::bank_test::workflows

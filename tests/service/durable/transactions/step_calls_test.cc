// A step's calls of grains take effect once, and only the right errors end a step.

#include <absl/strings/str_cat.h>

#include "quern/runtime/deferred.h"
#include "quern/runtime/internal/step_calls.h"
#include "workflow_kit.h"

namespace quern::bank_test::workflows {

// `way` chooses what the handler does.
struct Pay {
  int64_t cents = 0;
  std::string way = {};
  WallTime at = {};
  uint64_t nonce = 0;
};
struct Total {};
struct WalletApi : Protocol<int64_t(Pay), int64_t(Total)> {
  static constexpr std::string_view kKind = "wallet";
};
struct Wallet : Grain<WalletApi> {
  explicit Wallet(int* counted) : runs(*counted) {}

  Status OnActivate() override {
    return key() == "closed" ? absl::NotFoundError("no such customer") : Status();
  }
  StatusOr<int64_t> On(const Pay& pay, Context& context) {
    const bool is_first = runs++ == 0;
    if (pay.way == "decline") return absl::AbortedError("too little money");
    if (pay.way == "slow" && is_first) SleepFor(3s).IgnoreError();
    *paid += pay.cents;
    if (pay.way == "unsaved") return *paid;
    if (pay.way.empty() || pay.way == "slow") return paid.ReplyWhenSaved(*paid);
    if (Status saved = paid.Save(); !saved.ok()) return saved;
    if (pay.way == "linger") SleepFor(1s).IgnoreError();
    if (pay.way == "again" && is_first) return absl::UnavailableError("call again");
    if (pay.way == "nested") return context.system().Grain<WalletApi>("b").Ask(Pay{pay.cents});
    return *paid;
  }
  int64_t On(const Total&) { return *paid; }

  int& runs;
  State<int64_t> paid{this};
};

struct TillApi : Protocol<int64_t(Pay)> {
  static constexpr std::string_view kKind = "till";
};
struct Till : Grain<TillApi> {
  StatusOr<int64_t> On(const Pay& pay, Context& context) {
    return context.system().Grain<WalletApi>("a").Ask(pay);
  }
};

// It has a State that it never saves, and commits the changes of others.
struct BrokerApi : Protocol<int64_t(Pay), int64_t(Total), int64_t(Move)> {
  static constexpr std::string_view kKind = "broker";
};
struct Broker : Grain<BrokerApi> {
  StatusOr<int64_t> On(const Pay& pay) { return kept.SaveThen(*kept = pay.cents); }
  int64_t On(const Total&) { return *kept; }
  StatusOr<int64_t> On(const Move& move, Context& context) {
    const auto moved = Transfer(context.system(), move);
    return moved.ok() ? StatusOr<int64_t>(1) : moved.status();
  }

  State<int64_t> kept{this};
};

class StepCallsTest : public WorkflowTest {
 protected:
  using Body = std::function<Status(Flow&, const Attempt&)>;

  StepCallsTest() {
    kinds_ = {KindOf<Wallet>({}, &runs_), KindOf<Till>(), KindOf<Broker>()};
    Open({});
  }

  // The step fails once after `body`, so that it runs twice.
  void StartTwice(const Body& body, const StepPolicy& policy = {}) {
    Start([=](int, Flow& flow) -> Text {
      const auto twice = [&](const Attempt& attempt) {
        const Status done = body(flow, attempt);
        return done.ok() && attempt.number == 1 ? absl::UnavailableError("once more") : done;
      };
      return flow.Step("pay", twice, policy).ToString();
    });
  }
  static Status Call(Flow& flow, Pay pay, const char* wallet = "a", Duration timeout = 5s) {
    return flow.Grain<WalletApi>(wallet).Ask(std::move(pay), timeout).status();
  }
  int64_t Paid(const char* wallet = "a") {
    return cluster_->system(0).Grain<WalletApi>(wallet).Ask(Total{}, 1min).value();
  }
  WorkflowInfo InfoAfter(Duration time) {
    cluster_->RunFor(time);
    return Info();
  }

  int runs_ = 0;
};
INSTANTIATE_TEST_SUITE_P(Stores, StepCallsTest, ::testing::Bool(), NameOfStore);

TEST_P(StepCallsTest, AsksAndTellsTakeEffectOnceHoweverTheHandlerSaves) {
  StartTwice([](Flow& flow, const Attempt&) {
    flow.Grain<WalletApi>("a").Tell(Pay{1000});
    Status paid = Call(flow, {1});
    paid.Update(Call(flow, {1}));
    paid.Update(Call(flow, {10, "wait"}));
    paid.Update(Call(flow, {100, "unsaved"}));
    return paid;
  });
  Restart();

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("OK"));
  EXPECT_EQ(Paid(), 1112);
}

TEST_P(StepCallsTest, ACrashBeforeTheStepIsRecordedPaysOnce) {
  Start([](int, Flow& flow) -> Text {
    const auto pay = [&](const Attempt&) {
      const Status paid = Call(flow, {100});
      return paid.ok() ? SleepFor(1s) : paid;
    };
    return flow.Step("pay", pay).ToString();
  });

  Restart();

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("OK"));
  EXPECT_EQ(Paid(), 100);
}

TEST_P(StepCallsTest, AnAskThatTimesOutPaysOnce) {
  StartTwice([](Flow& flow, const Attempt&) { return Call(flow, {100, "slow"}, "a", 1s); });

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("OK"));
  EXPECT_EQ(Paid(), 100);
}

TEST_P(StepCallsTest, TimesAndTheChanceOfAFirstCallMakeNoOtherCall) {
  StartTwice([](Flow& flow, const Attempt& attempt) {
    const WallTime now = flow.system().clock().WallNow();
    Status paid = Call(flow, {.cents = 100, .nonce = static_cast<uint64_t>(attempt.number)});
    paid.Update(Call(flow, {.cents = 5, .at = now}, "b"));
    return paid;
  });

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("OK"));
  EXPECT_EQ(Paid(), 100);
  EXPECT_EQ(Paid("b"), 5);
}

TEST_P(StepCallsTest, OtherValuesAfterALookStallUntilACancellation) {
  StartTwice([](Flow& flow, const Attempt&) {
    return Call(flow, {100 + flow.Grain<WalletApi>("a").Ask(Total{}).value()});
  });

  EXPECT_THAT(InfoAfter(3min).error, HasSubstr("other values"));
  EXPECT_THAT(Ask(CancelWorkflow{}), IsOk());

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds(HasSubstr("CANCELLED")));
  EXPECT_EQ(Paid(), 100);
}

TEST_P(StepCallsTest, KeysThatBeginWithThatOfTheAttemptNameTheCalls) {
  StartTwice([](Flow& flow, const Attempt& attempt) {
    Status paid;
    for (const int item : attempt.number == 1 ? std::vector{1, 2} : std::vector{2, 4}) {
      const HeaderScope key({{kIdempotencyKeyHeader, absl::StrCat(attempt.key, item)}});
      paid.Update(Call(flow, {item}));
    }
    return paid;
  });

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("OK"));
  EXPECT_EQ(Paid(), 7);
}

TEST_P(StepCallsTest, APolicyLetsTheCallsRepeat) {
  StartTwice([](Flow& flow, const Attempt&) { return Call(flow, {100}); }, {.repeats_calls = true});

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("OK"));
  EXPECT_EQ(Paid(), 200);
}

TEST_P(StepCallsTest, AStepThatPollsSeesFreshValues) {
  StartTwice([](Flow& flow, const Attempt&) {
    const bool is_paid = flow.Grain<WalletApi>("a").Ask(Total{}).value() != 0;
    return is_paid ? Status() : absl::UnavailableError("not yet");
  });

  ASSERT_THAT(cluster_->system(0).Grain<WalletApi>("a").Ask(Pay{1}), IsOk());

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("OK"));
}

TEST_P(StepCallsTest, TheCallsOfAGrainWithoutAStateTakeEffectOnce) {
  StartTwice([](Flow& flow, const Attempt&) {
    return flow.Grain<TillApi>("t").Ask(Pay{100, "nested"}).status();
  });

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("OK"));
  EXPECT_EQ(Paid(), 100);
  EXPECT_EQ(Paid("b"), 100);
}

TEST_P(StepCallsTest, TheTransactionOfAHandlerCommitsOnceAndKeepsItsState) {
  const auto broker = [&] { return cluster_->system(0).Grain<BrokerApi>("x"); };
  ASSERT_THAT(broker().Ask(Pay{7}), IsOk());

  StartTwice([](Flow& flow, const Attempt&) {
    return flow.Grain<BrokerApi>("x").Ask(Move{{{"a", -5}, {"b", 5}}}).status();
  });
  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("OK"));
  Restart();

  EXPECT_THAT(broker().Ask(Total{}), IsOkAndHolds(7));
  EXPECT_EQ(cluster_->system(0).Grain<AccountApi>("b").Ask(Dump{})->cents, kFirstCents + 5);
}

TEST_P(StepCallsTest, APlainTransactionIsNotCommittedAgain) {
  StartTwice([](Flow& flow, const Attempt&) {
    return Transfer(flow.system(), {{{"a", -5}, {"b", 5}}}).status();
  });

  EXPECT_THAT(InfoAfter(3min).error, HasSubstr("Flow::Transact()"));
  EXPECT_EQ(cluster_->system(0).Grain<AccountApi>("b").Ask(Dump{})->cents, kFirstCents + 5);
}

TEST_P(StepCallsTest, ACrashBetweenASaveAndItsReplyStalls) {
  StartTwice([](Flow& flow, const Attempt&) { return Call(flow, {100, "linger"}); });

  Restart();

  EXPECT_THAT(InfoAfter(3min).error, HasSubstr("between a save and its reply"));
  EXPECT_EQ(Paid(), 100);
}

TEST_P(StepCallsTest, ARetryWhoseReplyMayBeGoneStalls) {
  StartTwice([](Flow& flow, const Attempt&) { return Call(flow, {100}); }, {.first_pause = 1min});

  Jump(internal::kStepRepliesKept + 1h);

  EXPECT_THAT(Info().error, HasSubstr("no longer kept"));
  EXPECT_EQ(Paid(), 100);
}

TEST_P(StepCallsTest, AHandlerThatAsksForAnotherCallGetsIt) {
  StartTwice([](Flow& flow, const Attempt&) { return Call(flow, {1, "again"}); });

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("OK"));
  EXPECT_EQ(runs_, 2);
}

TEST_P(StepCallsTest, TheErrorsOfAHandlerAndOfOnActivateAreResults) {
  Start([](int, Flow& flow) -> Text {
    const auto call = [&](const char* wallet) {
      Status seen;
      const Status result = flow.Step(
          wallet, [&](const Attempt&) { return seen = Call(flow, {1, "decline"}, wallet); });
      return seen == result ? absl::StatusCodeToString(result.code()) : seen.ToString();
    };
    const std::string first = call("a");
    return first + " " + call("closed");
  });

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("ABORTED NOT_FOUND"));
}

TEST_P(StepCallsTest, AKindThatIsNotHostedYetIsAwaited) {
  const auto all = std::exchange(kinds_, {});
  Restart();
  StartTwice([](Flow& flow, const Attempt&) { return Call(flow, {100}); });
  EXPECT_FALSE(InfoAfter(1min).ended.has_value());

  kinds_ = all;
  Restart();

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("OK"));
  EXPECT_EQ(Paid(), 100);
}

TEST_P(StepCallsTest, AMessageThatTheReceiverDoesNotKnowYetStalls) {
  StartTwice([](Flow& flow, const Attempt&) {
    return flow.system().Grain<BrokerApi>("a", "wallet").Ask(Move{}).status();
  });

  EXPECT_EQ(InfoAfter(1min).phase, WorkflowPhase::kStalled);
}

TEST_P(StepCallsTest, AConflictAfterATimeoutIsRetriedAndAFirstOneIsTheResult) {
  std::vector<int> answers = {409, 0, 409, 409, 201};
  serve_ = [&](const FetchRequest&) -> StatusOr<FetchResponse> {
    const int status = answers.front();
    answers.erase(answers.begin());
    if (status == 0) return absl::DeadlineExceededError("no response");
    return FetchResponse{.status = status};
  };
  Start([](int, Flow& flow) -> Text {
    const auto pay = [](const Attempt& attempt) {
      return Fetch({.method = "POST", .url = "http://bank.example", .key = attempt.key});
    };
    const int first = flow.Step("first", pay)->status;
    return absl::StrCat(first, " ", flow.Step("second", pay)->status);
  });

  EXPECT_THAT(Ask(AwaitResult{}), IsOkAndHolds("409 201"));
}

TEST(StepRepliesTest, ABusyGrainForgetsTheRepliesToRecordedSteps) {
  struct Store : MemoryStateStore {
    internal::RowStore* row_store() override { return nullptr; }
    void Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
              std::function<void(StatusOr<StateClaim>)> done) override {
      size_t bytes = 0;
      for (const auto& [name, mark] : snapshot.marks) bytes += name.size();
      if (claim.id.kind == "wallet") last_bytes = bytes;
      MemoryStateStore::Save(claim, std::move(snapshot), timeout, std::move(done));
    }
    size_t last_bytes = 0;
  } store;
  int runs = 0;
  const Lines lines = [](int, Flow& flow) -> Text {
    const auto pay = [&](size_t, const Attempt&) { return flow.Grain<TillApi>("t").Ask(Pay{1}); };
    return absl::StrCat(flow.All("pay", 5003, pay).size());
  };
  testing::StepSystem system{{.system = {.logger = &NullLogger(), .state_store = &store}}};
  ASSERT_THAT(system.Host<Wallet>({}, &runs), IsOk());
  ASSERT_THAT(system.Host<Till>(), IsOk());
  ASSERT_THAT(HostSchedules(system), IsOk());
  ASSERT_THAT(HostWorkflow<Script>(system, {}, &lines), IsOk());

  ASSERT_THAT(system.Grain<ScriptApi>("w").Ask(Begin{}), IsOk());
  system.RunFor(1s);

  EXPECT_THAT(system.Grain<WalletApi>("a").Ask(Total{}), IsOkAndHolds(5003));
  EXPECT_THAT(store.last_bytes, ::testing::AllOf(::testing::Gt(0), ::testing::Lt(1024)));
}

}  // namespace quern::bank_test::workflows

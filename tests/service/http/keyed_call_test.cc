// Calls with an idempotency key: each runs once, and its reply is stored in the write of its changes.

#include <chrono>
#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/str_join.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "manual_store.h"
#include "quern/outbox.h"
#include "quern/quern.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/future.h"
#include "quern/runtime/header_scope.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"
#include "quern/topics.h"

namespace quern::testing::keyed_call_test {

using namespace std::chrono_literals;

struct Pay {
  int64_t cents = 1;
};
struct Get {};
struct Play {};   // runs the script of the test
struct Later {};  // takes a Deferred
struct PurseApi : Protocol<int64_t(Pay), int64_t(Get), std::string(Play), int64_t(Later),
                           Confirmation(Batch<Pay>)> {
  static constexpr std::string_view kKind = "purse";
};
struct Book {
  int64_t cents = 0;
  Marks marks;
};

struct Purse;
using Script = std::function<StatusOr<std::string>(Purse&, Context&)>;

struct Purse : Grain<PurseApi> {
  explicit Purse(const Script* its_script) : script(its_script) {}

  StatusOr<int64_t> On(const Pay& m) {
    book->cents += m.cents;
    if (Status saved = book.Save(); !saved.ok()) return saved;
    return book->cents;
  }
  int64_t On(const Get&) { return book.exists() ? book->cents : -1; }
  StatusOr<std::string> On(const Play&, Context& context) { return (*script)(*this, context); }
  void On(const Later&, Deferred<int64_t>) const {}
  StatusOr<Confirmation> On(const Batch<Pay>& batch) {
    return book.SaveThen(book->marks.Apply(batch, [&](const Pay& m) { book->cents += m.cents; }));
  }

  const Script* const script;
  State<Book> book{this};
};

struct PayerApi : Protocol<int64_t(Pay)> {
  static constexpr std::string_view kKind = "payer";
};
struct Payer : Grain<PayerApi> {
  StatusOr<int64_t> On(const Pay& m, Context& context) {
    sent.Send(context.Grain<PurseApi>("a"), m);
    return sent.SaveThen(++*sent);
  }
  StateWithOutbox<int64_t, Pay> sent{this};
};

class KeyedCallTest : public ::testing::Test {
 protected:
  explicit KeyedCallTest(Reentrancy reentrancy = Reentrancy::kOff) {
    EXPECT_THAT(system_.Host<Purse>({.reentrancy = reentrancy, .keep_replies = 1h}, &script_),
                IsOk());
    EXPECT_THAT(system_.Host<Purse>({.kind = "plain"}, &script_), IsOk());
  }

  // Asks without waiting. Answers() shows the result.
  template <typename Api, typename M>
  void Begin(const Ref<Api>& to, std::string_view key, M message, Duration timeout = 1min) {
    const HeaderScope scope({{kIdempotencyKeyHeader, key}});
    AskThen(to, message, timeout, [this](const auto& answer) {
      answers_.push_back(answer.ok() ? absl::StrCat(*answer)
                                     : absl::StatusCodeToString(answer.status().code()));
    });
    system_.RunUntilIdle();
  }
  std::string Answers() {
    system_.RunUntilIdle();
    return absl::StrJoin(std::exchange(answers_, {}), " ");
  }
  template <typename M>
  std::string Call(std::string_view key, M message) {
    Begin(purse_, key, message);
    return Answers();
  }
  void Restart() { system_.Deactivate(purse_).IgnoreError(); }

  Script script_;
  ManualStore store_;
  std::vector<std::string> answers_;
  StepSystem system_{{.system = {.state_store = &store_}}};
  const Ref<PurseApi> purse_ = system_.Grain<PurseApi>("a");
};

TEST_F(KeyedCallTest, TheReplySharesTheWriteOfTheChangeAndADuplicateWaitsForIt) {
  store_.held_kind = "purse";
  Begin(purse_, "k", Pay{5});
  Begin(purse_, "k", Pay{5});
  EXPECT_EQ(Answers(), "");

  store_.Land();
  EXPECT_EQ(Answers(), "5 5");
  Restart();

  EXPECT_EQ(Call("k", Pay{5}), "5");
  EXPECT_EQ(store_.writes, 1);
}

TEST_F(KeyedCallTest, APublishFollowsTheWriteAndDoesNotSeparateItFromTheReply) {
  const auto news = system_.topics().Subscribe<Pay>("news").value();
  script_ = [](Purse& self, Context& context) {
    self.On(Pay{}).IgnoreError();
    return context.system().topics().Publish("news", Pay{}).status().ToString();
  };
  store_.held_kind = "purse";
  Begin(purse_, "failed", Play{});
  store_.Fail(absl::UnavailableError("full"));
  EXPECT_EQ(Answers(), "UNAVAILABLE");
  Begin(purse_, "k", Play{});
  EXPECT_EQ(news.size(), 0U);

  store_.Land();

  EXPECT_EQ(Answers(), "OK");
  EXPECT_EQ(news.size(), 1U);
  EXPECT_EQ(store_.writes, 2);
}

TEST_F(KeyedCallTest, ARetryRunsIfTheWriteHasFailed) {
  store_.held_kind = "purse";
  Begin(purse_, "k", Pay{5});
  Begin(purse_, "k", Pay{5});
  store_.Fail(absl::UnavailableError("full"));
  EXPECT_EQ(Answers(), "UNAVAILABLE UNAVAILABLE");
  store_.held_kind.clear();

  EXPECT_EQ(Call("k", Pay{5}), "5");
  EXPECT_EQ(Call("", Get{}), "5");
}

TEST_F(KeyedCallTest, TheReplyIsStoredEvenIfItsAskerHasGivenUp) {
  int runs = 0;
  script_ = [&](Purse&, Context& context) {
    context.Sleep(2s).IgnoreError();
    return std::to_string(++runs);
  };
  Begin(purse_, "k", Play{}, 1s);
  system_.RunFor(3s);
  EXPECT_EQ(Answers(), "DEADLINE_EXCEEDED");

  EXPECT_EQ(Call("k", Play{}), "1");
}

TEST_F(KeyedCallTest, ARefusalIsStoredWithoutTheUnsavedChangesOfItsHandler) {
  script_ = [](Purse& self, Context&) {
    self.book->cents = 99;
    return absl::FailedPreconditionError("no");
  };
  EXPECT_EQ(Call("k", Play{}), "FAILED_PRECONDITION");
  Restart();
  script_ = [](Purse&, Context&) { return "yes"; };

  EXPECT_EQ(Call("k", Play{}), "FAILED_PRECONDITION");
  EXPECT_EQ(Call("", Get{}), "-1");
}

TEST_F(KeyedCallTest, ATransientErrorWithoutEffectsIsNotStored) {
  script_ = [](Purse&, Context&) { return absl::UnavailableError("later"); };
  EXPECT_EQ(Call("k", Play{}), "UNAVAILABLE");
  script_ = [](Purse&, Context&) { return "yes"; };

  EXPECT_EQ(Call("k", Play{}), "yes");
}

TEST_F(KeyedCallTest, AHandlerThatHasSavedAndThrownDoesNotRunAgain) {
  script_ = [](Purse& self, Context&) -> StatusOr<std::string> {
    self.On(Pay{}).IgnoreError();
    throw std::runtime_error("oops");
  };
  EXPECT_EQ(Call("k", Play{}), "UNKNOWN");

  EXPECT_EQ(Call("k", Play{}), "UNKNOWN");
  EXPECT_EQ(Call("", Get{}), "1");
}

TEST_F(KeyedCallTest, RepliesOutliveAClearAndExpire) {
  EXPECT_EQ(Call("k", Pay{5}), "5");
  script_ = [](Purse& self, Context&) { return self.book.Clear().ToString(); };
  EXPECT_EQ(Call("", Play{}), "OK");
  Restart();
  system_.RunFor(59min);
  EXPECT_EQ(Call("k", Pay{5}), "5");
  EXPECT_EQ(Call("", Get{}), "-1");

  system_.RunFor(2min);
  EXPECT_EQ(Call("k", Pay{7}), "7");
}

TEST_F(KeyedCallTest, AFullGrainRefusesNewKeysAndForgetsNone) {
  int runs = 0;
  script_ = [&](Purse&, Context&) { return std::string(++runs == 1 ? 70'000 : 60'000, 'x'); };
  EXPECT_EQ(Call("large", Play{}).size(), 70'000U);
  for (const char* key : {"1", "2", "3", "4", "5", "6", "7"}) Call(key, Play{});

  EXPECT_EQ(Call("8", Play{}), "RESOURCE_EXHAUSTED");
  EXPECT_EQ(Call("large", Play{}), "UNKNOWN");
  EXPECT_EQ(Call("1", Play{}).size(), 60'000U);
  EXPECT_EQ(runs, 8);
}

TEST_F(KeyedCallTest, KeysThatCannotHoldAreRefusedAndNoneIsPassedOn) {
  const auto plain = system_.Grain<PurseApi>("a", "plain");
  script_ = [&](Purse&, Context&) { return plain.Ask(Pay{}).status().ToString(); };
  EXPECT_EQ(Call("k", Play{}), "OK");
  EXPECT_EQ(Call("k", Later{}), "INVALID_ARGUMENT");
  EXPECT_EQ(Call("k", Pay{1}), "1");
  EXPECT_EQ(Call("k", Pay{2}), "ALREADY_EXISTS");
  Begin(plain, "k", Pay{});
  EXPECT_EQ(Answers(), "INVALID_ARGUMENT");
}

TEST_F(KeyedCallTest, AForwardedCallKeepsItsKey) {
  int calls = 0;
  script_ = [&](Purse&, Context& context) -> StatusOr<std::string> {
    if (!context.Header("second").empty()) return std::to_string(++calls);
    context.SetHeader("second", "yes").IgnoreError();
    return context.Forward(context.Grain<PurseApi>("b")).ToString();
  };

  EXPECT_EQ(Call("k", Play{}), "1");
  EXPECT_EQ(Call("k", Play{}), "1");
}

struct AskingFilter : GrainFilter {
  Status Around(const GrainCall& /*call*/, GrainNext next) override {
    const Status asked = other.Ask(Get{}).status();
    return asked.ok() ? next() : asked;
  }
  Ref<PurseApi> other;
};

TEST_F(KeyedCallTest, AFilterDoesNotPassTheKeyOn) {
  const auto filter = std::make_shared<AskingFilter>();
  filter->other = system_.Grain<PurseApi>("a", "plain");
  ASSERT_THAT(
      system_.Host<Purse>({.kind = "guarded", .filters = {filter}, .keep_replies = 1h}, &script_),
      IsOk());

  for (int i = 0; i < 2; ++i) Begin(system_.Grain<PurseApi>("a", "guarded"), "k", Pay{5});

  EXPECT_EQ(Answers(), "5 5");
  filter->other = {};
}

TEST_F(KeyedCallTest, AnOutboxSendsOnceAndOnlyAfterTheWrite) {
  ASSERT_THAT(HostSchedules(system_), IsOk());
  ASSERT_THAT(system_.Host<Payer>({.keep_replies = 1h}), IsOk());
  const auto payer = system_.Grain<PayerApi>("p");
  store_.held_kind = "payer";
  Begin(payer, "k", Pay{5});
  system_.RunFor(1s);
  EXPECT_EQ(purse_.Ask(Get{}).value(), -1);

  store_.held_kind.clear();
  store_.Land();
  system_.RunFor(5min);
  system_.Deactivate(payer).IgnoreError();
  Begin(payer, "k", Pay{5});
  system_.RunFor(1min);

  EXPECT_EQ(Answers(), "1 1");
  EXPECT_EQ(purse_.Ask(Get{}).value(), 5);
}

class ReentrantKeyedCallTest : public KeyedCallTest {
 protected:
  ReentrantKeyedCallTest() : KeyedCallTest(Reentrancy::kAllowAll) {}
};

TEST_F(ReentrantKeyedCallTest, ADuplicateWaitsForTheHandlerThatWaits) {
  int runs = 0;
  script_ = [&](Purse& self, Context& context) -> std::string {
    if (context.Header("inner").empty()) {
      const HeaderScope inner({{"inner", "yes"}});
      context.Grain<PurseApi>("a", "plain").Ask(Play{}).IgnoreError();
      return std::to_string(self.On(Pay{++runs}).value());
    }
    return context.Sleep(1s).ToString();
  };
  Begin(purse_, "k", Play{});
  Begin(purse_, "k", Play{});
  system_.RunFor(3s);

  EXPECT_EQ(Answers(), "1 1");
}

}  // namespace quern::testing::keyed_call_test

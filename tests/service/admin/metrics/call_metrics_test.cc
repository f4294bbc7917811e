#include "quern/runtime/call_metrics.h"

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/str_cat.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/runtime/fiber_group.h"
#include "quern/runtime/memory_state_store.h"
#include "quern/testing/step_system.h"

namespace till {

using namespace std::chrono_literals;
using quern::Status;
using quern::StatusOr;

struct Work {
  int ms = 0;
  bool fails = false;
  bool throws = false;
};
struct Pay {};
struct Later {};
struct Release {
  int how = 0;  // 0: with a value, 1: with an error, 2: not at all
};
struct Api : quern::Protocol<int(Work), int(Pay), int(Later), void(Release)> {
  static constexpr std::string_view kKind = "till";
};

struct Till : quern::Grain<Api> {
  Status OnActivate() override {
    return id().key == "broken" ? absl::DataLossError("broken") : Status();
  }
  StatusOr<int> On(const Work& m) {
    if (m.ms != 0) quern::SleepFor(m.ms * 1ms).IgnoreError();
    if (m.throws) throw std::runtime_error("thrown");
    if (m.fails) return absl::FailedPreconditionError("refused");
    return 1;
  }
  StatusOr<int> On(const Pay&) { return paid.ReplyWhenSaved(++*paid); }
  void On(const Later&, quern::Deferred<int> reply) { later = std::move(reply); }
  void On(const Release& m) {
    if (m.how == 0) later.Answer(1);
    if (m.how == 1) later.Answer(absl::AbortedError("no"));
    later = {};
  }

  quern::State<int> paid{this};
  quern::Deferred<int> later;
};

// Keeps each save until the test ends it.
struct SlowStore : quern::MemoryStateStore {
  void Save(const quern::StateClaim& claim, quern::StateSnapshot snapshot, quern::Duration timeout,
            std::function<void(StatusOr<quern::StateClaim>)> done) override {
    end_save = [=, this](const Status& result) {
      if (!result.ok()) return done(result);
      MemoryStateStore::Save(claim, snapshot, timeout, done);
    };
  }
  std::function<void(const Status&)> end_save;
};

struct Doorman : quern::GrainFilter {
  Status Around(const quern::GrainCall&, quern::GrainNext) override {
    return absl::PermissionDeniedError("closed");
  }
};

}  // namespace till

namespace quern {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using till::Work;

class CallMetricsTest : public ::testing::Test {
 protected:
  CallMetricsTest() {
    EXPECT_TRUE(system_.Host<till::Till>({.state_store = &store_}).ok());
    till_ = system_.Grain<till::Api>("a");
  }

  CallStats StatsOf(std::string_view message, std::string_view kind = "till") {
    system_.RunUntilIdle();
    for (const CallStats& stats : CallStatsOf(system_.Metrics())) {
      if (stats.kind == kind && stats.message == message) return stats;
    }
    return {};
  }

  std::string Summary(std::string_view message, std::string_view kind = "till") {
    const CallStats stats = StatsOf(message, kind);
    return absl::StrCat(stats.calls, " calls, ", stats.errors, " errors, ", stats.timed(),
                        " timed, ", stats.seconds * 1000, " ms");
  }

  till::SlowStore store_;
  testing::StepSystem system_;
  Ref<till::Api> till_;
};

TEST_F(CallMetricsTest, AnAskIncludesTheMailboxAndTheWaitsOfItsHandler) {
  till_.Tell(Work{.ms = 30});

  ASSERT_TRUE(till_.Ask(Work{.ms = 40}).ok());

  EXPECT_EQ(Summary("Work"), "2 calls, 0 errors, 2 timed, 100 ms");
  EXPECT_EQ(StatsOf("Work").Quantile(0.5), 0.05);
  EXPECT_EQ(StatsOf("Work").Quantile(0.99), 0.1);
  EXPECT_EQ(CallStatsOf(system_.Metrics()).size(), 1U);
}

TEST_F(CallMetricsTest, ReturnedAndThrownErrorsCountOnceEach) {
  for (const Work& work : {Work{.fails = true}, Work{.throws = true}, Work{}}) {
    till_.Ask(work).IgnoreError();
    till_.Tell(work);
    system_.RunUntilIdle();
  }

  EXPECT_EQ(Summary("Work"), "6 calls, 4 errors, 6 timed, 0 ms");
  EXPECT_EQ(system_.Metrics().Value(metric_names::kCallErrors, "till/Work"), 4);
}

TEST_F(CallMetricsTest, AnAskThatTimesOutInItsHandlerOrInTheMailboxIsAnError) {
  EXPECT_FALSE(till_.Ask(Work{.ms = 100}, 10ms).ok());
  EXPECT_FALSE(till_.Ask(Work{}, 10ms).ok());
  system_.RunFor(1s);

  EXPECT_EQ(Summary("Work"), "2 calls, 2 errors, 2 timed, 190 ms");
}

TEST_F(CallMetricsTest, AHeldReplyEndsWithItsSave) {
  for (const Status& saved : {Status(), absl::DataLossError("disk")}) {
    auto reply = till_.AskAsync(till::Pay{});
    system_.RunFor(20ms);
    store_.end_save(saved);
    EXPECT_EQ(reply.Await().ok(), saved.ok());
  }

  EXPECT_EQ(Summary("Pay"), "2 calls, 1 errors, 2 timed, 40 ms");
}

TEST_F(CallMetricsTest, ADeferredEndsWithItsAnswerOrItsDestruction) {
  for (const int how : {0, 1, 2}) {
    auto reply = till_.AskAsync(till::Later{});
    system_.RunFor(7ms);
    till_.Tell(till::Release{how});
    EXPECT_EQ(reply.Await().ok(), how == 0);
  }

  EXPECT_EQ(Summary("Later"), "3 calls, 2 errors, 3 timed, 21 ms");
  EXPECT_EQ(Summary("Release"), "3 calls, 0 errors, 3 timed, 0 ms");
}

TEST_F(CallMetricsTest, CallsThatNoHandlerSeesAreErrors) {
  ASSERT_TRUE(
      system_.Host<till::Till>({.kind = "shut", .filters = {std::make_shared<till::Doorman>()}})
          .ok());
  ASSERT_TRUE(system_.Host<till::Till>({.kind = "small", .mailbox_capacity = 1}).ok());
  const auto small = system_.Grain<till::Api>("a", "small");

  EXPECT_FALSE(system_.Grain<till::Api>("broken").Ask(Work{}).ok());
  EXPECT_FALSE(system_.Grain<till::Api>("a", "shut").Ask(Work{}).ok());
  system_.Grain<till::Api>("a", "shut").Tell(Work{});
  small.Tell(Work{.ms = 5});
  system_.RunFor(1ms);
  small.Tell(Work{});
  EXPECT_EQ(small.Tell(Work{}), TellResult::kFull);
  system_.RunFor(1s);

  EXPECT_EQ(Summary("Work"), "1 calls, 1 errors, 0 timed, 0 ms");
  EXPECT_EQ(Summary("Work", "shut"), "2 calls, 2 errors, 2 timed, 0 ms");
  EXPECT_EQ(Summary("Work", "small"), "3 calls, 1 errors, 2 timed, 5 ms");
}

TEST_F(CallMetricsTest, AfterABurstCountsAreExactAndRareCallsAreTimedAgain) {
  for (int i = 0; i < 3000; ++i) till_.Ask(Work{.fails = i % 10 == 0}).IgnoreError();
  for (int i = 0; i < 3000; ++i) till_.Tell(Work{.throws = i == 2001});
  const CallStats burst = StatsOf("Work");
  system_.RunFor(1min);
  StatsOf("Work");

  for (int i = 0; i < 3; ++i) till_.Ask(Work{.ms = 1000}).IgnoreError();

  EXPECT_EQ(burst.calls, 6000U);
  EXPECT_EQ(burst.errors, 301U);
  EXPECT_NEAR(static_cast<double>(burst.timed()), 6000, 900);
  EXPECT_EQ(StatsOf("Work").timed() - burst.timed(), 3U);
  EXPECT_EQ(StatsOf("Work").seconds, 3);
}

TEST_F(CallMetricsTest, PrometheusGetsAHistogramWithTwoLabels) {
  ASSERT_TRUE(till_.Ask(Work{.ms = 3}).ok());
  till_.Tell(till::Release{2});
  system_.RunUntilIdle();

  const std::string page = system_.Metrics().ToPrometheus();

  EXPECT_THAT(page, HasSubstr("\nquern_calls_total{kind=\"till\",message=\"Work\"} 1\n"));
  EXPECT_THAT(page, HasSubstr("# TYPE quern_call_seconds histogram\n"));
  EXPECT_THAT(page, HasSubstr(R"(quern_call_seconds_bucket{kind="till",message="Work",le="0.0025"} 0
quern_call_seconds_bucket{kind="till",message="Work",le="0.005"} 1
)"));
  EXPECT_THAT(page, HasSubstr(R"(quern_call_seconds_bucket{kind="till",message="Work",le="+Inf"} 1
quern_call_seconds_sum{kind="till",message="Work"} 0.003
quern_call_seconds_count{kind="till",message="Work"} 1
)"));
  if (std::system("command -v promtool >/dev/null") != 0) GTEST_SKIP() << "needs promtool";
  FILE* const promtool = popen("promtool check metrics", "w");
  ASSERT_NE(promtool, nullptr);
  std::fwrite(page.data(), 1, page.size(), promtool);
  EXPECT_EQ(pclose(promtool), 0);
}

// Answers on another thread race with the end of the handler.
TEST(CallMetricsThreadsTest, DeferredsThatEndOnOtherWorkersAreAllCounted) {
  struct Drop {
    Deferred<int> reply;
    bool answers;
  };
  struct Dropper : Actor<Protocol<void(Drop)>> {
    void On(Drop m) {
      if (m.answers) m.reply.Answer(1);
    }
  };
  struct Passer : Grain<till::Api> {
    explicit Passer(Ref<Protocol<void(Drop)>> dropper) : to(std::move(dropper)) {}
    int On(const Work&) { return 0; }
    int On(const till::Pay&) { return 0; }
    void On(const till::Release&) {}
    void On(const till::Later&, Deferred<int> reply) {
      to.Tell(Drop{std::move(reply), ++n % 2 == 0});
    }
    Ref<Protocol<void(Drop)>> to;
    int n = 0;
  };
  System system({.workers = 2});
  ASSERT_TRUE(system.Host<Passer>({}, system.Spawn<Dropper>("dropper").value()).ok());
  const auto passer = system.Grain<till::Api>("a");

  for (int i = 1; i <= 4000; ++i) {
    ASSERT_EQ(passer.Ask(till::Later{}, 1min).status().code(),
              i % 2 == 0 ? absl::StatusCode::kOk : absl::StatusCode::kAborted);
  }
  system.Stop();

  EXPECT_EQ(system.Metrics().Value(metric_names::kCalls), 4000);
  EXPECT_EQ(system.Metrics().Value(metric_names::kCallErrors), 2000);
}

}  // namespace
}  // namespace quern

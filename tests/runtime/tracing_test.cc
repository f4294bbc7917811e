#include "quern/runtime/tracing.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <functional>
#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include <absl/strings/str_cat.h>
#include <absl/synchronization/mutex.h>
#include <absl/synchronization/notification.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/runtime/future.h"
#include "quern/runtime/offload.h"
#include "quern/runtime/random.h"
#include "quern/runtime/telemetry_limits.h"
#include "quern/testing/fake_clock.h"
#include "quern/testing/status_matchers.h"

namespace quern::traced {

struct Do {
  std::function<StatusOr<int>(Context&)> body;
};
struct Later {
  std::function<void(Deferred<int>)> take;
};
struct Ping {};
struct ClerkApi : Protocol<int(Do), int(Later), void(Ping)> {};
struct Clerk : Actor<ClerkApi> {
  StatusOr<int> On(const Do& m, Context& context) { return m.body(context); }
  void On(const Later& m, Deferred<int> answer) { m.take(std::move(answer)); }
  void On(const Ping&) {}
};

struct Open {
  int times = 0;
};
struct TillApi : Protocol<void(Open)> {
  static constexpr std::string_view kKind = "till";
};
struct Till : Grain<TillApi> {
  void On(const Open&) { throw std::runtime_error("jammed"); }
};
struct Doorman : GrainFilter {
  Status Around(const GrainCall& call, GrainNext next) override {
    return call.grain.key == "closed" ? absl::PermissionDeniedError("closed") : next();
  }
};

namespace {

using absl::StatusCode;
using std::chrono::seconds;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using testing::IsOk;
using testing::IsOkAndHolds;
using ::testing::SizeIs;
using testing::StatusIs;
using ::testing::UnorderedElementsAre;

constexpr char kSampled[] = "00-0123456789abcdef0123456789abcdef-00000000000000aa-01";
constexpr char kUnsampled[] = "00-0123456789abcdef0123456789abcdef-00000000000000aa-02";

struct Kept : SpanExporter {
  void Export(SpanData span) override {
    const absl::MutexLock lock(&mutex);
    spans.push_back(std::move(span));
  }
  void Stop() override { spans_at_stop = spans.size(); }

  absl::Mutex mutex;
  std::vector<SpanData> spans;
  size_t spans_at_stop = 0;
};

std::string TextOf(const SpanData& span, std::string_view name) {
  const auto found = std::ranges::find(span.attributes, name, &LogField::name);
  return found == span.attributes.end() ? "" : std::get<std::string>(found->value);
}

class TracingTest : public ::testing::Test {
 protected:
  void Start(double sample) {
    ASSERT_THAT(StartTracing(system_, {.exporter = kept_, .sample = sample}), IsOk());
  }

  // Stops the system. Returns "NAME TARGET < PARENT'S NAME: CODE OUTCOME" for each span.
  std::vector<std::string> Spans() {
    system_.WaitUntilQuiet();
    system_.Stop();
    std::map<std::string, std::string> names = {{"00000000000000aa", "outside"}};
    for (const SpanData& span : kept_->spans) names[span.span_id] = span.name;
    std::vector<std::string> lines;
    for (const SpanData& span : kept_->spans) {
      std::string line = span.name;
      const auto add = [&](const char* before, const std::string& text) {
        if (!text.empty()) absl::StrAppend(&line, before, text);
      };
      add(" ", TextOf(span, "quern.target"));
      add(" < ", span.parent_id.empty() ? "" : names.at(span.parent_id));
      add(": ", span.status.ok() ? "" : absl::StatusCodeToString(span.status.code()));
      add(" ", TextOf(span, "quern.outcome"));
      lines.push_back(line);
    }
    return lines;
  }

  const SpanData& Named(std::string_view name) const {
    return kept_->spans.at(static_cast<size_t>(
        std::ranges::find(kept_->spans, name, &SpanData::name) - kept_->spans.begin()));
  }

  testing::FakeClock clock_;
  const std::unique_ptr<Random> random_ = SeededRandom(7);
  const std::shared_ptr<Kept> kept_ = std::make_shared<Kept>();
  System system_{SystemOptions{.workers = 2,
                               .clock = &clock_,
                               .random = random_.get(),
                               .logger = &NullLogger(),
                               .watchdog_after = Duration::zero(),
                               .supervisor = Supervisor().Otherwise(Directive::kResume)}};
  const Ref<ClerkApi> a_ = system_.Spawn<Clerk>({.stash_capacity = 1}, "a").value();
  const Ref<ClerkApi> b_ = system_.Spawn<Clerk>("b").value();
};

TEST_F(TracingTest, AnAskOfAThreadBeginsATraceWithASpanForEachHandler) {
  Start(1);

  const auto body = [&](Context&) {
    b_.Tell(Ping{});
    clock_.AdvanceBy(seconds(2));
    return b_.Ask(Later{[](Deferred<int> answer) { answer.Answer(7); }});
  };
  EXPECT_THAT(a_.Ask(Do{body}), IsOkAndHolds(7));

  EXPECT_THAT(Spans(),
              UnorderedElementsAre("ask Do /a", "Clerk Do /a < ask Do", "Clerk Ping /b < Clerk Do",
                                   "Clerk Later /b < Clerk Do"));
  for (const SpanData& span : kept_->spans) EXPECT_EQ(span.trace_id, Named("ask Do").trace_id);
  EXPECT_EQ(Named("Clerk Do").end - Named("Clerk Do").start, seconds(2));
  EXPECT_EQ(TextOf(Named("Clerk Do"), "quern.message"), "quern::traced::Do");
  EXPECT_EQ(TextOf(Named("Clerk Do"), "quern.kind"), "quern::traced::Clerk");
  EXPECT_EQ(Named("Clerk Do").kind, SpanKind::kServer);
  EXPECT_EQ(Named("Clerk Ping").kind, SpanKind::kConsumer);
}

TEST_F(TracingTest, EachWayToSendFromAThreadBeginsATrace) {
  Start(1);

  a_.Tell(Ping{});
  EXPECT_THAT(a_.AskAsync(Ping{}).Await(), IsOk());
  EXPECT_THAT(AskFuture(a_, Ping{}, seconds(5)).get(), IsOk());
  ASSERT_THAT(b_.StopAndWait(std::chrono::minutes(1)), IsOk());
  b_.Tell(Do{});

  EXPECT_THAT(Spans(),
              UnorderedElementsAre("tell Ping /a", "Clerk Ping /a < tell Ping", "ask Ping /a",
                                   "Clerk Ping /a < ask Ping", "ask Ping /a",
                                   "Clerk Ping /a < ask Ping", "tell Do /b: UNAVAILABLE"));
}

TEST_F(TracingTest, ReturnedAndThrownErrorsMarkTheSpansOfAsksAndTells) {
  Start(0);
  const HeaderScope scope({{"traceparent", kSampled}});
  const Do returns{[](Context&) { return absl::NotFoundError("no tea"); }};
  const Do throws{[](Context&) -> int { throw std::runtime_error("spilt"); }};

  EXPECT_THAT(a_.Ask(returns), StatusIs(StatusCode::kNotFound));
  EXPECT_THAT(a_.Ask(throws), StatusIs(StatusCode::kUnknown));
  b_.Tell(returns);
  b_.Tell(throws);
  EXPECT_THAT(a_.Ask(Ping{}), IsOk());

  EXPECT_THAT(Spans(), UnorderedElementsAre(
                           "Clerk Do /a < outside: NOT_FOUND", "Clerk Do /a < outside: UNKNOWN",
                           "Clerk Do /b < outside: NOT_FOUND", "Clerk Do /b < outside: UNKNOWN",
                           "Clerk Ping /a < outside"));
  EXPECT_EQ(kept_->spans.front().status.message(), "no tea");
}

TEST_F(TracingTest, ErrorsInAndBehindAFilterMarkTheSpanOfAGrain) {
  Start(0);
  ASSERT_THAT(system_.Host<Till>({.filters = {std::make_shared<Doorman>()}}), IsOk());
  const HeaderScope scope({{"traceparent", kSampled}});

  system_.Grain<TillApi>("closed").Tell(Open{});
  system_.Grain<TillApi>("open").Tell(Open{});

  EXPECT_THAT(Spans(), UnorderedElementsAre("till Open till/closed < outside: PERMISSION_DENIED",
                                            "till Open till/open < outside: UNKNOWN"));
}

TEST_F(TracingTest, TheSpanOfADeferredAskLastsUntilItsAnswer) {
  Start(0);
  const HeaderScope scope({{"traceparent", kSampled}});
  Deferred<int> held;
  Deferred<int> outlives;
  auto answer = a_.AskAsync(Later{[&](Deferred<int> one) { held = std::move(one); }});
  auto never = b_.AskAsync(Later{[&](Deferred<int> one) { outlives = std::move(one); }});
  system_.WaitUntilQuiet();

  clock_.AdvanceBy(seconds(3));
  held.Answer(absl::DataLossError("torn"));
  EXPECT_THAT(answer.Await(), StatusIs(StatusCode::kDataLoss));
  EXPECT_THAT(a_.Ask(Later{[](Deferred<int>) {}}), StatusIs(StatusCode::kAborted));

  EXPECT_THAT(Spans(), UnorderedElementsAre("Clerk Later /a < outside: DATA_LOSS",
                                            "Clerk Later /a < outside: ABORTED",
                                            "Clerk Later /b < outside"));
  EXPECT_EQ(kept_->spans.front().end - kept_->spans.front().start, seconds(3));
  EXPECT_EQ(kept_->spans_at_stop, 3u);
}

TEST_F(TracingTest, AsksThatTheAskerGivesUpAreMarked) {
  Start(0);
  const HeaderScope scope({{"traceparent", kSampled}});
  absl::Notification begun;
  absl::Notification given_up;
  auto running = a_.AskAsync(Do{[&](Context&) {
    begun.Notify();
    given_up.WaitForNotification();
    return 1;
  }});
  auto queued = a_.AskAsync(Ping{});
  begun.WaitForNotification();

  running.Cancel();
  queued.Cancel();
  given_up.Notify();

  EXPECT_THAT(Spans(), UnorderedElementsAre("Clerk Do /a < outside: DEADLINE_EXCEEDED",
                                            "Clerk Ping /a < outside: DEADLINE_EXCEEDED expired"));
}

TEST_F(TracingTest, AMessageThatIsPutAsideHasASpanForEachHandler) {
  Start(0);
  const HeaderScope scope({{"traceparent", kSampled}});
  int step = 0;
  auto answer = a_.AskAsync(Do{[&](Context& context) {
    if (++step == 1) context.Stash().IgnoreError();
    if (step == 2) context.Forward(b_).IgnoreError();
    return step;
  }});

  a_.Tell(Do{[](Context& context) {
    context.UnstashAll();
    context.Unhandled();
    return 0;
  }});

  EXPECT_THAT(answer.Await(), IsOkAndHolds(3));
  EXPECT_THAT(Spans(),
              UnorderedElementsAre("Clerk Do /a < outside stashed",
                                   "Clerk Do /a < outside: FAILED_PRECONDITION unhandled",
                                   "Clerk Do /a < outside forwarded", "Clerk Do /b < Clerk Do"));
}

TEST_F(TracingTest, AHandlerThatRemovesItsHeadersEndsItsSpanAndTheTrace) {
  Start(1);

  const auto body = [&](Context& context) {
    context.SetHeader("traceparent", "").IgnoreError();
    b_.Tell(Ping{});
    EXPECT_THAT(Offload([&] { b_.Tell(Ping{}); }), IsOk());
    return 4;
  };
  EXPECT_THAT(a_.Ask(Do{body}), IsOkAndHolds(4));
  EXPECT_THAT(a_.Ask(Ping{}), IsOk());

  EXPECT_THAT(Spans(), UnorderedElementsAre("ask Do /a", "Clerk Do /a < ask Do", "ask Ping /a",
                                            "Clerk Ping /a < ask Ping"));
}

TEST_F(TracingTest, ATraceThatIsNotSampledTravelsAndIsNotRecorded) {
  Start(1);
  const HeaderScope scope({{"traceparent", kUnsampled}});
  const Span span(system_, "step", {.always = true});

  const auto body = [](Context& context) { return context.Header("traceparent") == kUnsampled; };
  EXPECT_THAT(a_.Ask(Do{body}), IsOkAndHolds(1));

  EXPECT_FALSE(span.recorded());
  EXPECT_THAT(Spans(), IsEmpty());
}

TEST_F(TracingTest, ARequestIsSampledOnceAtItsBeginning) {
  Start(0.25);
  size_t recorded = 0;

  for (int i = 0; i < 1000; ++i) {
    const Span span(system_, "request");
    recorded += span.recorded();
    a_.Tell(Ping{});
  }

  EXPECT_NEAR(static_cast<double>(recorded), 250, 80);
  EXPECT_THAT(Spans(), SizeIs(2 * recorded));
}

TEST_F(TracingTest, SpansOfTheProgramAreParentsOnThreadsAndInHandlers) {
  Start(0);

  const auto body = [&](Context& context) {
    {
      Span span(context.system(), "step");
      span.SetStatus(absl::InternalError("bent"));
      span.SetStatus(b_.Ask(Ping{}));
    }
    a_.Tell(Ping{});
    return 0;
  };
  {
    const Span span(system_, "request", {.always = true});
    EXPECT_THAT(a_.Ask(Do{body}), IsOk());
  }
  b_.Tell(Ping{});

  EXPECT_THAT(Spans(),
              UnorderedElementsAre("request", "Clerk Do /a < request", "step < Clerk Do: INTERNAL",
                                   "Clerk Ping /b < step", "Clerk Ping /a < Clerk Do"));
}

TEST_F(TracingTest, TheTextsAndAttributesOfASpanAreBounded) {
  Start(1);
  std::string text = "x";
  while (text.size() < 2 * kSpanTextBytesMax) text += "\xC3\xA4";

  {
    Span span(system_, text);
    for (size_t i = 0; i < 2 * kSpanAttributesMax; ++i) span.Set({absl::StrCat(i), "old"});
    span.Set({"0", text});
    span.SetStatus(absl::InternalError(text));
  }

  const SpanData& span = kept_->spans.at(0);
  EXPECT_EQ(span.name, text.substr(0, kSpanTextBytesMax - 1));
  EXPECT_EQ(TextOf(span, "0"), span.name);
  EXPECT_EQ(span.status.message(), span.name);
  EXPECT_THAT(span.attributes, SizeIs(kSpanAttributesMax));
}

TEST_F(TracingTest, ASystemWithoutTracingIsNotAffectedByAnother) {
  Start(1);
  System other(SystemOptions{.workers = 1});
  const Span span(other, "nothing", {.always = true});

  const auto body = [](Context& context) { return context.headers().empty(); };
  EXPECT_THAT(other.Spawn<Clerk>("c")->Ask(Do{body}), IsOkAndHolds(1));

  EXPECT_THAT(Spans(), IsEmpty());
}

TEST_F(TracingTest, ItStartsOnceAndWithValidOptions) {
  EXPECT_THAT(StartTracing(system_, {}), StatusIs(StatusCode::kInvalidArgument));
  for (const double sample : {-0.1, 1.5, std::nan("")}) {
    EXPECT_THAT(std::string(StartTracing(system_, {kept_, sample}).message()), HasSubstr("0 to 1"));
  }
  Start(1);
  EXPECT_THAT(StartTracing(system_, {kept_}), StatusIs(StatusCode::kAlreadyExists));
  system_.Stop();
  EXPECT_THAT(StartTracing(system_, {kept_}), StatusIs(StatusCode::kUnavailable));
}

}  // namespace
}  // namespace quern::traced

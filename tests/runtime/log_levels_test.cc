#include "quern/runtime/log_levels.h"

#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include <absl/strings/str_cat.h>
#include <absl/synchronization/mutex.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/runtime/dump.h"
#include "quern/runtime/field_logger.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/offload.h"
#include "quern/runtime/telemetry_limits.h"
#include "quern/testing/status_matchers.h"

namespace quern::shop {

struct Act {
  std::function<void(Context&)> body;
};
struct CartApi : Protocol<void(Act)> {};
struct Cart : Actor<CartApi> {
  void On(const Act& m, Context& context) { m.body(context); }
};
struct BigCart : Actor<CartApi> {
  void On(const Act& m, Context& context) { m.body(context); }
};

struct Say {
  std::string text;
};
struct TillApi : Protocol<void(Say)> {
  static constexpr std::string_view kKind = "till";
};
struct Till : Grain<TillApi> {
  void On(const Say& m, Context& context) { context.logger().Log(LogLevel::kDebug, m.text); }
};

namespace {

using absl::StatusCode;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using testing::IsOk;
using testing::IsOkAndHolds;
using ::testing::Not;
using ::testing::Pair;
using testing::StatusIs;

// A program's logger that knows only Log(), and keeps lines with fields of text.
class Lines final : public Logger {
 public:
  explicit Lines(LogLevel level = LogLevel::kTrace) : level_(level) {}

  bool IsOn(LogLevel level) const override { return level >= level_; }
  void Log(LogLevel level, std::string_view message,
           std::initializer_list<LogField> fields) override {
    if (!IsOn(level)) return;
    std::string line(message);
    for (const LogField& field : fields) {
      absl::StrAppend(&line, " ", field.name, "=", std::get<std::string>(field.value));
    }
    const absl::MutexLock lock(&mutex_);
    lines_.push_back(line);
  }
  std::vector<std::string> Take() {
    const absl::MutexLock lock(&mutex_);
    return std::exchange(lines_, {});
  }

 private:
  const LogLevel level_;
  absl::Mutex mutex_;
  std::vector<std::string> lines_;
};

void LogIn(const Ref<CartApi>& actor, LogLevel level, const std::string& text) {
  ASSERT_THAT(actor.Ask(Act{[&](Context& context) { context.logger().Log(level, text); }}), IsOk());
}

class LogLevelsTest : public ::testing::Test {
 protected:
  Lines lines_;
  System system_{SystemOptions{
      .workers = 1,
      .watchdog_after = Duration::zero(),
      .extensions = Extensions().With(std::make_shared<LogLevels>(lines_, LogLevel::kInfo))}};
  LogLevels& levels_ = LogLevelsOf(system_);
  const Ref<CartApi> cart_ = system_.Spawn<Cart>("cart").value();
  const Ref<CartApi> big_ = system_.Spawn<BigCart>("big").value();
};

TEST_F(LogLevelsTest, TheBaseLevelAppliesToTheNextLineOfTheSystemAndOfHandlers) {
  system_.logger().Log(LogLevel::kDebug, "too early");
  LogIn(cart_, LogLevel::kDebug, "too early");

  ASSERT_THAT(levels_.SetBase(LogLevel::kDebug), IsOk());
  system_.logger().Log(LogLevel::kDebug, "system");
  LogIn(cart_, LogLevel::kDebug, "handler");
  LogIn(cart_, LogLevel::kTrace, "too low");
  ASSERT_THAT(levels_.SetBase(LogLevel::kOff), IsOk());
  LogIn(cart_, LogLevel::kError, "off");

  EXPECT_THAT(lines_.Take(), ElementsAre("system", "handler actor=/cart"));
  EXPECT_EQ(levels_.base(), LogLevel::kOff);
}

TEST_F(LogLevelsTest, AClassIsNamedWithOrWithoutNamespacesInAnyLetterCase) {
  for (const char* name : {"Cart", "cart", " Cart\r\n", "shop::Cart", "quern::shop::Cart"}) {
    ASSERT_THAT(levels_.Set(name, LogLevel::kTrace), IsOk());
    LogIn(cart_, LogLevel::kTrace, "on");
    LogIn(big_, LogLevel::kTrace, "another class");
    ASSERT_THAT(levels_.Set(name, std::nullopt), IsOk());
    LogIn(cart_, LogLevel::kTrace, "removed");

    EXPECT_THAT(lines_.Take(), ElementsAre("on actor=/cart")) << name;
  }
}

TEST_F(LogLevelsTest, TheLongestNameAppliesAndMaySilenceAClass) {
  ASSERT_THAT(levels_.Set("cart", LogLevel::kDebug), IsOk());
  ASSERT_THAT(levels_.Set("Cart", LogLevel::kTrace), IsOk());
  ASSERT_THAT(levels_.Set("shop::Cart", LogLevel::kError), IsOk());

  LogIn(cart_, LogLevel::kWarn, "silenced");
  LogIn(big_, LogLevel::kWarn, "heard");

  EXPECT_THAT(lines_.Take(), ElementsAre("heard actor=/big"));
  EXPECT_THAT(levels_.All(),
              ElementsAre(Pair("Cart", LogLevel::kTrace), Pair("shop::Cart", LogLevel::kError)));
}

TEST_F(LogLevelsTest, ALineOfAGrainHasItsIdAndTheTraceId) {
  ASSERT_THAT(system_.Host<Till>(), IsOk());
  ASSERT_THAT(levels_.Set("till", LogLevel::kDebug), IsOk());
  const HeaderScope scope(
      {{"traceparent", "00-0123456789abcdef0123456789abcdef-00000000000000aa-00"}});

  ASSERT_THAT(system_.Grain<TillApi>("7").Ask(Say{"open"}), IsOk());

  EXPECT_THAT(lines_.Take(),
              ElementsAre("open grain=till/7 trace_id=0123456789abcdef0123456789abcdef"));
}

TEST_F(LogLevelsTest, AKeptLoggerNamesTheActorThatUsesIt) {
  Logger* kept = nullptr;
  ASSERT_THAT(cart_.Ask(Act{[&](Context& context) { kept = &context.logger(); }}), IsOk());
  ASSERT_THAT(cart_.StopAndWait(std::chrono::minutes(1)), IsOk());

  kept->Log(LogLevel::kInfo, "thread");
  const auto body = [&](Context& context) {
    EXPECT_EQ(kept, &context.logger());
    kept->Log(LogLevel::kInfo, "own field", {{"actor", "mine"}});
    EXPECT_THAT(Offload([&] { kept->Log(LogLevel::kInfo, "offloaded"); }), IsOk());
  };
  ASSERT_THAT(big_.Ask(Act{body}), IsOk());

  EXPECT_THAT(lines_.Take(), ElementsAre("thread", "own field actor=mine", "offloaded actor=/big"));
}

TEST_F(LogLevelsTest, NamesAndTheirNumberAreBounded) {
  for (const std::string& bad : {std::string(), std::string("  "), std::string("a\nb"),
                                 std::string("\xFF"), std::string(kLogKindBytesMax + 1, 'x')}) {
    EXPECT_THAT(levels_.Set(bad, LogLevel::kInfo), StatusIs(StatusCode::kInvalidArgument));
  }
  EXPECT_THAT(levels_.SetBase(static_cast<LogLevel>(9)), StatusIs(StatusCode::kInvalidArgument));
  for (size_t i = 0; i < kLogKindsMax; ++i) {
    ASSERT_THAT(levels_.Set(absl::StrCat("k", i), LogLevel::kInfo), IsOk());
  }

  EXPECT_THAT(levels_.Set("more", LogLevel::kInfo), StatusIs(StatusCode::kResourceExhausted));
  EXPECT_THAT(levels_.Set("K7", LogLevel::kWarn), IsOk());
  EXPECT_THAT(levels_.Set("more", std::nullopt), IsOk());
  EXPECT_EQ(levels_.All().size(), kLogKindsMax);
}

TEST(OwnLoggerTest, ItFiltersForItselfAndAKindCanOnlyBeSilenced) {
  Lines lines(LogLevel::kInfo);
  System system(SystemOptions{.workers = 1, .logger = &lines, .watchdog_after = Duration::zero()});
  const Ref<CartApi> cart = system.Spawn<Cart>("cart").value();
  LogLevels& levels = LogLevelsOf(system);

  EXPECT_EQ(&system.logger(), &lines);
  EXPECT_EQ(levels.base(), LogLevel::kInfo);
  EXPECT_THAT(levels.SetBase(LogLevel::kError), StatusIs(StatusCode::kFailedPrecondition));
  EXPECT_THAT(levels.Set("Cart", LogLevel::kDebug), StatusIs(StatusCode::kFailedPrecondition));
  LogIn(cart, LogLevel::kInfo, "heard");
  EXPECT_THAT(levels.Set("Cart", LogLevel::kError), IsOk());
  LogIn(cart, LogLevel::kInfo, "silenced");
  EXPECT_THAT(lines.Take(), ElementsAre("heard actor=/cart"));
}

TEST(OwnLoggerTest, LevelsWithoutABaseApplyIfTheOptionsNameTheirSink) {
  Lines lines;
  const auto levels = std::make_shared<LogLevels>(lines, std::nullopt);

  System system(
      SystemOptions{.workers = 1, .logger = &lines, .extensions = Extensions().With(levels)});

  EXPECT_EQ(&LogLevelsOf(system), levels.get());
}

struct ThrowingLogger final : Logger {
  bool IsOn(LogLevel level) const override {
    if (level == LogLevel::kTrace) throw 7;
    return true;
  }
  void Log(LogLevel, std::string_view, std::initializer_list<LogField>) override {
    throw std::runtime_error("log disk full");
  }
};

TEST(OwnLoggerTest, ItsExceptionsCostOnlyTheLines) {
  ThrowingLogger logger;
  ::testing::internal::CaptureStderr();
  System system(SystemOptions{.workers = 1, .logger = &logger});
  const Ref<CartApi> cart = system.Spawn<Cart>("cart").value();
  const Act log{[](Context& context) { context.logger().Log(LogLevel::kError, "lost"); }};

  LogLevelsOf(system).logger().Log(LogLevel::kError, "lost");
  EXPECT_THAT(cart.Ask(log), IsOk());
  EXPECT_THAT(LogLevelsOf(system).Set("Cart", LogLevel::kInfo), IsOk());
  EXPECT_THAT(cart.Ask(log), IsOk());
  EXPECT_EQ(LogLevelsOf(system).base(), LogLevel::kDebug);
  EXPECT_THAT(cart.Ask(Act{[](Context&) { throw std::runtime_error("bad order"); }}),
              StatusIs(StatusCode::kUnknown));
  system.Stop();

  EXPECT_THAT(::testing::internal::GetCapturedStderr(),
              HasSubstr("Logger threw, and a line is lost (1 so far): log disk full\n"));
}

TEST(DefaultLoggerTest, ItsLevelsCanBeChanged) {
  System system(SystemOptions{.name = "shop", .workers = 1});
  const Ref<CartApi> cart = system.Spawn<Cart>("cart").value();
  EXPECT_EQ(LogLevelsOf(system).base(), LogLevel::kWarn);

  ::testing::internal::CaptureStderr();
  system.logger().Log(LogLevel::kInfo, "hidden");
  EXPECT_THAT(LogLevelsOf(system).SetBase(LogLevel::kInfo), IsOk());
  EXPECT_THAT(LogLevelsOf(system).Set("Cart", LogLevel::kTrace), IsOk());
  system.logger().Log(LogLevel::kInfo, "shown");
  LogIn(cart, LogLevel::kTrace, "detail");
  const std::string text = ::testing::internal::GetCapturedStderr();

  EXPECT_THAT(text, Not(HasSubstr("hidden")));
  EXPECT_THAT(text, HasSubstr(" INFO  [shop] shown\n"));
  EXPECT_THAT(text, HasSubstr(" TRACE [shop] detail actor=/cart\n"));
}

TEST(ParseLogLevelTest, ReadsEachNameAndListsThemForAnotherText) {
  for (const char* name : {"trace", "debug", "info", "warn", "error", "off"}) {
    EXPECT_EQ(LogLevelName(ParseLogLevel(name).value()), name);
  }
  EXPECT_THAT(ParseLogLevel(" WARNING\r\n"), IsOkAndHolds(LogLevel::kWarn));
  EXPECT_EQ(ParseLogLevel("lo\x1Bud").status().message(),
            "\"lo\\x1bud\" is no log level; use trace, debug, info, warn, error or off");
  EXPECT_THAT(ParseLogLevel(""), StatusIs(StatusCode::kInvalidArgument));
}

TEST(FieldLoggerTest, StackedLoggersAddTheirFieldsBehindThoseOfTheLine) {
  Lines lines(LogLevel::kInfo);
  FieldLogger outer(lines, {{"tenant", "ann"}, {"step", "none"}});
  FieldLogger inner(outer, {{"step", "pay"}});

  inner.Log(LogLevel::kDebug, "too low");
  EXPECT_THAT(lines.Take(), IsEmpty());
  inner.Log(LogLevel::kInfo, "paid", {{"by", "card"}});

  EXPECT_THAT(lines.Take(), ElementsAre("paid by=card step=pay tenant=ann"));
}

TEST(DumpHeadingTest, ACountOfOneHasASingularNoun) {
  System system(SystemOptions{.name = "shop", .workers = 1, .logger = &NullLogger()});
  const Ref<CartApi> cart = system.Spawn<Cart>("cart").value();
  const Ref<CartApi> gone = system.Spawn<Cart>("gone").value();
  ASSERT_THAT(gone.StopAndWait(std::chrono::minutes(1)), IsOk());
  gone.Tell(Act{});
  system.WaitUntilQuiet();

  EXPECT_THAT(DumpActors(system), HasSubstr(": 1 actor, 0 waiting handlers, 1 dead letter\n"));
}

}  // namespace
}  // namespace quern::shop

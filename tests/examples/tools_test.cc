// The examples in the headers of values and tools that need no System: time, chance, statuses,
// codecs and logs.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <iostream>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/check.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/cron.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/histogram.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/poller.h"
#include "quern/runtime/random.h"
#include "quern/runtime/status.h"
#include "quern/runtime/utf8_text.h"
#include "quern/testing/fake_clock.h"
#include "quern/testing/virtual_time.h"
#include "quern/version.h"

using namespace std::chrono_literals;

// ---- codec.h

namespace shop {

struct Tag {
  std::string text;
};

}  // namespace shop

namespace shop {
struct Order {                      // message Order
  std::string item;                 //   string item = 1;   (bytes, if it is not UTF-8)
  int32_t amount = 1;               //   optional int32 amount = 2;
  std::vector<double> prices;       //   repeated double prices = 3;
  std::map<std::string, Tag> tags;  //   map<string, Tag> tags = 4;
};
}  // namespace shop

struct Customer {
  static constexpr std::string_view kQuernChanges = "renamed sum to cents, removed debt";
  int64_t cents = 0;
  int64_t bonus = 0;
};
static_assert(!quern::kChangesOf<Customer>.empty());

struct Purchase {
  static constexpr std::string_view kQuernName = "shop.Order";  // unique within a system
  std::string item;
};

struct Money {
  std::string ToText() const { return std::to_string(cents); }
  quern::Status Parse(std::string_view text) {
    cents = std::stoi(std::string(text));
    return absl::OkStatus();
  }
  int cents = 0;
};

template <>
struct quern::Codec<Money> {
  static constexpr std::string_view kName = "shop.Money";
  static void Encode(const Money& m, std::string* out) { out->append(m.ToText()); }
  static quern::Status Decode(std::string_view bytes, Money* m) { return m->Parse(bytes); }
};

TEST(CodecExample, EncodesAndDecodes) {
  std::string bytes;
  quern::Codec<shop::Order>::Encode({.item = "tea", .prices = {2.5}, .tags = {}}, &bytes);
  shop::Order order;
  ASSERT_TRUE(quern::Codec<shop::Order>::Decode(bytes, &order).ok());
  EXPECT_EQ(order.item, "tea");
  EXPECT_EQ(order.amount, 1);
  EXPECT_EQ(quern::Codec<shop::Order>::kName, quern::Codec<Purchase>::kName);

  std::string text;
  quern::Codec<Money>::Encode(Money{250}, &text);
  Money money;
  ASSERT_TRUE(quern::Codec<Money>::Decode(text, &money).ok());
  EXPECT_EQ(money.cents, 250);
}

namespace tool_examples {

using quern::testing::FakeClock;
using quern::testing::VirtualTime;
using ::testing::HasSubstr;

// ---- version.h

static_assert(QUERN_VERSION >= 100, "needs Quern 0.1");  // 10000 * major + 100 * minor + patch

// ---- check.h

TEST(CheckExample, PassesIfTheConditionHolds) {
  const int passes_ = 0;
  QUERN_CHECK(passes_ == 0);  // "gate.cc:31: bug: passes_ == 0"
}

// ---- utf8_text.h

std::string ComplaintAbout(const std::string& path, std::string_view bytes) {
  testing::internal::CaptureStderr();
  quern::StatusOr<std::string_view> text = quern::Utf8Text(bytes);
  if (!text.ok()) std::cerr << path << ": " << text.status().message() << "\n";
  return testing::internal::GetCapturedStderr();
}

TEST(Utf8TextExample, NamesTheLineOfAnotherEncoding) {
  EXPECT_EQ(quern::Utf8Text("\xEF\xBB\xBFthé").value(), "thé");
  // Latin-1, UTF-16, a surrogate, an overlong form, a value above U+10FFFF, and half a character.
  for (const std::string& bytes :
       {std::string("th\xE9 "), std::string("t\0", 2), std::string("\xED\xA0\x80"),
        std::string("\xC0\xAF"), std::string("\xF4\x90\x80\x80"), std::string("\xC3")}) {
    EXPECT_THAT(ComplaintAbout("menu", "tea\n" + bytes),
                testing::StartsWith("menu: line 2 is not UTF-8 text; convert"));
  }
}

// ---- clock.h and cron.h

TEST(ClockExample, NeverOverflows) {
  const FakeClock clock;
  const quern::Duration timeout = quern::Duration::max();
  quern::Time deadline = quern::TimeAfter(clock.Now(), timeout);  // kNever for Duration::max()
  EXPECT_EQ(deadline, quern::kNever);
}

TEST(CronExample, FindsTheNextWorkingDay) {
  using std::chrono::sys_days;
  FakeClock clock;
  clock.SetWallTime(sys_days(2026y / 1 / 9) + 12h);  // a Friday
  auto schedule = quern::CronSchedule::Parse("0 30 8 * * MON-FRI", "Europe/Berlin");
  quern::WallTime next = schedule->Next(clock.WallNow());
  EXPECT_EQ(next, sys_days(2026y / 1 / 12) + 7h + 30min);
}

// ---- random.h

TEST(RandomExample, GivesEachNameItsOwnStream) {
  const std::unique_ptr<quern::Random> source = quern::SeededRandom(7);
  const quern::Random& random = *source;
  std::unique_ptr<quern::Random> jitter = random.Fork("lease.jitter");
  uint64_t nonce = jitter->Next();
  EXPECT_EQ(nonce, random.Fork("lease.jitter")->Next());
  EXPECT_NE(nonce, random.Fork("lease.id")->Next());
}

// ---- status.h

TEST(StatusExample, HasAReasonToBranchOn) {
  int relocations = 0;
  auto Relocate = [&] { ++relocations; };
  using quern::Reason;
  quern::Status s = quern::WithReason(absl::AbortedError("cart/42 has moved"), Reason::kMoved);
  if (quern::ReasonOf(s) == Reason::kMoved) Relocate();
  EXPECT_EQ(relocations, 1);
}

// ---- histogram.h

TEST(HistogramExample, KnowsAQuantile) {
  quern::Histogram latency;
  latency.Record(812);                               // any unit
  uint64_t p99 = latency.Snapshot().Quantile(0.99);  // at most 1/16 too high
  EXPECT_GE(p99, 812u);
  EXPECT_LE(p99, 812u + 812u / 16);
}

// ---- logger.h

TEST(LoggerExample, WritesFields) {
  const FakeClock clock;
  const std::string id = "node-1";
  const int left_ms = 40;
  ::testing::internal::CaptureStderr();
  const auto stderr_logger =
      quern::StderrLogger("test", quern::LogLevel::kInfo, quern::LogFormat::kText, clock);
  quern::Logger& logger = *stderr_logger;
  logger.Log(quern::LogLevel::kWarn, "lease not renewed", {{"node", id}, {"left_ms", left_ms}});
  EXPECT_THAT(::testing::internal::GetCapturedStderr(), HasSubstr("left_ms=40"));
}

// ---- executor.h and poller.h

struct Owner {
  void Tick() { ++ticks; }
  void RenewLease() { ++renewals; }
  void Run(quern::Executor& executor) {
    executor.Post([this] { Tick(); });
    quern::Executor::TimerId id = executor.PostAfter(2s, [this] { RenewLease(); });
    executor.Cancel(id);
  }
  int ticks = 0;
  int renewals = 0;
};

TEST(ExecutorExample, RunsWhatIsNotCancelled) {
  VirtualTime time;
  const auto executor = time.NewExecutor();
  Owner owner;

  owner.Run(*executor);
  time.RunFor(3s);

  EXPECT_EQ(owner.ticks, 1);
  EXPECT_EQ(owner.renewals, 0);
}

void SleepAndWake() {
  std::unique_ptr<quern::Poller> poller = quern::FutexPoller();
  poller->Wait(20ms);  // on the worker
  poller->Wake();      // on any thread
}

}  // namespace tool_examples

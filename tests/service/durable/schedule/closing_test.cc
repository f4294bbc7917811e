// Outboxes and shards close their streams, and Marks retire them. No class here does I/O.

#include <chrono>
#include <map>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "delivery/tickets.h"
#include "outbox/lanes.h"
#include "quern/delivery/marks.h"
#include "quern/testing/status_matchers.h"
#include "schedule/schedule_table.h"

namespace quern::closing_test {
namespace {

using namespace std::chrono_literals;
using outbox::Lanes;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using testing::IsOk;

constexpr WallTime kStart{1'893'456'000s};
constexpr Time kLater = Time(1h);

// The marks are stored and read again after each batch.
class ClosingTest : public ::testing::Test {
 protected:
  Confirmation Apply(const delivery::Parcel& parcel) {
    Confirmation answer = marks_.ApplyEncoded(parcel, [this](std::string_view message) {
      ++applied_[std::string(message)];
      return absl::OkStatus();
    });
    if (reloads_) Reload();
    return answer;
  }
  void Reload() {
    std::string bytes;
    Codec<Marks>::Encode(marks_, &bytes);
    marks_ = fresh_;
    ASSERT_THAT(Codec<Marks>::Decode(bytes, &marks_), IsOk());
  }

  static outbox::LanesRecord Write(Lanes& lanes) {
    outbox::LanesRecord record = lanes.BeginWrite();
    lanes.OnWritten();
    return record;
  }
  Lanes Order(const std::string& message) {
    Lanes lanes(++senders_);
    lanes.Push({{{"k", "main", "t"}, message}}, wall_ += 1ms);
    Write(lanes);
    return lanes;
  }
  // Delivers the next batch or close, and returns it.
  delivery::Parcel Exchange(Lanes& lanes) {
    const Lanes::Send send = lanes.Next(now_ += 1min).at(0);
    lanes.OnAnswer(send.to, send.lane, Apply(send.parcel), now_);
    return send.parcel;
  }
  // These senders never close.
  void AddSilentSenders(size_t count) {
    reloads_ = false;
    for (size_t i = 0; i < count; ++i) {
      const uint64_t ticket = delivery::TicketAt(wall_ += 1ms);
      EXPECT_EQ(Apply({++senders_, 1, {"silent"}, ticket, ticket}).mark, 1);
    }
    reloads_ = true;
  }
  void AddWholeOrders(size_t count) {
    reloads_ = false;
    for (size_t i = 0; i < count; ++i) {
      Lanes lanes = Order("whole");
      Exchange(lanes);
      if (Write(lanes).has_work()) Exchange(lanes);
    }
    reloads_ = true;
  }

  Marks fresh_;
  Marks marks_;
  bool reloads_ = true;
  std::map<std::string, int> applied_;
  uint64_t senders_ = 0;
  WallTime wall_ = kStart;
  Time now_;
};

TEST_F(ClosingTest, ARepetitionIsDroppedAfterAnyNumberOfOtherSenders) {
  Lanes lanes = Order("first");
  const delivery::Parcel unconfirmed = lanes.Next(now_).at(0).parcel;
  EXPECT_EQ(Apply(unconfirmed).duplicates, 0);

  AddWholeOrders(5000);

  EXPECT_EQ(Apply(unconfirmed).duplicates, 1);
  EXPECT_EQ(applied_["first"], 1);
  EXPECT_EQ(marks_.size(), kMarksCloseFrom + kMarksDefault);
  EXPECT_EQ(marks_.forgotten(), 0);
}

TEST_F(ClosingTest, MarksWithABoundForgetOnlySendersThatHaveClosed) {
  marks_ = fresh_ = Marks(10);
  Lanes lanes = Order("first");
  const delivery::Parcel unconfirmed = lanes.Next(now_).at(0).parcel;
  EXPECT_EQ(Apply(unconfirmed).duplicates, 0);

  AddWholeOrders(400);

  EXPECT_EQ(Apply(unconfirmed).duplicates, 1);
  EXPECT_EQ(marks_.size(), kMarksCloseFrom + 10);
  EXPECT_EQ(marks_.forgotten(), 0);
}

TEST_F(ClosingTest, AReceiverWithFewSendersCostsThemNoClose) {
  Lanes lanes = Order("m");

  Exchange(lanes);

  EXPECT_FALSE(Write(lanes).has_work());
}

TEST_F(ClosingTest, ACloseWaitsForItsWriteAndSurvivesACrash) {
  AddSilentSenders(kMarksCloseFrom);
  Lanes lanes = Order("m");
  Exchange(lanes);
  EXPECT_THAT(lanes.Next(kLater), IsEmpty());

  Lanes next(0);
  ASSERT_THAT(next.Load(Write(lanes)), IsOk());

  EXPECT_EQ(Exchange(next).first, 0);
  EXPECT_FALSE(Write(next).has_work());
}

TEST_F(ClosingTest, AStaleActivationCannotRepeatAMessageOfARetiredStream) {
  AddSilentSenders(kMarksCloseFrom);
  Lanes stale = Order("m");
  Lanes next(0);
  ASSERT_THAT(next.Load(Write(stale)), IsOk());
  Exchange(next);
  Write(next);
  Exchange(next);
  AddWholeOrders(kMarksDefault);

  Exchange(stale);

  EXPECT_EQ(applied_["m"], 1);
  EXPECT_THAT(stale.Next(now_ + 1h), IsEmpty());  // it has to write first, which its store refuses
}

TEST_F(ClosingTest, ADelayedMessageArrivesAfterAWriteWithANewTicket) {
  AddSilentSenders(kMarksCloseFrom);
  Lanes delayed = Order("m");
  AddWholeOrders(kMarksDefault + 1);
  Exchange(delayed);
  ASSERT_EQ(applied_["m"], 0);

  Write(delayed);
  AddWholeOrders(kMarksDefault / 2);
  Exchange(delayed);

  EXPECT_EQ(applied_["m"], 1);
}

TEST_F(ClosingTest, ALateCloseDoesNotEndTheMarkOfLaterMessages) {
  AddSilentSenders(kMarksCloseFrom);
  Lanes lanes = Order("m");
  Exchange(lanes);
  Write(lanes);
  const delivery::Parcel close = lanes.Next(now_).at(0).parcel;
  lanes.Push({{{"k", "main", "t"}, "n"}}, wall_);
  Write(lanes);
  const delivery::Parcel later = lanes.Next(now_).at(0).parcel;
  EXPECT_EQ(Apply(later).duplicates, 0);

  EXPECT_EQ(Apply(close).refusal, "");
  AddWholeOrders(2 * kMarksDefault);

  EXPECT_EQ(Apply(later).duplicates, 1);
}

TEST_F(ClosingTest, FullMarksPushBackUntilTheirSendersCloseOrExpire) {
  Lanes old = Order("old");
  const delivery::Parcel unconfirmed = old.Next(now_).at(0).parcel;
  EXPECT_EQ(Apply(unconfirmed).refusal, "");
  AddSilentSenders(kMarksOpenMax - 1);

  EXPECT_THAT(Apply(Order("new").Next(now_).at(0).parcel).refusal, HasSubstr("8192 senders"));
  wall_ += kMarkSilenceMax + 1min;
  EXPECT_EQ(Apply(Order("new").Next(now_).at(0).parcel).refusal, "");

  EXPECT_THAT(Apply(unconfirmed).refusal, HasSubstr("may have applied this message"));
  EXPECT_EQ(applied_["old"], 1);
  EXPECT_EQ(marks_.size(), 1);
}

TEST_F(ClosingTest, AProducerTakesTheTicketThatItsConsumerNeeds) {
  AddSilentSenders(kMarksCloseFrom);
  AddWholeOrders(kMarksDefault + 1);
  delivery::SendWindow window({}, {.stream = ++senders_, .first = 1});
  window.Release(window.Push("m"));

  for (int attempt = 0; attempt < 2; ++attempt) {
    now_ += 1min;
    window.Stamp(delivery::TicketAt(kStart - 1h));  // its clock is behind
    window.OnAnswer(Apply(window.Next(now_).value()), now_);
  }

  EXPECT_EQ(applied_["m"], 1);
  EXPECT_TRUE(window.awaits_close());
}

TEST_F(ClosingTest, ATickIsAppliedOnceAlthoughThousandsPassBeforeItsRepetition) {
  schedule::ScheduleTable table;
  const schedule::Definition at_once{.timing = When::At(kStart).timing(), .timeout = 1};
  for (int i = 0; i < 20'000; ++i) {
    ASSERT_THAT(table.Set({"k", "a", std::to_string(i)}, at_once, kStart), IsOk());
  }

  // The first answer is lost, and its repetition waits until all others are confirmed.
  for (bool is_lost = true; table.size() > 0;) {
    table.TakeChanges();
    table.OnStored(now_);
    const auto delivery = table.Next({kStart, table.size() == 1 ? kLater : now_});
    const ScheduleTick& tick = delivery.value().tick;
    ASSERT_THAT(tick.ApplyOnce(marks_, [&] { ++applied_[tick.name]; }), IsOk());
    const Status error = std::exchange(is_lost, false) ? absl::DeadlineExceededError("") : Status();
    table.OnAnswer(delivery->number, error.ok() ? StatusOr<bool>(true) : error, now_);
  }

  EXPECT_THAT(applied_, ::testing::Each(::testing::Pair(::testing::_, 1)));
  EXPECT_EQ(marks_.size(), kMarksDefault + 1);
}

}  // namespace
}  // namespace quern::closing_test

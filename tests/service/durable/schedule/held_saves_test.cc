// Outboxes, schedules, channels, topics and producers wait for the saves that a grain has begun with
// SaveSoon().

#include <chrono>
#include <functional>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../../runtime/manual_store.h"
#include "grains.h"
#include "quern/channels.h"
#include "quern/delivery.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"
#include "quern/topics.h"

namespace quern::schedule_test::held_saves {

using namespace std::chrono_literals;
using ::testing::IsEmpty;
using testing::IsOk;

struct Act {};
struct KioskApi : Protocol<void(Act), void(ScheduleTick)> {
  static constexpr std::string_view kKind = "kiosk";
};
using KioskState = StateWithOutbox<int64_t, Sold>;
using Effect = std::function<void(KioskState&)>;

struct Kiosk : Grain<KioskApi> {
  explicit Kiosk(Effect* its_effect) : effect(its_effect) {}
  void On(const Act&) { (*effect)(count); }
  Status On(const ScheduleTick&) { return count.ReplyWhenSaved(++*count).status(); }

  Effect* effect;
  KioskState count{this};
};

class HeldOutputTest : public ::testing::Test {
 protected:
  HeldOutputTest() {
    store_.held_kind = "kiosk";
    EXPECT_THAT(system_.Host<Kiosk>({}, &effect_), IsOk());
    EXPECT_THAT(system_.Host<Book>(), IsOk());
    EXPECT_THAT(HostSchedules(system_), IsOk());
  }

  void Do(Effect effect) {
    effect_ = std::move(effect);
    kiosk_.Tell(Act{});
    system_.RunUntilIdle();
  }
  void Sell() {
    Do([this](KioskState& count) {
      count.Send(book_, Sold{"k", ++*count});
      EXPECT_THAT(count.SaveSoon(), IsOk());
    });
  }
  void Land() {
    store_.Land();
    system_.RunUntilIdle();
  }
  void Fail() {
    store_.Fail(absl::UnavailableError("the store is unavailable"));
    system_.RunUntilIdle();
  }
  std::vector<int64_t> Booked() { return book_.Ask(GetSales{}).value()["k"]; }

  // Expects that `send` has no effect behind a save that fails, and one after a save that lands.
  void ExpectHeld(const std::function<void()>& send, const std::function<size_t()>& arrived) {
    const Effect effect = [&](KioskState& count) {
      EXPECT_THAT(count.SaveSoon(), IsOk());
      send();
    };
    Do(effect);
    Fail();
    Do(effect);
    EXPECT_EQ(arrived(), 0U);
    Land();
    EXPECT_EQ(arrived(), 1U);
  }

  Effect effect_;
  testing::ManualStore store_;
  testing::StepSystem system_{{.system = {.state_store = &store_}}};
  const Ref<KioskApi> kiosk_ = system_.Grain<KioskApi>("k");
  const Ref<BookApi> book_ = system_.Grain<BookApi>("main");
};

TEST_F(HeldOutputTest, AMessageOfAnOutboxLeavesAfterTheWriteThatHoldsIt) {
  for (int i = 0; i < 3; ++i) Sell();
  EXPECT_THAT(Booked(), IsEmpty());

  Land();
  EXPECT_EQ(Booked(), UpTo(1));
  Land();
  EXPECT_EQ(Booked(), UpTo(3));
}

TEST_F(HeldOutputTest, AValueAndItsMessagesFailTogether) {
  for (int i = 0; i < 3; ++i) Sell();
  Land();
  Fail();
  store_.held_kind.clear();

  Sell();
  system_.RunFor(1min);

  EXPECT_EQ(Booked(), UpTo(2));
}

TEST_F(HeldOutputTest, ATickIsHandledOnlyAfterItsCommit) {
  ASSERT_THAT(SetSchedule(kiosk_, "open", When::After(1s)), IsOk());
  system_.RunFor(2s);
  Fail();
  store_.held_kind.clear();

  system_.RunFor(1min);

  Do([](KioskState& count) { EXPECT_EQ(*count, 1); });
}

TEST_F(HeldOutputTest, AScheduleIsSetAfterTheWrite) {
  ExpectHeld([&] { SetSchedule(kiosk_, "open", When::After(1h)).IgnoreError(); },
             [&] { return ListSchedules(kiosk_).value().size(); });
}

TEST_F(HeldOutputTest, AChannelGetsAValueAfterTheWrite) {
  const auto receiver = system_.Receive<int64_t>("sales", {.buffer = 8}).value();
  const auto sender = system_.Send<int64_t>("sales").value();

  ExpectHeld([&] { (void)sender.Send(1); }, [&] { return receiver.size(); });
}

TEST_F(HeldOutputTest, ATopicGetsAMessageAfterTheWrite) {
  const auto subscription = system_.topics().Subscribe<int64_t>("sales").value();

  ExpectHeld([&] { system_.topics().Publish("sales", int64_t{1}).IgnoreError(); },
             [&] { return system_.topics().Stats().published; });
}

TEST_F(HeldOutputTest, AProducerGetsAMessageAfterTheWrite) {
  const auto producer = ReliableProducer<Sold>::Open(system_, book_).value();

  ExpectHeld([&] { producer.Send(Sold{"k", 1}).IgnoreError(); },
             [&] { return producer.stats().accepted; });
}

}  // namespace quern::schedule_test::held_saves

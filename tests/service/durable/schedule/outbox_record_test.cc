// The stored record of a StateWithOutbox, as other versions of a program read it.

#include "outbox_fixture.h"
#include "quern/runtime/internal/hex.h"

namespace quern::schedule_test {
namespace {

using namespace std::chrono_literals;
using Code = absl::StatusCode;
using ::testing::HasSubstr;
using testing::IsOk;
using testing::IsOkAndHolds;
using testing::StatusIs;

template <typename Count>
struct OtherTill : Grain<TillApi> {
  StatusOr<int64_t> On(const Sell&) { return count.SaveThen(++*count); }
  int64_t On(const GetCount&) { return *count; }
  Count count{this};
};

TEST_F(OutboxTest, ItReadsAPlainStateButAPlainStateRefusesItsRecord) {
  const auto start_with_plain_state = [&] {
    hosts_tills_ = false;
    Start();
    ASSERT_THAT(system_->Host<OtherTill<State<int64_t>>>(), IsOk());
    hosts_tills_ = true;
  };
  start_with_plain_state();
  ASSERT_THAT(till().Ask(Sell{}), IsOkAndHolds(1));

  Start();
  EXPECT_THAT(till().Ask(Sell{}), IsOkAndHolds(2));

  start_with_plain_state();
  EXPECT_THAT(till().Ask(GetCount{}),
              StatusIs(Code::kFailedPrecondition, HasSubstr("newer program")));
}

TEST_F(OutboxTest, AProgramThatLacksAStoredTypeOfMessageRefusesTheRecord) {
  store_->away = "book";
  ASSERT_THAT(till().Ask(Sell{}), IsOk());

  hosts_tills_ = false;
  Start();
  ASSERT_THAT((system_->Host<OtherTill<StateWithOutbox<int64_t, std::string>>>()), IsOk());

  EXPECT_THAT(till().Ask(GetCount{}), StatusIs(Code::kFailedPrecondition, HasSubstr(".Sold")));
}

struct DoublingTill : Grain<TillApi> {
  static Status Double(uint32_t /*from*/, std::string_view bytes, int64_t* out) {
    Status read = Codec<int64_t>::Decode(bytes, out);
    *out *= 2;
    return read;
  }
  StatusOr<int64_t> On(const Sell&) { return count.SaveThen(++*count); }
  int64_t On(const GetCount&) { return *count; }
  StateWithOutbox<int64_t, Sold> count{this, 2, &Double};
};

TEST_F(OutboxTest, AValueIsMigratedOnceAndRefusedByAnOlderProgram) {
  store_->away = "book";
  ASSERT_THAT(till().Ask(Sell{}), IsOk());

  hosts_tills_ = false;
  for (int run = 0; run < 2; ++run) {
    Start();
    ASSERT_THAT(system_->Host<DoublingTill>(), IsOk());
    system_->RunFor(1min);
    EXPECT_THAT(till().Ask(GetCount{}), IsOkAndHolds(2));
  }
  ASSERT_THAT(till().Ask(Sell{}), IsOkAndHolds(3));

  hosts_tills_ = true;
  Start();
  EXPECT_THAT(till().Ask(GetCount{}), StatusIs(Code::kFailedPrecondition,
                                               HasSubstr(": its state has schema version 2 and")));
}

TEST_F(OutboxTest, AValueThatDoesNotParseIsReportedWithItsOwnVersion) {
  Crash();
  store_->Put({"till", "t"}, {"\xff", 1, {}});
  Start();

  EXPECT_THAT(till().Ask(GetCount{}).status().ToString(),
              HasSubstr("its state of schema version 1 (this program: 1) does not parse"));
}

// The records that the first version with schedules has written for one reminder and one sale.
TEST_F(OutboxTest, StoredRecordsOfTheFirstVersionOpen) {
  Crash();
  const auto put = [&](const GrainId& id, uint32_t version, const char* hex) {
    store_->Put(id, {quern::internal::BytesOfHex(hex), version, {}});
  };
  put({"quern.schedules", "7"}, 1, "0801");
  put({"quern.schedules.page", "7.0"}, 1,
      "0a250a0b0a0474696c6c1201741a0012120a0a08001000180022002a00120018002000180020000a440a"
      "0c0a0474696c6c1201741a017812280a18080510001800220b3020302033202a202a202a2a0355544312"
      "0374656118002080b09dc2df011880c0fbbfdcc0bca31a20001000");
  put({"till", "t"}, 1'000'000'001,
      "0a0e080110011a080100000000000000125c088dd5e783948df4db271081c09ca2e9c2ae031a470a260a"
      "04626f6f6b12046d61696e1a18717565726e2e7363686564756c655f746573742e536f6c64121d08a6cc"
      "e3de9af3eb85b8011081c09ca2e9c2ae031a070a017410011a00");

  Start();
  system_->RunFor(1s);

  EXPECT_EQ(Booked(), UpTo(1));
  const auto listed = ListSchedules(system_->Grain<ScheduledApi>("t", "till")).value();
  ASSERT_EQ(listed.size(), 1);
  EXPECT_EQ(listed[0].name + ": " + listed[0].when.ToString() + ": " + listed[0].options.data,
            "x: cron 0 0 3 * * * in UTC: tea");
  EXPECT_EQ(listed[0].next, kStart + 3h);
}

}  // namespace
}  // namespace quern::schedule_test

// A consumer that clears its state still drops the messages that it has applied.

#include <functional>
#include <string>

#include "outbox_fixture.h"

namespace quern::schedule_test::cleared_consumer {

using testing::IsOk;
using testing::IsOkAndHolds;

struct Progress {
  int64_t steps = 0;
  Marks marks;
};
struct Tab {
  int64_t limit = 7;
  Progress progress;
};
struct End {
  bool forgets_senders = false;
};
struct Describe {};
struct TabApi : Protocol<Confirmation(Batch<Sold>), void(End), std::string(Describe)> {
  static constexpr std::string_view kKind = "tab";
};

template <typename TabState>
struct TabGrain : Grain<TabApi> {
  StatusOr<Confirmation> On(const Batch<Sold>& batch) {
    return tab.SaveThen(tab->progress.marks.Apply(batch, [this](const Sold&) {
      ++tab->progress.steps;
      ++tab->limit;
    }));
  }
  Status On(const End& end) {
    if (end.forgets_senders) tab->progress.marks = {};
    return tab.Clear();
  }
  std::string On(const Describe&) const {
    return (tab.exists() ? "version " : "none, version ") +
           std::to_string(tab.stored_schema_version()) + ", limit " + std::to_string(tab->limit) +
           ", steps " + std::to_string(tab->progress.steps);
  }
  TabState tab{this};
};

template <typename TabState>
class ClearedConsumerTest : public OneProcess {
 protected:
  static constexpr uint64_t kTicket = 100;
  static constexpr char kCleared[] = "none, version 0, limit 7, steps 0";

  ClearedConsumerTest() { Start(); }
  ~ClearedConsumerTest() override { Crash(); }

  void Host() override { ASSERT_THAT(system_->Host<TabGrain<TabState>>(), IsOk()); }
  Ref<TabApi> tab() { return system_->Grain<TabApi>("a"); }

  // Returns the number of duplicates.
  uint64_t Deliver(uint64_t number) {
    std::string sold;
    Codec<Sold>::Encode({"t", 1}, &sold);
    return tab().Ask(Batch<Sold>{{1, number, {sold}, kTicket, kTicket}}).value().duplicates;
  }
};

using States = ::testing::Types<State<Tab>, StateWithOutbox<Tab, Sold>>;
TYPED_TEST_SUITE(ClearedConsumerTest, States);

TYPED_TEST(ClearedConsumerTest, ARetryAfterAClearIsDropped) {
  ASSERT_EQ(this->Deliver(1), 0);

  ASSERT_THAT(this->tab().Ask(End{}), IsOk());

  EXPECT_THAT(this->tab().Ask(Describe{}), IsOkAndHolds(this->kCleared));
  EXPECT_EQ(this->Deliver(1), 1);
}

TYPED_TEST(ClearedConsumerTest, TheMarksOutlastTheActivationAndACrash) {
  ASSERT_EQ(this->Deliver(1), 0);
  ASSERT_THAT(this->tab().Ask(End{}), IsOk());

  ASSERT_THAT(this->system_->Deactivate(this->tab()), IsOk());
  this->Start();

  EXPECT_THAT(this->tab().Ask(Describe{}), IsOkAndHolds(this->kCleared));
  EXPECT_EQ(this->Deliver(1), 1);
  EXPECT_EQ(this->Deliver(2), 0);
  this->Start();
  EXPECT_THAT(this->tab().Ask(Describe{}), IsOkAndHolds("version 1, limit 8, steps 1"));
}

TYPED_TEST(ClearedConsumerTest, ClosedOrResetMarksLeaveNoData) {
  for (const bool closes : {true, false}) {
    ASSERT_EQ(this->Deliver(1), 0);
    if (closes) {
      ASSERT_THAT(this->tab().Ask(Batch<Sold>{{1, 0, {}, this->kTicket}}), IsOk());
    }

    ASSERT_THAT(this->tab().Ask(End{.forgets_senders = !closes}), IsOk());

    EXPECT_FALSE(this->store_->records.contains("tab/a")) << closes;
  }
}

using ClearedPlainConsumerTest = ClearedConsumerTest<State<Tab>>;

// An older program keeps all marks of a record.
TEST_F(ClearedPlainConsumerTest, AValueThatAnOlderProgramHasSavedSinceExists) {
  ASSERT_EQ(Deliver(1), 0);
  ASSERT_THAT(tab().Ask(End{}), IsOk());
  Crash();
  StateSnapshot rewritten = store_->records.at("tab/a");
  rewritten.data.clear();
  Codec<Tab>::Encode({.limit = 50, .progress = {}}, &rewritten.data);

  store_->Put({"tab", "a"}, rewritten);
  Start();

  EXPECT_THAT(tab().Ask(Describe{}), IsOkAndHolds("version 1, limit 50, steps 0"));
}

}  // namespace quern::schedule_test::cleared_consumer

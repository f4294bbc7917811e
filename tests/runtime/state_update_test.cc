// State::Update(), and the State of a grain whose struct changes between two programs.

#include <chrono>
#include <functional>
#include <stdexcept>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
#include "quern/runtime/memory_state_catalog.h"
#include "quern/runtime/state_transfer.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"

namespace quern::testing::state_update_test {

using namespace std::chrono_literals;
using Code = absl::StatusCode;

enum class Ending : uint8_t { kOk, kError, kThrow, kSave, kNested };
struct Pay {
  int64_t cents = 0;
  Ending ending = Ending::kOk;
  int64_t wait_ms = 0;
};
struct Show {};
struct PurseApi : Protocol<int64_t(Pay), std::string(Show)> {
  static constexpr std::string_view kKind = "purse";
};
struct NapApi : Protocol<void(int64_t)> {};
struct Nap : Actor<NapApi> {
  Status On(const int64_t& ms, Context& context) { return context.Sleep(ms * 1ms); }
};

struct Purse : Grain<PurseApi> {
  StatusOr<int64_t> On(const Pay& m, Context& context) {
    return cents.Update([&](int64_t& value) -> StatusOr<int64_t> {
      value += m.cents;
      cents.set_mark("payments", cents.mark("payments") + 1);
      if (m.ending != Ending::kOk) cents.set_mark("failed", 1);
      if (m.wait_ms != 0) context.system().SpawnUnnamed<Nap>().value().Ask(m.wait_ms).IgnoreError();
      if (m.ending == Ending::kThrow) throw std::runtime_error("the bank is closed");
      if (m.ending == Ending::kError) return absl::FailedPreconditionError("the bank refuses");
      if (m.ending == Ending::kSave) return cents.SaveThen(value);
      if (m.ending == Ending::kNested) return cents.Update([](int64_t& inner) { return inner; });
      return value;
    });
  }
  std::string On(const Show&) {
    std::string text = std::to_string(*cents);
    for (const auto& [source, mark] : cents.marks())
      text += " " + source + "=" + std::to_string(mark);
    return text;
  }
  State<int64_t> cents{this};
};

TEST(StateUpdateTest, AFailedUpdateChangesNothing) {
  for (const Ending ending : {Ending::kError, Ending::kThrow, Ending::kSave, Ending::kNested}) {
    StepSystem system;
    ASSERT_THAT(system.Host<Purse>(), IsOk());
    const auto purse = system.Grain<PurseApi>("ann");
    ASSERT_THAT(purse.Ask(Pay{1000}), IsOkAndHolds(1000));

    EXPECT_FALSE(purse.Ask(Pay{-100, ending}).ok());

    EXPECT_THAT(purse.Ask(Pay{1}), IsOkAndHolds(1001));
    ASSERT_THAT(system.Deactivate(purse), IsOk());
    EXPECT_THAT(purse.Ask(Show{}), IsOkAndHolds("1001 payments=2"));
  }
}

TEST(StateUpdateTest, UpdatesOfAReentrantGrainRunOneAfterAnother) {
  StepSystem system;
  ASSERT_THAT(system.Host<Purse>({.reentrancy = Reentrancy::kAllowAll}), IsOk());
  const auto purse = system.Grain<PurseApi>("ann");

  auto refused = purse.AskAsync(Pay{500, Ending::kError, 100});
  auto paid = purse.AskAsync(Pay{1, Ending::kOk, 10});

  EXPECT_THAT(paid.Await(), IsOkAndHolds(1));
  EXPECT_THAT(refused.Await(), StatusIs(Code::kFailedPrecondition));
  EXPECT_THAT(purse.Ask(Show{}), IsOkAndHolds("1 payments=1"));
}

struct Deposit {
  int64_t cents = 0;
  bool saves = true;
};
struct BankApi : Protocol<int64_t(Deposit)> {
  static constexpr std::string_view kKind = "bank";
};
struct OldBook {
  int64_t limit = 900;
  int64_t cents = 0;
};
struct NewBook {
  int64_t points = 0;
  int64_t limit = 0;
  int64_t cents = 0;
};

// Answers with the cents, and with a million for each point.
template <typename Book, uint32_t version = 1>
struct Bank : Grain<BankApi> {
  StatusOr<int64_t> On(const Deposit& m) {
    int64_t answer = book->cents += m.cents;
    if constexpr (requires { book->points; }) answer += 1'000'000 * ++book->points;
    return m.saves ? book.SaveThen(answer) : answer;
  }
  State<Book> book{this, version};
};

class ChangedStateTest : public ::testing::Test {
 protected:
  template <typename G>
  StatusOr<int64_t> Release(int64_t cents, const std::function<void(System&)>& before = nullptr) {
    System system(SystemOptions{.workers = 1, .state_store = &store_});
    EXPECT_THAT(system.Host<G>(), IsOk());
    if (before != nullptr) before(system);
    return system.Grain<BankApi>("ann").Ask(Deposit{cents});
  }

  // Stores a book as a version of Quern without layouts does.
  void StoreWithoutLayout(const OldBook& book) {
    StateSnapshot snapshot{.data = {}, .schema_version = 1, .marks = {}};
    Codec<OldBook>::Encode(book, &snapshot.data);
    store_.Claim({"bank", "ann"}, {}, 1s, [&](StatusOr<ClaimedState> claimed) {
      store_.Save(claimed.value().claim, snapshot, 1s, [](const StatusOr<StateClaim>&) {});
    });
  }

  MemoryStateCatalog catalog_;
  StateStore& store_ = catalog_.store();
};

TEST_F(ChangedStateTest, AnInsertedFieldSurvivesARollback) {
  ASSERT_THAT(Release<Bank<OldBook>>(5000), IsOkAndHolds(5000));

  EXPECT_THAT(Release<Bank<NewBook>>(1), IsOkAndHolds(1'005'001));
  EXPECT_THAT(Release<Bank<OldBook>>(1), IsOkAndHolds(5002));
  EXPECT_THAT(Release<Bank<NewBook>>(1), IsOkAndHolds(2'005'003));
}

TEST_F(ChangedStateTest, AHigherSchemaVersionDropsARemovedField) {
  using Without = Bank<OldBook, 2>;
  using With = Bank<NewBook, 2>;
  ASSERT_THAT(Release<Bank<NewBook>>(5000), IsOkAndHolds(1'005'000));

  ASSERT_THAT(Release<Without>(0), IsOkAndHolds(5000));

  EXPECT_THAT(Release<With>(0), IsOkAndHolds(1'005'000));
}

TEST_F(ChangedStateTest, AddLayoutsPreparesAnOldRecordAndSavesNothingElse) {
  StoreWithoutLayout({900, 5000});

  const auto saved = Release<Bank<OldBook>>(0, [&](System& system) {
    const auto bank = system.Grain<BankApi>("ann");
    EXPECT_THAT(bank.Ask(Deposit{7, /*saves=*/false}), IsOkAndHolds(5007));
    EXPECT_THAT(AddLayouts(system, catalog_, {.kind = "bank"}), IsOkAndHolds(1U));
    EXPECT_THAT(AddLayouts(system, catalog_, {.kind = "bank"}), IsOkAndHolds(0U));
    catalog_.Find({"bank", "ann"}, 1s, [](const StatusOr<StoredState>& stored) {
      NewBook book;
      EXPECT_THAT(Codec<NewBook>::Decode(stored.value().snapshot.data, &book), IsOk());
      EXPECT_EQ(book.cents, 5000);
    });
  });

  EXPECT_THAT(saved, IsOkAndHolds(5007));
}

}  // namespace quern::testing::state_update_test

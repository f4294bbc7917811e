// State::Update(), and the State of a grain whose struct changes between two programs.

#include <chrono>
#include <deque>
#include <functional>
#include <stdexcept>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "manual_store.h"
#include "quern/quern.h"
#include "quern/runtime/memory_state_catalog.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/state_transfer.h"
#include "quern/runtime/stored_map.h"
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

struct Play {
  uint32_t script = 0;
};
struct TallyApi : Protocol<void(Play)> {
  static constexpr std::string_view kKind = "tally";
};
struct Tally;
using Script = std::function<Status(Tally&)>;

struct Tally : Grain<TallyApi> {
  explicit Tally(const std::deque<Script>* its_scripts) : scripts(its_scripts) {}
  Status OnActivate() override {
    if (!count.exists()) *count = 100;
    return absl::OkStatus();
  }
  Status On(const Play& play) { return scripts->at(play.script)(*this); }
  using GrainBase::DeactivateSoon;

  const std::deque<Script>* const scripts;
  State<int64_t> count{this};
  StoredMap<int, int64_t> map{this, "map"};
};

class UnsavedStateTest : public ::testing::Test {
 protected:
  explicit UnsavedStateTest(Reentrancy mode = Reentrancy::kOff) {
    EXPECT_THAT(system_.Host<Tally>({.idle_timeout = 10min, .reentrancy = mode}, &scripts_),
                IsOk());
  }

  static Status No() { return absl::OutOfRangeError("no"); }
  Play Add(Script script) {
    scripts_.push_back(std::move(script));
    return {static_cast<uint32_t>(scripts_.size() - 1)};
  }
  void In(Script script) { tally_.Ask(Add(std::move(script))).IgnoreError(); }

  // Returns what the next activation finds.
  std::string AfterIdleness() {
    system_.RunFor(20min);
    EXPECT_EQ(system_.CountGrains(), 0U);
    std::string text;
    In([&](Tally& m) {
      text = m.count.exists() ? std::to_string(*m.count) : "none";
      if (m.count.mark("a") != 0) text += " mark";
      if (!m.map.empty()) text += " entry";
      return Status();
    });
    return text;
  }

  // Fails the save that waits and its first repetition, and lets the next one land.
  void FailTwice() {
    for (int i = 0; i < 2; ++i) {
      ASSERT_EQ(store_.waiting(), 1U);
      if (i == 1) store_.held_kind.clear();
      store_.Fail(absl::UnavailableError("no store"));
      system_.RunFor(200ms);
    }
  }
  double Losses() { return system_.Metrics().Value("quern_unsaved_losses_total", "tally"); }

  std::deque<Script> scripts_;
  ManualStore store_;
  StepSystem system_{{.system = {.state_store = &store_}}};
  const Ref<TallyApi> tally_ = system_.Grain<TallyApi>("a");
};

TEST_F(UnsavedStateTest, AnEndInOrderSavesTheValueAndTheParts) {
  In([](Tally& m) { return ++*m.count, Status(); });
  EXPECT_EQ(AfterIdleness(), "101");

  In([](Tally& m) { return m.count.set_mark("a", 1), Status(); });
  EXPECT_EQ(AfterIdleness(), "101 mark");

  In([](Tally& m) { return m.map.Set(1, 1), m.DeactivateSoon(), Status(); });
  EXPECT_EQ(AfterIdleness(), "101 mark entry");
}

TEST_F(UnsavedStateTest, AnEndWithoutAChangeWritesNothing) {
  store_.held_kind = "tally";
  In([](Tally& m) { return m.count.Update([&](int64_t& n) { return m.map.Set(1, ++n), No(); }); });
  In([](Tally&) { return Status(); });
  EXPECT_EQ(AfterIdleness(), "none");
  store_.held_kind.clear();

  In([](Tally& m) { return ++*m.count, m.count.Save(); });
  store_.held_kind = "tally";
  EXPECT_EQ(AfterIdleness(), "101");
  store_.held_kind.clear();

  In([](Tally& m) { return m.count.Clear(); });
  store_.held_kind = "tally";
  EXPECT_EQ(AfterIdleness(), "none");
  EXPECT_EQ(store_.writes, 0);
}

TEST_F(UnsavedStateTest, ARefusalDoesNotTakeTheChangeOfAnotherHandler) {
  In([](Tally& m) { return m.count.Save().IgnoreError(), ++*m.count, Status(); });
  In([](Tally&) { return No(); });

  EXPECT_EQ(AfterIdleness(), "101");
}

TEST_F(UnsavedStateTest, AnEndDoesNotSaveForAFailedHandler) {
  const Script fails = [](Tally& m) { return *m.count = -1, No(); };
  In([](Tally& m) { return ++*m.count, m.count.Save(); });
  In(fails);
  tally_.Tell(Add(fails));
  EXPECT_EQ(AfterIdleness(), "101");

  In([&](Tally& m) { return m.DeactivateSoon(), fails(m); });
  EXPECT_EQ(AfterIdleness(), "101");

  In([&](Tally& m) -> Status { throw std::runtime_error(fails(m).ToString()); });
  EXPECT_EQ(AfterIdleness(), "101");
}

TEST_F(UnsavedStateTest, TheLastSaveOutlastsAStoreThatIsUnavailable) {
  store_.held_kind = "tally";
  In([](Tally& m) { return ++*m.count, m.DeactivateSoon(), Status(); });
  system_.RunFor(10ms);

  FailTwice();

  EXPECT_EQ(AfterIdleness(), "101");
  EXPECT_EQ(Losses(), 0);
}

TEST_F(UnsavedStateTest, ASaveWithEarlierChangesOutlastsAStoreThatIsUnavailable) {
  const Script adds = [](Tally& m) { return ++*m.count, Status(); };
  const auto add = [](int64_t& count) { count += 10; };
  const std::pair<Script, Script> cases[] = {
      {adds, [](Tally& m) { return m.count.Save(); }},
      {adds, [&](Tally& m) { return m.count.Update(add); }},
      {adds, [&](Tally& m) { return m.count.UpdateSoon(add); }},
      {[](Tally& m) { return m.map.Set(1, 1), Status(); },
       [](Tally& m) { return ++*m.count, m.count.Save(); }}};

  for (const auto& [first, second] : cases) {
    In(first);
    store_.held_kind = "tally";
    auto saved = tally_.AskAsync(Add(second));
    system_.RunFor(10ms);
    FailTwice();
    EXPECT_THAT(saved.Await(), IsOk());
  }

  EXPECT_EQ(AfterIdleness(), "124 entry");
  EXPECT_EQ(Losses(), 0);
}

TEST_F(UnsavedStateTest, AnUpdateAfterAReadStillFailsAtOnce) {
  In([](Tally& m) { return *m.count == 100 ? Status() : No(); });
  store_.held_kind = "tally";
  auto saved =
      tally_.AskAsync(Add([](Tally& m) { return m.count.Update([](int64_t& n) { ++n; }); }));
  system_.RunFor(10ms);

  store_.Fail(absl::UnavailableError("no store"));

  EXPECT_THAT(saved.Await(), StatusIs(Code::kUnavailable));
  EXPECT_EQ(AfterIdleness(), "none");
  EXPECT_EQ(Losses(), 0);
}

TEST_F(UnsavedStateTest, ACrashOfTheGrainThatTakesAnEarlierChangeIsCounted) {
  const Script adds = [](Tally& m) { return ++*m.count, Status(); };
  const Script throws = [](Tally& m) -> Status {
    throw std::runtime_error(std::to_string(++*m.count));
  };
  In(throws);
  EXPECT_EQ(AfterIdleness(), "none");
  EXPECT_EQ(Losses(), 0);

  In(adds);
  In(throws);
  EXPECT_EQ(AfterIdleness(), "none");
  EXPECT_EQ(Losses(), 1);

  In(adds);
  store_.held_kind = "tally";
  tally_.Tell(Add([](Tally& m) { return ++*m.count, m.count.Save(); }));
  system_.RunFor(10ms);
  store_.Fail(absl::UnavailableError("no store"));
  EXPECT_EQ(AfterIdleness(), "none");
  EXPECT_EQ(Losses(), 2);
}

class OverlappingUpdateTest : public UnsavedStateTest {
 protected:
  OverlappingUpdateTest() : UnsavedStateTest(Reentrancy::kAllowAll) {}

  // Lets other handlers of the calling grain run.
  Status Wait(int64_t ms) { return system_.SpawnUnnamed<Nap>().value().Ask(ms, 1h); }
  Play FailingUpdate(std::function<void()> wait) {
    return Add([wait = std::move(wait)](Tally& m) {
      return m.count.Update([&](int64_t& count) { return count = -1, wait(), No(); });
    });
  }
};

TEST_F(OverlappingUpdateTest, AFailedUpdateUndoesNoChangeOfAnotherHandler) {
  auto earlier = tally_.AskAsync(Add([&](Tally& m) {
    int64_t& count = *m.count;
    Wait(10).IgnoreError();
    count += 1;
    return m.count.Save();
  }));
  auto update = tally_.AskAsync(FailingUpdate([&] { Wait(100).IgnoreError(); }));
  auto later =
      tally_.AskAsync(Add([](Tally& m) { return m.map.Set(1, *m.count += 10), Status(); }));

  EXPECT_THAT(earlier.Await(), IsOk());
  EXPECT_THAT(update.Await(), StatusIs(Code::kOutOfRange));
  EXPECT_THAT(later.Await(), IsOk());
  EXPECT_EQ(AfterIdleness(), "111 entry");
}

TEST_F(OverlappingUpdateTest, AHandlerThatHasWaitedForItsSaveAlsoWaitsForTheUpdate) {
  const Play fails = FailingUpdate([&] { Wait(2000).IgnoreError(); });
  auto update = tally_.AskAsync(Add([&](Tally& m) { return Wait(10).IgnoreError(), m.On(fails); }));
  auto saves = tally_.AskAsync(
      Add([](Tally& m) { return m.count.Save().IgnoreError(), ++*m.count, Status(); }));
  store_.held_kind = "tally";
  system_.RunFor(1s);
  store_.held_kind.clear();
  store_.Land();

  EXPECT_THAT(saves.Await(), IsOk());
  EXPECT_THAT(update.Await(), StatusIs(Code::kOutOfRange));
  EXPECT_EQ(AfterIdleness(), "101");
}

TEST_F(OverlappingUpdateTest, AnAskThatComesBackToAnUpdateNamesTheWayOut) {
  const Play nothing = Add([](Tally&) { return Status(); });
  const Play asks_back = Add([&](Tally&) { return tally_.Ask(nothing); });

  const Status asked = tally_.Ask(Add([&](Tally& m) {
    return m.count.Update([&](int64_t&) { return system_.Grain<TallyApi>("b").Ask(asks_back); });
  }));

  EXPECT_THAT(asked, StatusIs(Code::kFailedPrecondition, ::testing::HasSubstr("outside Update()")));
}

TEST_F(OverlappingUpdateTest, AnUpdateThatNeedsTheLockOfAnotherHandlerDoesNotHang) {
  FiberMutex mutex;
  auto holder = tally_.AskAsync(Add([&](Tally&) {
                                  const FiberMutexLock lock(mutex);
                                  return Wait(10);
                                }),
                                1h);
  auto update = tally_.AskAsync(FailingUpdate([&] { const FiberMutexLock lock(mutex); }), 1h);

  EXPECT_THAT(update.Await(), StatusIs(Code::kAborted));
  holder.Await().IgnoreError();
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

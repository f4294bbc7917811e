// Projections and journals whose events change, and the tables of projections.

#include <absl/strings/str_cat.h>

#include "releases.h"

namespace quern::history_test {

struct Bought {
  int64_t cents = 0;
};
struct Refunded {
  int64_t cents = 0;
};
struct Purchased {  // was Bought
  int64_t cents = 0;
};
struct PurchasedWithName {
  static constexpr std::string_view kQuernName = "quern.history_test.Bought";
  int64_t cents = 0;
};
struct Unheard {  // no History of this program has it
  int64_t cents = 0;
};
struct Nameless {
  int64_t cents = 0;
};

}  // namespace quern::history_test

template <>
struct quern::Codec<quern::history_test::Nameless> : DerivedCodec<history_test::Nameless> {
  static constexpr std::string_view kName = {};
};

namespace quern::history_test {
namespace {

struct TillApi : Protocol<void(Pay), void(Trim)> {
  static constexpr std::string_view kKind = "till";
};

struct Till : Grain<TillApi> {
  Status On(const Pay& pay) {
    for (const int64_t cents : pay.cents)
      cents > 0 ? history.Record(Bought{cents}) : history.Record(Refunded{cents});
    return count.Save();
  }
  Status On(const Trim& trim) {
    history.DeleteUpTo(trim.number);
    return count.Save();
  }

  State<int64_t> count{this};
  History<Bought, Refunded> history{this};
};

template <typename... Events>
Projection Ledger(ProjectionOptions options = {.name = "ledger"}) {
  options.kind = "till";
  options.create = {"CREATE TABLE IF NOT EXISTS ledger (till text, cents bigint)"};
  options.reset = {"DELETE FROM ledger"};
  options.poll_every = 5ms;
  options.timeout = kPatience;
  return ProjectToSql<Events...>(
      options, [](const Recorded<EventOf<Events...>>& recorded, Sql& sql) {
        const auto add = [&](const auto& event) {
          sql.Add("INSERT INTO ledger VALUES ($1, $2)", recorded.key, event.cents);
        };
        if constexpr (sizeof...(Events) == 1) {
          add(recorded.event);
        } else {
          std::visit(add, recorded.event);
        }
      });
}

class EventsTest : public ReleasesTest {
 protected:
  EventsTest() { Release<Till>({.keep_events = true}); }

  void Book(const std::string& till, std::vector<int64_t> cents) {
    ASSERT_THAT(system_->Grain<TillApi>(till).Ask(Pay{std::move(cents)}, kPatience), IsOk());
  }
  // Stores an event as another release would.
  void BookAs(const std::string& type) {
    const ClaimedState claimed =
        Begin<ClaimedState>([&](auto done) {
          database_.store().Claim({"till", type}, {.counter = 1}, kPatience, done);
        })
            .get()
            .value();
    ASSERT_THAT(
        database_
            .Save(claimed.claim, {.data = {}, .marks = {}, .events = {{1, {}, type, "\x08\x07"}}})
            .status(),
        IsOk());
  }

  // Returns the sum of the table once the projection has caught up, or the error that holds it up.
  std::string Run(const Projection& ledger) {
    Release<Till>({.keep_events = true});
    EXPECT_THAT(ledger.Start(*system_), IsOk());
    return Outcome(ledger);
  }
  std::string Outcome(const Projection& ledger) {
    ProjectionProgress progress;
    EXPECT_TRUE(Eventually([&] {
      progress = ledger.Progress(*system_).value().front();
      return progress.lag == 0 || !progress.error.ok();
    }));
    return progress.lag == 0 ? Sum() : progress.error.ToString();
  }
  // Each version handles an event, and so has entered the description.
  void UpgradeTo(const Projection& newer) {
    Book("a", {60});
    ASSERT_EQ(Run(Ledger<Bought>()), "60");
    Release<Till>({.keep_events = true});
    Book("a", {40});
    ASSERT_EQ(Run(newer), "100");
  }
  std::string Sum() { return database_.Sql("SELECT sum(cents) FROM ledger"); }
};

TEST_P(EventsTest, ATypeThatIsLeftOutOnPurposeOnlyMovesTheOffset) {
  Book("a", {100, -30, 5});

  EXPECT_EQ(Run(Ledger<Bought>()), "105");
}

TEST_P(EventsTest, AnOlderVersionLeavesAnAddedTypeToTheNewerOne) {
  UpgradeTo(Ledger<Bought, Refunded>());
  Release<Till>({.keep_events = true});
  Book("a", {5, -30, 1});

  EXPECT_THAT(Run(Ledger<Bought>()), HasSubstr("a newer version of the projection lists its type"));
  EXPECT_EQ(Sum(), "105");
  EXPECT_EQ(Run(Ledger<Bought, Refunded>()), "76");
}

TEST_P(EventsTest, AfterARollbackARebuildOrLeavesOutContinues) {
  UpgradeTo(Ledger<Bought, Refunded>());
  Release<Till>({.keep_events = true});
  Book("a", {-30, 1});

  ASSERT_THAT(Ledger<Bought>().Rebuild(*system_), IsOk());
  EXPECT_EQ(Run(Ledger<Bought>()), "101");
  Release<Till>({.keep_events = true});
  ASSERT_THAT((Ledger<Bought, Refunded>().Rebuild(*system_)), IsOk());
  EXPECT_EQ(Run(Ledger<Bought>({.name = "ledger", .leaves_out = {"quern.history_test.Refunded"}})),
            "101");
}

TEST_P(EventsTest, ATypeThatTheProgramDoesNotKnowIsNotSkipped) {
  Book("a", {100});
  BookAs("shop.Cancelled");

  EXPECT_THAT(Run(Ledger<Bought>()), HasSubstr("does not know its type shop.Cancelled"));
  EXPECT_EQ(Run(Ledger<Bought>({.name = "ledger", .leaves_out = {"shop.Cancelled"}})), "100");
}

TEST_P(EventsTest, ARenamedTypeIsNotSkippedByAProgramWithoutTheGrain) {
  BookAs("quern.history_test.Unheard");
  ASSERT_EQ(Run(Ledger<Unheard>()), "7");
  const Projection renamed = Ledger<Purchased>();
  Release<Till>({.keep_events = true});

  EXPECT_THAT(renamed.Rebuild(*system_), StatusIs(Code::kFailedPrecondition, HasSubstr("Unheard")));
  EXPECT_EQ(Sum(), "7");
  ASSERT_THAT(renamed.SetOffset(*system_, 0), IsOk());
  EXPECT_THAT(Run(renamed), HasSubstr("give a renamed type its former kQuernName"));
}

TEST_P(EventsTest, ARebuildAfterARollbackPassesTheTypesThatItDoesNotKnow) {
  UpgradeTo(Ledger<Bought, Unheard>());
  BookAs("quern.history_test.Unheard");
  Release<Till>({.keep_events = true});

  ASSERT_THAT(Ledger<Bought>().Rebuild(*system_), IsOk());

  EXPECT_EQ(Run(Ledger<Bought>()), "100");
}

TEST_P(EventsTest, ARenamedTypeThatKeepsItsNameIsRead) {
  Book("a", {100});

  EXPECT_EQ(Run(Ledger<PurchasedWithName>()), "100");
}

TEST_P(EventsTest, ARebuildAfterADeletionIsRefusedBeforeItEmptiesTheTable) {
  const Projection ledger = Ledger<Bought>();
  Book("a", {100});
  Book("b", {5});
  ASSERT_EQ(Run(ledger), "105");
  ASSERT_THAT(system_->Grain<TillApi>("a").Ask(Trim{1}, kPatience), IsOk());
  ASSERT_TRUE(Eventually([&] { return database_.Sql("SELECT count(*) FROM grain_event") == "1"; }));

  EXPECT_THAT(ledger.Rebuild(*system_),
              StatusIs(Code::kFailedPrecondition, HasSubstr("passes_gaps")));

  EXPECT_EQ(Sum(), "105");
  const Projection passing = Ledger<Bought>({.name = "ledger", .passes_gaps = true});
  Release<Till>({.keep_events = true});
  EXPECT_THAT(passing.Rebuild(*system_), IsOk());
  EXPECT_EQ(Run(passing), "5");
}

TEST_P(EventsTest, AProjectionThatWasRemovedOrRenamedAppliesNoEventTwice) {
  Book("a", {100});
  ASSERT_EQ(Run(Ledger<Bought>()), "100");
  Release<Till>({.keep_events = true});
  ASSERT_THAT(Ledger<Bought>().Remove(*system_), IsOk());

  for (const char* name : {"ledger", "renamed"}) {
    const Projection again = Ledger<Bought>({.name = name});
    EXPECT_THAT(Run(again), HasSubstr("call Rebuild()"));
    EXPECT_THAT(again.Rebuild(*system_), IsOk());
    EXPECT_THAT(again.AwaitCaughtUp(*system_, kPatience), IsOk());
    EXPECT_EQ(Sum(), "100");
  }
}

const Projection kLedgerBeforeMain = Ledger<Bought>();

TEST_P(EventsTest, AProjectionThatIsMadeBeforeMainGetsItsEvents) {
  Book("a", {100});

  EXPECT_EQ(Run(kLedgerBeforeMain), "100");
}

TEST_P(EventsTest, AnEventWithAnEmptyNameIsRefused) {
  EXPECT_THAT(Ledger<Nameless>().Start(*system_),
              StatusIs(Code::kInvalidArgument, HasSubstr("empty kName")));
}

TEST_P(EventsTest, SelectBindsItsValuesAndOnlyReads) {
  const Projection ledger = Ledger<Bought>();
  const std::string odd = "a'; DROP TABLE ledger; --";
  Book(odd, {100, 5});
  Book("b", {7});
  ASSERT_EQ(Run(ledger), "112");
  const WallTime time(1'700'000'000s + 500ms);

  EXPECT_THAT((ledger.Select<std::string, int64_t>(
                  *system_, "SELECT till, cents FROM ledger WHERE till = $1 ORDER BY cents;", odd)),
              IsOkAndHolds(ElementsAre(std::tuple(odd, 5), std::tuple(odd, 100))));
  EXPECT_THAT((ledger.Select<std::optional<int64_t>, double, bool, WallTime>(
                  *system_,
                  "SELECT max(cents), 0.1 + CAST($2 AS double precision), 1 = 1, $3 FROM ledger "
                  "WHERE cents > $1",
                  500, 0.2, time)),
              IsOkAndHolds(ElementsAre(std::tuple(std::nullopt, 0.1 + 0.2, true, time))));
  EXPECT_THAT(ledger.Select<int64_t>(*system_, "SELECT till FROM ledger"),
              StatusIs(Code::kInvalidArgument, HasSubstr("column 1")));
  EXPECT_THAT(ledger.Select<int64_t>(*system_, "SELECT price FROM ledger"),
              StatusIs(Code::kInvalidArgument, HasSubstr("price")));
  EXPECT_THAT(ledger.Select<int64_t>(*system_, "DELETE FROM ledger RETURNING cents"),
              StatusIs(Code::kInvalidArgument));
  EXPECT_THAT(
      ledger.Select<int64_t>(
          *system_,
          "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n"),
      StatusIs(Code::kOutOfRange));
  EXPECT_EQ(Sum(), "112");
}

INSTANTIATE_TEST_SUITE_P(Stores, EventsTest, ::testing::Values("Sqlite", "Postgres"), NameOfStore);

// ---- Journals

struct Cents {
  void Apply(const Paid& paid) { sum += paid.cents; }
  int64_t sum = 0;
};
struct Payments {
  void Apply(const Paid& paid) { sum += std::to_string(paid.cents) + ";"; }
  std::string sum = {};
};

struct Rebuild {
  static constexpr std::string_view kQuernName = "test.Rebuild";
  bool discards = false;
};
struct PurseApi : Protocol<void(Pay), std::string(Rebuild), std::string(Show)> {
  static constexpr std::string_view kKind = "person";
};

template <typename T, uint32_t kVersion>
struct Purse : Grain<PurseApi> {
  Status On(const Pay& pay) {
    journal.Record(Paid{pay.cents.front()});
    return journal.Save();
  }
  StatusOr<std::string> On(const Rebuild& rebuild) {
    const Status rebuilt = journal.Rebuild({.discards_former_state = rebuild.discards});
    return rebuilt.ok() ? StatusOr<std::string>(On(Show{})) : rebuilt;
  }
  std::string On(const Show&) { return absl::StrCat(journal->sum); }

  Journal<T, Paid> journal{this, {.snapshot_every = 1, .schema_version = kVersion}};
};

using JournalChangesTest = ReleasesTest;

TEST_P(JournalChangesTest, ARebuildDoesNotDropWhatAStateHasSaved) {
  Release<Holder<Cents>>({});
  ASSERT_THAT(Put("a", Cents{5000}), IsOk());
  Release<Purse<Cents, 1>>({.keep_events = true});
  ASSERT_THAT(system_->Grain<PurseApi>("a").Ask(Pay{{20}}, kPatience), IsOk());
  Release<Purse<Cents, 2>>({.keep_events = true});
  const auto purse = system_->Grain<PurseApi>("a");

  EXPECT_THAT(purse.Ask(Rebuild{}, kPatience),
              StatusIs(Code::kFailedPrecondition, HasSubstr("had a State")));

  EXPECT_THAT(purse.Ask(Show{}, kPatience), IsOkAndHolds("5020"));
  EXPECT_THAT(purse.Ask(Rebuild{true}, kPatience), IsOkAndHolds("20"));
}

TEST_P(JournalChangesTest, AnOlderSnapshotThatCannotBeReadIsReplacedByTheEvents) {
  Release<Purse<Cents, 1>>({.keep_events = true});
  for (const int64_t cents : {1, 2})
    ASSERT_THAT(system_->Grain<PurseApi>("a").Ask(Pay{{cents}}, kPatience), IsOk());

  Release<Purse<Payments, 2>>({.keep_events = true});

  EXPECT_THAT(system_->Grain<PurseApi>("a").Ask(Show{}, kPatience), IsOkAndHolds("1;2;"));
}

INSTANTIATE_TEST_SUITE_P(Stores, JournalChangesTest, kAllStores, NameOfStore);

}  // namespace
}  // namespace quern::history_test

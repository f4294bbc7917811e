// Erase() and the expiry of replies, on each kind of store and in virtual time.

#include <sqlite3.h>

#include <optional>
#include <sstream>
#include <string>
#include <vector>

#include "../postgres/server.h"
#include "marker.h"
#include "quern/erase.h"
#include "quern/outbox.h"
#include "quern/quern.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/fiber_group.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/internal/history_tables.h"
#include "quern/runtime/journal.h"
#include "quern/runtime/memory_state_catalog.h"
#include "quern/runtime/sqlite_state_store.h"
#include "quern/runtime/state_transfer.h"
#include "quern/runtime/stored_map.h"
#include "quern/testing/step_system.h"
#include "watched_store.h"

namespace quern::erasure_test {

using namespace std::chrono_literals;
using Code = absl::StatusCode;
using postgres::Begin;
using postgres::kPatience;
using ::testing::HasSubstr;
using testing::IsOk;
using testing::IsOkAndHolds;
using testing::StatusIs;

struct Text {
  std::string text = {};
};
// Puts the text into each part of the grain, so many times.
struct Fill {
  std::string text = {};
  int count = 1;
};
struct Echo {
  std::string text = {};
};
struct Show {};
struct Leave {};
struct SaveLate {};

struct SinkApi : Protocol<Confirmation(Batch<Text>), void(Show)> {
  static constexpr std::string_view kKind = "sink";
};
struct Sink : Grain<SinkApi> {
  StatusOr<Confirmation> On(const Batch<Text>&) { return absl::UnavailableError("closed"); }
  Status On(const Show&) { return SleepFor(1s); }
};

struct UserApi : Protocol<std::string(Fill), std::string(Echo), std::string(Show), void(Leave),
                          std::string(SaveLate), Confirmation(Batch<Text>), void(ScheduleTick)> {
  static constexpr std::string_view kKind = "user";
};
std::string Noise() {
  std::string text;
  for (int i = 0; i < 5000; ++i) text += std::to_string(i * 7919);
  return text;
}
struct Profile {
  std::string large = Noise();  // so that PostgreSQL would patch the cleared value
  std::string address = {};
  Marks marks = {};
};
struct User : Grain<UserApi> {
  explicit User(bool with_events) : has_events(with_events) {}

  StatusOr<std::string> On(const Fill& m, Context& context) {
    profile->address = cached = m.text;
    for (int i = 0; i < m.count; ++i) {
      notes.Set(m.text + std::to_string(i), {m.text});
      profile.set_mark(m.text + std::to_string(i), 1);
      outbox.Send(context.Grain<SinkApi>("s"), Text{m.text});
      if (has_events) history.Record(Text{m.text});
    }
    return profile.SaveThen(m.text);
  }
  std::string On(const Echo& m) { return m.text; }
  std::string On(const Show&) {
    return cached + profile->address +
           std::to_string(notes.size() + profile.marks().size() + outbox.stats().unconfirmed);
  }
  Status On(const Leave&, Context& context) {
    if (Status erased = Erase(context.system(), id()).status(); !erased.ok()) return erased;
    profile->address = "gone";
    return profile.Save();
  }
  StatusOr<std::string> On(const SaveLate&, Context& context) {
    const std::string address = profile->address;
    context.Grain<SinkApi>("s").Ask(Show{}).IgnoreError();
    profile->address = address;
    profile.Save().IgnoreError();
    return address;
  }
  StatusOr<Confirmation> On(const Batch<Text>& batch) {
    return profile.SaveThen(
        profile->marks.Apply(batch, [&](const Text& m) { profile->address = m.text; }));
  }
  Status On(const ScheduleTick& tick) {
    profile->address = tick.data;
    return profile.Save();
  }
  void OnDeactivate(const Status& /*why*/) override {
    if (cached.empty()) return;
    profile->address = cached;
    profile.Save().IgnoreError();
  }

  const bool has_events;
  std::string cached;
  State<Profile> profile{this};
  StoredMap<std::string, Text> notes{this, "notes"};
  Outbox<Text> outbox{this};
  History<Text> history{this};
};

struct DiaryApi : Protocol<void(Fill), std::string(Show)> {
  static constexpr std::string_view kKind = "diary";
};
struct LastEntry {
  std::string text = {};
  void Apply(const Text& entry) { text = entry.text; }
};
struct Diary : Grain<DiaryApi> {
  Status On(const Fill& m) {
    for (int i = 0; i < m.count; ++i) entries.Record(Text{m.text});
    return entries.Save();
  }
  std::string On(const Show&) { return entries->text + std::to_string(entries.last()); }

  Journal<LastEntry, Text> entries{this, {.snapshot_every = 3}};
};

// The parameter names the store. "Own" is a program's own, which keeps no rows, as on NATS.
class ErasureTest : public ::testing::TestWithParam<std::string> {
 protected:
  ErasureTest() {
    store_.set_offers_rows(GetParam() != "Own");
    Start();
  }
  ~ErasureTest() override { system_.reset(); }

  // Ends the present process as by a crash, and starts another at the same wall time.
  void Start(bool with_schedules = true, Duration keep_replies = 1h) {
    const WallTime now = system_.has_value() ? system_->clock().WallNow() : WallTime();
    store_.Crash();
    system_.reset();
    store_.Recover();
    system_.emplace(testing::StepOptions{
        .seed = ++starts_, .system = {.logger = &NullLogger(), .state_store = &store_}});
    if (now > system_->clock().WallNow()) system_->RunFor(now - system_->clock().WallNow());
    const bool has_events = GetParam() != "Own";
    const GrainOptions options{.idle_timeout = 5s,
                               .reentrancy = Reentrancy::kAllowAll,
                               .keep_replies = keep_replies,
                               .keep_events = has_events,
                               .keep_json = has_events};
    EXPECT_THAT(system_->Host<User>(options, has_events), IsOk());
    EXPECT_THAT(system_->Host<Diary>({.keep_events = true, .keep_json = starts_ == 1}), IsOk());
    EXPECT_THAT(system_->Host<Sink>(), IsOk());
    EXPECT_THAT(with_schedules ? HostSchedules(*system_) : Status(), IsOk());
  }

  Ref<UserApi> user(const std::string& key = "7") { return system_->Grain<UserApi>(key); }
  Ref<DiaryApi> diary() { return system_->Grain<DiaryApi>("7"); }
  Status EraseNow(const char* kind = "user") { return Erase(*system_, {kind, "7"}).status(); }

  template <typename M>
  auto AskWithKey(int key, M message) {
    const std::string text = std::to_string(key);
    const HeaderScope scope({{kIdempotencyKeyHeader, text}});
    return user().Ask(std::move(message));
  }
  void StoreReplies(int count, int first = 0) {
    for (int i = 0; i < count; ++i) ASSERT_THAT(AskWithKey(first + i, Echo{kMarker}), IsOk());
  }

  // Returns the places that have the marker.
  std::string Found() {
    std::ostringstream backup;
    EXPECT_THAT(ExportStates(*catalog_, backup), IsOk());
    std::string places = HasMarker(backup.str()) ? "backup;" : "";
    const char* const names = server_.has_value()
                                  ? "SELECT tablename FROM pg_tables WHERE schemaname = 'quern'"
                                  : "SELECT name FROM sqlite_schema WHERE type = 'table'";
    for (const std::string& table : Select(names)) {
      std::string all;
      for (const std::string& value : Select("SELECT * FROM " + table)) all += value;
      if (HasMarker(all)) places += table + ";";
    }
    return places;
  }

  // Returns all values of the result; none in memory.
  std::vector<std::string> Select(const std::string& sql) {
    std::vector<std::string> values;
    if (server_.has_value()) {
      const postgres::Answer answer = server_->Connect()->RunScript(
          "SET search_path = quern; SELECT btrim(t::text, '()') FROM (" + sql + ") t",
          [] { return kPatience; });
      EXPECT_EQ(answer.error, "");
      for (int row = 0; row < answer.rows.size(); ++row) {
        values.emplace_back(answer.rows.Bytes(row, 0));
      }
    } else if (GetParam() == "Sqlite") {
      sqlite3* file = nullptr;
      sqlite3_stmt* rows = nullptr;
      sqlite3_open((folder_.path() + "/state.db").c_str(), &file);
      sqlite3_busy_timeout(file, 60'000);
      EXPECT_EQ(sqlite3_prepare_v2(file, sql.c_str(), -1, &rows, nullptr), SQLITE_OK);
      while (sqlite3_step(rows) == SQLITE_ROW) {
        for (int column = 0; column < sqlite3_column_count(rows); ++column) {
          const auto* const bytes = static_cast<const char*>(sqlite3_column_blob(rows, column));
          if (bytes != nullptr) values.emplace_back(bytes, sqlite3_column_bytes(rows, column));
        }
      }
      sqlite3_finalize(rows);
      sqlite3_close(file);
    }
    return values;
  }

  // Does what a projection of the diaries does when it has read so many events.
  void MoveOffset(uint64_t position) {
    internal::HistoryTables& tables = *store_.history()->Tables().front();
    const internal::OffsetChange change{
        .id = {"diary", "table"},
        .expected = revision_,
        .next = internal::ProjectionOffset{.revision = revision_ + 1, .position = position}};
    ++revision_;
    ASSERT_THAT(Begin<internal::FeedPage>([&](auto done) {
                  tables.ReadFeed(change.id, 100, kPatience, done);
                }).get(),
                IsOk());
    ASSERT_THAT(Begin<bool>([&](auto done) { tables.MoveOffset(change, kPatience, done); }).get(),
                IsOkAndHolds(true));
  }

  std::unique_ptr<StateCatalog> Open() {
    if (GetParam() == "Postgres") return server_.emplace().Open();
    if (GetParam() != "Sqlite") return std::make_unique<MemoryStateCatalog>();
    return SqliteStateStore::Open({.path = folder_.path() + "/state.db"}).value();
  }

  TempFolder folder_;
  std::optional<postgres::Server> server_;
  const std::unique_ptr<StateCatalog> catalog_ = Open();
  record_test::WatchedStore store_{catalog_->store()};
  uint64_t starts_ = 0;
  uint64_t revision_ = 0;
  std::optional<testing::StepSystem> system_;
};
class ErasureRowsTest : public ErasureTest {};
class ErasureRulesTest : public ErasureTest {};

const auto kStoreName = [](const auto& store) { return store.param; };
INSTANTIATE_TEST_SUITE_P(, ErasureTest, ::testing::Values("Memory", "Sqlite", "Postgres", "Own"),
                         kStoreName);
INSTANTIATE_TEST_SUITE_P(, ErasureRowsTest, ::testing::Values("Memory", "Sqlite", "Postgres"),
                         kStoreName);
INSTANTIATE_TEST_SUITE_P(, ErasureRulesTest, ::testing::Values("Memory"), kStoreName);

TEST_P(ErasureTest, NoTableAndNoNewBackupHasTheContentOfAnyPart) {
  for (const int count : {1, 60}) {  // in the record, and as rows
    for (int key = 0; key < 3; ++key) {
      ASSERT_THAT(AskWithKey(1000 * count + key, Fill{kMarker, count}), IsOk());
    }
    StoreReplies(count, /*first=*/count);
    ASSERT_THAT(SetSchedule(user(), kMarker, When::After(2h), {.data = kMarker}), IsOk());
    ASSERT_THAT(user("8").Ask(Fill{"other"}), IsOk());
    ASSERT_THAT(Found(), HasSubstr("backup"));

    const StatusOr<Erased> erased = Erase(*system_, {"user", "7"});

    ASSERT_THAT(erased, IsOk());
    EXPECT_EQ(erased->schedules, 1);
    EXPECT_EQ(Found(), "");
    EXPECT_THAT(user().Ask(Show{}), IsOkAndHolds("0"));
    EXPECT_THAT(user("8").Ask(Show{}), IsOkAndHolds(HasSubstr("other")));
    EXPECT_THAT(EraseNow(), IsOk());
    EXPECT_EQ(Found(), "");
  }
}

TEST_P(ErasureTest, ALateRetryDoesNotBringTheDataBack) {
  Batch<Text> batch{{.stream = 5, .first = 1}};
  Codec<Text>::Encode({kMarker}, &batch.parcel.messages.emplace_back());
  ASSERT_THAT(user().Ask(batch), IsOk());
  for (int key = 0; key < 40; ++key) ASSERT_THAT(AskWithKey(key, Fill{kMarker}), IsOk());

  ASSERT_THAT(EraseNow(), IsOk());
  Start();

  for (int key = 0; key < 40; ++key) {
    EXPECT_THAT(AskWithKey(key, Fill{kMarker}), StatusIs(Code::kUnknown, HasSubstr("erased")));
  }
  EXPECT_EQ(user().Ask(batch).value().duplicates, 1);
  EXPECT_EQ(Found(), "");
  EXPECT_THAT(AskWithKey(40, Fill{"new"}), IsOkAndHolds("new"));
}

TEST_P(ErasureRowsTest, APatchedValueLosesItsRemovedBytes) {
  Batch<Text> batch{{.stream = 5, .first = 1}};  // its mark keeps the large value stored
  Codec<Text>::Encode({kMarker}, &batch.parcel.messages.emplace_back());
  ASSERT_THAT(user().Ask(batch), IsOk());

  ASSERT_THAT(EraseNow(), IsOk());

  EXPECT_EQ(Found(), "");
}

TEST_P(ErasureTest, ExpiredRepliesGoWithoutAFurtherCall) {
  Start(/*with_schedules=*/false, /*keep_replies=*/1min);
  StoreReplies(40);
  system_->RunFor(55s);
  ASSERT_THAT(Found(), HasSubstr("backup"));

  system_->RunFor(15s);

  EXPECT_EQ(Found(), "");
  EXPECT_FALSE(
      Begin<StoredState>([&](auto done) { catalog_->Find({"user", "7"}, kPatience, done); })
          .get()
          ->exists);
  store_.CrashAt(1, /*is_applied=*/false);
  system_->RunFor(1h);
  EXPECT_FALSE(store_.has_crashed()) << "no further write follows";
}

TEST_P(ErasureTest, AnActivationRemovesTheRepliesThatAnEarlierProcessHasLeft) {
  Start(/*with_schedules=*/false, /*keep_replies=*/1min);
  StoreReplies(2);
  Start(/*with_schedules=*/false, /*keep_replies=*/0s);
  system_->RunFor(2min);

  ASSERT_THAT(user().Ask(Show{}), IsOk());
  system_->RunFor(2s);

  EXPECT_EQ(Found(), "");
}

TEST_P(ErasureRowsTest, RepliesExpireAfterARestartWithoutACallOfTheirGrain) {
  for (const bool with_schedules : {true, false}) {
    Start(with_schedules, /*keep_replies=*/1min);
    StoreReplies(40);
    Start(with_schedules, /*keep_replies=*/1min);
    ASSERT_THAT(Found(), HasSubstr("backup"));
    ASSERT_THAT(with_schedules ? Status() : user("other").Ask(Show{}).status(), IsOk());

    system_->RunFor(90s);

    EXPECT_EQ(Found(), "");
  }
}

TEST_P(ErasureRowsTest, AJournalBeginsAnewAndKeepsCountingItsEvents) {
  for (int start = 0; start < 2; ++start) {  // with JSON, and with events behind the snapshot
    for (int i = 0; i < 2; ++i) ASSERT_THAT(diary().Ask(Fill{kMarker}), IsOk());
    ASSERT_THAT(Found(), HasSubstr("backup"));

    ASSERT_THAT(EraseNow("diary"), IsOk());

    EXPECT_EQ(Found(), "");
    EXPECT_THAT(diary().Ask(Show{}), IsOkAndHolds(start == 0 ? "2" : "5"));
    ASSERT_THAT(diary().Ask(Fill{"new"}), IsOk());
    Start();
    EXPECT_THAT(diary().Ask(Show{}), IsOkAndHolds(start == 0 ? "new3" : "new6"));
  }
}

TEST_P(ErasureRowsTest, ItSucceedsOnlyWhenALongDeletionHasEnded) {
  ASSERT_THAT(diary().Ask(Fill{kMarker, 5000}), IsOk());
  const Time deadline = SystemClock().Now() + kPatience;

  // The store continues in real time.
  for (Status erased; !(erased = EraseNow("diary")).ok();) {
    ASSERT_THAT(erased, StatusIs(Code::kDeadlineExceeded, HasSubstr("still hold its events")));
    ASSERT_LT(SystemClock().Now(), deadline);
  }

  EXPECT_EQ(Found(), "");
}

TEST_P(ErasureRowsTest, ItFailsWhileALaggingProjectionNeedsTheEvents) {
  MoveOffset(0);
  ASSERT_THAT(diary().Ask(Fill{kMarker, 3}), IsOk());

  for (const uint64_t position : {2, 3}) {
    EXPECT_THAT(EraseNow("diary"), StatusIs(Code::kDeadlineExceeded, HasSubstr("a projection")));
    EXPECT_THAT(diary().Ask(Show{}), IsOkAndHolds("3"));
    MoveOffset(position);
  }

  EXPECT_THAT(EraseNow("diary"), IsOk());
  EXPECT_EQ(Found(), "");
}

TEST_P(ErasureRulesTest, ARepetitionCompletesAnErasureThatACrashHasInterrupted) {
  bool has_crashed = true;
  for (int write = 1; has_crashed; ++write) {
    for (int key = 0; key < 30; ++key) {
      ASSERT_THAT(AskWithKey(100 * write + key, Fill{kMarker, 2}), IsOk());
    }
    ASSERT_THAT(SetSchedule(user(), "a", When::After(2h), {.data = kMarker}), IsOk());
    store_.CrashAt((write + 1) / 2, /*is_applied=*/write % 2 == 0);
    const Status first = EraseNow();
    has_crashed = store_.has_crashed();
    EXPECT_TRUE(!first.ok() || Found().empty());

    Start();

    EXPECT_THAT(EraseNow(), IsOk());
    EXPECT_EQ(Found(), "");
    EXPECT_THAT(AskWithKey(100 * write, Fill{kMarker, 2}), StatusIs(Code::kUnknown));
  }
}

TEST_P(ErasureRulesTest, AHandlerErasesItsOwnGrainAndMayStillSave) {
  ASSERT_THAT(AskWithKey(1, Fill{kMarker, 40}), IsOk());
  ASSERT_THAT(SetSchedule(user(), "a", When::After(1min), {.data = kMarker}), IsOk());

  EXPECT_THAT(AskWithKey(2, Leave{}), IsOk());
  system_->RunFor(2min);

  EXPECT_EQ(Found(), "");
  EXPECT_THAT(AskWithKey(2, Leave{}), IsOk()) << "its own reply is stored";
  EXPECT_THAT(user().Ask(Show{}), IsOkAndHolds("gone0"));
}

TEST_P(ErasureRulesTest, AHandlerThatHasWaitedStoresNeitherItsValueNorItsReply) {
  ASSERT_THAT(user().Ask(Fill{kMarker}), IsOk());
  Pending<std::string> late = [&] {
    const HeaderScope scope({{kIdempotencyKeyHeader, "1"}});
    return user().AskAsync(SaveLate{});
  }();
  system_->RunFor(100ms);

  ASSERT_THAT(EraseNow(), IsOk());
  late.Await().IgnoreError();
  system_->RunFor(1min);

  EXPECT_EQ(Found(), "");
  EXPECT_THAT(AskWithKey(1, SaveLate{}), StatusIs(Code::kUnknown, HasSubstr("erased")));
}

TEST_P(ErasureRulesTest, AllSchedulesOfTheGrainGoAndNoOthers) {
  for (int i = 0; i < 300; ++i) {
    ASSERT_THAT(SetSchedule(user(), std::to_string(i), When::After(2h)), IsOk());
  }
  ASSERT_THAT(SetSchedule(user("70"), "a", When::After(2h)), IsOk());

  EXPECT_EQ(Erase(*system_, {"user", "7"}).value().schedules, 300);

  EXPECT_EQ(ListSchedules(user()).value().size(), 0);
  EXPECT_EQ(ListSchedules(user("70")).value().size(), 1);
}

TEST_P(ErasureRulesTest, ItNeedsNeitherSchedulesNorAState) {
  Start(/*with_schedules=*/false);

  EXPECT_THAT(EraseNow(), IsOk());
  EXPECT_THAT(EraseNow("sink"), IsOk());
  EXPECT_EQ(ListStates(*catalog_, {.kind = "user"}).value().size(), 0);
}

TEST_P(ErasureRulesTest, ItFailsWhileItsSchedulesHaveNoHost) {
  ASSERT_THAT(SetSchedule(user(), "a", When::After(2h), {.data = kMarker}), IsOk());
  Start(/*with_schedules=*/false);

  EXPECT_THAT(EraseNow(), StatusIs(Code::kFailedPrecondition, HasSubstr("HostSchedules()")));
  Start();

  EXPECT_THAT(EraseNow(), IsOk());
  EXPECT_EQ(Found(), "");
}

TEST_P(ErasureTest, AnOlderBackupBringsNoErasedContentBackButANewerOneIsWhole) {
  const auto restore = [&](const std::string& backup) {
    store_.Crash();
    system_.reset();
    std::istringstream in(backup);
    ASSERT_THAT(ImportStates(in, *catalog_, {.replace = true}), IsOk());
    Start();
  };
  ASSERT_THAT(AskWithKey(1, Fill{kMarker, 40}), IsOk());
  ASSERT_THAT(user("8").Ask(Fill{"other", 0}), IsOk());
  ASSERT_THAT(SetSchedule(user(), "a", When::After(2h), {.data = kMarker}), IsOk());
  ASSERT_THAT(SetSchedule(user("8"), "a", When::After(2h)), IsOk());
  std::ostringstream older;
  ASSERT_THAT(ExportStates(*catalog_, older), IsOk());
  ASSERT_THAT(EraseNow(), IsOk());

  for (int repetition = 0; repetition < 2; ++repetition) restore(older.str());

  EXPECT_EQ(Found(), "");
  EXPECT_THAT(user("8").Ask(Show{}), IsOkAndHolds("other0"));
  EXPECT_EQ(ListSchedules(user("8")).value().size(), 1);
  ASSERT_THAT(user().Ask(Fill{"back", 0}), IsOk());
  ASSERT_THAT(SetSchedule(user(), "b", When::After(2h)), IsOk());
  std::ostringstream newer;
  ASSERT_THAT(ExportStates(*catalog_, newer), IsOk());
  restore(newer.str());
  EXPECT_THAT(user().Ask(Show{}), IsOkAndHolds("back0"));
  EXPECT_EQ(ListSchedules(user()).value().size(), 1);
}

TEST_P(ErasureRulesTest, WrongTargetsAreRefused) {
  EXPECT_THAT(EraseNow("usr"), StatusIs(Code::kNotFound, HasSubstr("erase usr/7")));
  EXPECT_THAT(EraseNow("quern.schedules"), StatusIs(Code::kInvalidArgument));
  EXPECT_THAT(Erase(*system_, {"user", ""}), StatusIs(Code::kInvalidArgument));
  EXPECT_THAT(Erase(*system_, {"user", "7"}, {.timeout = 0s}), StatusIs(Code::kInvalidArgument));
}

}  // namespace quern::erasure_test

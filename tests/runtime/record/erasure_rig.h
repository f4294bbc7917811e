// Grains with each part that an erasure removes, on each kind of store and in virtual time.

#ifndef QUERN_TESTS_RECORD_ERASURE_RIG_H_
#define QUERN_TESTS_RECORD_ERASURE_RIG_H_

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

using std::chrono_literals::operator""h;
using std::chrono_literals::operator""min;
using std::chrono_literals::operator""ms;
using std::chrono_literals::operator""s;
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
inline std::string Noise() {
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

}  // namespace quern::erasure_test

#endif  // QUERN_TESTS_RECORD_ERASURE_RIG_H_

// The grains of the tests of histories, and a fixture that runs them on each of the three stores.

#ifndef QUERN_TESTS_HISTORY_STORES_H_
#define QUERN_TESTS_HISTORY_STORES_H_

#include <sqlite3.h>

#include <atomic>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include "../../../runtime/postgres/server.h"
#include "quern/projection.h"
#include "quern/quern.h"
#include "quern/query.h"
#include "quern/runtime/internal/history_tables.h"
#include "quern/runtime/journal.h"
#include "quern/runtime/memory_state_catalog.h"
#include "quern/runtime/sqlite_state_store.h"

namespace quern::history_test {

using std::chrono_literals::operator""h;
using std::chrono_literals::operator""ms;
using std::chrono_literals::operator""ns;
using std::chrono_literals::operator""s;
using postgres::Begin;
using postgres::Code;
using postgres::kPatience;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using testing::IsOk;
using testing::IsOkAndHolds;
using testing::StatusIs;

struct Paid {
  int64_t cents = 0;
};
struct Noted {
  std::string text = {};
};

inline constexpr int64_t kPoison = -13;
inline std::atomic<bool> refuses_replays = false;

// Its value depends on the order of the events.
struct Balance {
  int64_t digits = 0;

  void Apply(const Paid& event) {
    if (event.cents == kPoison || refuses_replays) throw std::runtime_error("cannot apply");
    digits = (digits * 10 + event.cents) % 1'000'000'000'000;
  }
  void Apply(const Noted& /*event*/) {}
};

struct Pay {
  std::vector<int64_t> cents = {};
};
struct Note {
  std::string text = {};
};
struct Trim {
  uint64_t number = 0;
};
struct List {
  uint64_t from = 1;
  uint64_t to = UINT64_MAX;
  uint64_t count_max = 1000;
};
struct Replay {};
struct AccountApi
    : Protocol<int64_t(Pay), void(Note), void(Trim), std::string(List), int64_t(Replay)> {
  static constexpr std::string_view kKind = "account";
};

struct Account : Grain<AccountApi> {
  StatusOr<int64_t> On(const Pay& pay) {
    if (pay.cents.empty()) return journal->digits;
    for (const int64_t cents : pay.cents) journal.Record(Paid{cents});
    return journal.SaveThen(journal->digits);
  }
  Status On(const Note& note) {
    journal.Record(Noted{"first"});
    journal.Record(Noted{note.text});
    return journal.Save();
  }
  Status On(const Trim& trim) {
    journal.DeleteUpTo(trim.number);
    return journal.Save();
  }
  // Returns the numbers of the events.
  StatusOr<std::string> On(const List& list) {
    const auto events = journal.Read({list.from, list.to, list.count_max});
    if (!events.ok()) return events.status();
    std::string text;
    for (const auto& recorded : *events) text += std::to_string(recorded.number) + ";";
    return text;
  }
  StatusOr<int64_t> On(const Replay&) {
    if (Status rebuilt = journal.Rebuild(); !rebuilt.ok()) return rebuilt;
    return journal->digits;
  }

  Journal<Balance, Paid, Noted> journal{this, {.snapshot_every = 3}};
};

struct Show {};
struct TapeApi : Protocol<Confirmation(Batch<Recorded<Paid>>), std::string(Show)> {
  static constexpr std::string_view kKind = "tape";
};
struct TapeData {
  std::string text = {};
  Marks marks = {};
};
inline std::atomic<int> replies_to_lose = 0;

// Writes down each event that it gets, refuses payments of 9, and throws on those of 999.
struct Tape : Grain<TapeApi> {
  StatusOr<Confirmation> On(const Batch<Recorded<Paid>>& batch) {
    StatusOr<Confirmation> saved =
        tape.SaveThen(tape->marks.Apply(batch, [&](const Recorded<Paid>& paid) {
          if (paid.event.cents == 9) return absl::FailedPreconditionError("no nines");
          if (paid.event.cents == 999) throw std::runtime_error("too many nines");
          tape->text += paid.key + std::to_string(paid.event.cents);
          return Status();
        }));
    if (replies_to_lose == 0) return saved;
    --replies_to_lose;
    return absl::DeadlineExceededError("the reply is lost");
  }
  std::string On(const Show&) { return tape->text; }

  State<TapeData> tape{this};
};

inline ProjectionOptions OptionsOf(const std::string& name) {
  return {.name = name, .kind = "account", .poll_every = 5ms, .timeout = kPatience};
}

inline Projection ToTape(ProjectionOptions options = OptionsOf("tape")) {
  const std::string key = options.name;
  return ProjectToGrain<TapeApi, Paid>(std::move(options), key);
}

// Its table refuses payments of 9.
inline Projection ToTable() {
  ProjectionOptions options = OptionsOf("table");
  options.create = {
      "CREATE TABLE IF NOT EXISTS paid (account text, cents bigint CHECK (cents <> 9))"};
  options.reset = {"DELETE FROM paid"};
  return ProjectToSql<Paid>(options, [](const Recorded<Paid>& paid, Sql& sql) {
    sql.Add("INSERT INTO paid (cents, account) VALUES ($2, $1)", paid.key, paid.event.cents);
  });
}

// A store of one of the three kinds.
class Database {
 public:
  explicit Database(const std::string& kind) {
    if (kind == "Postgres") {
      server_ = std::make_unique<postgres::Server>();
      catalog_ = server_->Open();
    } else if (kind == "Sqlite") {
      catalog_ = SqliteStateStore::Open({.path = folder_.path() + "/state.db"}).value();
    } else {
      catalog_ = std::make_unique<MemoryStateCatalog>();
    }
  }

  StateCatalog& catalog() { return *catalog_; }
  StateStore& store() { return catalog_->store(); }
  internal::HistoryTables& tables() { return *store().history()->Tables().front(); }
  postgres::Server& server() { return *server_; }

  // Returns the first value of the result as text, or the error.
  std::string Sql(const std::string& sql) {
    if (server_ != nullptr) return server_->Sql("SET search_path = public, quern; " + sql);
    sqlite3* file = nullptr;
    sqlite3_open((folder_.path() + "/state.db").c_str(), &file);
    sqlite3_busy_timeout(file, 60'000);
    std::string value;
    const auto keep = [](void* out, int /*columns*/, char** values, char** /*names*/) {
      *static_cast<std::string*>(out) = values[0] == nullptr ? "" : values[0];
      return 0;
    };
    if (sqlite3_exec(file, sql.c_str(), keep, &value, nullptr) != SQLITE_OK)
      value = sqlite3_errmsg(file);
    sqlite3_close(file);
    return value;
  }

  ClaimedState Claim(const std::string& key, uint64_t counter = 1) {
    return postgres::Claim(store(), key, counter);
  }
  StatusOr<StateClaim> Save(const StateClaim& claim, const StateSnapshot& snapshot) {
    return Begin<StateClaim>([&](auto done) { store().Save(claim, snapshot, kPatience, done); })
        .get();
  }
  internal::FeedPage Feed(const std::string& kind, const std::string& name = "none") {
    return Begin<internal::FeedPage>(
               [&](auto done) { tables().ReadFeed({kind, name}, 1000, kPatience, done); })
        .get()
        .value();
  }

 private:
  TempFolder folder_;
  std::unique_ptr<postgres::Server> server_;
  std::unique_ptr<StateCatalog> catalog_;
};

class StoreTest : public ::testing::TestWithParam<std::string> {
 protected:
  StoreTest() {
    refuses_replays = false;
    Restart(database_);
  }

  void Restart(Database& on, bool keeps_json = false) {
    system_.reset();
    system_ = std::make_unique<System>(SystemOptions{
        .name = "bank", .workers = 2, .logger = &NullLogger(), .state_store = &on.store()});
    const GrainOptions options{.activate_tries = 1, .keep_events = true, .keep_json = keeps_json};
    ASSERT_THAT(system_->Host<Account>(options), IsOk());
    ASSERT_THAT(system_->Host<Tape>(), IsOk());
  }
  void Restart() { Restart(database_); }

  template <typename M>
  auto Ask(const std::string& key, M message) {
    return system_->Grain<AccountApi>(key).Ask(std::move(message), kPatience);
  }
  void PayAll(const std::string& key, std::vector<int64_t> cents) {
    ASSERT_THAT(Ask(key, Pay{std::move(cents)}), IsOk());
  }

  // Returns the text of the projection's tape once it has caught up, or the error.
  std::string TapeOf(const Projection& projection, const std::string& name = "tape") {
    const Status done = projection.AwaitCaughtUp(*system_, kPatience);
    return done.ok() ? system_->Grain<TapeApi>(name).Ask(Show{}, kPatience).value()
                     : done.ToString();
  }

  // Waits until the projection reports an error with this text.
  ProjectionProgress AwaitError(const Projection& projection, const std::string& text) {
    const Time deadline = SystemClock().Now() + kPatience;
    for (;;) {
      projection.AwaitCaughtUp(*system_, 10ms).IgnoreError();
      ProjectionProgress progress = projection.Progress(*system_).value().front();
      if (progress.error.ToString().find(text) != std::string::npos) return progress;
      if (SystemClock().Now() > deadline) throw std::runtime_error(progress.error.ToString());
    }
  }

  Database database_{GetParam()};
  std::unique_ptr<System> system_;
};

inline const auto kAllStores = ::testing::Values("Memory", "Sqlite", "Postgres");
inline std::string NameOfStore(const ::testing::TestParamInfo<std::string>& info) {
  return info.param;
}

}  // namespace quern::history_test

#endif  // QUERN_TESTS_HISTORY_STORES_H_

#include "quern/runtime/postgres_state_store.h"

#include <unistd.h>

#include <future>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include <absl/strings/str_cat.h>

#include "batch.h"
#include "histories.h"
#include "quern/runtime/internal/start_thread.h"
#include "quern/runtime/internal/state_row.h"
#include "sender.h"
#include "tables.h"

namespace quern {
namespace {

using postgres::Answer;
using postgres::Call;
using postgres::Connection;
using postgres::Operation;
using postgres::Row;

constexpr Duration kRetireTimeout = std::chrono::minutes(1);
constexpr Duration kOpenPause = std::chrono::milliseconds(200);

// One statement sees one moment. Its first row must not wait for a sort of all others.
constexpr char kBeginListing[] =
    "BEGIN READ ONLY; SET LOCAL enable_sort = off; SET LOCAL statement_timeout = 0; SET LOCAL jit "
    "= off";
constexpr char kList[] =
    "SELECT kind, key, epoch, schema_version, marks, data FROM {schema}.grain_state "
    "WHERE cluster = $1 AND schema_version IS NOT NULL AND ($2 = '' OR kind = $2) ORDER BY kind, "
    "key";

Status At(const std::string& name, const Status& error) {
  return {error.code(), name + ": " + std::string(error.message())};
}

}  // namespace

class PostgresStateStore::Impl {
 public:
  Impl(const postgres::Address& address, const PostgresStateStoreOptions& options)
      : database_{.address = address,
                  .name = address.ToString(),
                  .cluster = options.cluster,
                  .apply = postgres::InSchema(postgres::kApply, address.schema),
                  .apply_and_probe = postgres::InSchema(postgres::kApplyAndProbe, address.schema),
                  .write_all = postgres::InSchema(postgres::kWriteAll, address.schema),
                  .logger = *options.logger} {}
  ~Impl() {
    database_.queue.Close();
    for (std::thread& thread : threads_) {
      if (thread.joinable()) thread.join();
    }
  }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  // The server may still be starting. libpq gives no code for the failure of a connection.
  Status Start(const PostgresStateStoreOptions& options) {
    const Time deadline = TimeAfter(SystemClock().Now(), options.timeout);
    for (bool has_warned = false;; has_warned = true) {
      Status started = TryToStart(options.creates_tables, deadline);
      if (!absl::IsUnavailable(started) || SystemClock().Now() + kOpenPause >= deadline)
        return started;
      if (!has_warned) {
        database_.logger.Log(LogLevel::kWarn, "waiting for the state store",
                             {{"store", database_.name}, {"why", std::string(started.message())}});
      }
      database_.queue.Pause(kOpenPause);
    }
  }

  void Add(Call call, Duration timeout) {
    call.nonce = SystemRandom().Next() >> 1;
    call.deadline = TimeAfter(SystemClock().Now(), timeout);
    database_.queue.Add(std::make_unique<Call>(std::move(call)));
  }

  void Write(Call call, Duration timeout, std::function<void(StatusOr<StateClaim>)> done) {
    call.operation = Operation::kWrite;
    call.done = [claim = call.claim, done = std::move(done)](const StatusOr<Row>& row) {
      row.ok() ? done(StateClaim{claim.id, claim.epoch, row->revision}) : done(row.status());
    };
    Add(std::move(call), timeout);
  }

  // Call it before the first write with JSON or events.
  Status UseHistory() {
    if (database_.history.usable.ok()) database_.has_history = true;
    return database_.history.usable;
  }

  void AddHistories(StateCatalog& states) { histories_.emplace(database_, states); }
  HistoryStore* histories() { return histories_.has_value() ? &*histories_ : nullptr; }
  const postgres::Database& database() const { return database_; }
  bool syncs() const { return syncs_; }

 private:
  Status TryToStart(bool creates_tables, Time deadline) {
    StatusOr<std::unique_ptr<Connection>> first = Connection::Open(database_.address);
    if (!first.ok()) return first.status();
    const StatusOr<postgres::ServerFacts> server =
        PrepareTables(**first, database_.address.schema, creates_tables, deadline);
    if (!server.ok()) return server.status();
    syncs_ = server->syncs;
    const StatusOr<postgres::HistoryFacts> history =
        PrepareHistory(**first, database_.address.schema, creates_tables, deadline);
    if (!history.ok()) return history.status();
    database_.history = *history;
    Status started = StartThread([this] { database_.queue.WatchDeadlines(); });
    for (int i = 0; started.ok() && i < database_.address.connections; ++i) {
      started = StartThread([this, i, connection = std::exchange(*first, nullptr)]() mutable {
        postgres::Sender(database_, i, std::move(connection)).Run();
      });
    }
    return started;
  }

  template <typename Body>
  Status StartThread(Body body) {
    return internal::StartThread("the state store", threads_.emplace_back(), std::move(body));
  }

  postgres::Database database_;
  std::optional<postgres::Histories> histories_;
  bool syncs_ = true;
  std::vector<std::thread> threads_;
};

StatusOr<std::unique_ptr<PostgresStateStore>> PostgresStateStore::Open(
    PostgresStateStoreOptions options) {
  const StatusOr<postgres::Address> address = postgres::Address::Parse(options);
  if (!address.ok()) return address.status();
  auto impl = std::make_unique<Impl>(*address, options);
  if (const Status started = impl->Start(options); !started.ok()) {
    return At(impl->database().name, started);
  }
  return std::unique_ptr<PostgresStateStore>(new PostgresStateStore(std::move(impl)));
}

PostgresStateStore::PostgresStateStore(std::unique_ptr<Impl> impl)
    : impl_(std::move(impl)), process_(getpid()) {
  impl_->AddHistories(*this);
}

PostgresStateStore::~PostgresStateStore() {
  if (process_ != getpid()) (void)impl_.release();
}

void PostgresStateStore::Claim(const GrainId& id, const Epoch& epoch, Duration timeout,
                               std::function<void(StatusOr<ClaimedState>)> done) {
  const auto answer = [done = std::move(done)](StatusOr<Row> row) {
    if (!row.ok()) return done(row.status());
    StoredState& state = row->state;
    done(ClaimedState{{std::move(state.id), state.epoch, row->revision},
                      state.exists,
                      std::move(state.snapshot)});
  };
  impl_->Add({.operation = Operation::kClaim, .claim = {id, epoch}, .done = answer}, timeout);
}

void PostgresStateStore::Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
                              std::function<void(StatusOr<StateClaim>)> done) {
  if (internal::HasHistory(snapshot)) {
    if (Status usable = impl_->UseHistory(); !usable.ok()) return done(usable);
  }
  Call call = postgres::WriteOf(claim, std::move(snapshot));
  if (call.bytes() <= kPostgresStateBytesMax)
    return impl_->Write(std::move(call), timeout, std::move(done));
  done(absl::InvalidArgumentError(absl::StrCat("save ", claim.id.ToString(), ": its state has ",
                                               call.bytes(), " bytes, and the store takes ",
                                               kPostgresStateBytesMax)));
}

void PostgresStateStore::Clear(const StateClaim& claim, Duration timeout,
                               std::function<void(StatusOr<StateClaim>)> done) {
  impl_->Write({.claim = claim, .delete_events_to = internal::kEventNumberMax}, timeout,
               std::move(done));
}

void PostgresStateStore::BeginRun(Duration timeout, std::function<void(StatusOr<uint64_t>)> done) {
  const auto answer = [done = std::move(done)](const StatusOr<Row>& row) {
    row.ok() ? done(row->revision) : done(row.status());
  };
  impl_->Add({.operation = Operation::kBeginRun, .done = answer}, timeout);
}

void PostgresStateStore::Retire(const StateClaim& claim) {
  impl_->Add({.operation = Operation::kRetire, .claim = claim, .done = [](const StatusOr<Row>&) {}},
             kRetireTimeout);
}

void PostgresStateStore::Find(const GrainId& id, Duration timeout,
                              std::function<void(StatusOr<StoredState>)> done) {
  const auto answer = [done = std::move(done)](StatusOr<Row> row) {
    row.ok() ? done(std::move(row->state)) : done(row.status());
  };
  impl_->Add({.operation = Operation::kFind, .claim = {id, {}}, .done = answer}, timeout);
}

Status PostgresStateStore::ForEach(std::string_view kind, Duration timeout, const Visitor& visit) {
  const postgres::Database& database = impl_->database();
  const StatusOr<std::unique_ptr<Connection>> connection = Connection::Open(database.address);
  if (!connection.ok()) return At(database.name, connection.status());
  Time deadline = TimeAfter(SystemClock().Now(), timeout);
  const auto patience = [&] { return deadline - SystemClock().Now(); };
  Status visited;
  const auto handle = [&](const postgres::Rows& row) {
    const StatusOr<StoredState> state = DecodeState({row.Bytes(0, 0), row.Bytes(0, 1)}, row, 0, 2);
    visited = state.ok() ? visit(*state) : state.status();
    deadline = TimeAfter(SystemClock().Now(), timeout);
    return visited.ok();
  };
  const std::string arguments[] = {database.cluster, std::string(kind)};
  Answer answer = (*connection)->RunScript(kBeginListing, patience);
  if (answer.outcome == Answer::Outcome::kCommitted) {
    answer = (*connection)
                 ->Stream(postgres::InSchema(kList, database.address.schema), arguments, patience,
                          handle);
  }
  if (answer.outcome == Answer::Outcome::kCommitted) {
    (*connection)->RunScript("COMMIT", patience);  // so that a pooler can keep its connection
  } else if (visited.ok()) {
    return At(database.name, absl::UnavailableError(answer.error));
  }
  return visited;
}

Status PostgresStateStore::OnRestored(Duration timeout) {
  const auto noted = std::make_shared<std::promise<Status>>();
  std::future<Status> result = noted->get_future();
  Claim({internal::kStoreKind, internal::kStoreRestoredKey}, {}, timeout,
        [this, noted, timeout](const StatusOr<ClaimedState>& claimed) {
          if (!claimed.ok()) return noted->set_value(claimed.status());
          Save(claimed->claim, {}, timeout,
               [noted](const StatusOr<StateClaim>& saved) { noted->set_value(saved.status()); });
        });
  return result.get();
}

uint64_t PostgresStateStore::refused_writes() const { return impl_->database().refused_writes; }
HistoryStore* PostgresStateStore::history() { return impl_->histories(); }
bool PostgresStateStore::syncs() const { return impl_->syncs(); }
const std::string& PostgresStateStore::name() const { return impl_->database().name; }

}  // namespace quern

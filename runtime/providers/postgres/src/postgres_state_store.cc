#include "quern/runtime/postgres_state_store.h"

#include <unistd.h>

#include <atomic>
#include <future>
#include <optional>
#include <thread>
#include <typeinfo>
#include <utility>
#include <vector>

#include <absl/strings/str_cat.h>

#include "durability.h"
#include "histories.h"
#include "moment.h"
#include "postgres_rows.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/start_thread.h"
#include "quern/runtime/internal/state_row.h"
#include "quern/support/futex.h"
#include "sender.h"

namespace quern {
namespace {

using postgres::At;
using postgres::Call;
using postgres::Connection;
using postgres::Operation;
using postgres::Passing;
using postgres::Row;

constexpr Duration kRetireTimeout = std::chrono::minutes(1);
constexpr Duration kOpenPause = std::chrono::milliseconds(200);

StatusOr<Row> FindWithRows(postgres::Session& session, const std::string& cluster,
                           const GrainId& id) {
  postgres::Moment moment(session, cluster);
  if (Status begun = moment.Begin(); !begun.ok()) return moment.End(begun);
  StatusOr<StoredState> state = moment.Find(id, /*with_json=*/false);
  if (!state.ok()) return moment.End(state.status());
  const Status folded = internal::FoldSmallRows(*state, moment.RowsOf(id));
  if (Status ended = moment.End(folded); !ended.ok()) return ended;
  return Row{.state = *std::move(state)};
}

StatusOr<Call> CheckedWrite(postgres::Database& database, const StateClaim& claim,
                            StateSnapshot snapshot) {
  if (internal::HasHistory(snapshot)) {
    if (Status usable = database.batches.UseHistory(); !usable.ok()) return usable;
  }
  Call call = postgres::WriteOf(claim, std::move(snapshot));
  if (call.row_bytes > postgres::kSaveRowBytesMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("save ", claim.id.ToString(), ": its changed rows have ", call.row_bytes,
                     " bytes, and one save takes ", postgres::kSaveRowBytesMax));
  }
  if (call.state_bytes() <= kPostgresStateBytesMax) return call;
  return absl::InvalidArgumentError(absl::StrCat("save ", claim.id.ToString(), ": its state has ",
                                                 call.state_bytes(), " bytes, and the store takes ",
                                                 kPostgresStateBytesMax));
}

struct Opened {
  std::unique_ptr<Connection> connection;
  postgres::DatabaseFacts facts;
};

StatusOr<Opened> TryToOpen(const postgres::Address& address,
                           const PostgresStateStoreOptions& options, Time deadline) {
  StatusOr<std::unique_ptr<Connection>> connection =
      Connection::Open(address, [&] { return deadline - SystemClock().Now(); });
  if (!connection.ok()) return connection.status();
  if (Status durable = CheckDurability(**connection, address); !durable.ok()) return durable;
  postgres::Session session(**connection, address, deadline - SystemClock().Now());
  auto facts = PrepareTables(session, options.cluster, options.creates_tables, options.only_reads);
  if (!facts.ok()) return facts.status();
  return Opened{*std::move(connection), *std::move(facts)};
}

// The server may still be starting. libpq gives no code for the failure of a connection.
StatusOr<Opened> AwaitOpening(const postgres::Address& address,
                              const PostgresStateStoreOptions& options) {
  const Time deadline = TimeAfter(SystemClock().Now(), options.timeout);
  for (bool has_warned = false;; has_warned = true) {
    StatusOr<Opened> opened = TryToOpen(address, options, deadline);
    if (!absl::IsUnavailable(opened.status()) || SystemClock().Now() + kOpenPause >= deadline) {
      return opened;
    }
    if (!has_warned) {
      options.logger->Log(
          LogLevel::kWarn, "waiting for the state store",
          {{"store", address.ToString()}, {"why", std::string(opened.status().message())}});
    }
    std::atomic<uint32_t> never = 0;
    support::FutexWait(never, 0, kOpenPause);
  }
}

}  // namespace

class PostgresStateStore::Impl {
 public:
  Impl(const postgres::Address& address, const PostgresStateStoreOptions& options,
       const postgres::DatabaseFacts& facts)
      : database_{.address = address,
                  .name = address.ToString(),
                  .cluster = options.cluster,
                  .logger = *options.logger,
                  .batches = {address.schema, options.cluster, facts}} {}
  ~Impl() {
    database_.queue.Close();
    for (std::thread& thread : threads_) {
      if (thread.joinable()) thread.join();
    }
  }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  Status Start(std::unique_ptr<Connection> first) {
    Status started = StartThread([this] { database_.queue.WatchDeadlines(); });
    for (int i = 0; started.ok() && i < database_.address.connections; ++i) {
      started = StartThread([this, i, connection = std::exchange(first, nullptr)]() mutable {
        postgres::Sender(database_, i, std::move(connection)).Run();
      });
    }
    return started;
  }

  void Add(Call call, Duration timeout) { database_.Add(std::move(call), timeout); }

  void Write(Call call, Duration timeout, std::function<void(StatusOr<StateClaim>)> done) {
    call.operation = Operation::kWrite;
    call.done = [claim = call.claim, done = std::move(done)](const StatusOr<Row>& row) {
      row.ok() ? done(StateClaim{claim.id, claim.epoch, row->revision}) : done(row.status());
    };
    Add(std::move(call), timeout);
  }

  void KeepHistories(StateCatalog& catalog) { histories_.emplace(database_, catalog); }
  HistoryStore* histories() { return histories_.has_value() ? &*histories_ : nullptr; }
  postgres::Database& database() { return database_; }
  postgres::PostgresRows& rows() { return rows_; }

 private:
  template <typename Body>
  Status StartThread(Body body) {
    return internal::StartThread("the state store", threads_.emplace_back(), std::move(body));
  }

  postgres::Database database_;
  std::optional<postgres::Histories> histories_;
  postgres::PostgresRows rows_{database_};
  std::vector<std::thread> threads_;
};

StatusOr<std::unique_ptr<PostgresStateStore>> PostgresStateStore::Open(
    PostgresStateStoreOptions options) {
  const StatusOr<postgres::Address> address = postgres::Address::Parse(options);
  if (!address.ok()) return address.status();
  StatusOr<Opened> opened = AwaitOpening(*address, options);
  if (!opened.ok()) return At(address->ToString(), opened.status());
  auto impl = std::make_unique<Impl>(*address, options, opened->facts);
  if (const Status started = impl->Start(std::move(opened->connection)); !started.ok()) {
    return At(impl->database().name, started);
  }
  return std::unique_ptr<PostgresStateStore>(new PostgresStateStore(std::move(impl)));
}

PostgresStateStore::PostgresStateStore(std::unique_ptr<Impl> impl)
    : impl_(std::move(impl)), process_(getpid()) {
  impl_->KeepHistories(*this);
}

PostgresStateStore::~PostgresStateStore() {
  if (process_ != getpid()) (void)impl_.release();
}

void PostgresStateStore::Claim(const GrainId& id, const Epoch& epoch, Duration timeout,
                               std::function<void(StatusOr<ClaimedState>)> done) {
  const auto answer = [rows = row_store(), done = std::move(done)](StatusOr<Row> row) {
    if (!row.ok()) return done(row.status());
    StoredState& state = row->state;
    done(ClaimedState{{std::move(state.id), state.epoch, row->revision},
                      state.exists,
                      std::move(state.snapshot),
                      rows != nullptr});
  };
  impl_->Add({.operation = Operation::kClaim, .claim = {id, epoch}, .done = answer}, timeout);
}

void PostgresStateStore::Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
                              std::function<void(StatusOr<StateClaim>)> done) {
  StatusOr<Call> call = CheckedWrite(impl_->database(), claim, std::move(snapshot));
  if (!call.ok()) return done(call.status());
  impl_->Write(*std::move(call), timeout, std::move(done));
}

StatusOr<std::string> PostgresStateStore::CommitScopeOf(const StateClaim& /*claim*/) {
  return "PostgreSQL";
}

void PostgresStateStore::SaveAll(std::vector<StateWrite> writes, Duration timeout,
                                 std::function<void(StatusOr<std::vector<StateClaim>>)> done) {
  if (writes.empty()) return done(std::vector<StateClaim>());
  Call group{.operation = Operation::kWriteAll, .claim = writes.front().claim};
  for (auto& [claim, snapshot] : writes) {
    StatusOr<Call> member = CheckedWrite(impl_->database(), claim, std::move(snapshot));
    if (!member.ok()) return done(member.status());
    member->operation = Operation::kWrite;
    group.row_bytes += member->bytes();
    group.members.push_back(std::make_unique<Call>(*std::move(member)));
  }
  if (group.row_bytes > postgres::kSaveRowBytesMax) {
    return done(absl::InvalidArgumentError(absl::StrCat("the transaction has ", group.row_bytes,
                                                        " bytes, and one commit takes ",
                                                        postgres::kSaveRowBytesMax)));
  }
  group.done = Passing(&Row::claims, std::move(done));
  impl_->Add(std::move(group), timeout);
}

void PostgresStateStore::Clear(const StateClaim& claim, Duration timeout,
                               std::function<void(StatusOr<StateClaim>)> done) {
  impl_->Write({.claim = claim, .delete_events_to = internal::kEventNumberMax}, timeout,
               std::move(done));
}

void PostgresStateStore::BeginRun(Duration timeout, std::function<void(StatusOr<uint64_t>)> done) {
  const auto answer = Passing(&Row::revision, std::move(done));
  impl_->Add({.operation = Operation::kBeginRun, .done = answer}, timeout);
}

void PostgresStateStore::Retire(const StateClaim& claim) {
  impl_->Add({.operation = Operation::kRetire, .claim = claim, .done = [](const StatusOr<Row>&) {}},
             kRetireTimeout);
}

void PostgresStateStore::Find(const GrainId& id, Duration timeout,
                              std::function<void(StatusOr<StoredState>)> done) {
  const auto answer = Passing(&Row::state, std::move(done));
  // A record with rows is read again, together with them.
  const auto on_record = [&database = impl_->database(), answer, timeout](StatusOr<Row> row) {
    if (!row.ok() || !internal::HasRows(row->state.snapshot)) return answer(std::move(row));
    const auto find = [&database, found = row->state.id](postgres::Session& session) {
      return FindWithRows(session, database.cluster, found);
    };
    database.Add({.operation = Operation::kJob, .job = find, .done = answer}, timeout);
  };
  impl_->Add({.operation = Operation::kFind, .claim = {id, {}}, .done = on_record}, timeout);
}

Status PostgresStateStore::ForEach(std::string_view kind, Duration timeout, const Visitor& visit) {
  const postgres::Database& database = impl_->database();
  return database.Alone(timeout, [&](postgres::Session& session) {
    postgres::Moment moment(session, database.cluster);
    const auto fold = [&](StoredState state) {
      if (internal::IsDescription(state.id)) return absl::OkStatus();
      const Status folded = internal::FoldSmallRows(state, moment.RowsOf(state.id));
      return folded.ok() ? visit(state) : folded;
    };
    const Status begun = moment.Begin();
    return moment.End(begun.ok() ? moment.ForEach(kind, /*with_json=*/false, fold) : begun);
  });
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

// A subclass is a store of its own, which gets all parts of a grain within its snapshot.
internal::RowStore* PostgresStateStore::row_store() {
  return typeid(*this) == typeid(PostgresStateStore) ? &impl_->rows() : nullptr;
}

uint64_t PostgresStateStore::refused_writes() const { return impl_->database().refused_writes; }
HistoryStore* PostgresStateStore::history() { return impl_->histories(); }
bool PostgresStateStore::syncs() const { return impl_->database().batches.facts().syncs; }
const std::string& PostgresStateStore::name() const { return impl_->database().name; }

}  // namespace quern

#include "quern/runtime/sqlite_state_store.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <chrono>
#include <filesystem>
#include <utility>
#include <vector>

#include "file_lock.h"
#include "no_size_signal.h"
#include "quern/runtime/internal/state_row.h"
#include "quern/runtime/internal/store_audit.h"
#include "quern/support/private_files.h"
#include "query_readers.h"
#include "sqlite_writer.h"
#include "state_table.h"

namespace quern {
namespace {

using internal::CannotWrite;
using internal::Changed;
using internal::FileLock;
using internal::StateTable;

// A save waits for the SQL of a projection's events for at most this time.
constexpr Duration kEventHoldMax = std::chrono::seconds(1);

// Resolves links, so that a file has the same lock by whichever path it is opened. That includes a
// link to a file that does not exist yet, which weakly_canonical() leaves as it is.
std::string Resolved(std::filesystem::path path) {
  constexpr int kLinksMax = 40;  // as in the kernel: path_resolution(7)
  std::error_code error;
  for (int i = 0; i < kLinksMax; ++i) {
    const std::filesystem::path target = std::filesystem::read_symlink(path, error);
    if (error) break;
    path = path.parent_path() / target;
  }
  const std::filesystem::path file = std::filesystem::weakly_canonical(path, error);
  return error ? path.string() : file.string();
}

// Refuses a file that is mounted without its folder. Its write-ahead log and its lock would lie in
// the container and vanish with it. Linux reports mount points since 5.8: statx(2).
Status CheckNotMountedAlone(const std::string& path) {
  struct statx file{};
  if (statx(AT_FDCWD, path.c_str(), 0, 0, &file) != 0 ||
      (file.stx_attributes & STATX_ATTR_MOUNT_ROOT) == 0) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(
      "state store: " + path +
      " is mounted alone, so a crash would lose saves: move the file into "
      "a folder and mount that instead. If " +
      path +
      "-wal exists, it has the latest saves: copy "
      "it into that folder before you remove the container");
}

// Programs that list all kinds expect only their states.
bool IsAuditRecord(const GrainId& id) {
  return id.kind == internal::kStoreKind && (id.key.starts_with(internal::kImpossibleKeyPrefix) ||
                                             id.key == internal::kStoreRestoredKey);
}

Status CheckSave(const internal::SqliteWriter& writer, const StateClaim& claim,
                 const StateSnapshot& snapshot) {
  const size_t bytes = StateTable::RowBytes(claim.id, snapshot);
  if (bytes > writer.value_bytes_max()) {
    return absl::InvalidArgumentError(
        "save " + claim.id.ToString() + ": its state of " + std::to_string(snapshot.data.size()) +
        " bytes needs a row of " + std::to_string(bytes) +
        ", which is larger than SQLite accepts, " + std::to_string(writer.value_bytes_max()));
  }
  return absl::OkStatus();
}

}  // namespace

class SqliteStateStore::Writer final : public internal::SqliteWriter {
 public:
  using SqliteWriter::SqliteWriter;
};

// Passes the calls on events and offsets to the writer's thread, and queries to the readers.
class SqliteStateStore::Histories final : public internal::HistoryTables,
                                          public internal::HistoryArchive,
                                          public internal::KindTables {
 public:
  explicit Histories(SqliteStateStore& store) : store_(store), writer_(*store.writer_) {}

  void ReadEvents(const StateClaim& claim, EventRange range, Duration timeout,
                  std::function<void(StatusOr<std::vector<StoredEvent>>)> done) override {
    writer_.Add<std::vector<StoredEvent>>(
        timeout,
        [id = claim.id, range](StateTable& table) { return table.history().ReadEvents(id, range); },
        std::move(done));
  }

  bool runs_sql() const override { return true; }

  void ReadFeed(internal::ProjectionId id, size_t count_max, Duration timeout,
                std::function<void(StatusOr<internal::FeedPage>)> done) override {
    writer_.Add<internal::FeedPage>(
        timeout,
        [id = std::move(id), count_max](StateTable& table) {
          return table.history().ReadFeed(id, count_max);
        },
        std::move(done));
  }

  void MoveOffset(internal::OffsetChange change, Duration timeout,
                  std::function<void(StatusOr<bool>)> done) override {
    const bool is_long = !change.statements.empty();
    const Duration hold_max = change.stops.empty() ? Duration::max() : kEventHoldMax;
    auto move = [change = std::move(change)](StateTable& table) {
      const StatusOr<bool> moved = table.history().MoveOffset(change);
      return moved.ok() ? StatusOr<Changed>(Changed{*moved}) : moved.status();
    };
    auto answer = [done = std::move(done)](const StatusOr<Changed>& changed) {
      changed.ok() ? done(changed->has_changed) : done(changed.status());
    };
    if (!is_long) return writer_.Add<Changed>(timeout, std::move(move), std::move(answer));
    writer_.AddLong<Changed>(timeout, hold_max, std::move(move), std::move(answer));
  }

  void FindStates(internal::JsonQuery query, Duration timeout,
                  std::function<void(StatusOr<internal::JsonRows>)> done) override {
    readers_->Add<internal::JsonRows>(
        timeout, [query = std::move(query)](StateTable& table) { return table.FindStates(query); },
        std::move(done));
  }

  internal::DescriptionPlace descriptions() override {
    return internal::DescriptionPlace::In(store_);
  }

  void ReadStates(
      std::string kind, std::string after, size_t count_max, Duration timeout,
      std::function<void(StatusOr<std::vector<internal::StoredRevision>>)> done) override {
    writer_.AddLong<std::vector<internal::StoredRevision>>(
        timeout, Duration::max(),
        [from = GrainId(kind, after), count_max](StateTable& table) {
          return table.ReadStates(from, count_max);
        },
        std::move(done));
  }

  void ReplaceJson(std::string kind, std::vector<internal::NewJson> rows, Duration timeout,
                   std::function<void(StatusOr<std::vector<std::string>>)> done) override {
    writer_.AddLong<std::vector<std::string>>(
        timeout, Duration::max(),
        [kind = std::move(kind), rows = std::move(rows)](StateTable& table) {
          return table.ReplaceJson(kind, rows);
        },
        std::move(done));
  }

  void BuildIndexes(internal::IndexPlan plan, std::function<void(StatusOr<bool>)> done) override {
    writer_.AddLong<internal::IndexProgress>(
        Duration::max(), Duration::max(),
        [plan = std::move(plan)](StateTable& table) { return table.BuildIndexes(plan); },
        [done = std::move(done)](const StatusOr<internal::IndexProgress>& step) {
          done(step.ok() ? step->is_complete : step.status());
        });
  }

  void CountLostEvents(const std::string& kind, Duration timeout,
                       const std::function<void(StatusOr<uint64_t>)>& done) override {
    readers_->Add<uint64_t>(
        timeout, [kind](StateTable& table) { return table.history().CountLostEvents(kind); }, done);
  }

  void Select(SqlStatement statement, size_t rows_max, Duration timeout,
              std::function<void(StatusOr<internal::SqlRows>)> done) override {
    readers_->Add<internal::SqlRows>(
        timeout,
        [statement = std::move(statement), rows_max](StateTable& table) {
          return table.Select(statement, rows_max);
        },
        std::move(done));
  }

  // The child of a fork has none of the threads.
  void Abandon() { (void)readers_.release(); }

  // A second connection shows one moment, while saves continue.
  Status ExportAll(std::string_view kind, Duration timeout, const Visitor& visit) override {
    const StatusOr<bool> from_snapshot =
        writer_.Await<bool>(timeout, [](StateTable& table) { return table.ExportsFromSnapshot(); });
    if (!from_snapshot.ok()) return from_snapshot.status();
    if (!*from_snapshot) return store_.ForEach(kind, timeout, visit);
    const auto snapshot = StateTable::OpenSnapshot(writer_.path());
    return snapshot.ok() ? (*snapshot)->ExportAll(kind, visit) : snapshot.status();
  }

  Status ImportParts(const std::vector<internal::HistoryPart>& parts, Duration timeout) override {
    const auto import = [&parts](StateTable& table) -> StatusOr<Changed> {
      for (const internal::HistoryPart& part : parts) {
        if (Status written = table.history().Import(part); !written.ok()) return written;
      }
      return Changed{true};
    };
    return writer_.Await<Changed>(timeout, import).status();
  }

 private:
  SqliteStateStore& store_;
  Writer& writer_;
  std::unique_ptr<internal::QueryReaders> readers_ =
      std::make_unique<internal::QueryReaders>(writer_);
};

// Passes the calls on rows and wake-ups to the writer's thread.
class SqliteStateStore::Rows final : public internal::RowStore {
 public:
  explicit Rows(Writer& writer) : writer_(writer) {}

  void ReadRows(const StateClaim& claim, internal::RowRange range, Duration timeout,
                std::function<void(StatusOr<internal::RowPage>)> done) override {
    writer_.Add<internal::RowPage>(
        timeout, [claim, range](StateTable& table) { return table.ReadRows(claim, range); },
        std::move(done));
  }

  void ReadWakeUps(internal::WakeUpRange range, Duration timeout,
                   std::function<void(StatusOr<std::vector<internal::WakeUp>>)> done) override {
    writer_.Add<std::vector<internal::WakeUp>>(
        timeout, [range](StateTable& table) { return table.ReadWakeUps(range); }, std::move(done));
  }

 private:
  Writer& writer_;
};

StatusOr<std::unique_ptr<SqliteStateStore>> SqliteStateStore::Open(
    SqliteStateStoreOptions options) {
  if (options.path.empty()) {
    return absl::InvalidArgumentError("state store: SqliteStateStoreOptions::path is empty");
  }
  const internal::NoSizeSignal no_size_signal;
  namespace fs = std::filesystem;
  std::error_code error;
  const fs::path named = fs::absolute(options.path, error);
  if (!error) error = support::CreatePrivateFolder(named.parent_path());
  if (error) return CannotWrite(options.path, error.value());
  const std::string path = Resolved(named);
  if (Status checked = CheckNotMountedAlone(path); !checked.ok()) return checked;
  StatusOr<FileLock> lock = FileLock::Take(path, *options.logger);
  if (!lock.ok()) return lock.status();
  if (Status taken = lock->TakeDatabase(path); !taken.ok()) return taken;
  for (const char* const suffix : {"", "-wal", "-shm", "-journal", ".lock"}) {
    if (!fs::is_regular_file(path + suffix, error)) continue;
    if (Status closed = support::MakePrivate(path + suffix); !closed.ok()) return closed;
  }
  StatusOr<std::unique_ptr<StateTable>> table = StateTable::Open(path, *options.logger);
  if (!table.ok()) return table.status();
  auto writer = std::make_unique<Writer>(*std::move(table), *std::move(lock), *options.clock);
  if (Status started = writer->Start(); !started.ok()) return started;
  return std::unique_ptr<SqliteStateStore>(new SqliteStateStore(std::move(writer)));
}

SqliteStateStore::SqliteStateStore(std::unique_ptr<Writer> writer)
    : writer_(std::move(writer)),
      histories_(std::make_unique<Histories>(*this)),
      rows_(std::make_unique<Rows>(*writer_)),
      process_(getpid()) {}

SqliteStateStore::~SqliteStateStore() {
  if (process_ == getpid()) return;
  histories_->Abandon();
  (void)writer_.release();
}

void SqliteStateStore::Claim(const GrainId& id, const Epoch& epoch, Duration timeout,
                             std::function<void(StatusOr<ClaimedState>)> done) {
  writer_->Add<ClaimedState>(
      timeout, [id, epoch](StateTable& table) { return table.Claim(id, epoch); }, std::move(done));
}

void SqliteStateStore::Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
                            std::function<void(StatusOr<StateClaim>)> done) {
  if (Status fits = CheckSave(*writer_, claim, snapshot); !fits.ok()) return done(fits);
  writer_->Add<StateClaim>(
      timeout,
      [claim, snapshot = std::move(snapshot)](StateTable& table) {
        return table.Save(claim, snapshot);
      },
      std::move(done));
}

StatusOr<std::string> SqliteStateStore::CommitScopeOf(const StateClaim& /*claim*/) {
  return "SQLite";
}

void SqliteStateStore::SaveAll(std::vector<StateWrite> writes, Duration timeout,
                               std::function<void(StatusOr<std::vector<StateClaim>>)> done) {
  for (const auto& [claim, snapshot] : writes) {
    if (Status fits = CheckSave(*writer_, claim, snapshot); !fits.ok()) return done(fits);
  }
  writer_->Add<std::vector<StateClaim>>(
      timeout, [writes = std::move(writes)](StateTable& table) { return table.SaveAll(writes); },
      std::move(done));
}

void SqliteStateStore::Clear(const StateClaim& claim, Duration timeout,
                             std::function<void(StatusOr<StateClaim>)> done) {
  writer_->Add<StateClaim>(
      timeout, [claim](StateTable& table) { return table.Clear(claim); }, std::move(done));
}

void SqliteStateStore::BeginRun(Duration timeout, std::function<void(StatusOr<uint64_t>)> done) {
  writer_->Add<uint64_t>(
      timeout, [](StateTable& table) { return table.NextRun(); }, std::move(done));
}

// The next opening deletes the row if this call fails.
void SqliteStateStore::Retire(const StateClaim& claim) {
  writer_->Add<bool>(
      Duration::max(), [claim](StateTable& table) { return table.Retire(claim); },
      [](const StatusOr<bool>&) {});
}

void SqliteStateStore::Find(const GrainId& id, Duration timeout,
                            std::function<void(StatusOr<StoredState>)> done) {
  writer_->Add<StoredState>(
      timeout, [id](StateTable& table) { return table.Find(id); }, std::move(done));
}

// Reads in pages, so that saves get their turn in between.
Status SqliteStateStore::ForEach(std::string_view kind, Duration timeout, const Visitor& visit) {
  for (GrainId after(kind, "");;) {
    const auto page = writer_->Await<std::vector<StoredState>>(
        timeout, [&after](StateTable& table) { return table.Page(after, /*folds=*/true); });
    if (!page.ok() || page->empty()) return page.status();
    for (const StoredState& state : *page) {
      if (!kind.empty() && state.id.kind != kind) return absl::OkStatus();
      if (IsAuditRecord(state.id)) continue;
      if (Status visited = visit(state); !visited.ok()) return visited;
    }
    after = page->back().id;
  }
}

HistoryStore* SqliteStateStore::history() { return histories_.get(); }

internal::RowStore* SqliteStateStore::row_store() { return rows_.get(); }

uint64_t SqliteStateStore::refused_writes() const { return writer_->refused(); }

}  // namespace quern

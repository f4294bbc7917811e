#include "quern/runtime/sqlite_state_store.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <filesystem>
#include <optional>
#include <span>
#include <thread>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>
#include <absl/synchronization/notification.h>

#include "file_lock.h"
#include "no_size_signal.h"
#include "quern/runtime/internal/start_thread.h"
#include "quern/runtime/outside_work.h"
#include "state_table.h"

namespace quern {
namespace {

using internal::CannotWrite;
using internal::FileLock;
using internal::StateTable;

// The maximum number of calls that share a commit. With more, the first of them would wait too
// long.
constexpr size_t kBatchMax = 256;

// Converts the error of a transaction that was not committed.
Status NotStored(const Status& why) {
  if (absl::IsDataLoss(why) || absl::IsDeadlineExceeded(why)) return why;
  return WithReason(absl::UnavailableError(why.message()), Reason::kStorageUnavailable);
}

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

// The result of a durable call on histories or on the format.
struct Changed {
  bool has_changed = false;
};

// A queued call of the store.
class Call {
 public:
  explicit Call(Time deadline_in) : deadline(deadline_in) {}
  virtual ~Call() = default;

  // Reads and writes inside a transaction. An error makes the caller roll it back. May run again
  // after that.
  virtual Status Run(StateTable& table) = 0;
  // Returns true if Run() found that the caller is an older owner. Nothing was written then.
  virtual bool refused() const = 0;
  // Calls the callback. `stored` is the result of the transaction.
  virtual void Answer(const Status& stored) = 0;
  // Returns true if the record must survive a power failure. A claim need not: the process that
  // made it would be gone, too.
  virtual bool durable() const = 0;
  // Returns true for a read that depends on no queued write, and so need not wait for a commit.
  virtual bool overtakes() const = 0;

  const Time deadline;
  std::optional<OutsideWork> outside{std::in_place};  // until it has been answered
};

template <typename T>
class CallFor : public Call {
 public:
  using Work = std::function<StatusOr<T>(StateTable&)>;
  using Done = std::function<void(StatusOr<T>)>;

  CallFor(Time deadline_in, Work work, Done done)
      : Call(deadline_in), work_(std::move(work)), done_(std::move(done)) {}

  Status Run(StateTable& table) override {
    result_ = work_(table);
    return refused() ? absl::OkStatus() : result_.status();
  }
  bool refused() const override { return absl::IsAborted(result_.status()); }
  void Answer(const Status& stored) override {
    if (!stored.ok()) result_ = stored;
    done_(std::move(result_));
  }
  bool durable() const override {
    return std::is_same_v<T, StateClaim> || std::is_same_v<T, uint64_t> ||
           std::is_same_v<T, Changed>;
  }
  bool overtakes() const override {
    return std::is_same_v<T, internal::RowPage> || std::is_same_v<T, std::vector<internal::WakeUp>>;
  }

 private:
  const Work work_;
  const Done done_;
  StatusOr<T> result_ = absl::UnknownError("");
};

}  // namespace

// The thread that runs SQLite, with its queue. The queue is bounded because each grain has at most
// one operation in progress.
class SqliteStateStore::Writer {
 public:
  Writer(std::unique_ptr<StateTable> table, FileLock lock, const Clock& clock)
      : lock_(std::move(lock)),
        table_(std::move(table)),
        path_(table_->path()),
        clock_(clock),
        value_bytes_max_(table_->value_bytes_max()),
        keeps_rows_(table_->keeps_rows()) {}

  Status Start() {
    return internal::StartThread("the state store", thread_, [this] { Run(); });
  }

  ~Writer() {
    {
      absl::MutexLock lock(&mutex_);
      closed_ = true;
    }
    if (thread_.joinable()) thread_.join();
    const Status closed = absl::CancelledError("the state store is closed");
    for (const auto& call : queue_) call->Answer(closed);
  }

  template <typename T>
  void Add(Duration timeout, typename CallFor<T>::Work work, typename CallFor<T>::Done done) {
    auto call = std::make_unique<CallFor<T>>(TimeAfter(clock_.Now(), timeout), std::move(work),
                                             std::move(done));
    absl::MutexLock lock(&mutex_);
    queue_.push_back(std::move(call));
  }

  // The same for a caller that blocks.
  template <typename T>
  StatusOr<T> Await(Duration timeout, typename CallFor<T>::Work work) {
    StatusOr<T> result;
    absl::Notification answered;
    Add<T>(timeout, std::move(work), [&](StatusOr<T> answer) {
      result = std::move(answer);
      answered.Notify();
    });
    answered.WaitForNotification();
    return result;
  }

  const std::string& path() const { return path_; }
  size_t value_bytes_max() const { return value_bytes_max_; }
  uint64_t refused() const { return refused_; }
  bool keeps_rows() const { return keeps_rows_; }

 private:
  using Calls = std::vector<std::unique_ptr<Call>>;

  void Run() {
    const internal::NoSizeSignal no_size_signal;
    for (Calls calls = Take(); !calls.empty(); calls = Take()) {
      AnswerReads(calls);
      if (calls.empty()) continue;
      const Status stored = Transact(calls);
      if (stored.ok() || calls.size() == 1) {
        Answer(calls, stored);
        continue;
      }
      // One call may have failed the whole batch, for example because its state is too large for a
      // nearly full disk. Run the calls one by one, so that the others succeed.
      for (std::unique_ptr<Call>& call : calls) {
        const Status alone = Transact({&call, 1});
        // A commit with an unknown outcome may have stored what the repetition has not.
        const bool unknown = absl::IsDeadlineExceeded(stored) && absl::IsUnavailable(alone);
        Answer({&call, 1}, unknown ? stored : alone);
      }
    }
    table_.reset();  // the last checkpoint writes too
  }

  // Waits for calls and removes them from the queue. Returns none if the store is being closed.
  Calls Take() {
    absl::MutexLock lock(&mutex_);
    const auto ready = [this]()
                           ABSL_NO_THREAD_SAFETY_ANALYSIS { return closed_ || !queue_.empty(); };
    mutex_.Await(absl::Condition(&ready));
    if (closed_) return {};
    if (queue_.size() <= kBatchMax) return std::exchange(queue_, {});
    const auto end = queue_.begin() + kBatchMax;
    Calls calls(std::make_move_iterator(queue_.begin()), std::make_move_iterator(end));
    queue_.erase(queue_.begin(), end);
    return calls;
  }

  // Runs the calls that overtake, and removes them.
  void AnswerReads(Calls& calls) {
    for (std::unique_ptr<Call>& call : calls) {
      if (!call->overtakes()) continue;
      const Status read = call->Run(*table_);
      call->Answer(read.ok() ? read : NotStored(read));
      call.reset();
    }
    std::erase(calls, nullptr);
  }

  Status Transact(std::span<std::unique_ptr<Call>> calls) {
    const Time now = clock_.Now();
    const bool late =
        std::ranges::all_of(calls, [now](const auto& c) { return c->deadline < now; });
    if (late)
      return NotStored(absl::UnavailableError(
          "the state store is too slow: the timeout passed before the call could run"));
    const bool durable = std::ranges::any_of(calls, [](const auto& c) { return c->durable(); });
    Status status = table_->Begin(durable);
    for (size_t i = 0; status.ok() && i < calls.size(); ++i) status = calls[i]->Run(*table_);
    if (status.ok()) status = table_->Commit();
    if (status.ok()) {
      if (!keeps_rows_) keeps_rows_ = table_->keeps_rows();
      return status;
    }
    table_->Rollback();
    return NotStored(status);
  }

  void Answer(std::span<std::unique_ptr<Call>> calls, const Status& stored) {
    for (const std::unique_ptr<Call>& call : calls) {
      if (stored.ok() && call->refused()) ++refused_;
      call->Answer(stored);
      call->outside.reset();
    }
  }

  const FileLock lock_;                // released after the table is closed
  std::unique_ptr<StateTable> table_;  // used only by thread_
  const std::string path_;
  const Clock& clock_;
  const size_t value_bytes_max_;
  std::atomic<bool> keeps_rows_;
  std::atomic<uint64_t> refused_{0};
  absl::Mutex mutex_;
  Calls queue_ ABSL_GUARDED_BY(mutex_);
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

// Passes the calls on events, offsets and JSON to the writer's thread.
class SqliteStateStore::Histories final : public internal::HistoryTables,
                                          public internal::HistoryArchive {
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
    writer_.Add<Changed>(
        timeout,
        [change = std::move(change)](StateTable& table) {
          const StatusOr<bool> moved = table.history().MoveOffset(change);
          return moved.ok() ? StatusOr<Changed>(Changed{*moved}) : moved.status();
        },
        [done = std::move(done)](const StatusOr<Changed>& changed) {
          changed.ok() ? done(changed->has_changed) : done(changed.status());
        });
  }

  void FindStates(internal::JsonQuery query, Duration timeout,
                  std::function<void(StatusOr<internal::JsonRows>)> done) override {
    writer_.Add<internal::JsonRows>(
        timeout, [query = std::move(query)](StateTable& table) { return table.FindStates(query); },
        std::move(done));
  }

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

  bool has_older_format() const override { return !writer_.keeps_rows(); }

  void BeginRows(Duration timeout, std::function<void(Status)> done) override {
    const auto begin = [](StateTable& table) {
      const Status begun = table.BeginRows();
      return begun.ok() ? StatusOr<Changed>(Changed{true}) : begun;
    };
    writer_.Add<Changed>(timeout, begin, [done](const auto& begun) { done(begun.status()); });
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
  fs::create_directories(named.parent_path(), error);
  if (error) return CannotWrite(options.path, error.value());
  const std::string path = Resolved(named);
  if (Status checked = CheckNotMountedAlone(path); !checked.ok()) return checked;
  StatusOr<FileLock> lock = FileLock::Take(path, *options.logger);
  if (!lock.ok()) return lock.status();
  if (Status taken = lock->TakeDatabase(path); !taken.ok()) return taken;
  StatusOr<std::unique_ptr<StateTable>> table = StateTable::Open(path, *options.logger);
  if (!table.ok()) return table.status();
  if (Status taken = lock->TakeDatabase(path); !taken.ok()) return taken;  // it may be new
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
  if (process_ != getpid()) (void)writer_.release();
}

void SqliteStateStore::Claim(const GrainId& id, const Epoch& epoch, Duration timeout,
                             std::function<void(StatusOr<ClaimedState>)> done) {
  writer_->Add<ClaimedState>(
      timeout, [id, epoch](StateTable& table) { return table.Claim(id, epoch); }, std::move(done));
}

void SqliteStateStore::Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
                            std::function<void(StatusOr<StateClaim>)> done) {
  if ((snapshot.rows.has_value() || snapshot.wake_at.has_value()) && !writer_->keeps_rows()) {
    return done(absl::FailedPreconditionError("save " + claim.id.ToString() + ": " +
                                              writer_->path() +
                                              " keeps no rows yet: set QUERN_FINAL_LEVEL=5"));
  }
  const size_t bytes = StateTable::RowBytes(claim.id, snapshot);
  if (bytes > writer_->value_bytes_max()) {
    return done(absl::InvalidArgumentError(
        "save " + claim.id.ToString() + ": its state of " + std::to_string(snapshot.data.size()) +
        " bytes needs a row of " + std::to_string(bytes) +
        ", which is larger than SQLite accepts, " + std::to_string(writer_->value_bytes_max())));
  }
  writer_->Add<StateClaim>(
      timeout,
      [claim, snapshot = std::move(snapshot)](StateTable& table) {
        return table.Save(claim, snapshot);
      },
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
      if (Status visited = visit(state); !visited.ok()) return visited;
    }
    after = page->back().id;
  }
}

HistoryStore* SqliteStateStore::history() { return histories_.get(); }

internal::RowStore* SqliteStateStore::row_store() { return rows_.get(); }

uint64_t SqliteStateStore::refused_writes() const { return writer_->refused(); }

}  // namespace quern

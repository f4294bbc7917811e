#include "quern/runtime/sqlite_state_store.h"

#include <signal.h>
#include <sqlite3.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <future>
#include <memory>
#include <string>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/quern.h"
#include "temp_folder.h"
#include "thread_limit.h"

namespace quern::testing {
namespace {

using namespace std::chrono_literals;

std::unique_ptr<SqliteStateStore> OpenStore(const std::string& path) {
  auto store = SqliteStateStore::Open({.path = path});
  EXPECT_TRUE(store.ok()) << store.status();
  return store.ok() ? *std::move(store) : nullptr;
}

struct CounterApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "counter";
};
struct Counter : Grain<CounterApi> {
  StatusOr<int64_t> On(const int64_t& n) { return count.SaveThen(*count += n); }
  State<int64_t> count{this};
};

class SqliteStateStoreTest : public ::testing::Test {
 protected:
  std::string file() const { return folder_.path() + "/data/state.db"; }

  template <typename T, typename Start>
  static StatusOr<T> Await(Start start) {
    std::promise<StatusOr<T>> promise;
    start([&promise](StatusOr<T> result) { promise.set_value(std::move(result)); });
    return promise.get_future().get();
  }
  static StatusOr<ClaimedState> Claim(StateStore& store, const Epoch& epoch) {
    return Await<ClaimedState>([&](auto done) { store.Claim(kId, epoch, 20s, done); });
  }
  static StatusOr<StateClaim> Save(StateStore& store, const StateClaim& claim, std::string data) {
    StateSnapshot snapshot;
    snapshot.data = std::move(data);
    return Await<StateClaim>([&](auto done) { store.Save(claim, snapshot, 20s, done); });
  }

  // As another program would change the file.
  void Execute(const char* sql) const {
    sqlite3* connection = nullptr;
    ASSERT_EQ(sqlite3_open(file().c_str(), &connection), SQLITE_OK);
    EXPECT_EQ(sqlite3_exec(connection, sql, nullptr, nullptr, nullptr), SQLITE_OK) << sql;
    sqlite3_close(connection);
  }
  // Opens the store, and returns its connection in `connection`.
  std::unique_ptr<SqliteStateStore> OpenWithConnection(sqlite3** connection) const {
    static sqlite3* opened = nullptr;
    const auto note = +[](sqlite3* fresh, const char**, const void*) {
      opened = fresh;
      sqlite3_limit(fresh, SQLITE_LIMIT_LENGTH, kRowBytesMax);
      return SQLITE_OK;
    };
    sqlite3_auto_extension(reinterpret_cast<void (*)()>(note));
    auto store = OpenStore(file());
    sqlite3_reset_auto_extension();
    *connection = opened;
    return store;
  }
  Status OpenError() const { return SqliteStateStore::Open({.path = file()}).status(); }

  static constexpr int kRowBytesMax = 10'000;  // after OpenWithConnection()
  static inline const GrainId kId{"counter", "home"};
  const TempFolder folder_;
};

TEST_F(SqliteStateStoreTest, StateOutlivesTheSystem) {
  const auto run = [&](int64_t n) -> StatusOr<int64_t> {
    const auto store = OpenStore(file());
    System system({.name = "shop", .state_store = store.get()});
    EXPECT_EQ(system.Host<Counter>(), absl::OkStatus());
    return system.Grain<CounterApi>("home").Ask(n);
  };

  EXPECT_EQ(*run(2), 2);
  EXPECT_EQ(*run(3), 5);
}

// Epochs of a cluster name its control plane, those of a System alone do not.
TEST_F(SqliteStateStoreTest, AProgramKeepsItsStateWhenItLeavesACluster) {
  {
    const auto store = OpenStore(file());
    const auto claimed = Claim(*store, Epoch{0, 7, 3, 1});
    ASSERT_TRUE(claimed.ok()) << claimed.status();
    ASSERT_TRUE(Save(*store, claimed->claim, "kept").ok());
  }
  const auto store = OpenStore(file());

  const auto claimed = Claim(*store, Epoch{0, 0, 1, 1});

  ASSERT_TRUE(claimed.ok()) << claimed.status();
  EXPECT_EQ(claimed->snapshot.data, "kept");
}

// The child saves until it is killed, and reports each completed save through a pipe.
TEST_F(SqliteStateStoreTest, SavedStateSurvivesAKilledProcess) {
  int told[2];
  ASSERT_EQ(pipe(told), 0);
  const pid_t child = fork();
  if (child == 0) {
    const auto store = OpenStore(file());
    StateClaim claim = Claim(*store, Epoch{0, 1, 1, 1})->claim;
    for (int64_t n = 1;; ++n) {
      claim = *Save(*store, claim, std::to_string(n));
      if (write(told[1], &n, sizeof n) != sizeof n) _exit(1);
    }
  }
  close(told[1]);
  int64_t last = 0;
  while (last < 50 && read(told[0], &last, sizeof last) == sizeof last) {
  }
  const Status in_use = OpenError();
  kill(child, SIGKILL);
  while (read(told[0], &last, sizeof last) == sizeof last) {
  }
  waitpid(child, nullptr, 0);
  close(told[0]);

  EXPECT_TRUE(absl::IsAlreadyExists(in_use)) << in_use;
  EXPECT_NE(in_use.ToString().find("process " + std::to_string(child) + " on "), std::string::npos)
      << in_use;
  const auto store = OpenStore(file());
  const auto claimed = Claim(*store, Epoch{0, 1, 1, 1});
  ASSERT_TRUE(claimed.ok()) << claimed.status();
  EXPECT_GE(std::stoll(claimed->snapshot.data), last);
  EXPECT_GE(last, 50);
}

TEST_F(SqliteStateStoreTest, AForkedChildDoesNotHoldTheLockOfItsParent) {
  int open_end[2];
  ASSERT_EQ(pipe(open_end), 0);
  const pid_t parent = fork();
  if (parent == 0) {
    const auto store = OpenStore(file());
    if (fork() == 0) {  // lives until the test has closed its end
      close(open_end[1]);
      char none = 0;
      _exit(read(open_end[0], &none, 1) == 0 ? 0 : 1);
    }
    raise(SIGKILL);
  }
  int ended = 0;
  waitpid(parent, &ended, 0);

  const Status opened = OpenError();

  close(open_end[0]);
  close(open_end[1]);
  EXPECT_TRUE(WIFSIGNALED(ended));
  EXPECT_TRUE(opened.ok()) << opened;
}

TEST_F(SqliteStateStoreTest, AFileCannotBeOpenedTwiceInOneProcess) {
  const auto store = OpenStore(file());
  ASSERT_EQ(symlink("data", (folder_.path() + "/link").c_str()), 0);

  const Status second =
      SqliteStateStore::Open({.path = folder_.path() + "/link/state.db"}).status();

  EXPECT_TRUE(absl::IsAlreadyExists(second)) << second;
}

TEST_F(SqliteStateStoreTest, ALinkToAFileThatDoesNotExistYetSharesItsLock) {
  std::filesystem::create_directories(folder_.path() + "/data");
  std::filesystem::create_symlink("data/state.db", folder_.path() + "/link.db");
  const auto first = OpenStore(folder_.path() + "/link.db");

  const Status second = OpenError();

  EXPECT_TRUE(absl::IsAlreadyExists(second)) << second;
}

TEST_F(SqliteStateStoreTest, AFileThatIsMountedAloneIsRefusedAndKeepsItsStates) {
  const SmallDisk container;
  if (!container.mounted()) GTEST_SKIP() << "no right to mount";
  {
    const auto store = OpenStore(file());
    ASSERT_TRUE(Save(*store, Claim(*store, Epoch{}).value().claim, "kept").ok());
  }
  const std::string inside = container.data_folder() + "/state.db";
  std::filesystem::create_directories(container.data_folder());
  std::ofstream(inside).close();
  ASSERT_EQ(mount(file().c_str(), inside.c_str(), nullptr, MS_BIND, nullptr), 0);

  const Status refused = SqliteStateStore::Open({.path = inside}).status();
  const std::string folder = folder_.path() + "/data";
  ASSERT_EQ(mount(folder.c_str(), container.data_folder().c_str(), nullptr, MS_BIND, nullptr), 0);
  const auto store = OpenStore(inside);

  EXPECT_TRUE(absl::IsFailedPrecondition(refused)) << refused;
  EXPECT_NE(refused.ToString().find("is mounted alone"), std::string::npos) << refused;
  ASSERT_NE(store, nullptr);
  EXPECT_TRUE(Await<StoredState>([&](auto done) { store->Find(kId, 20s, done); }).ok());
}

TEST_F(SqliteStateStoreTest, ALimitOnThreadsIsNamed) {
  ExpectThreadLimitIsNamed([] {
    const TempFolder folder;
    return SqliteStateStore::Open({.path = folder.path() + "/state.db"}).status();
  });
}

TEST_F(SqliteStateStoreTest, AFileThatIsNoDatabaseIsNotOverwritten) {
  ASSERT_TRUE(std::filesystem::create_directories(folder_.path() + "/data"));
  const std::string text(5000, 'x');
  std::ofstream(file()) << text;

  const Status refused = OpenError();

  EXPECT_EQ(refused, absl::FailedPreconditionError(
                         "state store: " + file() +
                         " is not an SQLite database: move it away, or name another file"));
  std::ifstream left(file());
  EXPECT_EQ(std::string(std::istreambuf_iterator<char>(left), {}), text);
}

TEST_F(SqliteStateStoreTest, ADatabaseOfAnotherProgramIsRefused) {
  ASSERT_TRUE(std::filesystem::create_directories(folder_.path() + "/data"));
  Execute("CREATE TABLE songs (name)");

  EXPECT_EQ(OpenError(),
            absl::FailedPreconditionError("state store: " + file() +
                                          " belongs to another program: name another file"));
}

TEST_F(SqliteStateStoreTest, TheErrorForACopyWithoutMarksHasTheStatementsThatMendIt) {
  OpenStore(file());
  Execute("PRAGMA application_id = 0; PRAGMA user_version = 0");

  const std::string error(OpenError().message());
  const size_t begin = error.find('"') + 1;
  Execute(error.substr(begin, error.rfind('"') - begin).c_str());

  EXPECT_TRUE(SqliteStateStore::Open({.path = file()}).ok()) << error;
}

TEST_F(SqliteStateStoreTest, AFileOfANewerVersionIsRefused) {
  OpenStore(file());
  Execute("PRAGMA user_version = 3");

  EXPECT_EQ(OpenError(), absl::FailedPreconditionError(
                             "state store: " + file() +
                             " was written by a newer version of Quern (format 3, this program "
                             "reads up to 2): start the newer program, or name another file"));
}

TEST_F(SqliteStateStoreTest, TheErrorNamesAFolderThatCannotBeWritten) {
  // No user may create a file there, root included.
  const Status refused = SqliteStateStore::Open({.path = "/sys/state.db"}).status();

  EXPECT_TRUE(absl::IsPermissionDenied(refused)) << refused;
  EXPECT_NE(refused.ToString().find("cannot write /sys/state.db ("), std::string::npos) << refused;
}

TEST_F(SqliteStateStoreTest, SavesWhoseSharedCommitWasNotSyncedHaveAnUnknownOutcome) {
  sqlite3* connection = nullptr;
  const auto store = OpenWithConnection(&connection);
  const StateClaim claim = Claim(*store, Epoch{0, 1, 1, 1})->claim;
  // The disk fails one sync of the log, and is full from then on.
  static sqlite3_io_methods failing;
  sqlite3_file* log = nullptr;
  ASSERT_EQ(sqlite3_file_control(connection, "main", SQLITE_FCNTL_JOURNAL_POINTER,
                                 static_cast<void*>(&log)),
            SQLITE_OK);
  failing = *log->pMethods;
  failing.xSync = [](sqlite3_file*, int) {
    failing.xWrite = [](sqlite3_file*, const void*, int, sqlite3_int64) { return SQLITE_FULL; };
    return SQLITE_IOERR_FSYNC;
  };
  const sqlite3_io_methods* const working = std::exchange(log->pMethods, &failing);

  // The store's thread is in this callback, so both calls are in its next batch.
  std::promise<Status> saved;
  const auto run = Await<uint64_t>([&](auto done) {
    store->Find(kId, 20s, [&, done](const auto&) {
      store->Save(claim, {}, 20s, [&](const auto& result) { saved.set_value(result.status()); });
      store->BeginRun(20s, done);
    });
  });

  log->pMethods = working;
  EXPECT_EQ(saved.get_future().get().code(), absl::StatusCode::kDeadlineExceeded);
  EXPECT_EQ(run.status().code(), absl::StatusCode::kDeadlineExceeded);
}

TEST_F(SqliteStateStoreTest, AStateThatLeavesNoRoomForItsKeyIsTooLarge) {
  sqlite3* connection = nullptr;
  const auto store = OpenWithConnection(&connection);
  const StateClaim claim = Claim(*store, Epoch{0, 1, 1, 1})->claim;

  const Status above = Save(*store, claim, std::string(kRowBytesMax - 1, 'x')).status();
  const Status below = Save(*store, claim, std::string(kRowBytesMax - 200, 'x')).status();

  EXPECT_TRUE(absl::IsInvalidArgument(above)) << above;
  EXPECT_TRUE(below.ok()) << below;
}

TEST_F(SqliteStateStoreTest, SavesFailWhileTheFileIsNotAtItsPath) {
  const auto store = OpenStore(file());
  const StateClaim claim = Claim(*store, Epoch{0, 1, 1, 1})->claim;

  std::filesystem::rename(folder_.path() + "/data", folder_.path() + "/away");
  const Status away = Save(*store, claim, "a").status();
  std::filesystem::rename(folder_.path() + "/away", folder_.path() + "/data");
  const Status back = Save(*store, claim, "b").status();

  EXPECT_TRUE(absl::IsUnavailable(away)) << away;
  EXPECT_NE(away.ToString().find("was deleted, moved or replaced"), std::string::npos) << away;
  EXPECT_TRUE(back.ok()) << back;
}

// Closing any descriptor of a file releases the POSIX locks that SQLite holds on it.
TEST_F(SqliteStateStoreTest, AReaderDoesNoHarmAfterTheProgramHasCopiedItsFolder) {
  std::array<int, 2> copied{};
  ASSERT_EQ(pipe(copied.data()), 0);
  const pid_t reader = fork();  // before SQLite knows the file
  if (reader == 0) {
    char none = 0;
    if (read(copied[0], &none, 1) == 1) Execute("SELECT count(*) FROM grain_state");
    _exit(HasFailure() ? 1 : 0);
  }
  auto store = OpenStore(file());
  const auto saved = Save(*store, Claim(*store, Epoch{0, 1, 1, 1})->claim, "a");
  std::filesystem::copy(folder_.path() + "/data", folder_.path() + "/copy");

  ASSERT_EQ(write(copied[1], "x", 1), 1);
  int ended = -1;
  waitpid(reader, &ended, 0);

  EXPECT_EQ(ended, 0);
  EXPECT_TRUE(std::filesystem::exists(file() + "-wal"));
  EXPECT_TRUE(Save(*store, *saved, "b").ok());
  store.reset();
  EXPECT_FALSE(std::filesystem::exists(file() + "-wal"));
  for (const int end : copied) close(end);
}

TEST_F(SqliteStateStoreTest, SavesFailAfterTheLogWasDeletedAndEarlierOnesAreKept) {
  const auto store = OpenStore(file());
  const auto saved = Save(*store, Claim(*store, Epoch{0, 1, 1, 1})->claim, "kept");
  std::filesystem::remove(file() + "-wal");

  const Status refused = Save(*store, *saved, "refused").status();

  EXPECT_TRUE(absl::IsUnavailable(refused)) << refused;
  EXPECT_NE(refused.ToString().find("-wal was deleted"), std::string::npos) << refused;
  const std::string after_crash = folder_.path() + "/copy.db";
  std::filesystem::copy(file(), after_crash);
  EXPECT_EQ(Claim(*OpenStore(after_crash), Epoch{0, 1, 1, 1})->snapshot.data, "kept");
}

TEST_F(SqliteStateStoreTest, SavesFailAfterTheIndexOfTheLogWasDeleted) {
  const auto store = OpenStore(file());
  const auto saved = Save(*store, Claim(*store, Epoch{0, 1, 1, 1})->claim, "kept");
  std::filesystem::remove(file() + "-shm");

  const Status refused = Save(*store, *saved, "refused").status();

  EXPECT_NE(refused.ToString().find("-shm was deleted"), std::string::npos) << refused;
}

TEST_F(SqliteStateStoreTest, AHardLinkOrADeletedLockFileAdmitsNoSecondUser) {
  auto store = OpenStore(file());
  const std::string link = folder_.path() + "/link.db";
  std::filesystem::create_hard_link(file(), link);
  std::filesystem::remove(file() + ".lock");

  EXPECT_TRUE(absl::IsAlreadyExists(SqliteStateStore::Open({.path = link}).status()));
  EXPECT_TRUE(absl::IsAlreadyExists(SqliteStateStore::Open({.path = file()}).status()));
  EXPECT_TRUE(Save(*store, Claim(*store, Epoch{0, 1, 1, 1})->claim, "kept").ok());
  store.reset();
  EXPECT_EQ(SqliteStateStore::Open({.path = link}).status(), absl::OkStatus());
}

TEST_F(SqliteStateStoreTest, APathThatIsTooLongForSqliteIsNamedAsTheCause) {
  const std::string part = "/" + std::string(200, 'x');

  const Status refused =
      SqliteStateStore::Open({.path = folder_.path() + part + part + part + "/state.db"}).status();

  EXPECT_TRUE(absl::IsInvalidArgument(refused)) << refused;
}

TEST_F(SqliteStateStoreTest, ABackupOpensOnlyWithoutTheLogOfTheFileThatItReplaces) {
  const std::string copy = folder_.path() + "/copy.db";
  {
    const auto store = OpenStore(file());
    const auto saved = Save(*store, Claim(*store, Epoch{0, 1, 1, 1})->claim, "backed up");
    Execute(("VACUUM INTO '" + copy + "'").c_str());
    ASSERT_TRUE(Save(*store, *saved, "later").ok());
    std::filesystem::copy(file() + "-wal", copy + "-left");
  }
  std::filesystem::rename(copy, file());
  std::filesystem::rename(copy + "-left", file() + "-wal");  // as a killed process leaves it

  const Status refused = OpenError();
  std::filesystem::remove(file() + "-wal");

  EXPECT_TRUE(absl::IsFailedPrecondition(refused)) << refused;
  EXPECT_EQ(Claim(*OpenStore(file()), Epoch{0, 1, 1, 1})->snapshot.data, "backed up");
}

TEST_F(SqliteStateStoreTest, ALogWithoutItsDatabaseIsKept) {
  const std::string copy = folder_.path() + "/copy.db";
  {
    const auto store = OpenStore(file());
    ASSERT_TRUE(Save(*store, Claim(*store, Epoch{0, 1, 1, 1})->claim, "in the log").ok());
    for (const char* suffix : {"", "-wal"}) std::filesystem::copy(file() + suffix, copy + suffix);
  }
  std::filesystem::rename(copy + "-wal", file() + "-wal");

  std::filesystem::resize_file(file(), 0);
  EXPECT_TRUE(absl::IsFailedPrecondition(OpenError()));
  std::filesystem::remove(file());
  EXPECT_TRUE(absl::IsFailedPrecondition(OpenError()));

  std::filesystem::rename(copy, file());
  EXPECT_EQ(Claim(*OpenStore(file()), Epoch{0, 1, 1, 1})->snapshot.data, "in the log");
}

TEST_F(SqliteStateStoreTest, TheLogShrinksAfterItHasGrown) {
  const auto store = OpenStore(file());
  StateClaim claim = Claim(*store, Epoch{0, 1, 1, 1})->claim;
  claim = *Save(*store, claim, std::string(12 << 20, 'x'));

  for (const char* data : {"a", "b"}) claim = *Save(*store, claim, data);

  EXPECT_LE(std::filesystem::file_size(file() + "-wal"), 8u << 20);
}

TEST_F(SqliteStateStoreTest, ALimitOnFileSizesFailsASaveAndNotTheProcess) {
  const auto save = [&](const rlimit& limit) {
    setrlimit(RLIMIT_FSIZE, &limit);
    const auto store = SqliteStateStore::Open({.path = file()}).value_or(nullptr);
    return store &&
           Save(*store, Claim(*store, {0, 1, 1, 1})->claim, std::string(300'000, 'x')).ok();
  };

  EXPECT_EXIT(_exit(save({1'000, 1'000})), ::testing::ExitedWithCode(0), "");  // while it opens
  EXPECT_EXIT(_exit(save({200'000, 200'000})), ::testing::ExitedWithCode(0), "");
}

TEST_F(SqliteStateStoreTest, SavesFailWhileTheDiskIsFull) {
  const SmallDisk disk;
  if (!disk.mounted()) GTEST_SKIP() << "needs the right to mount a small file system";
  const auto store = OpenStore(disk.data_folder() + "/state.db");
  const auto claimed = Claim(*store, Epoch{0, 1, 1, 1});
  ASSERT_TRUE(claimed.ok()) << claimed.status();
  const std::string data(100'000, 'x');

  disk.Fill();
  const auto full = Save(*store, claimed->claim, data);
  const Status cannot_open =
      SqliteStateStore::Open({.path = disk.data_folder() + "/b.db"}).status();
  disk.Free();
  const auto freed = Save(*store, claimed->claim, data);

  EXPECT_TRUE(absl::IsUnavailable(full.status())) << full.status();
  EXPECT_EQ(ReasonOf(full.status()), Reason::kStorageUnavailable);
  EXPECT_NE(full.status().ToString().find("no space left"), std::string::npos) << full.status();
  EXPECT_TRUE(absl::IsResourceExhausted(cannot_open)) << cannot_open;
  EXPECT_TRUE(freed.ok()) << freed.status();
}

}  // namespace
}  // namespace quern::testing

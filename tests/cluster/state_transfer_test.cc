// Listing, deleting, export and import, for each kind of state store.

#include "quern/runtime/state_transfer.h"

#include <sqlite3.h>

#include <fstream>
#include <sstream>
#include <string>

#include <gmock/gmock.h>

#include "../runtime/temp_folder.h"
#include "plane_calls.h"
#include "quern/cluster/control_plane_state_catalog.h"
#include "quern/cluster/embedded_control_plane.h"
#include "quern/runtime/internal/hex.h"
#include "quern/runtime/memory_state_catalog.h"
#include "quern/runtime/sqlite_state_store.h"
#include "quern/testing/state_store_conformance.h"
#include "thread_executor.h"

namespace quern {
namespace {

using namespace std::chrono_literals;
using testing::AwaitResult;
using ::testing::HasSubstr;

constexpr Epoch kHigh{0, 7, 7, 7};
constexpr Epoch kLow{0, 1, 1, 1};

StatusOr<ClaimedState> Claim(StateCatalog& catalog, const GrainId& id, const Epoch& epoch) {
  return AwaitResult<StatusOr<ClaimedState>>(
      [&](auto done) { catalog.store().Claim(id, epoch, 20s, done); });
}

StatusOr<StateClaim> Save(StateCatalog& catalog, const StateClaim& claim, StateSnapshot snapshot) {
  return AwaitResult<StatusOr<StateClaim>>(
      [&](auto done) { catalog.store().Save(claim, std::move(snapshot), 20s, done); });
}

StateClaim Put(StateCatalog& catalog, const GrainId& id, const std::string& data) {
  return Save(catalog, Claim(catalog, id, kHigh).value().claim, {data, 3, {{"web", 9}}}).value();
}

// Returns "kind/key=data v3 web:9" for each state.
std::string Text(StateCatalog& catalog, std::string_view kind = {}) {
  std::string text;
  const Status read = catalog.ForEach(kind, 20s, [&](const StoredState& state) {
    text += (text.empty() ? "" : ", ") + state.id.ToString() + "=" + state.snapshot.data + " v" +
            std::to_string(state.snapshot.schema_version);
    for (const auto& [source, mark] : state.snapshot.marks) {
      text += " " + source + ":" + std::to_string(mark);
    }
    return absl::OkStatus();
  });
  return read.ok() ? text : read.ToString();
}

std::string Counts(const StatusOr<ImportedStates>& imported) {
  if (!imported.ok()) return imported.status().ToString();
  return std::to_string(imported->written) + " written, " + std::to_string(imported->kept) +
         " kept";
}

// One empty store of each kind.
struct Stores {
  StateCatalog& operator[](const std::string& name) {
    if (name == "Memory") return memory;
    if (name == "Sqlite") return *sqlite;
    return in_plane;
  }
  std::unique_ptr<SqliteStateStore> OpenSqlite() const {
    return SqliteStateStore::Open({.path = folder.path() + "/state.db"}).value();
  }

  TempFolder folder;
  MemoryStateCatalog memory;
  std::unique_ptr<SqliteStateStore> sqlite = OpenSqlite();
  testing::ThreadExecutor executor;
  cluster::EmbeddedControlPlane plane{executor};
  cluster::ControlPlaneStateCatalog in_plane{plane, executor, {.cluster = "shop.west"}};
};

constexpr const char* kStores[] = {"Memory", "Sqlite", "ControlPlane"};

class StateTransferTest : public ::testing::TestWithParam<const char*> {
 protected:
  Stores stores_;
  StateCatalog& catalog_ = stores_[GetParam()];
  const GrainId id_{"cart", "a"};
};

TEST(ScheduleTransferTest, APageWhosePlaceIsTakenWaitsInAList) {
  Stores stores;
  StateCatalog& from = stores["Memory"];
  StateCatalog& to = stores["Sqlite"];
  Put(from, {"quern.schedules.page", "1.0"}, "reminders");
  Put(to, {"quern.schedules.page", "1.0"}, "");

  EXPECT_EQ(Counts(CopyStates(from, to)), "1 written, 0 kept");

  EXPECT_EQ(Text(to, "quern.schedules.page"), "quern.schedules.page/1.0= v3 web:9");
  EXPECT_THAT(Text(to, "quern.store"), HasSubstr("reminders"));
}

TEST_P(StateTransferTest, AListHasTheSavedStatesInOrderAndDisturbsNoOwner) {
  const StateClaim owner = Put(catalog_, {"cart", "b"}, "22");
  Put(catalog_, {"cart.old", "a"}, "");
  Put(catalog_, {"cart", "a/é.z"}, "1");
  Claim(catalog_, {"cart", "unsaved"}, kHigh).IgnoreError();
  AwaitResult<StatusOr<uint64_t>>([&](auto done) { catalog_.store().BeginRun(20s, done); }).value();

  const std::vector<StateSummary> carts = ListStates(catalog_, {.kind = "cart"}).value();

  ASSERT_EQ(carts.size(), 2u);
  EXPECT_EQ(carts[1].id, GrainId("cart", "b"));
  EXPECT_EQ(carts[1].bytes, 2u);
  EXPECT_EQ(carts[1].schema_version, 3u);
  EXPECT_EQ(Text(catalog_), "cart/a/é.z=1 v3 web:9, cart/b=22 v3 web:9, cart.old/a= v3 web:9");
  EXPECT_EQ(Text(catalog_, "car"), "");
  EXPECT_TRUE(Save(catalog_, owner, {}).ok());
}

TEST_P(StateTransferTest, ADeletionFencesTheOwner) {
  const StateClaim owner = Put(catalog_, id_, "1");

  EXPECT_EQ(DeleteState(catalog_, id_), absl::OkStatus());

  EXPECT_TRUE(absl::IsAborted(Save(catalog_, owner, {}).status()));
  EXPECT_TRUE(absl::IsAborted(Claim(catalog_, id_, kLow).status()));
  EXPECT_FALSE(Claim(catalog_, id_, kHigh).value().exists);
  EXPECT_TRUE(absl::IsNotFound(DeleteState(catalog_, id_)));
  EXPECT_TRUE(absl::IsInvalidArgument(DeleteState(catalog_, {"cart", ""})));
}

TEST_P(StateTransferTest, StatesSurviveAnExportIntoEachStore) {
  MemoryStateCatalog original;
  for (int i = 0; i < 600; ++i) Put(original, {"cart", std::to_string(i)}, std::string(3, '\0'));
  ASSERT_EQ(Counts(CopyStates(original, catalog_)), "600 written, 0 kept");
  Put(original, id_, "owned");
  Put(catalog_, id_, "owned");
  std::ostringstream out;
  ASSERT_EQ(ExportStates(catalog_, out).value(), 601u);

  Stores targets;
  for (const char* name : kStores) {
    std::istringstream in(out.str());
    EXPECT_EQ(Counts(ImportStates(in, targets[name])), "601 written, 0 kept") << name;
    EXPECT_TRUE(Text(targets[name]) == Text(original)) << name;
    EXPECT_TRUE(Claim(targets[name], id_, kLow).ok()) << name << ": the epoch stays behind";
  }
}

// A catalog in which a grain is activated right after the first read.
class ActivatingCatalog : public MemoryStateCatalog {
 public:
  void Find(const GrainId& id, Duration timeout,
            std::function<void(StatusOr<StoredState>)> done) override {
    MemoryStateCatalog::Find(id, timeout, [&](StatusOr<StoredState> found) {
      if (!std::exchange(activated_, true)) Claim(*this, id, kHigh).value();
      done(std::move(found));
    });
  }

 private:
  bool activated_ = false;
};

TEST(StateImportTest, AnActivationDuringAWriteDoesNotFailTheImport) {
  MemoryStateCatalog from;
  Put(from, {"user", "u"}, "new");
  ActivatingCatalog to;

  EXPECT_EQ(Counts(CopyStates(from, to)), "1 written, 0 kept");
}

TEST_P(StateTransferTest, AnImportReplacesAStateOnlyOnRequest) {
  MemoryStateCatalog from;
  Put(from, id_, "new");
  Put(from, {"user", "u"}, "new");
  StateClaim owner = Put(catalog_, id_, "old");
  std::stringstream file;
  ExportStates(from, file).value();

  EXPECT_EQ(Counts(ImportStates(file, catalog_, {.kind = "cart"})), "0 written, 1 kept");
  owner = Save(catalog_, owner, {}).value();
  EXPECT_EQ(Counts(CopyStates(from, catalog_, {.replace = true})), "2 written, 0 kept");

  EXPECT_TRUE(absl::IsAborted(Save(catalog_, owner, {}).status()));
  EXPECT_EQ(Text(catalog_), Text(from));
}

// An input that cannot seek, like a pipe.
class PipedBytes : public std::streambuf {
 public:
  explicit PipedBytes(std::string bytes) : bytes_(std::move(bytes)) {
    setg(bytes_.data(), bytes_.data(), bytes_.data() + bytes_.size());
  }

 private:
  std::string bytes_;
};

TEST_P(StateTransferTest, ACutInputChangesNothingEvenIfItCannotSeek) {
  MemoryStateCatalog from;
  for (int i = 0; i < 40; ++i) Put(from, {"cart", std::to_string(i)}, std::string(500'000, 'n'));
  Put(catalog_, {"cart", "0"}, "old");
  std::ostringstream out;
  ExportStates(from, out).value();
  const auto import = [&](size_t bytes) {
    PipedBytes pipe(out.str().substr(0, bytes));
    std::istream in(&pipe);
    return Counts(ImportStates(in, catalog_, {.replace = true}));
  };

  EXPECT_THAT(import(out.view().size() - 1), HasSubstr("DATA_LOSS"));
  EXPECT_EQ(Text(catalog_), "cart/0=old v3 web:9");
  EXPECT_EQ(import(out.view().size()), "40 written, 0 kept");
}

// A source that fails, or changes, after it has shown all its states.
class FailingCatalog : public StateCatalog {
 public:
  explicit FailingCatalog(StateCatalog& given) : states(given) {}

  StateStore& store() override { return states.store(); }
  void Find(const GrainId& id, Duration timeout,
            std::function<void(StatusOr<StoredState>)> done) override {
    states.Find(id, timeout, std::move(done));
  }
  Status ForEach(std::string_view kind, Duration timeout, const Visitor& visit) override {
    const Status read = states.ForEach(kind, timeout, visit);
    return read.ok() ? at_end() : read;
  }

  StateCatalog& states;
  std::function<Status()> at_end = [] { return absl::UnavailableError("the connection is lost"); };
};

TEST_P(StateTransferTest, ACopyWhoseSourceFailsChangesNothing) {
  Stores source;
  FailingCatalog from(source["Sqlite"]);
  Put(from, id_, "new");
  Put(catalog_, id_, "old");

  EXPECT_THAT(Counts(CopyStates(from, catalog_, {.replace = true})), HasSubstr("connection"));

  EXPECT_EQ(Text(catalog_), "cart/a=old v3 web:9");
}

TEST_P(StateTransferTest, ASourceThatChangesDuringItsExportIsRefused) {
  Stores source;
  FailingCatalog from(source["ControlPlane"]);
  StateClaim claim = Put(from, id_, "0");
  from.at_end = [&, saves = 0]() mutable {
    claim = Save(from, claim, {std::to_string(++saves), 0, {}}).value();
    return absl::OkStatus();
  };

  EXPECT_THAT(Counts(CopyStates(from, catalog_)), HasSubstr("half of a transaction"));
  EXPECT_EQ(Text(catalog_), "");
  EXPECT_EQ(Counts(CopyStates(from, catalog_, {.allow_inconsistent = true})), "1 written, 0 kept");
}

TEST_P(StateTransferTest, AnUnusedStoreOrAMistypedKindIsNoSource) {
  MemoryStateCatalog to;
  std::stringstream file;
  const bool has_name = std::string(GetParam()) != "Memory";
  EXPECT_EQ(absl::IsNotFound(CopyStates(catalog_, to).status()), has_name);
  EXPECT_EQ(Counts(CopyStates(catalog_, to, {.allow_empty = true})), "0 written, 0 kept");
  Put(catalog_, id_, "1");

  EXPECT_THAT(Counts(CopyStates(catalog_, to, {.kind = "card"})), HasSubstr("allow_empty"));
  ExportStates(catalog_, file).value();
  EXPECT_TRUE(absl::IsNotFound(ImportStates(file, to, {.kind = "card"}).status()));
}

INSTANTIATE_TEST_SUITE_P(All, StateTransferTest, ::testing::ValuesIn(kStores),
                         [](const auto& store) { return std::string(store.param); });

TEST(StateCatalogTest, ADeletionInSqliteDoesNotReviveTheEpochOfAnEarlierRun) {
  Stores stores;
  Put(*stores.sqlite, {"cart", "a"}, "1");
  stores.sqlite.reset();
  stores.sqlite = stores.OpenSqlite();

  EXPECT_EQ(DeleteState(*stores.sqlite, {"cart", "a"}), absl::OkStatus());

  EXPECT_TRUE(Claim(*stores.sqlite, {"cart", "a"}, kLow).ok());
}

TEST(StateCatalogTest, ARecordThatIsNoStateIsNamed) {
  Stores stores;
  cluster::Calls calls(stores.plane);
  calls.Create("shop=2Ewest.state.cart.a", "\xff\xff", cluster::Table::kState);
  calls.Create("shop=2Ewest.state.user", "", cluster::Table::kState);

  EXPECT_EQ(Text(stores.in_plane, "cart"),
            "DATA_LOSS: the record shop=2Ewest.state.cart.a is not a state");
  EXPECT_EQ(Text(stores.in_plane, "user"),
            "DATA_LOSS: the record shop=2Ewest.state.user is not a state");
}

TEST(StateExportTest, TheFormatStaysReadable) {
  std::istringstream in(quern::internal::BytesOfHex(
      "717565726e2073746174657320310a3b00000000000000040000000000000063617274010000000000000061"
      "030000000000000074656103000000000000000300000000000000776562090000000000000038328cb8a5f7"
      "4c50100000000000000000000000000000000100000000000000e5c08c4aa7aefb0c"));
  MemoryStateCatalog to;

  EXPECT_EQ(Counts(ImportStates(in, to)), "1 written, 0 kept");

  EXPECT_EQ(Text(to), "cart/a=tea v3 web:9");
}

TEST(StateExportTest, AnImportTakesOnlyTheStatesOfABackup) {
  MemoryStateCatalog from;
  Put(from, {"cart", "a"}, "tea");
  Put(from, {"quern.store.home", "cart.a"}, "west");
  std::ostringstream out;
  ExportStates(from, out).value();
  std::istringstream backup("quern states 2" + out.str().substr(out.str().find('\n')));
  MemoryStateCatalog to;

  EXPECT_EQ(Counts(ImportStates(backup, to)), "1 written, 0 kept");

  EXPECT_EQ(Text(to), Text(from, "cart"));
}

TEST(StateExportTest, EachDamagedOrMissingByteIsNoticed) {
  MemoryStateCatalog from;
  Put(from, {"cart", "a"}, "tea");
  std::ostringstream out;
  ExportStates(from, out).value();

  for (size_t at = 0; at < out.str().size(); ++at) {
    std::string damaged = out.str();
    damaged[at] ^= 0x40;
    for (const std::string& bytes : {damaged, out.str().substr(0, at)}) {
      std::istringstream in(bytes);
      MemoryStateCatalog to;
      const Status status = ImportStates(in, to).status();
      EXPECT_TRUE(at < 15 ? absl::IsInvalidArgument(status) : absl::IsDataLoss(status))
          << at << status;
      EXPECT_EQ(Text(to), "") << at;
    }
  }
}

TEST(StateExportTest, AnSqliteFileInUtf16IsListed) {
  const TempFolder folder;
  const std::string path = folder.path() + "/state.db";
  sqlite3* other = nullptr;
  ASSERT_EQ(sqlite3_open(path.c_str(), &other), SQLITE_OK);
  EXPECT_EQ(sqlite3_exec(other, "PRAGMA encoding = 'UTF-16le'; CREATE TABLE t (x); DROP TABLE t",
                         nullptr, nullptr, nullptr),
            SQLITE_OK);
  sqlite3_close(other);
  const auto store = SqliteStateStore::Open({.path = path}).value();

  Put(*store, {"cart", "é"}, "1");

  EXPECT_EQ(Text(*store, "cart"), "cart/é=1 v3 web:9");
}

TEST(StateExportTest, AFileThatIsNotOpenIsReported) {
  const TempFolder folder;
  MemoryStateCatalog catalog;
  std::ofstream out(folder.path() + "/none/states");
  std::ifstream in(folder.path() + "/none/states");

  EXPECT_THAT(ExportStates(catalog, out).status().ToString(), HasSubstr("cannot write"));
  EXPECT_THAT(ImportStates(in, catalog).status().ToString(), HasSubstr("cannot read"));
}

class CatalogedMemoryHarness {
 public:
  StateStore& first() { return catalog_.store(); }
  StateStore& second() { return catalog_.store(); }

 private:
  MemoryStateCatalog catalog_;
};

}  // namespace

namespace testing {
INSTANTIATE_TYPED_TEST_SUITE_P(MemoryCatalog, StateStoreConformance, CatalogedMemoryHarness);
}  // namespace testing
}  // namespace quern

#include "quern/runtime/internal/row_archive.h"

#include <atomic>
#include <set>
#include <sstream>
#include <string>
#include <thread>

#include <gmock/gmock.h>

#include "quern/runtime/internal/history_archive.h"
#include "quern/runtime/internal/imported_work.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/memory_state_catalog.h"
#include "quern/runtime/memory_state_store.h"
#include "quern/runtime/state_transfer.h"
#include "quern/testing/internal/row_store_cases.h"
#include "shrinking_input.h"
#include "state_file.h"
#include "test_database.h"

namespace quern::internal {
namespace {

using ::testing::HasSubstr;

class RowArchiveTest : public ::testing::Test {
 protected:
  static constexpr size_t kLarge = 1 << 20;

  // Returns a record with the value `fill`, a wake-up, and a map whose rows repeat that character.
  static StateSnapshot WithMap(size_t count, size_t bytes, char fill) {
    RecordContent content{.value = {true, 7, {fill}}, .wake_at = WallTime()};
    content.parts["map.m"] = {.count = count, .has_rows = true};
    StateSnapshot snapshot = EncodeRecord(content);
    snapshot.rows = RowWrite{{RowSweep()}};
    for (size_t i = 0; i < count; ++i) {
      snapshot.rows->changes.push_back(
          {"map.m", std::to_string(i), std::string(bytes, fill), WallTime()});
    }
    return snapshot;
  }
  void Fill(StateCatalog& catalog, size_t count, size_t bytes, char fill = 'x') const {
    ASSERT_EQ(RowOwner(catalog.store(), id_).TrySave(WithMap(count, bytes, fill)).status(),
              Status());
  }

  // Returns the characters of the value and the rows, and the places of the entries.
  std::string Describe(StateCatalog& catalog) const {
    const RowOwner owner(catalog.store(), id_);
    RecordContent content = DecodeRecord(owner.claimed.snapshot).value();
    std::set<char> fills(content.value.bytes.begin(), content.value.bytes.end());
    size_t count = 0;
    for (RowRange range{"map.m"};;) {
      const RowPage page = owner.Read(range).value();
      for (const StoredRow& row : page.rows) fills.insert(row.due ? row.data->back() : '?');
      count += page.rows.size();
      if (!page.has_more) break;
      range.from = page.rows.back().key + '\0';
    }
    return std::string(fills.begin(), fills.end()) + ": " + std::to_string(count) + " rows, " +
           std::to_string(content.parts["map.m"].recent.size()) + " inline" +
           (owner.WakeUps().empty() ? "" : ", wakes");
  }

  static std::string Export(StateCatalog& from) {
    std::ostringstream out;
    EXPECT_EQ(ExportStates(from, out).value(), 1U);
    return out.str();
  }
  static StatusOr<ImportedStates> Import(const std::string& bytes, StateCatalog& to,
                                         const StateTransferOptions& options = {}) {
    std::istringstream in(bytes);
    return ImportStates(in, to, options);
  }

  const GrainId id_{"rows", "a"};
  MemoryStateCatalog memory_;
  testing::StateFile file_;
};

TEST_F(RowArchiveTest, CatalogsFoldOnlySmallRows) {
  for (StateCatalog* catalog : std::initializer_list<StateCatalog*>{&memory_, file_.store.get()}) {
    for (const size_t bytes : {kLarge - 1, kLarge}) {
      Fill(*catalog, 4, bytes - kBytesPerRow);

      const auto found = AwaitCallback<StatusOr<StoredState>>(
          [&](auto done) { catalog->Find(id_, RowOwner::kTimeout, done); });
      const StateSummary listed = ListStates(*catalog).value().at(0);

      EXPECT_EQ(HasRows(found.value().snapshot), bytes == kLarge);
      EXPECT_EQ(listed.bytes, found->snapshot.data.size());
      EXPECT_EQ(listed.schema_version, 7U);
    }
  }
}

TEST_F(RowArchiveTest, AFoldedStateReplacesAllRowsAndGetsItsWakeUp) {
  Fill(memory_, 3, 1);
  Fill(*file_.store, 5, 1, 'o');

  EXPECT_EQ(Import(Export(memory_), *file_.store, {.replace = true}).value().written, 1U);

  EXPECT_EQ(Describe(*file_.store), "x: 0 rows, 3 inline, wakes");
}

TEST_F(RowArchiveTest, AHundredThousandRowsTravelBetweenStores) {
  Fill(memory_, 100'000, 200);
  EXPECT_EQ(CopyStates(memory_, *file_.store).value().written, 1U);
  const std::string bytes = Export(*file_.store);
  RowOwner(memory_.store(), id_).Save(RowWrite{{RowSweep()}, {{"map.m", "old", "o"}}});

  EXPECT_EQ(Import(bytes, memory_).value().kept, 1U);
  EXPECT_EQ(Import(bytes, memory_, {.kind = "other", .replace = true, .allow_empty = true})
                .value()
                .written,
            0U);
  EXPECT_THAT(Describe(memory_), HasSubstr(": 1 rows"));
  EXPECT_EQ(Import(bytes, memory_, {.kind = "rows", .replace = true}).value().written, 1U);
  EXPECT_EQ(Describe(memory_), "x: 100000 rows, 0 inline, wakes");
  EXPECT_EQ(DeleteState(*file_.store, id_), Status());
  EXPECT_EQ(Describe(*file_.store), ": 0 rows, 0 inline");
}

TEST_F(RowArchiveTest, AnInterruptedImportIsMarkedAndItsRepetitionCompletesIt) {
  Fill(memory_, 40, kLarge);
  const std::string bytes = Export(memory_);

  EXPECT_TRUE(absl::IsDataLoss(Import(bytes.substr(0, 30 * kLarge), *file_.store).status()));
  EXPECT_EQ(Describe(*file_.store), ": 0 rows, 0 inline");
  ShrinkingInput shrinks(bytes, 30 * kLarge);
  std::istream in(&shrinks);
  EXPECT_TRUE(absl::IsDataLoss(ImportStates(in, *file_.store).status()));
  EXPECT_TRUE(IsUnfinishedImport(RowOwner(*file_.store, id_).claimed.snapshot));
  EXPECT_THAT(CopyStates(*file_.store, memory_).status().ToString(), HasSubstr("is incomplete"));

  EXPECT_EQ(Import(bytes, *file_.store).value().written, 1U);
  EXPECT_EQ(Describe(*file_.store), "x: 40 rows, 0 inline, wakes");
  EXPECT_TRUE(Export(*file_.store) == bytes);
}

TEST_F(RowArchiveTest, AStoreWithoutRowsTakesOnlyFoldedStates) {
  struct WithoutRows : test::TestDatabase {
    RowStore* row_store() override { return nullptr; }
  } target;
  Fill(memory_, 3, 1);
  EXPECT_EQ(CopyStates(memory_, target).status(), Status());
  Fill(memory_, 5, kLarge, 'y');

  EXPECT_EQ(CopyStates(memory_, target, {.replace = true}).status(), CannotImportRows(id_));

  EXPECT_THAT(RowOwner(target, ImportedWorkId(1)).claimed.snapshot.data, HasSubstr(id_.kind));
}

TEST_F(RowArchiveTest, AStateThatLacksRowsFailsAnExportAndCanBeDeleted) {
  for (const size_t bytes : {size_t{1}, kLarge}) {
    Fill(*file_.store, 6, bytes);
    file_.Sql("DELETE FROM grain_row WHERE row_key = CAST('2' AS BLOB)");

    EXPECT_THAT(CopyStates(*file_.store, memory_).status().ToString(),
                HasSubstr("DATA_LOSS: export rows/a: its part map.m has 5 rows"));
    EXPECT_TRUE(ListStates(memory_).value().empty());
    EXPECT_EQ(DeleteState(*file_.store, id_), Status());
  }
}

TEST_F(RowArchiveTest, AnExportHasOneRevisionAlthoughTheGrainSaves) {
  Fill(*file_.store, 10, kLarge, 'a');
  char fill = 'a';
  const auto source = [&](const StateCatalog::Visitor& save) {
    const StateCatalog::Visitor join = JoinRows(save);
    return HistoryArchive::Of(*file_.store)
        ->ExportAll("", RowOwner::kTimeout, [&](const auto& record) {
          Fill(*file_.store, 9, 1, ++fill);
          return join(record);
        });
  };

  EXPECT_EQ(WriteRecords(source, memory_, RowOwner::kTimeout), Status());

  EXPECT_EQ(Describe(memory_), "a: 10 rows, 0 inline, wakes");
}

TEST_F(RowArchiveTest, ASubclassOfTheMemoryStoreKeepsNoRows) {
  struct Own : MemoryStateStore {};
  Own own;
  MemoryStateStore plain;

  EXPECT_FALSE(own.row_store() != nullptr || RowOwner(own, id_).claimed.keeps_rows);
  EXPECT_TRUE(plain.row_store() != nullptr && RowOwner(plain, id_).claimed.keeps_rows);
}

}  // namespace
}  // namespace quern::internal

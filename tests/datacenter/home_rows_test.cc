// Rows and wake-ups follow a record wherever a HomeStateStore puts it.

#include <map>
#include <sstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../runtime/shrinking_input.h"
#include "../runtime/test_database.h"
#include "quern/datacenter/global_state_catalog.h"
#include "quern/runtime/internal/history_archive.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/memory_state_catalog.h"
#include "quern/runtime/state_transfer.h"
#include "state_world.h"

namespace quern::datacenter::home_rows_test {

using namespace std::chrono_literals;
using quern::internal::RowPage;
using quern::internal::WakeUp;
using ::testing::HasSubstr;

class HomeRowsTest : public ::testing::Test {
 protected:
  HomeRowsTest() { Restart({.cluster = "c", .global_store = &global_}); }

  void Restart(HomeStateStoreOptions options) {
    if (options.own == nullptr) options.own = &own_;
    process_ = world_.Start("a", "a1", std::move(options));
  }
  quern::internal::RowStore& rows() { return *process_->store->row_store(); }
  TestActivation Activate(uint64_t term, const char* key = "alice") {
    return {world_, *process_, term, {"cart", key}};
  }

  // Returns a save with the rows a, b and c, and a wake-up.
  static StateSnapshot WithRows(std::chrono::seconds due = 1s) {
    quern::internal::RecordContent content{.value = {true, 0, "tea"}, .wake_at = WallTime(due)};
    content.parts["map.m"] = {.count = 3, .has_rows = true};
    StateSnapshot snapshot = EncodeRecord(content);
    snapshot.rows.emplace().changes = {
        {"map.m", "a", "1"}, {"map.m", "b", "2"}, {"map.m", "c", "3"}};
    snapshot.wake_at = content.wake_at;
    return snapshot;
  }
  void Fill(uint64_t term, const char* key = "alice", std::chrono::seconds due = 1s) {
    ASSERT_EQ(Activate(term, key).SaveWhole(WithRows(due)), Status());
  }

  // Returns the rows that a new activation finds in its record, and after a bar those in its store.
  std::string Found(uint64_t term) {
    const StatusOr<ClaimedState> state = Activate(term).claimed;
    if (!state.ok()) return state.status().ToString();
    auto content = quern::internal::DecodeRecord(state->snapshot).value();
    std::string text;
    for (const auto& [key, row] : content.parts["map.m"].recent) text += row.data.value();
    if (!state->keeps_rows) return text;
    text += '|';
    for (const char* from : {"a", "c"}) {
      const auto page = world_.Await<StatusOr<RowPage>>(
          [&](auto done) { rows().ReadRows(state->claim, {"map.m", from}, 1s, done); });
      for (const auto& row : page.value().rows) text += row.data.value();
    }
    return text;
  }

  std::string WakeUps(quern::internal::RowStore& store) {
    std::string text;
    for (quern::internal::WakeUpRange range{.due_by = WallTime(1h), .count_max = 2};;) {
      const auto page = world_.Await<StatusOr<std::vector<WakeUp>>>(
          [&](auto done) { store.ReadWakeUps(range, 1s, done); });
      if (!page.ok()) return "failed";
      for (const WakeUp& wake_up : *page) text += wake_up.id.key;
      if (page->size() != range.count_max) return text;
      range.after = page->back();
    }
  }

  const Status down_ = absl::UnavailableError("down");
  test::TestDatabase own_;
  test::TestDatabase global_;
  StateWorld world_;
  std::unique_ptr<StateWorld::Process> process_;
};

TEST_F(HomeRowsTest, TheWakeUpsOfBothStoresAreListedInOrderEvenIfOneFails) {
  Fill(0, "a", 1s);
  Fill(1, "b", 2s);
  Fill(1, "c", 3s);
  Fill(0, "d", 4s);
  Fill(0, "e", 5s);

  global_.failure = down_;
  EXPECT_EQ(WakeUps(rows()), "ade");
  own_.failure = down_;
  EXPECT_EQ(WakeUps(rows()), "failed");
  global_.failure = {};
  EXPECT_EQ(WakeUps(rows()), "bc");
  own_.failure = {};
  EXPECT_EQ(WakeUps(rows()), "abcde");
}

TEST_F(HomeRowsTest, AGrainThatBecomesGlobalTakesItsRowsAndItsWakeUpAlong) {
  Fill(0);

  EXPECT_EQ(Found(1), "|123");
  EXPECT_EQ(WakeUps(global_), "alice");
  EXPECT_EQ(WakeUps(rows()), "alice");

  ASSERT_EQ(Activate(1).Clear(), Status());
  EXPECT_EQ(WakeUps(rows()), "");
  EXPECT_EQ(Found(1), "|");
  EXPECT_EQ(Found(0), "");
}

TEST_F(HomeRowsTest, AnAdoptionThatFailsLosesNothing) {
  Fill(0);
  global_.failure = down_;
  ASSERT_EQ(Activate(1).claimed.status(), down_);
  global_.failure = {};

  EXPECT_EQ(WakeUps(rows()), "alice");
  EXPECT_EQ(Found(0), "|123");
  EXPECT_EQ(Found(1), "|123");
}

TEST_F(HomeRowsTest, AControlPlaneGetsAWholeRecordAndTheWakeUpStaysUntilTheFirstSave) {
  Restart({});
  Fill(0);

  EXPECT_EQ(Found(1), "123");
  EXPECT_TRUE(absl::IsFailedPrecondition(Activate(1).SaveWhole(WithRows())));
  EXPECT_EQ(WakeUps(rows()), "alice");

  Restart({});
  ASSERT_EQ(Activate(1).Save("sent"), Status());
  EXPECT_EQ(WakeUps(rows()), "");
}

TEST_F(HomeRowsTest, AGlobalGrainSavesWhileTheOwnStoreFails) {
  Fill(0);
  TestActivation grain = Activate(1);

  own_.failure = down_;
  EXPECT_EQ(grain.Save("sent"), Status());
  own_.failure = {};
  EXPECT_EQ(grain.Save("more"), Status());

  EXPECT_EQ(WakeUps(rows()), "");
}

TEST_F(HomeRowsTest, AKindThatBecomesMirroredHasAWholeRecordAndMayChangeBack) {
  Restart({.cluster = "c", .mirror_every = 1h, .global_store = &global_});
  Fill(1);
  world_.home_state = HomeState::kMirrored;

  EXPECT_EQ(Found(1), "123");
  EXPECT_EQ(WakeUps(rows()), "alice");
  TestActivation grain = Activate(2);
  EXPECT_TRUE(absl::IsFailedPrecondition(grain.SaveWhole(WithRows())));
  ASSERT_EQ(grain.SaveWhole(grain.claimed->snapshot), Status());

  world_.home_state = HomeState::kGlobalStore;
  EXPECT_EQ(Found(2), "123|");
  EXPECT_EQ(WakeUps(rows()), "alice");
}

TEST_F(HomeRowsTest, RowsThatDoNotFitIntoOneRecordAreRefusedAndStay) {
  Restart({.cluster = "c", .global_store = &global_, .global_store_bytes_max = 100});
  Fill(1);
  world_.home_state = HomeState::kMirrored;

  EXPECT_THAT(Found(1), HasSubstr("give the kind its former placement"));

  world_.home_state = HomeState::kGlobalStore;
  EXPECT_EQ(Found(1), "|123");
}

TEST_F(HomeRowsTest, LargeRowsTravelOnlyAsRows) {
  StateSnapshot large = WithRows();
  for (auto& row : large.rows->changes) row.data->resize(2 << 20);
  ASSERT_EQ(Activate(0).SaveWhole(large), Status());

  world_.home_state = HomeState::kMirrored;
  EXPECT_TRUE(absl::IsFailedPrecondition(Activate(1).claimed.status()));
  world_.home_state = HomeState::kGlobalStore;
  EXPECT_EQ(Found(1).size(), 1 + (6 << 20));
}

TEST_F(HomeRowsTest, AStoreThatCannotReadRowsGrantsNoneAndRefusesToCopyThem) {
  struct InFront : test::TestDatabase {
    RowStore* row_store() override { return nullptr; }
  } own;
  Restart({.cluster = "c", .own = &own, .global_store = &global_});
  Fill(0);

  EXPECT_FALSE(Activate(0).claimed.value().keeps_rows);
  EXPECT_THAT(Found(1), HasSubstr("its store cannot read"));
}

TEST_F(HomeRowsTest, ACopyIntoTheGlobalStoreHasRowsAndWakeUps) {
  Fill(0);
  GlobalStateCatalog catalog(global_);

  ASSERT_EQ(CopyStates(own_, catalog).status(), Status());

  EXPECT_EQ(WakeUps(global_), "alice");
  EXPECT_EQ(Found(1), "123|");
  ASSERT_EQ(Activate(1).Save("sent"), Status());
  EXPECT_EQ(WakeUps(rows()), "");
}

TEST_F(HomeRowsTest, AnInterruptedImportIntoTheGlobalStoreLeavesItsNote) {
  Fill(0);
  std::stringstream whole;
  ASSERT_EQ(ExportStates(own_, whole).status(), Status());
  ShrinkingInput shrinks(whole.str(), whole.str().size() - 1);
  std::istream cut(&shrinks);
  GlobalStateCatalog catalog(global_, {&own_});
  std::ostringstream out;

  ASSERT_TRUE(absl::IsDataLoss(ImportStates(cut, catalog).status()));

  EXPECT_THAT(ExportStates(catalog, out).status().ToString(), HasSubstr("is incomplete"));
  ASSERT_EQ(ImportStates(whole, catalog).status(), Status());
  EXPECT_EQ(ExportStates(catalog, out).status(), Status());
}

TEST_F(HomeRowsTest, ARestoreGivesNoWakeUpsToWorkingCopiesAndFormerRecords) {
  Fill(0);
  world_.home_state = HomeState::kMirrored;
  ASSERT_EQ(Found(1), "123");
  test::TestDatabase restored;

  EXPECT_EQ(CopyStates(own_, restored).value().written, 3);

  EXPECT_EQ(WakeUps(restored), "");
}

// The store of a datacenter in which cart/alice and cart/bob have a former record and a working copy.
class ErasureNoteTest : public ::testing::Test {
 protected:
  ErasureNoteTest() {
    for (const GrainId& id : {alice_, GrainId("cart", "bob")}) {
      Put(older_, id,
          HomeRecord{.content = kState, .snapshot = {"old", 1, {}}, .moved = true}.Encode());
      PutCopy(older_, id, {"old", 1, {}});
    }
    Put(own_, ErasureNoteOf(alice_),
        quern::internal::EncodeRecord({.value = {true, 1, "cart"}, .erased = 5}));
  }

  static void Put(StateCatalog& store, const GrainId& id, StateSnapshot snapshot) {
    const StoredState state{.id = id, .exists = true, .snapshot = std::move(snapshot)};
    ASSERT_EQ(quern::internal::WriteRecords([&](const auto& add) { return add(state); }, store, 1s),
              Status());
  }
  static void PutCopy(StateCatalog& store, const GrainId& id, StateSnapshot snapshot) {
    HomeRecord copy{.content = kState, .snapshot = std::move(snapshot), .term = 1, .grain = id};
    Put(store, WorkingCopyOf(id), copy.Encode());
  }

  // Returns the data of the grain's former record, and after a bar that of its working copy.
  static std::string ContentOf(StateCatalog& store, const GrainId& id) {
    std::map<GrainId, std::string> data;
    const auto take = [&](const StoredState& state) {
      const HomeRecord record = HomeRecord::Decode(state.exists, state.snapshot);
      data[state.id] = record.content == HomeRecord::Content::kCleared && record.moved
                           ? "cleared"
                           : record.snapshot.data;
      return Status();
    };
    EXPECT_EQ(store.ForEach("", 1s, take), Status());
    return data[id] + "|" + data[WorkingCopyOf(id)];
  }

  static constexpr auto kState = HomeRecord::Content::kState;
  const GrainId alice_{"cart", "alice"};
  MemoryStateCatalog older_;
  MemoryStateCatalog own_;
};

TEST_F(ErasureNoteTest, AnOlderCopyBringsNothingOfAnErasedGrainBackButANewerOneIsWhole) {
  ASSERT_TRUE(CopyStates(older_, own_).ok());

  EXPECT_EQ(ContentOf(own_, alice_), "cleared|");
  EXPECT_EQ(ContentOf(own_, {"cart", "bob"}), "old|old");

  MemoryStateCatalog newer;
  ASSERT_TRUE(CopyStates(own_, newer).ok());
  PutCopy(newer, alice_, {"new", 1, {}});
  ASSERT_TRUE(CopyStates(newer, own_).ok());
  EXPECT_EQ(ContentOf(own_, alice_), "cleared|new");
}

TEST_F(ErasureNoteTest, TheImportOfOneKindReadsTheNotesToo) {
  for (const std::string& kind : {alice_.kind, WorkingCopyOf(alice_).kind})
    ASSERT_TRUE(CopyStates(older_, own_, {.kind = kind, .replace = true}).ok());

  EXPECT_EQ(ContentOf(own_, alice_), "cleared|");
}

TEST_F(ErasureNoteTest, AReplacementKeepsTheWorkingCopyFromAfterTheErasure) {
  PutCopy(own_, alice_, quern::internal::EncodeRecord({.value = {true, 1, "new"}, .erased = 7}));

  ASSERT_TRUE(CopyStates(older_, own_, {.replace = true}).ok());

  EXPECT_EQ(ContentOf(own_, alice_), "cleared|new");
}

}  // namespace quern::datacenter::home_rows_test

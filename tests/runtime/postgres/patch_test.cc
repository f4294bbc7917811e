// Saves of large values that send only their difference.

#include "patch.h"

#include "history_schema.h"
#include "patch_bases.h"
#include "quern/runtime/random.h"
#include "row_schema.h"
#include "server.h"

namespace quern::postgres::patch_test {

std::string Noise(size_t size, uint64_t seed = 1, uint64_t letters = 256) {
  const std::unique_ptr<Random> random = SeededRandom(seed);
  std::string bytes(size, '\0');
  for (char& byte : bytes) byte = static_cast<char>(random->Below(letters));
  return bytes;
}

TEST(PostgresPatchTest, RandomEditsComeBackAndDamageNeverGivesAnotherValue) {
  for (uint64_t seed = 0; seed < 600; ++seed) {
    SCOPED_TRACE(seed);
    const std::unique_ptr<Random> random = SeededRandom(seed);
    const uint64_t letters = std::array<uint64_t, 3>{256, 2, 1}[seed % 3];
    const std::string base = Noise(20'000, seed, letters);
    std::string value = base;
    for (uint64_t edits = random->Below(5); edits > 0; --edits) {
      const size_t at = std::clamp<size_t>(random->Below(30'000), 5000, value.size() + 5000) - 5000;
      value.replace(at, random->Below(60), Noise(random->Below(60), random->Next()));
    }

    std::string column = MakePatch(base, value).value() + "marks";

    std::string_view marks = column;
    ASSERT_TRUE(ApplyPatch(base, marks) == value);
    ASSERT_EQ(marks, "marks");
    ASSERT_FALSE(internal::DecodeMarks(column).has_value());  // as an older version reads it
    column[8 + random->Below(column.size() - 8)] = static_cast<char>(random->Next());
    marks = std::string_view(column).substr(0, 8 + random->Below(2 * column.size()));
    ASSERT_TRUE(ApplyPatch(base, marks).value_or(value) == value);
  }
}

TEST(PostgresPatchTest, ALargeChangeHasNoPatch) {
  const std::string base = Noise(100'000);

  EXPECT_FALSE(MakePatch(base, Noise(100'000, 2)).has_value());
  EXPECT_FALSE(MakePatch(base, base + Noise(10'000, 2)).has_value());
  EXPECT_FALSE(MakePatch(base, base.substr(0, 90'000)).has_value());
}

TEST(PostgresPatchTest, OnlyARecentBaseOfTheSameRevisionIsUsed) {
  PatchBases bases;
  const auto write = [](const char* key, uint64_t revision) {
    return WriteOf({{"k", key}, {}, revision}, {std::string(kPatchBaseBytesMax / 2, 'x'), 1, {}});
  };
  const auto is_patch = [&](Call call) {
    bases.Shorten(call);
    return call.is_patch;
  };
  for (const char* key : {"a", "b", "c"}) {
    Call call = write(key, 1);
    bases.Note(call, 2);
  }

  EXPECT_FALSE(is_patch(write("a", 2)));
  EXPECT_FALSE(is_patch(write("b", 3)));
  EXPECT_TRUE(is_patch(write("c", 2)));
}

TEST(PostgresPatchTest, TheWriteOfAnErasureIsNoPatch) {
  PatchBases bases;
  StateSnapshot snapshot{std::string(kPatchedBytesMin, 'x'), 1, {}};
  Call first = WriteOf({{"k", "a"}, {}, 1}, snapshot);
  bases.Note(first, 2);
  snapshot.marks["quern.erased"] = 1;

  Call erasure = WriteOf({{"k", "a"}, {}, 2}, snapshot);
  bases.Shorten(erasure);

  EXPECT_FALSE(erasure.is_patch);
}

class PostgresLargeValueTest : public ::testing::Test {
 protected:
  // Saves the value, and then ten changes at both of its ends. Returns the bytes of log per change.
  int64_t LogOfChanges(StateStore& store) {
    claim_ = Save(store, Claim(store, "a").claim, value_).value();
    const std::string before = server_.Sql("SELECT pg_current_wal_insert_lsn()");
    for (int i = 0; i < 10; ++i) {
      value_ = std::to_string(i) + value_ + "tail";
      claim_ = Save(store, claim_, value_).value();
    }
    return std::stoll(server_.Sql("SELECT pg_current_wal_insert_lsn() - '" + before + "'")) / 10;
  }
  bool IsStored() { return Claim(*server_.Open(), "a", 2).snapshot.data == value_; }

  Server server_{{"autovacuum=off"}};
  std::string value_ = Noise(400'000);
  StateClaim claim_;
};

TEST_F(PostgresLargeValueTest, ASmallChangeWritesLittleAndIsFenced) {
  const auto store = server_.Open();

  EXPECT_LT(LogOfChanges(*store), 10'000);

  std::string listed;
  const auto note = [&](const StoredState& state) {
    listed = state.snapshot.data;
    return absl::OkStatus();
  };
  ASSERT_THAT(store->ForEach("k", kPatience, note), IsOk());
  EXPECT_TRUE(listed == value_);
  EXPECT_TRUE(IsStored());
  EXPECT_THAT(Save(*store, claim_, value_ + "stale"), StatusIs(Code::kAborted));
  EXPECT_TRUE(IsStored());
}

// Such a batch writes its records again one by one, as a repeated one does.
TEST_F(PostgresLargeValueTest, APatchSharesItsBatchWithARefusedSave) {
  const auto store = server_.Open("?connections=1");
  LogOfChanges(*store);
  const StateClaim stale = Claim(*store, "b").claim;
  Claim(*store, "b", 2);
  std::future<StatusOr<StateClaim>> patched;
  std::future<StatusOr<StateClaim>> refused;

  InOneBatch(*store, [&] {
    patched = BeginSave(*store, claim_, value_ += "more");
    refused = BeginSave(*store, stale, "x");
  });

  EXPECT_THAT(patched.get(), IsOk());
  EXPECT_THAT(refused.get(), StatusIs(Code::kAborted));
  EXPECT_TRUE(IsStored());
}

TEST_F(PostgresLargeValueTest, ASchemaWithRowsGetsTheFunctionsFromARoleThatMayCreateThem) {
  server_.CreateOlderSchema(
      StateTablesScript() + HistoryTablesScript() + RowTablesScript() +
      "UPDATE quern.store SET format = 2; CREATE USER app PASSWORD 'pw'; "
      "GRANT USAGE ON SCHEMA quern TO app; GRANT ALL ON ALL TABLES IN SCHEMA quern TO app");
  const PostgresStateStoreOptions app{.url =
                                          "postgres://app:pw@" + server_.address() + "/postgres"};
  EXPECT_GT(LogOfChanges(*PostgresStateStore::Open(app).value()), 400'000);

  server_.Open();

  EXPECT_LT(LogOfChanges(*PostgresStateStore::Open(app).value()), 10'000);
}

}  // namespace quern::postgres::patch_test

// A state file that goes back after a crash, and a store that returns after an old copy has stood in for it.

#include <filesystem>

#include "quern/cluster_node.h"
#include "quern/quern.h"
#include "quern/runtime/internal/store_audit.h"
#include "server.h"

namespace quern::postgres::returning_store_test {

namespace fs = std::filesystem;
using quern::internal::StoreAudit;

struct PurseApi : Protocol<int64_t(int64_t)> {
  static constexpr std::string_view kKind = "purse";
};
struct Purse : Grain<PurseApi> {
  StatusOr<int64_t> On(const int64_t& n) {
    if (n >= 0) return n == 0 ? *cents : cents.SaveThen(*cents += n);
    if (Status cleared = cents.Clear(); !cleared.ok()) return cleared;
    return 0;
  }
  State<int64_t> cents{this};
};

// A copy of a running node's folder is what a crash would leave.
class CrashedFolderTest : public ::testing::Test {
 protected:
  std::unique_ptr<ClusterNode> Start(const std::string& name) const {
    ClusterNodeOptions options;
    options.cluster = "shop";
    options.data = Path(name);
    options.kinds = {KindOf<Purse>()};
    options.log = LogLevel::kError;
    return ClusterNode::Start(options).value();
  }
  static StatusOr<int64_t> Add(ClusterNode& node, const std::string& key, int64_t n) {
    return node.Grain<PurseApi>(key).Ask(n, kPatience);
  }
  std::string Path(const std::string& name) const { return folder_.path() + "/" + name; }

  // Copies the state file, or the other files. A file that is being replaced may vanish meanwhile.
  void Copy(bool state_file, const std::string& to) const {
    fs::create_directory(Path(to));
    std::error_code ignored;
    for (const auto& entry : fs::directory_iterator(Path("live"))) {
      const fs::path& file = entry.path();
      if (file.filename().string().starts_with("state.db") == state_file)
        fs::copy_file(file, Path(to) / file.filename(), ignored);
    }
  }

  TempFolder folder_;
};

TEST_F(CrashedFolderTest, TheLossOfTheVeryLastWriteIsNoticed) {
  auto node = Start("live");
  ASSERT_THAT(Add(*node, "a", 10), IsOk());
  const std::pair<const char*, int> writes[] = {{"a", 5}, {"new", 5}, {"a", -1}};
  for (const auto& [key, n] : writes) {
    const std::string crashed = key + std::to_string(n);
    Copy(/*state_file=*/true, crashed);
    ASSERT_THAT(Add(*node, key, n), IsOk());
    Copy(/*state_file=*/false, crashed);
  }
  node.reset();

  for (const auto& [key, n] : writes)
    EXPECT_THAT(Add(*Start(key + std::to_string(n)), key, 0), StatusIs(Code::kDataLoss))
        << key << n;
}

TEST_F(CrashedFolderTest, ACrashAloneIsNoLoss) {
  auto node = Start("live");
  ASSERT_THAT(Add(*node, "a", 10), IsOk());
  Copy(/*state_file=*/false, "saved");
  Copy(/*state_file=*/true, "saved");
  ASSERT_THAT(Add(*node, "a", -1), IsOk());
  Copy(/*state_file=*/false, "cleared");
  Copy(/*state_file=*/true, "cleared");
  node.reset();

  EXPECT_THAT(Add(*Start("saved"), "a", 0), IsOkAndHolds(10));
  EXPECT_THAT(Add(*Start("cleared"), "a", 0), IsOkAndHolds(0));
}

class ReturningStoreTest : public ::testing::Test {
 protected:
  static bool IsLost(StoreAudit& audit) {
    EXPECT_THAT(audit.Run({}), IsOk());
    return !audit.loss().empty();
  }
  void Keep(const std::string& name) {
    ASSERT_EQ(server_.Sql("CREATE TABLE " + name + " AS TABLE quern.grain_state"), "");
  }
  void Show(const std::string& name) {
    ASSERT_EQ(
        server_.Sql("TRUNCATE quern.grain_state; INSERT INTO quern.grain_state TABLE " + name), "");
  }

  Server server_;
  const std::unique_ptr<PostgresStateStore> store_ = server_.Open();
  StoreAudit finder_{*store_, store_.get()};
  StoreAudit newcomer_{*store_, store_.get()};
};

TEST_F(ReturningStoreTest, OnlyTheIntactStoreEndsALoss) {
  ASSERT_FALSE(IsLost(finder_));
  Keep("old_copy");
  ASSERT_FALSE(IsLost(finder_));
  Keep("intact");
  Show("old_copy");
  ASSERT_TRUE(IsLost(finder_));
  ASSERT_TRUE(IsLost(newcomer_));

  for (StoreAudit* audit : {&newcomer_, &finder_}) {
    Show("old_copy");
    EXPECT_TRUE(IsLost(*audit));
  }
  Show("intact");

  EXPECT_FALSE(IsLost(newcomer_));
  EXPECT_FALSE(IsLost(finder_));
  EXPECT_FALSE(IsLost(newcomer_));
}

TEST_F(ReturningStoreTest, ASaveThatOnlyTheCopyHasIsLostWithIt) {
  ASSERT_FALSE(IsLost(finder_));
  const StateClaim claim = Claim(*store_, "a").claim;
  Keep("old_copy");
  ASSERT_FALSE(IsLost(finder_));
  Keep("intact");
  Show("old_copy");
  finder_.NoteWrite(Save(*store_, claim, "v").value());
  ASSERT_TRUE(IsLost(finder_));

  Show("intact");

  EXPECT_TRUE(IsLost(finder_));
}

}  // namespace quern::postgres::returning_store_test

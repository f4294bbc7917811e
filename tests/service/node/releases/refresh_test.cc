// The JSON of states follows the program, and the description of a kind refuses what would be misread.

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>

#include "quern/runtime/state_transfer.h"
#include "releases.h"

namespace quern::history_test {
namespace {

struct Member {
  std::string name = {};
};
struct ArchivedMember {
  std::string name = {};
  bool archived = false;
};

Status Capitalize(uint32_t /*version*/, std::string_view bytes, Member* member) {
  Status read = Codec<Member>::Decode(bytes, member);
  absl::AsciiStrToUpper(&member->name);
  return read;
}

struct MigratedMember : Grain<HolderApi<Member>> {
  bool On(const Set<Member>&) { return false; }
  Member On(const Show&) { return *state; }

  State<Member> state{this, 2, Capitalize};
};

class RefreshTest : public ReleasesTest {
 protected:
  void PutMembers(int count) {
    std::vector<Pending<bool>> saves;
    saves.reserve(static_cast<size_t>(count));
    for (int i = 0; i < count; ++i)
      saves.push_back(system_->Grain<HolderApi<Member>>(absl::StrCat(i))
                          .AskAsync(Set<Member>{{"ada"}}, kPatience));
    for (Pending<bool>& save : saves) ASSERT_THAT(save.Await(), IsOk());
  }

  // Returns the number of rows in the first answer that is no refusal.
  template <typename T>
  int64_t CountOnceServed(const Condition& condition) {
    std::string keys;
    EXPECT_TRUE(Eventually([&] {
      keys = Keys<T>({.where = {condition}, .limit = kQueryLimitMax});
      return !keys.starts_with("UNAVAILABLE");
    })) << keys;
    return std::ranges::count(keys, ' ');
  }

  void ForgetDescription() {
    const auto forget = [](internal::KindDescription& kind) { kind = {}; };
    const auto forgotten = Begin<internal::KindDescription>([&](auto done) {
                             internal::KindTables::Of(&database_.tables())
                                 ->descriptions()
                                 .Change("person", forget, kPatience, done);
                           }).get();
    ASSERT_THAT(forgotten.status(), IsOk());
  }
};

TEST_P(RefreshTest, AfterKeepJsonIsSwitchedOnAQueryFindsAllStates) {
  Release<Holder<Member>>({});
  PutMembers(1100);
  EXPECT_THAT(Keys<Member>({}), HasSubstr("keep_json"));

  Release<Holder<Member>>({.keep_json = true});

  EXPECT_EQ(CountOnceServed<Member>({"name", Is::kEqual, "ada"}), 1100);
}

TEST_P(RefreshTest, SavesWhileKeepJsonWasOffAreFoundAgain) {
  Release<Holder<Member>>({.keep_json = true});
  PutMembers(3);
  AwaitUpkeep<Member>();
  Release<Holder<Member>>({});
  ASSERT_THAT(Put("1", Member{"bob"}), IsOk());

  Release<Holder<Member>>({.keep_json = true});

  EXPECT_EQ(CountOnceServed<Member>({"name", Is::kEqual, "bob"}), 1);
}

TEST_P(RefreshTest, OnlyAQueryThatNamesAChangedFieldWaits) {
  Release<Holder<Member>>({.keep_json = true});
  PutMembers(3);
  AwaitUpkeep<Member>();
  const Condition is_kept{"archived", Is::kEqual, false};

  EXPECT_EQ(Keys<ArchivedMember>({.where = {{"name", Is::kEqual, "ada"}}}), "0 1 2 ");
  EXPECT_THAT(Keys<ArchivedMember>({.where = {is_kept}}), HasSubstr("the field archived"));
  Release<Holder<ArchivedMember>>({.keep_json = true});
  EXPECT_EQ(CountOnceServed<ArchivedMember>(is_kept), 3);
}

TEST_P(RefreshTest, AStoreWithoutADescriptionAnswersRightQueriesAtOnce) {
  Release<Holder<Member>>({.keep_json = true});
  PutMembers(3);
  Release<Holder<Member>>({.keep_json = true});
  ForgetDescription();

  EXPECT_EQ(Keys<Member>({.where = {{"name", Is::kEqual, "ada"}}}), "0 1 2 ");
  Release<Holder<ArchivedMember>>({.keep_json = true});
  EXPECT_EQ(CountOnceServed<ArchivedMember>({"archived", Is::kEqual, false}), 3);
}

TEST_P(RefreshTest, TheJsonFollowsAMigration) {
  Release<Holder<Member>>({.keep_json = true});
  PutMembers(3);

  Release<MigratedMember>({.keep_json = true});

  StatusOr<QueryPage<Member>> page;
  ASSERT_TRUE(Eventually([&] {
    page = Query<HolderApi<Member>, Member>(*system_, {.where = {{"name", Is::kEqual, "ADA"}}}, 2,
                                            Capitalize);
    return page.ok();
  }));
  EXPECT_EQ(page->rows.size(), 3U);
}

TEST_P(RefreshTest, ImportedStatesGetTheirJson) {
  Release<Holder<Member>>({});
  PutMembers(3);
  system_.reset();
  Database target(GetParam() == "Postgres" ? "Sqlite" : GetParam());
  const auto run = [&] {
    system_ =
        std::make_unique<System>(SystemOptions{.name = "shop", .state_store = &target.store()});
    ASSERT_THAT(system_->Host<Holder<Member>>({.keep_json = true}), IsOk());
  };
  run();
  ASSERT_THAT(Put("own", Member{"ada"}), IsOk());
  system_.reset();

  ASSERT_THAT(CopyStates(database_.catalog(), target.catalog()).status(), IsOk());

  run();
  EXPECT_EQ(CountOnceServed<Member>({"name", Is::kEqual, "ada"}), 4);
  system_.reset();
}

TEST_P(RefreshTest, ABareStateOfAnotherTypeIsRefused) {
  Release<Holder<int64_t>>({});
  ASSERT_THAT(Put("a", int64_t{5000}), IsOk());

  Release<Holder<double>>({});

  EXPECT_THAT(Get<double>("a").status().ToString(),
              HasSubstr("written as an integer, and the State of this program is a floating"));
  Release<Holder<int64_t>>({});
  EXPECT_THAT(Get<int64_t>("a"), IsOkAndHolds(5000));
}

INSTANTIATE_TEST_SUITE_P(Stores, RefreshTest, kAllStores, NameOfStore);

}  // namespace
}  // namespace quern::history_test

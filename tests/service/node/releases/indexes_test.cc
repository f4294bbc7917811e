// Indexed and unique fields.

#include <random>

#include <absl/strings/str_cat.h>

#include "releases.h"

namespace quern::history_test {
namespace {

const GrainOptions kUniqueEmail{.keep_json = true, .unique = {"email"}};

class IndexesTest : public ReleasesTest {
 protected:
  // Few values per field, so that there are ties, and numbers that a double cannot tell apart.
  Person RandomPerson() {
    Person person{.city = std::string(1, Pick({'a', 'b', '\''})),
                  .score = Pick({-0.5, 0.1, 0.30000000000000004, 2.0}),
                  .card = Pick<uint64_t>({7, UINT64_MAX, UINT64_MAX - 1}),
                  .is_active = Pick({true, false})};
    if (Pick({true, true, false})) person.age = Pick({-1, 0, 30});
    return person;
  }

  QueryOptions RandomQuery() {
    const Person like = RandomPerson();
    const std::vector<Condition> all = {
        {"city", {}, like.city},
        {"age", {}, like.age.has_value() ? QueryValue(*like.age) : QueryValue()},
        {"score", {}, like.score},
        {"card", {}, like.card},
        {"is_active", {}, like.is_active}};
    QueryOptions query{.order_by = Pick({"", "city", "age", "score", "card"}),
                       .descending = Pick({true, false}),
                       .limit = 7};
    for (int i = Pick({0, 1, 1, 2, 3}); i > 0; --i) {
      Condition& condition = query.where.emplace_back(all[random_() % all.size()]);
      const bool is_null = condition.value.value.index() == 0;
      condition.is = is_null ? Pick({Is::kEqual, Is::kNotEqual})
                             : Pick({Is::kEqual, Is::kEqual, Is::kNotEqual, Is::kBelow, Is::kAtMost,
                                     Is::kAbove, Is::kAtLeast});
    }
    return query;
  }

  template <typename T>
  T Pick(std::initializer_list<T> values) {
    return values.begin()[random_() % values.size()];
  }

  std::string CountIndexes() {
    return database_.Sql(
        GetParam() == "Sqlite"
            ? "SELECT count(*) FROM grain_index"
            : "SELECT count(*) FROM pg_indexes WHERE indexname LIKE 'quern_json%'");
  }

  std::mt19937 random_{1};  // NOLINT(cert-msc51-cpp): the cases must repeat
};

TEST_P(IndexesTest, AnIndexChangesNoResult) {
  const GrainOptions indexed{
      .keep_json = true,
      .indexes = {{"city", "age"}, {"age"}, {"score"}, {"card"}, {"is_active", "city", "score"}}};
  Release<Holder<Person>>({.keep_json = true});
  for (int i = 0; i < 25; ++i) ASSERT_THAT(Put(absl::StrCat(i), RandomPerson()), IsOk());
  Release<Holder<Person>>(indexed);
  for (int i = 15; i < 40; ++i) ASSERT_THAT(Put(absl::StrCat(i), RandomPerson()), IsOk());
  AwaitUpkeep<Person>();
  for (int i = 0; i < 40; i += 4) ASSERT_THAT(Put(absl::StrCat(i), RandomPerson()), IsOk());
  if (GetParam() != "Memory") {
    ASSERT_EQ(CountIndexes(), "5");
  }
  std::vector<std::pair<QueryOptions, std::string>> results;
  for (int i = 0; i < 200; ++i) {
    const QueryOptions query = RandomQuery();
    results.emplace_back(query, Keys<Person>(query));
  }
  std::map<std::string, Person> people;
  for (int i = 0; i < 40; ++i) people[absl::StrCat(i)] = Get<Person>(absl::StrCat(i)).value();

  system_.reset();
  MemoryStateCatalog plain;
  system_ = std::make_unique<System>(SystemOptions{.name = "plain", .state_store = &plain.store()});
  ASSERT_THAT(system_->Host<Holder<Person>>({.keep_json = true}), IsOk());
  for (const auto& [key, person] : people) ASSERT_THAT(Put(key, person), IsOk());
  for (size_t i = 0; i < results.size(); ++i)
    EXPECT_EQ(results[i].second, Keys<Person>(results[i].first)) << "query " << i;
  system_.reset();
}

TEST_P(IndexesTest, AnIndexThatIsNoLongerDeclaredIsDropped) {
  Release<Holder<Person>>(kUniqueEmail);
  ASSERT_THAT(Put("a", Person{"x"}), IsOk());

  Release<Holder<Person>>({.keep_json = true});
  AwaitUpkeep<Person>();

  EXPECT_THAT(Put("b", Person{"x"}), IsOk());
}

TEST_P(IndexesTest, ARollbackKeepsAUniqueFieldOnlyWhereOtherNodesMayNeedIt) {
  Release<Holder<Person>>({.keep_json = true});
  ASSERT_THAT(Put("a", Person{"x"}), IsOk());
  Release<Holder<Person>>(kUniqueEmail);
  AwaitUpkeep<Person>();

  Release<Holder<Person>>({.keep_json = true});
  AwaitUpkeep<Person>();

  EXPECT_EQ(Put("b", Person{"x"}).code(),
            GetParam() == "Postgres" ? Code::kAlreadyExists : Code::kOk);
}

TEST_P(IndexesTest, AUniqueValueBelongsToOneGrainUntilThatGivesItUp) {
  Release<Holder<Person>>(kUniqueEmail);
  ASSERT_THAT(Put("a", Person{"o'x"}), IsOk());
  ASSERT_THAT(Put("b", Person{"y"}), IsOk());

  EXPECT_THAT(Put("b", Person{"o'x", "Rome"}), StatusIs(Code::kAlreadyExists, HasSubstr("email")));

  EXPECT_EQ(Get<Person>("b").value().city, "");
  EXPECT_THAT(Put("a", Person{"o'x", "Oslo"}), IsOk());
  EXPECT_THAT(Put("a", Person{}), IsOk());
  EXPECT_THAT(Put("c", Person{}), IsOk());  // absent values never conflict
  EXPECT_THAT(Put("b", Person{"o'x"}), IsOk());
  EXPECT_EQ(Keys<Person>({.where = {{"email", Is::kEqual, "o'x"}}}), "b ");
}

TEST_P(IndexesTest, LargeUniqueNumbersAreComparedExactly) {
  Release<Holder<Person>>({.keep_json = true, .unique = {"card"}});

  EXPECT_THAT(Put("a", Person{.card = UINT64_MAX}), IsOk());
  EXPECT_THAT(Put("b", Person{.card = UINT64_MAX - 1}), IsOk());
  EXPECT_THAT(Put("c", Person{.card = UINT64_MAX}), StatusIs(Code::kAlreadyExists));
}

TEST_P(IndexesTest, AConflictHarmsNoOtherSaveOfItsBatch) {
  Release<Holder<Person>>(kUniqueEmail);
  AwaitUpkeep<Person>();
  std::vector<Pending<bool>> saves;

  for (int i = 0; i < 200; ++i) {
    const Set<Person> set{{absl::StrCat(i < 160 ? i : i % 20)}, /*is_held=*/i % 2 == 0};
    saves.push_back(system_->Grain<HolderApi<Person>>(absl::StrCat(i)).AskAsync(set, kPatience));
  }

  std::map<Code, int> codes;
  for (Pending<bool>& save : saves) ++codes[save.Await().status().code()];
  EXPECT_EQ(codes, (std::map<Code, int>{{Code::kOk, 160}, {Code::kAlreadyExists, 40}}));
  EXPECT_EQ(std::ranges::count(Keys<Person>({}), ' '), 160);
}

TEST_P(IndexesTest, TheConflictOfAHeldSaveReachesItsCallerAndLeavesNothing) {
  Release<Holder<Person>>(kUniqueEmail);
  ASSERT_THAT(Put("a", Person{"x"}), IsOk());
  const auto b = system_->Grain<HolderApi<Person>>("b");
  ASSERT_THAT(Put("b", Person{"y"}), IsOk());

  Pending<bool> earlier = b.AskAsync(Set<Person>{{"y", "Oslo"}, /*is_held=*/true}, kPatience);
  Pending<bool> taken = b.AskAsync(Set<Person>{{"x", "Rome"}, /*is_held=*/true}, kPatience);

  EXPECT_THAT(earlier.Await(), IsOk());
  EXPECT_THAT(taken.Await(), StatusIs(Code::kAlreadyExists));
  EXPECT_EQ(Get<Person>("b").value().city, "Oslo");
}

TEST_P(IndexesTest, AFieldWithDuplicatesCannotBecomeUnique) {
  Release<Holder<Person>>({.keep_json = true});
  for (const char* key : {"a", "b"}) ASSERT_THAT(Put(key, Person{"x"}), IsOk());

  Release<Holder<Person>>(kUniqueEmail);

  EXPECT_THAT(Put("c", Person{"z"}),
              StatusIs(Code::kFailedPrecondition, HasSubstr("share a value of the field email")));
  EXPECT_EQ(Keys<Person>({.order_by = "email"}), "a b ");
  EXPECT_THAT(Put("b", Person{}), IsOk());
  EXPECT_TRUE(Eventually([&] { return Put("c", Person{"z"}).ok(); }));
}

TEST_P(IndexesTest, StatesThatHadNoJsonCountForAUniqueField) {
  Release<Holder<Person>>({});
  ASSERT_THAT(Put("a", Person{"x"}), IsOk());

  Release<Holder<Person>>(kUniqueEmail);

  EXPECT_THAT(Put("b", Person{"x"}), StatusIs(Code::kAlreadyExists));
}

TEST_P(IndexesTest, AWrongDeclarationNamesItsCause) {
  Release<Holder<Person>>({.keep_json = true, .indexes = {{"town"}}});

  EXPECT_THAT(Put("a", Person{}).ToString(), HasSubstr("town"));
  EXPECT_THAT(system_->Host<Holder<Person>>({.kind = "b", .unique = {"email"}}),
              StatusIs(Code::kInvalidArgument, HasSubstr("keep_json")));
  EXPECT_THAT(
      system_->Host<Holder<Person>>({.kind = "c", .keep_json = true, .indexes = {{"city, age"}}}),
      StatusIs(Code::kInvalidArgument, HasSubstr("must be one name")));
}

TEST(SharedIndexesTest, ProcessesThatStartTogetherBuildOneIndexAndShareItsValues) {
  postgres::Server server;
  std::vector<std::unique_ptr<StateCatalog>> stores;
  std::vector<std::unique_ptr<System>> systems;
  std::vector<Pending<bool>> saves;
  for (int i = 0; i < 3; ++i) {
    StateStore& store = stores.emplace_back(server.Open())->store();
    systems.push_back(std::make_unique<System>(
        SystemOptions{.name = "shop", .workers = 1, .state_store = &store}));
    GrainOptions options = kUniqueEmail;
    options.state_timeout = kPatience;
    ASSERT_THAT(systems.back()->Host<Holder<Person>>(options), IsOk());
  }

  for (const auto& system : systems)
    saves.push_back(system->Grain<HolderApi<Person>>(absl::StrCat(saves.size()))
                        .AskAsync(Set<Person>{{"x"}}, kPatience));

  std::map<Code, int> codes;
  for (Pending<bool>& save : saves) ++codes[save.Await().status().code()];
  EXPECT_EQ(codes, (std::map<Code, int>{{Code::kOk, 1}, {Code::kAlreadyExists, 2}}));
  EXPECT_EQ(server.Sql("SELECT count(*) FROM pg_indexes WHERE indexname LIKE 'quern_json%'"), "1");
}

INSTANTIATE_TEST_SUITE_P(Stores, IndexesTest, kAllStores, NameOfStore);

}  // namespace
}  // namespace quern::history_test

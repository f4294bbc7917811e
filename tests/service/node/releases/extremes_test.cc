// The extreme values of each type, in queries, indexes, unique fields and messages.

#include <algorithm>
#include <cmath>
#include <compare>
#include <limits>
#include <map>
#include <random>

#include <absl/strings/str_cat.h>

#include "quern/testing/test_cluster.h"
#include "releases.h"

namespace quern::history_test::extremes {

using std::chrono::sys_days;
using std::chrono::sys_seconds;
using std::chrono::year;
template <typename T>
using Limits = std::numeric_limits<T>;

struct Sample {
  std::string text = {};
  std::string bytes = {};
  int64_t integer = 0;
  uint64_t natural = 0;
  double real = 0;
  float narrow = 0;
  sys_days day = {};
  sys_seconds second = {};
  WallTime time = {};
};

std::string Noise(size_t size) {
  std::mt19937 random(1);  // NOLINT(cert-msc51-cpp): the text must repeat, and must not compress
  std::string text(size, 0);
  for (char& c : text) c = static_cast<char>('a' + random() % 26);
  return text;
}

// A field with the values that it may have.
struct Field {
  std::string name;
  size_t count;
  std::function<void(Sample&, size_t)> set;
  std::function<QueryValue(const Sample&)> value;
  std::function<std::partial_ordering(const Sample&, const Sample&)> compare;
};

template <typename T>
Field FieldOf(const char* name, T Sample::* member, std::vector<T> values) {
  return {name, values.size(), [=](Sample& sample, size_t i) { sample.*member = values[i]; },
          [=](const Sample& sample) { return QueryValue(sample.*member); },
          [=](const Sample& a, const Sample& b) { return a.*member <=> b.*member; }};
}

template <typename T>
std::vector<T> Reals() {
  std::vector<T> all;
  for (const T one :
       {T{0}, Limits<T>::denorm_min(), Limits<T>::min(), T(0.1), std::nextafter(T(0.1), T{1}),
        T(0x1p53), T(1e18), T(0x1p63), T(1e23), std::nextafter(Limits<T>::max(), T{0}),
        Limits<T>::max(), Limits<T>::infinity()})
    all.insert(all.end(), {one, -one});
  return all;
}

std::vector<Field> Fields() {
  const std::string cut = Noise(199);
  const sys_days last = year(9999) / 12 / 31;
  return {
      FieldOf<std::string>("text", &Sample::text,
                           {"",
                            " ",
                            "a",
                            "A",
                            "a ",
                            "\x01",
                            "\x7F",
                            "\\",
                            "\\101",
                            "1",
                            "1.0",
                            "null",
                            "\xC3\xA9",
                            "e\xCC\x81",
                            "\xEF\xBF\xBD",
                            "\xF0\x9F\x98\x80",
                            cut,
                            cut + "a",
                            cut + "ab",
                            cut + "aa",
                            cut + "\xC3\xA9",
                            cut + "\xC3\xA8",
                            Noise(9000) + "a",
                            Noise(9000) + "b",
                            Noise(9000)}),
      FieldOf<int64_t>(
          "integer", &Sample::integer,
          {INT64_MIN, INT64_MIN + 1, -1, 0, (1LL << 53) + 1, 1LL << 53, INT64_MAX - 1, INT64_MAX}),
      FieldOf<uint64_t>("natural", &Sample::natural,
                        {0, INT64_MAX, 1ULL << 63, (1ULL << 63) + 1, UINT64_MAX - 1, UINT64_MAX}),
      FieldOf("real", &Sample::real, Reals<double>()),
      FieldOf("narrow", &Sample::narrow, Reals<float>()),
      FieldOf<WallTime>(
          "time", &Sample::time,
          {WallTime::min(), WallTime(-1ns), WallTime(), WallTime(1ns), WallTime::max()}),
      // Stored JSON has one text for several values of these three, so they are not unique.
      FieldOf<sys_days>("day", &Sample::day,
                        {sys_days::min(), year(0) / 12 / 31, year(1) / 1 / 1, year(1600) / 1 / 1,
                         year(2300) / 1 / 1, last, year(10000) / 1 / 1, sys_days::max()}),
      FieldOf<sys_seconds>("second", &Sample::second,
                           {sys_seconds::min(), sys_days(year(1) / 1 / 1), sys_seconds(),
                            last + 86398s, last + 86399s, last + 86400s, sys_seconds::max()}),
      FieldOf<std::string>(
          "bytes", &Sample::bytes,
          {"a", std::string("a\0", 2), std::string("a\0b", 3), "a\xFF", "a\xFE", "a\xEF\xBF\xBD",
           "ab", "a\x80", "a\xC3\xA9", "a\xF0\x9F\x98\x80", "b", std::string(1, 0)})};
}
constexpr size_t kUniqueFields = 6;

bool Holds(Is is, std::partial_ordering order) {
  const bool results[] = {std::is_eq(order),   std::is_neq(order), std::is_lt(order),
                          std::is_lteq(order), std::is_gt(order),  std::is_gteq(order)};
  return results[static_cast<size_t>(is)];
}

class ExtremesTest : public ReleasesTest {
 protected:
  Sample RandomSample() {
    Sample sample;
    for (const Field& field : fields_) field.set(sample, random_() % field.count);
    return sample;
  }

  void ExpectQueriesEqualAScan(const GrainOptions& options) {
    Release<Holder<Sample>>(options);
    AwaitUpkeep<Sample>();
    std::vector<std::pair<std::string, Sample>> all;
    for (int i = 10; i < 70; ++i) {
      all.emplace_back(absl::StrCat(i), RandomSample());
      ASSERT_THAT(Put(all.back().first, all.back().second), IsOk());
    }
    for (int i = 0; i < 250; ++i) {
      auto rows = all;
      QueryOptions query{.descending = random_() % 2 == 0, .limit = 3 + random_() % 20};
      std::string what;
      for (size_t tests = random_() % 3; tests > 0; --tests) {
        const Field& field = fields_[random_() % fields_.size()];
        const Sample like = RandomSample();
        const auto is = static_cast<Is>(random_() % 6);
        query.where.push_back({field.name, is, field.value(like)});
        std::erase_if(rows, [&](auto& row) { return !Holds(is, field.compare(row.second, like)); });
        absl::StrAppend(&what, field.name, " ", static_cast<int>(is), ", ");
      }
      if (const size_t by = random_() % (fields_.size() + 2); by < fields_.size()) {
        query.order_by = fields_[by].name;
        std::ranges::stable_sort(rows, [&](auto& a, auto& b) {
          return std::is_lt(fields_[by].compare(a.second, b.second));
        });
      }
      if (query.descending) std::ranges::reverse(rows);
      std::string keys;
      for (const auto& row : rows) keys += row.first + " ";
      EXPECT_EQ(Keys<Sample>(query), keys)
          << "query " << i << ": " << what << "by " << query.order_by;
    }
  }

  const std::vector<Field> fields_ = Fields();
  std::mt19937 random_{1};  // NOLINT(cert-msc51-cpp): the cases must repeat
};
INSTANTIATE_TEST_SUITE_P(Stores, ExtremesTest, kAllStores, NameOfStore);

TEST_P(ExtremesTest, AQueryFindsWhatAScanFinds) { ExpectQueriesEqualAScan({.keep_json = true}); }

TEST_P(ExtremesTest, AQueryWithIndexesFindsWhatAScanFinds) {
  GrainOptions options{.keep_json = true, .indexes = {{"text", "real"}, {"bytes", "text"}}};
  for (const Field& field : fields_) options.indexes.push_back({field.name});

  ExpectQueriesEqualAScan(options);
}

TEST_P(ExtremesTest, NumbersOfDifferentTypesCompareByTheirValues) {
  Release<Holder<Sample>>({.keep_json = true, .indexes = {{"integer"}, {"real"}}});
  ASSERT_THAT(Put("a", Sample{.integer = 1'000'000'000'000'000'001, .real = 1e18, .narrow = 0.1F}),
              IsOk());
  ASSERT_THAT(Put("n", Sample{.real = Limits<double>::quiet_NaN()}), IsOk());
  AwaitUpkeep<Sample>();
  const auto where = [&](const Condition& condition) {
    return Keys<Sample>({.where = {condition}});
  };

  EXPECT_EQ(where({"integer", Is::kAbove, 1e18}), "a ");
  EXPECT_EQ(where({"integer", Is::kBelow, Limits<double>::infinity()}), "a n ");
  EXPECT_EQ(where({"real", Is::kEqual, 1'000'000'000'000'000'000}), "a ");
  EXPECT_EQ(where({"narrow", Is::kEqual, double{0.1F}}), "a ");
  EXPECT_EQ(where({"real", Is::kAtLeast, -Limits<double>::infinity()}), "a ");
  EXPECT_EQ(where({"real", Is::kEqual, std::nullopt}), "n ");
  EXPECT_THAT(where({"real", Is::kEqual, Limits<double>::quiet_NaN()}),
              HasSubstr("other than NaN"));
}

TEST_P(ExtremesTest, AUniqueFieldRefusesExactlyTheEqualValues) {
  for (size_t f = 0; f < kUniqueFields; ++f) {
    const Field& field = fields_[f];
    const std::string kind = "by-" + field.name;
    Release<Holder<Sample>>({.kind = kind, .keep_json = true, .unique = {field.name}});
    std::vector<Sample> stored;
    for (size_t i = 0; i < 2 * field.count; ++i) {
      Sample sample;
      field.set(sample, i % field.count);
      const bool repeats = std::ranges::any_of(
          stored, [&](const Sample& other) { return std::is_eq(field.compare(sample, other)); });
      stored.push_back(sample);

      const auto grain = system_->Grain<HolderApi<Sample>>(absl::StrCat(i), kind);
      EXPECT_THAT(grain.Ask(Set<Sample>{sample}, kPatience).status(),
                  StatusIs(repeats ? Code::kAlreadyExists : Code::kOk))
          << field.name << " " << i;
    }
  }
}

TEST_P(ExtremesTest, AUniqueFieldRefusesAValueThatItCannotTellFromOthers) {
  Release<Holder<Sample>>({.keep_json = true, .unique = {"text", "day"}});

  for (const std::string& text :
       {std::string("a\0", 2), std::string("a\xFF"), std::string("a\xFF")})
    EXPECT_THAT(Put("a", Sample{.text = text}),
                StatusIs(Code::kInvalidArgument, HasSubstr("UTF-8")));
  EXPECT_THAT(Put("a", Sample{.day = sys_days::max()}),
              StatusIs(Code::kInvalidArgument, HasSubstr("years 1 to 9999")));
  EXPECT_THAT(Put("a", Sample{.text = "a\xEF\xBF\xBD", .day = year(1) / 1 / 1}), IsOk());
}

TEST_P(ExtremesTest, AFieldWithALongValueBecomesUnique) {
  Release<Holder<Sample>>({});
  ASSERT_THAT(Put("long", Sample{.text = Noise(4000)}), IsOk());

  Release<Holder<Sample>>({.keep_json = true, .unique = {"text"}});

  EXPECT_THAT(Put("a", Sample{.text = "ann"}), IsOk());
  EXPECT_THAT(Put("b", Sample{.text = Noise(4000)}), StatusIs(Code::kAlreadyExists));
  EXPECT_THAT(Put("long", Sample{.text = "corrected"}), IsOk());
  EXPECT_THAT(Put("b", Sample{.text = Noise(4000)}), IsOk());
}

enum class Fault : int32_t { kNone = 0, kHidden = 123'457 };
struct Report {
  Fault sent = {};
  bool wants_hidden = false;
};
struct DeskApi : Protocol<Report(Report)> {
  static constexpr std::string_view kKind = "desk";
};
struct Desk : Grain<DeskApi> {
  Report On(const Report& m) { return {m.wants_hidden ? Fault::kHidden : Fault::kNone}; }
};

TEST(HiddenEnumeratorTest, ItDoesNotTravelByItsNumber) {
  testing::TestCluster cluster({.nodes = 2, .kinds = {KindOf<Desk>()}});
  std::string errors;

  for (const int node : {0, 1}) {  // one of them has the grain
    const auto desk = cluster.system(node).Grain<DeskApi>("a");
    EXPECT_THAT(desk.Ask(Report{}), IsOk());
    errors += desk.Ask(Report{.sent = Fault::kHidden}).status().ToString();
    errors += desk.Ask(Report{.wants_hidden = true}).status().ToString();
  }

  EXPECT_THAT(errors, HasSubstr("Report has the number 123457"));
  EXPECT_THAT(errors, HasSubstr("its reply has the number 123457"));
}

class PostgresIndexesTest : public ReleasesTest {
 protected:
  // Returns the numbers of valid and of all indexes.
  std::string Indexes() {
    return database_.Sql(
        "SELECT count(*) FILTER (WHERE indisvalid) || '/' || count(*) FROM pg_index WHERE "
        "indexrelid::regclass::text LIKE '%quern_json%'");
  }

  // Creates the unique index on `email` as earlier versions did.
  void CreateFormerIndex() {
    const std::string cluster = database_.Sql("SELECT cluster FROM grain_state LIMIT 1");
    const std::string kind =
        absl::StrCat(absl::Hex(StableHash({cluster, "person"}, 0), absl::kZeroPad16));
    const internal::JsonIndex index{.fields = {{.path = {"email"}}}, .is_unique = true};
    ASSERT_EQ(database_.Sql(absl::StrCat(
                  "CREATE UNIQUE INDEX quern_json_", kind.substr(0, 12), "_", index.Digest(),
                  "_email ON grain_json (((json #>> '{email}') COLLATE \"C\") NULLS FIRST) WHERE "
                  "kind = 'person'")),
              "");
  }

  // Holds a snapshot and a lock on the table, as pg_dump does.
  std::unique_ptr<PGconn, void (*)(PGconn*)> BeginReport() {
    PGconn* const report = PQconnectdb(database_.server()->url().c_str());
    PQclear(PQexec(report, "BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE quern.grain_json"));
    EXPECT_EQ(PQtransactionStatus(report), PQTRANS_INTRANS);
    return {report, PQfinish};
  }

  void AwaitWaitingBuild() {
    ASSERT_TRUE(Eventually([&] {
      return database_.Sql(
                 "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'virtualxid' AND "
                 "query LIKE '/* quern%'") == "1";
    }));
  }
};
INSTANTIATE_TEST_SUITE_P(Stores, PostgresIndexesTest, ::testing::Values("Postgres"), NameOfStore);

TEST_P(PostgresIndexesTest, AReportStopsNoSaveOfNewUniqueFields) {
  const GrainOptions options{.keep_json = true, .indexes = {{"city"}}, .unique = {"email", "card"}};
  Release<Holder<Person>>({.keep_json = true});
  ASSERT_THAT(Put("a", Person{.email = "x", .card = 1}), IsOk());
  auto report = BeginReport();

  Release<Holder<Person>>(options);
  EXPECT_THAT(Put("b", Person{.email = "y", .card = 2}), IsOk());
  EXPECT_THAT(Put("c", Person{.email = "x", .card = 3}), StatusIs(Code::kAlreadyExists));

  AwaitWaitingBuild();
  ASSERT_THAT(
      system_->Host<Holder<Person>>(
          {.kind = "other", .state_timeout = kPatience, .keep_json = true, .unique = {"email"}}),
      IsOk());
  EXPECT_THAT(system_->Grain<HolderApi<Person>>("a", "other").Ask(Set<Person>{{"x"}}, kPatience),
              IsOk());

  Release<Holder<Person>>(options);
  EXPECT_THAT(Put("c", Person{.email = "z", .card = 2}), StatusIs(Code::kAlreadyExists));
  ASSERT_THAT(
      system_->Host<Holder<Person>>({.kind = "other", .keep_json = true, .unique = {"email"}}),
      IsOk());
  ASSERT_THAT(system_->Grain<HolderApi<Person>>("a", "other").Ask(Show{}, kPatience), IsOk());
  report.reset();
  EXPECT_TRUE(Eventually([&] { return Indexes() == "4/4"; })) << Indexes();
}

TEST_P(PostgresIndexesTest, AnIndexOfAnEarlierVersionIsEnforcedUntilItIsReplaced) {
  Release<Holder<Person>>({.keep_json = true});
  ASSERT_THAT(Put("a", Person{"x"}), IsOk());
  CreateFormerIndex();
  auto report = BeginReport();

  Release<Holder<Person>>({.keep_json = true, .unique = {"email"}});
  EXPECT_THAT(Put("b", Person{"x"}), StatusIs(Code::kAlreadyExists));
  AwaitWaitingBuild();
  EXPECT_EQ(Indexes(), "1/2");

  report.reset();
  AwaitUpkeep<Person>();
  EXPECT_EQ(Indexes(), "1/1");
  EXPECT_THAT(Put("b", Person{Noise(4000)}), IsOk());
}

TEST_P(PostgresIndexesTest, AnIndexOfAnEarlierVersionDoesNotHoldUpTheJsonOfALongValue) {
  Release<Holder<Person>>({.keep_json = true});
  ASSERT_THAT(Put("a", Person{"x"}), IsOk());
  Release<Holder<Person>>({});
  ASSERT_THAT(Put("long", Person{Noise(4000)}), IsOk());
  CreateFormerIndex();

  Release<Holder<Person>>({.keep_json = true, .unique = {"email"}});

  EXPECT_THAT(Put("b", Person{"y"}), IsOk());
}

TEST_P(PostgresIndexesTest, AQueryOnATextUsesItsIndex) {
  Release<Holder<Person>>({.keep_json = true, .indexes = {{"city"}}});
  AwaitUpkeep<Person>();
  database_.Sql(
      "INSERT INTO grain_json SELECT (SELECT cluster FROM grain_state LIMIT 1), 'person', i, "
      "jsonb_build_object('city', 'c' || i) FROM generate_series(1, 5000) i; ANALYZE grain_json");

  EXPECT_TRUE(Eventually([&] {
    Keys<Person>({.where = {{"city", Is::kEqual, "c7"}}});
    return database_.Sql(
               "SELECT idx_scan > 0 FROM pg_stat_user_indexes WHERE indexrelname LIKE "
               "'quern_json%'") == "t";
  }));
}

}  // namespace quern::history_test::extremes

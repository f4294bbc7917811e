// Queries, which must give the same results on each store.

#include <map>
#include <optional>

#include "quern/outbox.h"
#include "stores.h"

namespace quern::history_test::queries {

enum class Stage : uint8_t { kOpen, kShipped };
struct Address {
  std::string city = {};
};
struct Order {
  uint64_t id = 0;
  double weight = 0;
  bool gift = false;
  Stage stage = Stage::kOpen;
  WallTime placed = {};
  std::optional<int32_t> rating = {};
  Address address = {};
  std::map<std::string, int64_t> items = {};
};
struct Forget {};
struct CountLike {};
struct OrderApi : Protocol<void(Order), void(Forget), uint64_t(CountLike)> {
  static constexpr std::string_view kKind = "order";
};

struct OrderGrain : Grain<OrderApi> {
  Status On(const Order& given) {
    return order.Update([&](Order& value) { value = given; });
  }
  Status On(const Forget&) { return order.Clear(); }
  StatusOr<uint64_t> On(const CountLike&, Context& context) {
    const auto page =
        Query<OrderApi, Order>(context.system(), {.where = {{"gift", Is::kEqual, order->gift}}});
    if (!page.ok()) return page.status();
    return page->rows.size();
  }

  State<Order> order{this};
};

struct ShipmentApi : Protocol<void(Order)> {
  static constexpr std::string_view kKind = "shipment";
};
struct Shipment : Grain<ShipmentApi> {
  Status On(const Order& given) {
    return order.Update([&](Order& value) {
      value = given;
      history.Record(Paid{1});
    });
  }

  StateWithOutbox<Order, Paid> order{this};
  History<Paid> history{this};
};

struct Till {
  Marks marks = Marks(2000);
};
struct Senders {
  uint64_t count = 0;
};
struct TillApi : Protocol<std::string(Senders)> {
  static constexpr std::string_view kKind = "till";
};
std::string BytesOf(const Till& till) {
  std::string bytes;
  Codec<Till>::Encode(till, &bytes);
  return bytes;
}
struct TillGrain : Grain<TillApi> {
  StatusOr<std::string> On(const Senders& senders) {
    for (uint64_t stream = 1; stream <= senders.count; ++stream) {
      (void)till->marks.ApplyEncoded({stream, 1, {""}, 1},
                                     [](std::string_view) { return Status(); });
    }
    return till.SaveThen(BytesOf(*till));
  }

  State<Till> till{this};
};

constexpr WallTime kMidnight = std::chrono::sys_days(std::chrono::year(2026) / 3 / 4);
constexpr char kOddCity[] = "O'Hare \"x\", {y}: \\ \n\x01 \xC3\xBC";

class QueryTest : public StoreTest {
 protected:
  QueryTest() {
    EXPECT_THAT(system_->Host<OrderGrain>({.keep_json = true}), IsOk());
    Put("a", {UINT64_MAX, 0.1, true, Stage::kShipped, kMidnight - 1ns, 5, {"Zug"}, {{"tea", 2}}});
    Put("B", {UINT64_MAX - 1, 1e30, false, Stage::kOpen, kMidnight, {}, {"bern"}, {}});
    Put("c", {9, -2.5, true, Stage::kOpen, kMidnight + 10h, -1, {kOddCity}, {{"tea", 10}}});
    Put("d", {10, 0.1, false, Stage::kOpen, kMidnight + 500ms, {}, {"Zug"}, {}});
  }

  void Put(const std::string& key, const Order& order) {
    EXPECT_THAT(system_->Grain<OrderApi>(key).Ask(order, kPatience), IsOk());
  }

  // Returns the keys of all pages, with a bar between the pages, or the error.
  std::string Keys(QueryOptions options) {
    std::string keys;
    for (int pages = 0; pages < 10; ++pages) {
      const auto page = Query<OrderApi, Order>(*system_, options);
      if (!page.ok()) return page.status().ToString();
      for (const auto& row : page->rows) keys += row.key;
      if (page->next.empty()) break;
      keys += '|';
      options.page = page->next;
    }
    return keys;
  }
  std::string Where(const Condition& condition) { return Keys({.where = {condition}}); }
};
INSTANTIATE_TEST_SUITE_P(Stores, QueryTest, kAllStores, NameOfStore);

TEST_P(QueryTest, AResultHasEachEntryOfMarksThatAreRows) {
  ASSERT_THAT(system_->Host<TillGrain>({.keep_json = true}), IsOk());
  for (const uint64_t count : {17U, 1500U, 1501U}) {
    const std::string saved = system_->Grain<TillApi>("a").Ask(Senders{count}, kPatience).value();

    const Till found = Query<TillApi, Till>(*system_, {}).value().rows.at(0).value;

    EXPECT_EQ(found.marks.size(), count);
    EXPECT_TRUE(BytesOf(found) == saved);
  }
}

TEST_P(QueryTest, ConditionsCompareEachTypeAsCppDoes) {
  EXPECT_EQ(Where({"id", Is::kEqual, UINT64_MAX}), "a");
  EXPECT_EQ(Where({"id", Is::kBelow, 10}), "c");
  EXPECT_EQ(Where({"id", Is::kAtMost, 10.5}), "cd");
  EXPECT_EQ(Where({"weight", Is::kEqual, 0.1}), "ad");
  EXPECT_EQ(Where({"weight", Is::kAbove, 1}), "B");
  EXPECT_EQ(Where({"gift", Is::kNotEqual, true}), "Bd");
  EXPECT_EQ(Where({"stage", Is::kEqual, Stage::kShipped}), "a");
  EXPECT_EQ(Where({"stage", Is::kNotEqual, "Shipped"}), "Bcd");
  EXPECT_EQ(Where({"placed", Is::kAtLeast, kMidnight}), "Bcd");
  EXPECT_EQ(Where({"rating", Is::kEqual, std::nullopt}), "Bd");
  EXPECT_EQ(Where({"rating", Is::kNotEqual, std::nullopt}), "ac");
  EXPECT_EQ(Where({"rating", Is::kNotEqual, 5}), "c");
  EXPECT_EQ(Where({"address.city", Is::kEqual, kOddCity}), "c");
  EXPECT_EQ(Where({"address.city", Is::kEqual, "x' OR '1'='1"}), "");
  EXPECT_EQ(Where({"address.city", Is::kAbove, "Zug"}), "B");
  EXPECT_EQ(Where({"items.tea", Is::kAbove, 3}), "c");
  EXPECT_EQ(Where({"items.'}; --", Is::kAbove, 3}), "");
  EXPECT_EQ(Keys({.where = {{"gift", Is::kEqual, true}, {"address.city", Is::kEqual, "Zug"}}}),
            "a");
}

TEST(SqlTest, ATimeBeyondTheRangeOfWallTimeKeepsItsValueOrIsRefused) {
  Sql sql;
  WallTime read;

  sql.Add("$1", std::chrono::sys_days(std::chrono::year(9999) / 12 / 31));

  const std::string text = std::get<std::string>(sql.Take().at(0).values.at(0));
  EXPECT_EQ(text, "9999-12-31T00:00:00.000000000Z");
  EXPECT_FALSE(internal::ReadColumn(text, read));
  EXPECT_TRUE(internal::ReadColumn(Sql::TextOf(WallTime::min()), read));
}

TEST_P(QueryTest, PagesFollowTheOrderWithTiesAndEmptyValues) {
  EXPECT_EQ(Keys({.limit = 2}), "Ba|cd");
  EXPECT_EQ(Keys({.descending = true, .limit = 3}), "dca|B");
  EXPECT_EQ(Keys({.order_by = "id", .limit = 1}), "c|d|B|a");
  EXPECT_EQ(Keys({.order_by = "weight", .descending = true, .limit = 1}), "B|d|a|c");
  EXPECT_EQ(Keys({.order_by = "placed", .limit = 3}), "aBd|c");
  EXPECT_EQ(Keys({.order_by = "rating", .limit = 1}), "B|d|c|a");
  EXPECT_EQ(Keys({.order_by = "rating", .descending = true, .limit = 1}), "a|c|d|B");
  EXPECT_EQ(Keys({.order_by = "address.city", .limit = 1}), "c|a|d|B");

  for (const char* key : {"x", "y", "z"})
    Put(key, {.id = 1, .address = {std::string(3 << 20, 'x')}});
  EXPECT_EQ(Keys({.where = {{"id", Is::kEqual, 1}}}), "xy|z");
}

TEST_P(QueryTest, ItSeesEachSaveAndClearAndDecodesEachClassOfState) {
  ASSERT_THAT(system_->Grain<OrderApi>("a").Ask(Forget{}, kPatience), IsOk());
  Put("d", {.gift = true});
  EXPECT_THAT(system_->Grain<OrderApi>("c").Ask(CountLike{}, kPatience), IsOkAndHolds(2U));
  Restart(database_, /*keeps_json=*/true);
  ASSERT_THAT(system_->Host<Shipment>({.keep_events = true, .keep_json = true}), IsOk());
  ASSERT_THAT(system_->Grain<ShipmentApi>("s").Ask(Order{.id = 7}, kPatience), IsOk());
  PayAll("j", {1});
  PayAll("j", {2});

  EXPECT_EQ(Keys({}), "Bcd");
  EXPECT_EQ((Query<OrderApi, Order>(*system_).value().rows.at(1).value.address.city), kOddCity);
  EXPECT_EQ((Query<ShipmentApi, Order>(*system_).value().rows.at(0).value.id), 7U);
  EXPECT_EQ(database_.Feed("shipment").events.size(), 1U);
  EXPECT_EQ((Query<AccountApi, Balance>(*system_).value().rows.at(0).value.digits), 12);
  if (GetParam() == "Memory") return;
  EXPECT_EQ(database_.Sql("SELECT count(*) FROM grain_json WHERE kind = 'order' AND json ->> "
                          "'placed' >= '2026-03-04'"),
            "2");
}

using WrongQueryTest = QueryTest;
INSTANTIATE_TEST_SUITE_P(Stores, WrongQueryTest, ::testing::Values("Memory"), NameOfStore);

TEST_P(WrongQueryTest, TheErrorNamesTheMistake) {
  const std::string token = Query<OrderApi, Order>(*system_, {.limit = 1}).value().next;

  EXPECT_THAT(Where({"address.town", Is::kEqual, "x"}),
              HasSubstr("\"address.town\" does not exist; there are city"));
  EXPECT_THAT(Where({"id", Is::kEqual, "9"}), HasSubstr("\"id\" must be compared with a number"));
  EXPECT_THAT(Where({"stage", Is::kEqual, "Lost"}), HasSubstr("one of Open, Shipped"));
  EXPECT_THAT(Where({"stage", Is::kBelow, Stage::kOpen}), HasSubstr("only kEqual and kNotEqual"));
  EXPECT_THAT(Where({"address.city", Is::kEqual, 1}), HasSubstr("with a text"));
  EXPECT_THAT(Keys({.order_by = "address"}), HasSubstr("has no order"));
  EXPECT_THAT(Keys({.limit = kQueryLimitMax + 1}), HasSubstr("a limit from 1 to 1000"));
  EXPECT_THAT(Keys({.page = "?"}), HasSubstr("`page` is not"));
  EXPECT_THAT(Keys({.order_by = "id", .page = token}), HasSubstr("`page` is not"));
}

}  // namespace quern::history_test::queries

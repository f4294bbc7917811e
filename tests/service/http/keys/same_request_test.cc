// Equal values are the same request, whatever their bytes and whichever version of a program encodes them.

#include <optional>
#include <unordered_map>
#include <unordered_set>
#include <variant>
#include <vector>

#include <google/protobuf/struct.pb.h>

#include "rig.h"

namespace quern::testing::keys {

// The versions of one message.
struct One {
  static constexpr std::string_view kQuernName = "Buy";
  int64_t cents = 0;
};
struct Line {
  std::string item;
};
struct Two {
  static constexpr std::string_view kQuernName = "Buy";
  int64_t cents = 0;
  std::vector<Line> lines = {};
};
struct WiderLine {
  int32_t count = 1;
  std::string item;
};
struct Many {
  static constexpr std::string_view kQuernName = "Buy";
  std::string currency = "EUR";
  std::vector<WiderLine> lines = {};
  int32_t cents = 0;
  std::unordered_map<std::string, std::unordered_set<int>> sizes = {};
  google::protobuf::Struct notes = {};
  std::optional<int> tip = {};
  std::variant<Get, Nap> mode = {};
  double rate = 0;
};

enum class Tier : uint8_t { kFree, kGold, kVip };
struct Move {
  static constexpr std::string_view kQuernName = "Buy";
  int64_t from = 0;
  int64_t to = 0;
  Tier tier = Tier::kFree;
};
enum class LaterTier : uint8_t { kFree, kVip, kGold };
struct LaterMove {
  static constexpr std::string_view kQuernName = "Buy";
  static constexpr std::string_view kQuernChanges = "renamed from to source";
  int64_t to = 0;
  int64_t source = 0;
  LaterTier tier = LaterTier::kFree;
};

template <typename M>
struct TillApi : Protocol<int64_t(M)> {
  static constexpr std::string_view kKind = "till";
};
template <typename M>
struct Till : Grain<TillApi<M>> {
  StatusOr<int64_t> On(const M&) { return runs.SaveThen(++*runs); }
  State<int64_t> runs{this};
};

class SameRequestTest : public ::testing::Test {
 protected:
  // Each call starts another program on the same store.
  template <typename M>
  StatusOr<int64_t> Call(M message, std::string_view key = "k") {
    StepSystem system({.system = {.state_store = &store_}});
    EXPECT_THAT(system.Host<Till<M>>({.keep_replies = 1h}), IsOk());
    return AskWithKey(system.Grain<TillApi<M>>("a"), key, std::move(message));
  }

  // Returns the same value for each `first`, filled in another order.
  static Many Filled(int first) {
    Many many;
    for (int i = first; i < first + 8; ++i) {
      const std::string name = std::to_string(i % 8);
      many.sizes[name].insert(1);
      many.sizes["all"].insert(i % 8);
      auto& inner = *(*many.notes.mutable_fields())["all"].mutable_struct_value();
      (*inner.mutable_fields())[name].set_bool_value(true);
    }
    return many;
  }

  MemoryStateStore store_;
};

TEST_F(SameRequestTest, MapsAndSetsHaveNoOrder) {
  for (int first = 0; first < 8; ++first) {
    EXPECT_EQ(Show(Call(Filled(first))), "1");
    EXPECT_EQ(Show(Call(Filled(first).notes)), "2");
  }
}

TEST_F(SameRequestTest, ARetryMatchesAfterAnUpgradeAndAfterARollback) {
  EXPECT_EQ(Show(Call(One{5}, "a")), "1");
  EXPECT_EQ(Show(Call(Two{5, {{"tea"}}}, "b")), "2");
  EXPECT_EQ(Show(Call(Many{.cents = 5}, "c")), "3");

  EXPECT_EQ(Show(Call(Many{.cents = 5}, "a")), "1");
  EXPECT_EQ(Show(Call(Many{.lines = {{.item = "tea"}}, .cents = 5, .rate = -0.0}, "b")), "2");
  EXPECT_EQ(Show(Call(One{5}, "c")), "3");
}

TEST_F(SameRequestTest, NamesDecideAfterAReleaseHasSwappedFieldsAndEnumerators) {
  const auto is_refused = StatusIs(absl::StatusCode::kAlreadyExists);
  EXPECT_EQ(Show(Call(Move{.from = 1, .to = 2, .tier = Tier::kGold})), "1");

  EXPECT_EQ(Show(Call(LaterMove{.to = 2, .source = 1, .tier = LaterTier::kGold})), "1");
  EXPECT_THAT(Call(LaterMove{.to = 2, .source = 1, .tier = LaterTier::kVip}), is_refused);
  EXPECT_THAT(Call(LaterMove{.to = 1, .source = 2, .tier = LaterTier::kVip}), is_refused);
}

TEST_F(SameRequestTest, OtherValuesAreRefusedWithoutAdviceOfANewKey) {
  const std::vector<Many> values = {{},
                                    {.currency = ""},
                                    {.lines = {{1, "a"}, {1, "b"}}},
                                    {.lines = {{1, "b"}, {1, "a"}}},
                                    {.lines = {{0, "b"}, {1, "a"}}},
                                    {.cents = 1},
                                    {.sizes = {{"a", {1}}, {"b", {2}}}},
                                    {.sizes = {{"a", {2}}, {"b", {1}}}},
                                    {.notes = Filled(0).notes},
                                    {.tip = 0},
                                    {.tip = 1},
                                    {.mode = Nap{}},
                                    {.rate = 1}};
  const auto is_refused =
      StatusIs(absl::StatusCode::kAlreadyExists, ::testing::Not(::testing::HasSubstr("new key")));
  for (size_t first = 0; first < values.size(); ++first) {
    ASSERT_THAT(Call(values[first], std::to_string(first)), IsOk());

    for (size_t other = 0; other < first; ++other) {
      EXPECT_THAT(Call(values[other], std::to_string(first)), is_refused) << first << " " << other;
    }
  }
}

}  // namespace quern::testing::keys

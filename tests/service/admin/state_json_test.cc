#include "json/state_json.h"

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "outbox/record.h"
#include "quern/admin/limits.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/internal/layout.h"
#include "quern/runtime/internal/record_format.h"

namespace depot {

struct Label {
  std::string text;
};
struct Branch {
  std::vector<Branch> branches;
};
struct Crate {
  std::string owner;
  int32_t count = 0;
  int64_t serial = 0;
  std::vector<uint64_t> codes;
  std::optional<double> weight;
  std::optional<bool> absent;
  std::map<std::string, Label> labels;
  std::variant<Label, int32_t> either;
  std::tuple<bool, float, uint32_t> triple;
  std::chrono::milliseconds within{0};
  std::chrono::duration<double> about{0};
  std::chrono::sys_seconds due{};
  Branch tree;
};
struct Seal {
  std::string bytes;
};
struct Sealed {
  std::vector<uint8_t> picture;
  Seal readable;
  Seal binary;
};

}  // namespace depot

template <>
struct quern::Codec<depot::Seal> {
  static void Encode(const depot::Seal& seal, std::string* out) { out->append(seal.bytes); }
  static Status Decode(std::string_view bytes, depot::Seal* seal) {
    seal->bytes = bytes;
    return absl::OkStatus();
  }
};

namespace quern::admin {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

StoredState RecordWith(std::string data, uint32_t version = 1) {
  return {.id = {"crate", "a"}, .exists = true, .snapshot = {std::move(data), version, {}}};
}

template <typename T>
std::string StoredBytes(const T& value) {
  std::string bytes;
  EXPECT_EQ(internal::EncodeToStore(value, &bytes), absl::OkStatus());
  return bytes;
}

template <typename T>
v1::StateResponse Shown(const T& value) {
  return ShowState(RecordWith(StoredBytes(value))).value();
}

StoredState OutboxRecordWith(internal::StoredValue value, size_t messages) {
  outbox::LanesRecord record;
  for (size_t i = 0; i < messages; ++i)
    record.lanes.push_back({.to = {"crate", "b", "M"}, .unconfirmed = {.messages = {"m"}}});
  std::string bytes;
  DerivedCodec<outbox::LanesRecord>::Encode(record, &bytes);
  StoredState stored = RecordWith("", 0);
  stored.snapshot = internal::EncodeRecord({.value = std::move(value), .outbox = bytes});
  return stored;
}

TEST(StateJsonTest, EveryKindOfFieldIsShownByItsStoredName) {
  using std::chrono::milliseconds;
  const depot::Crate crate{.owner = "Zoë <b>",
                           .count = -2,
                           .serial = 9007199254740993,
                           .codes = {1, uint64_t{1} << 63},
                           .weight = 0.5,
                           .absent = {},
                           .labels = {{"a", {"b"}}, {"c", {"d"}}},
                           .either = depot::Label{"e"},
                           .triple = {true, 0.25F, 3},
                           .within = milliseconds(1500),
                           .about = milliseconds(2500),
                           .due = std::chrono::sys_seconds(std::chrono::hours(24)),
                           .tree = {{depot::Branch{}}}};

  const v1::StateResponse shown = Shown(crate);

  EXPECT_EQ(nlohmann::json::parse(shown.value_json()), nlohmann::json::parse(R"({
      "owner": "Zoë <b>", "count": -2, "serial": "9007199254740993",
      "codes": ["1", "9223372036854775808"], "weight": 0.5,
      "labels": {"a": {"text": "b"}, "c": {"text": "d"}}, "either": {"Label": {"text": "e"}},
      "triple": {"field1": true, "field2": 0.25, "field3": 3}, "within": "1.500s", "about": 2.5,
      "due": "1970-01-02T00:00:00Z", "tree": {"branches": [{"branches": []}]}})"));
  EXPECT_EQ(shown.form(), "fields");
  EXPECT_THAT(shown.notes(), IsEmpty());
}

TEST(StateJsonTest, AContainerIsShownWithoutAWrapper) {
  EXPECT_EQ(Shown(std::vector<int64_t>{1, -2}).value_json(), "[1,-2]");
  EXPECT_EQ(Shown(std::map<int, std::string>{{7, "a"}}).value_json(), R"({"7":"a"})");
}

TEST(StateJsonTest, PairsWithEqualKeysAreAllShown) {
  const std::vector<std::pair<std::string, int>> pairs = {{"a", 1}, {"a", 2}};

  EXPECT_EQ(Shown(pairs).value_json(), R"([{"first":"a","second":1},{"first":"a","second":2}])");
}

TEST(StateJsonTest, FieldsThatAreNoTextAreInBase64AndNamed) {
  const v1::StateResponse shown = Shown(depot::Sealed{{0xff, 0}, {"5 EUR"}, {"\x01"}});

  EXPECT_EQ(shown.value_json(), R"({"picture":"/wA=","readable":"5 EUR","binary":"AQ=="})");
  EXPECT_THAT(shown.notes(), ElementsAre(HasSubstr("not UTF-8: Sealed.picture."),
                                         HasSubstr("its own Codec: Sealed.binary.")));
}

TEST(StateJsonTest, AValueWithoutALayoutIsAStringWithItsReason) {
  v1::Setting protobuf;
  protobuf.set_key("k");

  EXPECT_EQ(Shown(depot::Seal{"5 \"EUR\""}).value_json(), R"("5 \"EUR\"")");
  EXPECT_EQ(Shown(protobuf).value_json(), R"("CgFr")");
  EXPECT_THAT(Shown(protobuf).notes(), ElementsAre(HasSubstr("in base64, because no names")));
  EXPECT_THAT(Shown(int64_t{42}).notes(1), HasSubstr("an integer, it is 42;"));
}

TEST(StateJsonTest, EachDamagedByteStillGivesJson) {
  const std::string whole = StoredBytes(depot::Crate{});

  for (size_t i = 0; i < whole.size(); ++i) {
    std::string damaged = whole;
    damaged[i] = static_cast<char>(damaged[i] ^ (1 << i % 8));

    EXPECT_TRUE(nlohmann::json::accept(ShowState(RecordWith(damaged)).value().value_json())) << i;
  }
}

TEST(StateJsonTest, ABareNumberHasTheTypeThatTheKindDescribesForItsVersion) {
  const internal::KindDescription kind{
      .sorts = {{1, internal::ValueSort::kInteger}, {2, internal::ValueSort::kReal}}};
  const auto shown = [&](auto number, uint32_t version) {
    return ShowState(RecordWith(StoredBytes(number), version), false, kind).value().value_json();
  };

  EXPECT_EQ(shown(int64_t{5000}, 1), "5000");
  EXPECT_EQ(shown(INT64_MAX, 1), "\"9223372036854775807\"");
  EXPECT_EQ(shown(0.1, 2), "0.1");
  EXPECT_EQ(shown(int64_t{5000}, 3), "\"iBMAAAAAAAA=\"");
}

TEST(StateJsonTest, ANumberInAMapHasTheTypeThatTheKindDescribes) {
  internal::RecordContent content;
  content.parts["map.stock"] = {.count = 1, .recent = {{"tea", {StoredBytes(int64_t{5000})}}}};
  const StoredState record{
      .id = {"crate", "a"}, .exists = true, .snapshot = internal::EncodeRecord(content)};

  const auto shown =
      ShowState(record, false, {.map_sorts = {{"stock", internal::ValueSort::kInteger}}});

  EXPECT_THAT(shown.value().notes(), ::testing::Contains("  \"tea\": 5000"));
}

TEST(StateJsonTest, ALayoutOfANewerVersionIsNamedAsTheReason) {
  std::string bytes = StoredBytes(depot::Label{"a"});
  bytes[static_cast<size_t>(internal::SplitLayout(bytes).layout.data() - bytes.data())] = 2;

  EXPECT_THAT(ShowState(RecordWith(bytes)).value().notes(),
              ElementsAre(HasSubstr("needs a newer version of Quern")));
}

TEST(StateJsonTest, MarksBeyondAPageAreCounted) {
  StoredState record = RecordWith("text", 3);
  for (size_t i = 0; i <= kRowsMax; ++i) record.snapshot.marks["s" + std::to_string(i)] = i + 1;

  const v1::StateResponse shown = ShowState(record).value();

  EXPECT_EQ(shown.schema_version(), 3U);
  EXPECT_EQ(shown.marks(0).source() + " " + std::to_string(shown.marks(0).sequence()), "s0 1");
  EXPECT_EQ(static_cast<size_t>(shown.marks_size()), kRowsMax);
  EXPECT_EQ(shown.marks_total(), kRowsMax + 1);
}

TEST(StateJsonTest, TheValueOfAnOutboxHasItsOwnVersion) {
  const auto shown = ShowState(OutboxRecordWith({true, 4, StoredBytes(depot::Label{"a"})}, 2));

  EXPECT_EQ(shown.value().value_json(), R"({"text":"a"})");
  EXPECT_EQ(shown->schema_version(), 4U);
  EXPECT_EQ(shown->outbox_messages(), 2);
}

TEST(StateJsonTest, AnOutboxWithoutAValueIsShownOnlyIfItHasMessages) {
  EXPECT_EQ(ShowState(OutboxRecordWith({}, 1)).value().value_json(), "null");
  EXPECT_TRUE(absl::IsNotFound(ShowState(OutboxRecordWith({}, 0)).status()));
}

TEST(StateJsonTest, AMissingOrClearedStateIsNotFound) {
  StoredState cleared = RecordWith("marks");
  cleared.snapshot.marks["quern.cleared"] = uint64_t{internal::ChecksumOfValue("marks")} + 1;

  EXPECT_TRUE(absl::IsNotFound(ShowState({.id = {"crate", "a"}}).status()));
  EXPECT_TRUE(absl::IsNotFound(ShowState(cleared).status()));
}

TEST(StateJsonTest, AValueThatDoesNotFitIsRefusedInsteadOfCut) {
  const auto status_of = [](size_t bytes) {
    return ShowState(RecordWith(std::string(bytes, 'x'))).status();
  };

  EXPECT_EQ(status_of(kStateJsonBytesMax - 2), absl::OkStatus());
  EXPECT_TRUE(absl::IsResourceExhausted(status_of(kStateJsonBytesMax - 1)));
  EXPECT_TRUE(absl::IsResourceExhausted(status_of(kAnswerBytesMax + 1)));
}

}  // namespace
}  // namespace quern::admin

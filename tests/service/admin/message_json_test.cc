#include "json/message_json.h"

#include <chrono>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <variant>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

namespace shop {

enum class Size : uint8_t { kSmall, kLarge };
struct Tag {
  std::string text;
};
struct Tree {
  std::vector<Tree> children;
};
struct Twins {
  int32_t user_id = 0;
  int32_t userId = 0;  // NOLINT(readability-identifier-naming)
};
struct Limits {
  std::map<std::string, std::chrono::milliseconds> by_name;
  std::vector<std::chrono::milliseconds> steps;
};
struct Offer {
  using Time = std::chrono::sys_time<std::chrono::nanoseconds>;
  std::optional<Time> until;
  std::vector<Time> reminders;
  std::map<std::string, Time> by_shop;
  std::chrono::sys_seconds archived{};
};
struct Money {
  std::string text;
};
struct Order {
  std::string item;
  int32_t amount = 1;
  int64_t serial = 0;
  Size size = Size::kSmall;
  std::optional<double> discount;
  std::vector<int32_t> codes;
  std::vector<uint8_t> picture;
  std::map<std::string, Tag> tags_by_name;
  std::map<int32_t, std::vector<Tag>> lists;
  std::set<bool> flags;
  std::variant<Tag, int32_t> either;
  std::tuple<bool, float, uint32_t> triple;
  std::chrono::milliseconds within{0};
  std::chrono::sys_seconds due{};
  Tree tree;
};

}  // namespace shop

template <>
struct quern::Codec<shop::Money> {
  static void Encode(const shop::Money& money, std::string* out) { out->append(money.text); }
  static Status Decode(std::string_view bytes, shop::Money* money) {
    money->text = bytes;
    return absl::OkStatus();
  }
};

namespace quern::http {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

template <typename T>
std::unique_ptr<MessageJson> JsonOf() {
  return MessageJson::For(internal::WireFormOf<T>()).value();
}

template <typename T>
T FromJson(const std::string& json) {
  T value{};
  EXPECT_EQ(Codec<T>::Decode(JsonOf<T>()->Encode(json).value(), &value), absl::OkStatus());
  return value;
}

template <typename T>
std::string ToJson(const T& value) {
  std::string bytes;
  Codec<T>::Encode(value, &bytes);
  return JsonOf<T>()->Decode(bytes).value();
}

TEST(MessageJsonTest, EveryKindOfFieldComesBackAsItWasWritten) {
  const std::string json =
      R"({"item":"thé","amount":-2,"serial":"9007199254740993","size":1,"codes":[1,2],"picture":"AAE=",)"
      R"("tags_by_name":{"a":{"text":"b"}},"lists":[{"first":7,"second":[{"text":"c"}]}],"flags":[false,true],)"
      R"("either":{"option2":0},"triple":{"field1":true,"field2":0.5,"field3":3},)"
      R"("tree":{"children":[{"children":[]}]},"discount":0,"within":"1.500s","due":"2030-01-31T09:30:00Z"})";

  const auto order = FromJson<shop::Order>(json);

  EXPECT_EQ(order.serial, 9007199254740993);
  EXPECT_EQ(order.tags_by_name.at("a").text, "b");
  EXPECT_EQ(order.within, std::chrono::milliseconds(1500));
  // The order of the keys depends on the release of protobuf.
  EXPECT_EQ(nlohmann::json::parse(ToJson(order)), nlohmann::json::parse(json));
}

TEST(MessageJsonTest, AFieldThatTheBytesLackIsShownAsZero) {
  EXPECT_EQ(JsonOf<shop::Twins>()->Decode("").value(), R"({"user_id":0,"userId":0})");
}

TEST(MessageJsonTest, AListOfPairsKeepsItsOrderAndItsNegativeNumbers) {
  using Pairs = std::list<std::pair<int32_t, int32_t>>;

  EXPECT_EQ(FromJson<Pairs>(R"({"3": -1, "-7": 2, "1": -2147483648})"),
            (Pairs{{3, -1}, {-7, 2}, {1, INT32_MIN}}));
  EXPECT_EQ(FromJson<std::vector<int32_t>>("[-1, 2]"), (std::vector<int32_t>{-1, 2}));
}

TEST(MessageJsonTest, AMissingFieldKeepsItsDefaultAndAZeroDoesNot) {
  EXPECT_EQ(FromJson<shop::Order>("").amount, 1);
  EXPECT_EQ(FromJson<shop::Order>(R"({"amount": 0})").amount, 0);
  EXPECT_THAT(ToJson(shop::Order()), AllOf(HasSubstr(R"("amount":1)"), Not(HasSubstr("discount"))));
}

TEST(MessageJsonTest, TypesThatAreNoStructsAreBareValues) {
  EXPECT_EQ(ToJson(FromJson<int64_t>("9007199254740993")), "9007199254740993");
  EXPECT_EQ(ToJson(FromJson<double>(" 0.25\n")), "0.25");
  EXPECT_EQ(ToJson(FromJson<bool>("true")), "true");
  EXPECT_EQ(ToJson(FromJson<std::string>(R"("a\"b")")), R"("a\"b")");
  EXPECT_EQ(ToJson(FromJson<std::vector<int32_t>>("[1, 2]")), "[1,2]");
  EXPECT_EQ(ToJson(FromJson<shop::Money>(R"("3 EUR")")), R"("3 EUR")");
  EXPECT_EQ(ToJson(std::optional<int32_t>()), "null");
  EXPECT_EQ(ToJson(std::string()), R"("")");
  EXPECT_EQ(ToJson(0.0), "0");
  EXPECT_EQ(ToJson(std::string("a\xff")), R"("a?")");
}

TEST(MessageJsonTest, ValuesWithoutJsonAreShownAsNearlyAsPossible) {
  shop::Order order;
  order.item = "a\xff!";
  order.within = std::chrono::milliseconds::max();
  order.due = std::chrono::sys_seconds::max();

  EXPECT_THAT(ToJson(order),
              AllOf(HasSubstr(R"("item":"a?!")"), HasSubstr(R"("within":"315576000000)"),
                    HasSubstr(R"("due":"9999-12-31T)")));
}

TEST(MessageJsonTest, ATimeBeyondItsTypeIsRefused) {
  for (const char* json :
       {R"({"until": "9999-12-31T00:00:00Z"})", R"({"until": "2263-01-01T00:00:00\u002B01:00"})",
        R"({"reminders": ["2030-01-01T00:00:00Z", "0001-01-01T00:00:00Z"]})",
        R"({"by_shop": {"a": "2263-01-01 00:00 UTC"}})"}) {
    EXPECT_THAT(JsonOf<shop::Offer>()->Encode(json).status().ToString(),
                HasSubstr("is beyond the times of its type"))
        << json;
  }
}

TEST(MessageJsonTest, TheFirstAndLastTimesOfATypeAreRead) {
  shop::Offer offer;
  offer.reminders = {shop::Offer::Time::min(), shop::Offer::Time::max()};
  offer.archived = std::chrono::sys_days(std::chrono::year(9999) / 12 / 31);

  const auto read = FromJson<shop::Offer>(ToJson(offer));

  EXPECT_EQ(read.reminders, offer.reminders);
  EXPECT_EQ(read.archived, offer.archived);
}

TEST(MessageJsonTest, ElementsThatProtobufWouldDropOrJoinAreRefused) {
  const auto outcome = [](const char* json) {
    return JsonOf<std::vector<int64_t>>()->Encode(json).status().ToString();
  };

  EXPECT_THAT(outcome("[1, null, 2]"), HasSubstr("cannot be an element"));
  EXPECT_THAT(outcome("[[1, 2], [3]]"), HasSubstr("a list within a list"));
  EXPECT_EQ(outcome("[1, 2]"), "OK");
}

TEST(MessageJsonTest, AWholeNumberIsExactOrRefused) {
  for (const std::string number : {"9007199254740993.0", "-9223372036854775809",
                                   "9.007199254740993e15", "1.00000000000000000001"}) {
    EXPECT_THAT(JsonOf<int64_t>()->Encode(number).status().ToString(),
                HasSubstr("would be rounded"));
    EXPECT_THAT(JsonOf<std::vector<int64_t>>()->Encode("[1, " + number + "]").status().ToString(),
                HasSubstr("would be rounded"));
  }
  EXPECT_FALSE(JsonOf<int64_t>()->Encode(R"("9007199254740993.0")").ok());
  EXPECT_EQ(FromJson<int64_t>("-9007199254740993"), -9007199254740993);
  EXPECT_EQ(FromJson<int64_t>("-9223372036854775808"), INT64_MIN);
  EXPECT_EQ(FromJson<uint64_t>("18446744073709551615"), UINT64_MAX);
  EXPECT_EQ(FromJson<int64_t>("1e18"), 1'000'000'000'000'000'000);
  EXPECT_EQ(FromJson<int64_t>("-120.0"), -120);
  EXPECT_EQ(FromJson<int64_t>("0.0"), 0);
  EXPECT_EQ(FromJson<double>("9007199254740993.0"), 9007199254740992.0);
}

TEST(MessageJsonTest, KeysWithoutDoubleQuotesAreCheckedToo) {
  for (const char* body : {"{userId: 9007199254740993.0}", "{'userId': 9007199254740993.0}"}) {
    EXPECT_THAT(JsonOf<shop::Twins>()->Encode(body).status().ToString(),
                HasSubstr("would be rounded"));
  }
  EXPECT_EQ(FromJson<shop::Twins>("{userId: 9}").userId, 9);
}

TEST(MessageJsonTest, AnUnknownEscapeIsRefused) {
  EXPECT_THAT(JsonOf<std::string>()->Encode(R"("C:\dir")").status().ToString(),
              HasSubstr("write a backslash twice"));
  EXPECT_EQ(FromJson<std::string>(R"("C:\\dir\n\u0041")"), "C:\\dir\nA");
}

TEST(MessageJsonTest, FieldsWithSimilarNamesStayApart) {
  EXPECT_EQ(ToJson(FromJson<shop::Twins>(R"({"userId": 9})")), R"({"user_id":0,"userId":9})");
}

TEST(MessageJsonTest, ADurationIsTypedAsInAnOption) {
  using namespace std::chrono_literals;

  const auto order = FromJson<shop::Order>(
      R"({"item": "\"2min", "tree": {}, "within": "500ms", "serial": 9007199254740993})");
  const auto limits =
      FromJson<shop::Limits>(R"({"by_name": {"1h": "1h30m"}, "steps": ["2min", "-1.5s"]})");

  EXPECT_EQ(order.item, "\"2min");
  EXPECT_EQ(order.within, 500ms);
  EXPECT_EQ(order.serial, 9007199254740993);
  EXPECT_EQ(FromJson<std::chrono::seconds>(R"("3 Seconds")"), 3s);
  EXPECT_EQ(FromJson<std::chrono::milliseconds>(R"("0.30000000000000004s")"), 300ms);
  EXPECT_EQ(limits.by_name.at("1h"), 90min);
  EXPECT_THAT(limits.steps, ::testing::ElementsAre(2min, -1500ms));
}

TEST(MessageJsonTest, AWrongDurationOrAWordForANumberIsExplained) {
  const auto refusal = [](const char* json) {
    return JsonOf<shop::Order>()->Encode(json).status().ToString();
  };

  EXPECT_THAT(refusal(R"({"within": "5"})"), HasSubstr(R"(within: "5" is no duration)"));
  EXPECT_THAT(refusal(R"({"within": "18446744073709551615s"})"), HasSubstr("10,000 years"));
  EXPECT_THAT(refusal(R"({"size": "large"})"), HasSubstr("is no whole number"));
  EXPECT_THAT(refusal(R"(]}{"within": "5\)"), HasSubstr("a body looks like"));
}

TEST(MessageJsonTest, TheExampleIsAValidBody) {
  EXPECT_EQ(FromJson<shop::Order>(JsonOf<shop::Order>()->Example()).tags_by_name.size(), 1U);
  EXPECT_EQ(JsonOf<std::vector<shop::Tag>>()->Example(), R"([{"text": ""}])");
  EXPECT_THAT(JsonOf<shop::Order>()->Definition(),
              AllOf(HasSubstr("map<string, Tag> tags_by_name = 8;"), HasSubstr("message Tree")));
}

TEST(MessageJsonTest, AWrongBodyIsRefusedWithAnExample) {
  for (const std::string json :
       {R"({"txt": "a"})", R"({"text": 1})", R"({"text": "a")", "[]", "7", "{}{}"}) {
    const Status refused = JsonOf<shop::Tag>()->Encode(json).status();
    EXPECT_TRUE(absl::IsInvalidArgument(refused)) << json;
    EXPECT_THAT(refused.ToString(), HasSubstr(R"(a body looks like {"text": ""})")) << json;
  }
  EXPECT_FALSE(JsonOf<int32_t>()->Encode("").ok());
  EXPECT_FALSE(JsonOf<int32_t>()->Encode("1.5").ok());
}

}  // namespace
}  // namespace quern::http

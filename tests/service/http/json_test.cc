// ToJson() and FromJson(), and the way from a request to its message.

#include "quern/json.h"

#include <chrono>
#include <cmath>
#include <map>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "call_fuzz.h"
#include "every_type.h"
#include "json/required_fields.h"
#include "port/exposed_api.h"
#include "quern/http.h"
#include "quern/quern.h"
#include "quern/runtime/random.h"
#include "quern/testing/status_matchers.h"
#include "server/budget.h"

namespace quern::testing::json_test {

using every::Echo;
using ::testing::HasSubstr;

constexpr char kWhole[] =
    R"({"request_id":"a\"\n\u0000ä","flag":true,"small":-128,"big":"-9223372036854775808",)"
    R"("huge":"18446744073709551615","share":0.1,"real":"-Infinity","color":"DarkGreen",)"
    R"("at":"1969-12-31T23:59:59.500Z","span":"-1.000000001s","bytes":"AP8=","maybe":0,)"
    R"("lines":[{"item":"tea","count":2},{"item":"","count":0}],"grid":[[1,-2],[]],"two":[1,2],)"
    R"("tags":["a","b"],"lists":{"":[],"k":[9007199254740991,"9007199254740992"]},)"
    R"("by_color":{"Red":false,"5":true},"by_number":{"-1":"x"},"both":{"first":1,"second":"b"},)"
    R"("payment":{"Card":{"number":"4"}},"day":"1990-05-17"})";

std::string Again(const std::string& json) { return ToJson(FromJson<Echo>(json).value()).value(); }

std::string Refusal(const std::string& json) {
  const Status error = FromJson<Echo>(json).status();
  EXPECT_EQ(error.code(), absl::StatusCode::kInvalidArgument) << json;
  return std::string(error.message());
}

TEST(JsonTest, EveryTypeSurvivesARoundTrip) {
  EXPECT_EQ(Again(kWhole), kWhole);
  EXPECT_EQ(Again(Again("{}")), Again(""));
  EXPECT_THAT(Again(R"({"lines": [{}]})"), HasSubstr(R"([{"item":"","count":1}])"));
}

TEST(JsonTest, BareValuesAreTheirJson) {
  EXPECT_THAT(ToJson(int64_t{-5}), IsOkAndHolds("-5"));
  EXPECT_THAT(ToJson(std::string("\xff")), IsOkAndHolds("\"\xEF\xBF\xBD\""));
  EXPECT_THAT(ToJson(every::Color::kBlue), IsOkAndHolds("\"Blue\""));
  EXPECT_THAT(FromJson<std::vector<bool>>("[true, false]"), IsOkAndHolds(std::vector{true, false}));
  for (const WallTime end : {WallTime::min(), WallTime::max()}) {
    // A matcher would print the time, and libstdc++ overflows when it prints the earliest one.
    EXPECT_TRUE(FromJson<WallTime>(ToJson(end).value()).value() == end);
  }
  EXPECT_THAT(FromJson<double>("1e-3"), IsOkAndHolds(0.001));
  EXPECT_FALSE(FromJson<int32_t>("3000000000").ok());
}

TEST(JsonTest, InputMayBeWrittenAsPeopleDo) {
  const std::vector<std::pair<std::string, std::vector<std::string>>> cases = {
      {R"({"request_id":"r"})",
       {R"({"requestId":"r"})", R"({"RequestID":"r"})",
        "\xEF\xBB\xBF\r\n{\"request-id\":\"r\"}\r\n"}},
      {R"({"color":"DarkGreen"})",
       {R"({"color":1})", R"({"color":"kDarkGreen"})", R"({"color":"DARK_GREEN"})"}},
      {R"({"big":9007199254740993})",
       {R"({"big":"9007199254740993"})", R"({"big":9007199254740993.0})",
        R"({"big":9.007199254740993e15})"}},
      {R"({"at":"2026-03-04T08:30:00Z"})",
       {R"({"at":"2026-03-04 08:30:00Z"})", R"({"at":"2026-03-04T09:30:00+0100"})",
        R"({"at":"2026-03-04 09:30:00+01"})", R"({"at":"2026-03-04 08:30:00.000000+00:00"})",
        R"({"at":"2026-03-04 09:30:00 +0100"})", R"({"at":"2026-03-04 08:30 UTC"})"}},
      {R"({"span":"90s"})", {R"({"span":"1.5 min"})", R"({"span":"1m30s"})"}},
      {"{}", {R"({"lines":null,"maybe":null,"lists":null})", " \n"}}};
  for (const auto& [clean, variants] : cases) {
    for (const std::string& variant : variants) EXPECT_EQ(Again(variant), Again(clean)) << variant;
  }
}

TEST(JsonTest, ARefusalNamesTheFieldAndTheCause) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {R"({"colour":1})", "colour: there is no such field; did you mean color"},
      {R"({"color":"Pink"})", "color: there is no value \"Pink\""},
      {R"({"small":128})", "small: 128 is not from -128 to 127"},
      {R"({"huge":-1})", "huge: -1 is not from 0"},
      {R"({"huge":18446744073709551616})", "is not from 0"},
      {R"({"big":1.5})", "big: 1.5 is no whole number"},
      {R"({"big":1e-400})", "is no whole number"},
      {R"({"big":null})", "big: null is no whole number"},
      {R"({"share":1e39})", "too large for a float"},
      {R"({"flag":"true"})", "flag: \"true\" is neither"},
      {R"({"request_id":"a","requestId":"b"})", "requestId: the field is there twice"},
      {R"({"at":"2026-03-04 09:30:00"})", "has no time zone"},
      {R"({"at":"2026-02-30T09:30:00Z"})", "is no time"},
      {R"({"at":"3027-01-02T10:00:00Z"})", "at: \"3027-01-02T10:00:00Z\" is beyond"},
      {R"({"span":5})", "span: 5 is no duration"},
      {R"({"grid":[[1],[2,"x"]]})", "grid[1][1]: "},
      {R"({"two":[1,2,3]})", "two: the list has more than 2"},
      {R"({"by_number":{"x":""}})", "by_number.x: "},
      {R"({"payment":{}})", "payment: write exactly one alternative"},
      {R"({"flag":true,})", "line 1, column 14"},
      {std::string("\xFF\xFE{\0}\0", 6), "UTF-16"},
      {"[]", "a list is no object"}};
  for (const auto& [json, cause] : cases) EXPECT_THAT(Refusal(json), HasSubstr(cause));
}

struct Wide {
  std::array<int64_t, 400> cells{};
};

TEST(JsonTest, ASmallTextCannotTakeMuchMemory) {
  std::string json = "[{}";
  for (int i = 0; i < 20'000; ++i) json += ",{}";

  EXPECT_THAT(std::string(FromJson<std::vector<Wide>>(json + "]").status().message()),
              HasSubstr("bytes of memory"));
}

struct LinkApi;
struct Link {
  static constexpr std::string_view kQuernName = "test.Link";
  Ref<LinkApi> to;
};
struct LinkApi : Protocol<void(Link), Echo(Echo)> {
  static constexpr std::string_view kKind = "link";
};

TEST(ExposedApiTest, AMessageWithARefCannotBeExposed) {
  EXPECT_THAT(std::string(http::ExposedApi::Of({Expose<LinkApi>()}).status().message()),
              HasSubstr("has a Ref"));
  EXPECT_THAT(http::ExposedApi::Of({Expose<LinkApi, Echo>()}).status(), IsOk());
  EXPECT_FALSE(http::ExposedApi::Of({Expose<LinkApi, Echo>("quern.schedule")}).ok());
}

TEST(JsonTest, ADayIsTheDateAsItIsWritten) {
  using namespace std::chrono;
  const sys_days day = year(1990) / 5 / 17;
  for (const char* text : {"1990-05-17", "1990-05-17T00:00:00+02:00", "1990-05-17 23:30"}) {
    EXPECT_THAT(FromJson<sys_days>('"' + std::string(text) + '"'), IsOkAndHolds(day)) << text;
    EXPECT_THAT(FromJson<year_month_day>('"' + std::string(text) + '"'),
                IsOkAndHolds(year_month_day(day)));
  }
  EXPECT_THAT(FromJson<WallTime>(R"("1990-05-17")"), IsOkAndHolds(day));
  EXPECT_THAT(ToJson(day), IsOkAndHolds(R"("1990-05-17T00:00:00Z")"));
  EXPECT_THAT(FromJson<year_month_day>(ToJson(year_month_day()).value()),
              IsOkAndHolds(year_month_day()));
  for (const char* text : {"1990-02-30", "17.05.1990", "1990-05-17x"})
    EXPECT_THAT(Refusal(R"({"day": ")" + std::string(text) + "\"}"), HasSubstr("is no date"));
}

TEST(JsonTest, ATimeIsNotCutToItsUnit) {
  using namespace std::chrono;
  EXPECT_THAT(FromJson<seconds>(R"("2.5s")").status().ToString(), HasSubstr("units of 1s"));
  EXPECT_THAT(FromJson<sys_seconds>(R"("2026-03-04T09:30:00.5Z")").status().ToString(),
              HasSubstr("units of 1s"));
  EXPECT_THAT(FromJson<Duration>(ToJson(seconds::max()).value()), IsOkAndHolds(Duration::max()));
}

struct Street {
  static constexpr std::string_view kQuernRequired = "name, number";
  std::string name;
  std::optional<int> number;
};
struct Misspelt {
  static constexpr std::string_view kQuernRequired = "nmae";
  std::string name;
};

TEST(JsonTest, RequiredFieldsMustBeThereAndUnknownOnesMayBeIgnored) {
  const std::string more = R"([{"name": "", "number": 0, "floor": {"a": 1}}])";
  EXPECT_THAT(FromJson<Street>("").status().message(), "name: the field is required");
  EXPECT_THAT(
      FromJson<std::vector<Street>>(R"([{"name": "a", "number": null}])").status().message(),
      "[0].number: the field is required");
  EXPECT_FALSE(FromJson<std::vector<Street>>(more).ok());
  EXPECT_TRUE(FromJson<std::vector<Street>>(more, {.ignores_unknown_fields = true}).ok());
  EXPECT_THAT(FromJson<Misspelt>("{}").status().ToString(), HasSubstr("names nmae"));
  EXPECT_FALSE(http::EncodeTypedBody(quern::internal::WireFormOf<Street>(), "{}").ok());
}

struct Visit {
  static constexpr std::string_view kQuernRequired = "day";
  std::chrono::year_month_day day = {};
  WallTime at = {};
};

struct Tour {
  std::vector<Street> streets = {};
  std::map<std::string, Street> by_name = {};
  std::optional<Visit> visit = {};
};

TEST(JsonTest, RequiredFieldsMustBeInProtobufToo) {
  const auto json = http::PlainJson::For(quern::internal::WireFormOf<Tour>()).value();
  const auto check = [&](const Tour& tour) {
    std::string bytes;
    Codec<Tour>::Encode(tour, &bytes);
    const std::string text(http::CheckRequiredFields(*json.shape(), bytes).message());
    return text.substr(0, text.find(':'));
  };
  const Street zeros{"", 0};

  EXPECT_EQ(check({}), "");
  EXPECT_EQ(check({{zeros}, {{"a", zeros}}, Visit{std::chrono::year(1970) / 1 / 1}}), "");
  EXPECT_EQ(check({.streets = {zeros, {"a", {}}}}), "streets[1].number");
  EXPECT_EQ(check({.by_name = {{"a", {}}}}), "by_name[0].second.number");
  EXPECT_EQ(check({.visit = Visit()}), "visit.day");
}

TEST(JsonTest, ParametersAreReadAsPeopleTypeThem) {
  const auto json = http::PlainJson::For(quern::internal::WireFormOf<Visit>()).value();
  const HttpCall::Pairs typed = {{"day", "2027-01-02"}, {"at", "2027-01-02 10:00 05:30"}};
  Visit visit;

  ASSERT_THAT(json.ReadInto({"", typed}, &visit).status(), IsOk());

  EXPECT_THAT(ToJson(visit), IsOkAndHolds(R"({"day":"2027-01-02","at":"2027-01-02T04:30:00Z"})"));
  EXPECT_THAT(FromJson<Visit>(R"({"day": "0000-00-00"})").status().ToString(),
              HasSubstr("required"));
}

TEST(ExposedApiTest, AWrongRouteIsRefusedWithItsMistake) {
  const auto mistake = [](const char* route, RouteOptions options = {}) {
    return http::ExposedApi::Of({ExposeRoute<LinkApi, Echo>("GET /a/{key}"),
                                 ExposeRoute<LinkApi, Echo>(route, std::move(options))})
        .status()
        .ToString();
  };
  EXPECT_EQ(mistake(" get  /a/b/ ", {.key = "k"}), "OK");
  EXPECT_THAT(mistake("/b/{key}"), HasSubstr("a method and a path"));
  EXPECT_THAT(mistake("GET /b/:key"), HasSubstr("{NAME}"));
  EXPECT_THAT(mistake("GET /b/{key...}/c"), HasSubstr("must end the path"));
  EXPECT_THAT(mistake("GET /b"), HasSubstr("name its grain"));
  EXPECT_THAT(mistake("GET /b/{key}/{colour}"), HasSubstr("has no field colour"));
  EXPECT_THAT(mistake("GET /a/{big}", {.key = "k"}), HasSubstr("takes the same requests"));
}

TEST(BudgetTest, OneHolderLeavesRoomForTheOthers) {
  const auto budget = http::Budget::Make(160);
  std::vector<Credit> taken;
  const auto fill = [&](http::Budget::Holders holders) {
    while (budget->HasRoom(holders, 1)) taken.push_back(budget->Take(holders, 1));
    return taken.size();
  };
  EXPECT_EQ(fill({.client = 1, .grain = 1}), 80U);
  EXPECT_EQ(fill({.client = 1, .grain = 2}), 120U);
  EXPECT_EQ(fill({.client = 1}), 150U);
  EXPECT_EQ(fill({.client = 2}), 160U);
  taken.clear();
  EXPECT_EQ(fill({.grain = 1}), 80U);
}

TEST(CallFuzzTest, MutatedRequestsAreReadOrRefused) {
  const std::string samples[] = {
      std::string("/v1/fuzzed/a%2Fb/Echo\nkey=..\n\"k\"\n1.5s\n") + kWhole,
      "/own/a/-3/x/y%2F\nflag=on&two=1&two=2&color=red&at=2026-03-04&tags[]=a\nk\n1s\n{\"big\":5}",
      "/hook/2026-03-04\nx=1\nk\n1s\nreal=1.5&maybe=&other=%2B",
      "GET /v1/fuzzed/a/history?after=3 HTTP/1.1\r\nHost: a\r\nCookie: a=\"b\"\r\n\r\n"};
  const auto random = SeededRandom(1);
  int accepted = 0;
  for (size_t round = 0; round < 20'000; ++round) {
    std::string input = samples[round % std::size(samples)];
    for (uint64_t edits = 1 + random->Next() % 2; edits > 0; --edits) {
      const std::string part =
          random->Next() % 2 == 0 ? std::string(1, static_cast<char>(random->Next()))
                                  : input.substr(random->Next() % input.size(), random->Next() % 6);
      input.replace(random->Next() % input.size(), random->Next() % 3, part);
    }
    accepted += http::FuzzCall(input) ? 1 : 0;
  }
  EXPECT_GT(accepted, 200);
}

}  // namespace quern::testing::json_test

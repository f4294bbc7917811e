#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "quern/gossip/json.h"
#include "quern/gossip/msgpack.h"

namespace quern::gossip {
namespace {

struct Reading {
  int8_t level = 0;
  int total = 0;
  auto operator<=>(const Reading&) const = default;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Reading, level, total)

// Returns the verdict on a JSON text, which both codecs must share.
template <typename M>
std::string Verdict(const std::string& text) {
  std::string packed;
  nlohmann::json::to_msgpack(nlohmann::json::parse(text), packed);
  M value{};
  const Status json = JsonCodec<M>::Decode(text, &value);
  EXPECT_EQ(MsgpackCodec<M>::Decode(packed, &value), json) << text;
  return json.ToString();
}

std::string Cut(const std::string& number, const std::string& path = "") {
  return "DATA_LOSS: the number " + number + " does not fit its field" +
         (path.empty() ? "" : " " + path);
}

TEST(NumberCheckTest, BothCodecsRefuseANumberThatDoesNotFit) {
  using Lists = std::map<std::string, std::vector<int32_t>>;

  EXPECT_EQ(Verdict<int8_t>("300"), Cut("300"));
  EXPECT_EQ(Verdict<int8_t>("2.5"), Cut("2.5"));
  EXPECT_EQ(Verdict<uint64_t>("-1"), Cut("-1"));
  EXPECT_EQ(Verdict<int64_t>("18446744073709551615"), Cut("18446744073709551615"));
  EXPECT_EQ(Verdict<float>("1e300"), Cut("1e+300"));
  EXPECT_EQ(Verdict<Reading>(R"({"level": 300, "total": 300})"), Cut("300", "/level"));
  EXPECT_EQ(Verdict<Lists>(R"({"cents": [1, 5000000000]})"), Cut("5000000000", "/cents/1"));
}

TEST(NumberCheckTest, ANumberThatDoesNotFitIsRefusedInASet) {
  EXPECT_EQ(Verdict<std::set<int8_t>>("[300, 1]"), Cut("300", "/0"));
  EXPECT_EQ(Verdict<std::set<int8_t>>("[1, 44, 300]"), Cut("300", "/2"));
  EXPECT_EQ(Verdict<std::set<int8_t>>("[1, 200]"), Cut("200", "/1"));
  EXPECT_EQ(Verdict<std::set<int8_t>>("[9, 2.5]"), Cut("2.5", "/1"));
  EXPECT_EQ(Verdict<std::set<float>>("[1e300, 1]"), Cut("1e+300", "/0"));
  EXPECT_EQ(
      Verdict<std::set<Reading>>(R"([{"level": 300, "total": 1}, {"level": 1, "total": 300}])"),
      Cut("300", "/0/level"));
}

TEST(NumberCheckTest, TheSameNumberInAWiderFieldHidesNothing) {
  using Table = std::map<int, int8_t>;
  using Signs = std::pair<uint8_t, int8_t>;

  EXPECT_EQ(Verdict<Table>("[[300, 300]]"), Cut("300", "/0/1"));
  EXPECT_EQ(Verdict<Table>("[[300, 1], [1, 300]]"), Cut("300", "/1/1"));
  EXPECT_EQ(Verdict<Signs>("[-1, 255]"), Cut("-1", "/0"));
}

TEST(NumberCheckTest, NumbersThatAreRoundedReorderedRepeatedOrIgnoredAreRead) {
  using Table = std::map<int, int8_t>;

  EXPECT_EQ(Verdict<int8_t>("7.0"), "OK");
  EXPECT_EQ(Verdict<std::set<float>>("[0.1, 0, 16777217]"), "OK");
  EXPECT_EQ(Verdict<std::set<int>>("[257, 1]"), "OK");
  EXPECT_EQ(Verdict<std::set<int>>("[300, 300, 44]"), "OK");
  EXPECT_EQ(Verdict<Table>("[[300, 44], [44, 0], [0, 44]]"), "OK");
  EXPECT_EQ(Verdict<std::set<Reading>>(
                R"([{"level": 44, "total": 1, "new": 300}, {"level": 1, "total": 300}])"),
            "OK");
}

}  // namespace
}  // namespace quern::gossip

// A message with a field of each type that has JSON.

#ifndef QUERN_HTTP_FUZZ_EVERY_TYPE_H_
#define QUERN_HTTP_FUZZ_EVERY_TYPE_H_

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "quern/runtime/clock.h"

namespace every {

enum class Color : uint8_t { kRed, kDarkGreen, kBlue = 7 };

struct Line {
  std::string item;
  int32_t count = 1;
};
struct Card {
  std::string number;
};
struct Cash {};

struct Echo {
  std::string request_id;
  bool flag = false;
  int8_t small = 0;
  int64_t big = 0;
  uint64_t huge = 0;
  float share = 0;
  double real = 0;
  Color color = Color::kRed;
  quern::WallTime at;
  quern::Duration span{};
  std::vector<std::byte> bytes;
  std::optional<int32_t> maybe;
  std::vector<Line> lines;
  std::vector<std::vector<int32_t>> grid;
  std::array<uint16_t, 2> two{};
  std::set<std::string> tags;
  std::map<std::string, std::vector<int64_t>> lists;
  std::map<Color, bool> by_color;
  std::map<int32_t, std::string> by_number;
  std::pair<int32_t, std::string> both;
  std::variant<Cash, Card> payment;
  std::chrono::year_month_day day = std::chrono::year(2026) / 3 / 4;
};

}  // namespace every

#endif  // QUERN_HTTP_FUZZ_EVERY_TYPE_H_

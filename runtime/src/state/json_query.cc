#include "quern/runtime/internal/json_query.h"

#include <algorithm>
#include <utility>

#include <absl/numeric/int128.h>
#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>

namespace quern::internal {
namespace {

// Removes and returns the first value of a text that AppendJson() has written, which has no white space.
// Other text gives some part of it.
std::string_view TakeJsonValue(std::string_view& json) {
  size_t end = 0;
  size_t depth = 0;
  for (bool in_text = false; end < json.size(); ++end) {
    const char c = json[end];
    if (in_text) {
      in_text = c != '"';
      if (c == '\\') ++end;
    } else if (c == '"') {
      in_text = true;
    } else if (c == '{' || c == '[') {
      ++depth;
    } else if (c == '}' || c == ']' || c == ',' || c == ':') {
      if (depth == 0) break;
      if (c == '}' || c == ']') --depth;
    }
  }
  const std::string_view value = json.substr(0, end);
  json.remove_prefix(std::min(end + 1, json.size()));
  return value;
}

// The escapes that AppendEscaped() writes mean the same in C.
std::string UnquotedJson(std::string_view quoted) {
  const std::string_view inner =
      quoted.substr(std::min<size_t>(1, quoted.size()), quoted.size() - 2);
  if (inner.find('\\') == inner.npos) return std::string(inner);
  std::string text;
  return absl::CUnescape({inner.data(), inner.size()}, &text) ? text : std::string(inner);
}

std::string_view JsonMember(std::string_view object, const std::string& name) {
  if (!object.starts_with('{')) return {};
  for (object.remove_prefix(1); object.starts_with('"');) {
    const bool is_wanted = UnquotedJson(TakeJsonValue(object)) == name;
    const std::string_view value = TakeJsonValue(object);
    if (is_wanted) return value;
  }
  return {};
}

template <typename N>
int OrderOfTwo(const N& a, const N& b) {
  return a < b ? -1 : b < a ? 1 : 0;
}

// Integers are compared exactly, because a double has too few digits for ids.
int CompareJsonValues(const JsonValue& a, const JsonValue& b, bool are_numbers) {
  if (!are_numbers || !a.has_value() || !b.has_value()) return OrderOfTwo(a, b);
  if (absl::int128 x = 0, y = 0; absl::SimpleAtoi(*a, &x) && absl::SimpleAtoi(*b, &y)) {
    return OrderOfTwo(x, y);
  }
  double x = 0;
  double y = 0;
  return absl::SimpleAtod(*a, &x) && absl::SimpleAtod(*b, &y) ? OrderOfTwo(x, y) : 0;
}

}  // namespace

bool JsonTest::HoldsFor(std::string_view json) const {
  const JsonValue found = ValueOfField(json, field);
  if (value.has_value() && !found.has_value()) return false;
  if (is_part) return found->find(*value) != std::string::npos;
  const int order = CompareJsonValues(found, value, field.is_number);
  return order < 0 ? below : order > 0 ? above : equal;
}

JsonValue ValueOfField(std::string_view json, const JsonField& field) {
  for (const std::string& name : field.path) json = JsonMember(json, name);
  if (field.path.empty() || json.empty() || json == "null") return std::nullopt;
  if (!field.is_number) return json[0] == '"' ? UnquotedJson(json) : std::string(json);
  if (json == "-0") return "0";
  if (json == R"("Infinity")") return kJsonInfinity;
  if (json == R"("-Infinity")") return std::string("-") + kJsonInfinity;
  if (json[0] != '-' && !absl::ascii_isdigit(static_cast<unsigned char>(json[0])))
    return std::nullopt;
  return std::string(json);
}

bool JsonQuery::Precedes(const JsonPlace& a, const JsonPlace& b) const {
  int result = CompareJsonValues(a.value, b.value, order.is_number);
  if (result == 0) result = a.key.compare(b.key);
  return descending ? result > 0 : result < 0;
}

bool JsonScan::Add(std::string_view key, std::string_view json) {
  const auto passes = [json](const JsonTest& test) { return test.HoldsFor(json); };
  if (!std::ranges::all_of(query_.tests, passes)) return true;
  JsonPlace place{ValueOfField(json, query_.order), std::string(key)};
  if (query_.after.has_value() && !query_.Precedes(*query_.after, place)) return true;
  const auto precedes = std::bind_front(&JsonQuery::Precedes, &query_);
  heap_.push_back(std::move(place));
  std::ranges::push_heap(heap_, precedes);
  if (heap_.size() > query_.limit + 1) {
    std::ranges::pop_heap(heap_, precedes);
    heap_.pop_back();
  }
  return !query_.order.path.empty() || heap_.size() <= query_.limit;
}

std::vector<JsonPlace> JsonScan::TakePlaces() {
  std::ranges::sort_heap(heap_, std::bind_front(&JsonQuery::Precedes, &query_));
  return std::exchange(heap_, {});
}

}  // namespace quern::internal

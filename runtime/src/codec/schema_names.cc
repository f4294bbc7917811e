// Extracts type and field names from the text that compilers produce for CompilersNames():
//
//   g++    .. [with T = shop::Cart; const void* ...addresses = {(& kUnmade<..>..shop::Cart::owner),
//          (& ..::sum)}]
//   clang  .. [T = shop::Cart, addresses = <&kUnmade.value.owner, &kUnmade.value.sum>]

#include <algorithm>
#include <string_view>
#include <vector>

#include "quern/runtime/internal/schema.h"

namespace quern::internal {

std::string_view StructName(const Schema& schema) {
  if (schema.names == nullptr) return "message";
  std::string_view all = schema.names;
  const size_t begin = all.find("T = ");
  size_t end = all.rfind("; const void*");
  if (end == all.npos) end = all.rfind(", addresses = ");
  if (begin == all.npos || end == all.npos || end < begin) return "message";
  return all.substr(begin + 4, end - begin - 4);
}

std::vector<std::string_view> FieldNames(const Schema& schema) {
  std::vector<std::string_view> names;
  if (schema.names == nullptr || schema.count == 0) return names;
  std::string_view all = schema.names;
  const size_t begin = all.rfind("addresses = ");
  if (begin == all.npos) return names;
  all.remove_prefix(begin);
  const std::string_view separator = all.find("), (") != all.npos ? "), (" : ", &";
  while (names.size() < schema.count) {
    const size_t end =
        names.size() + 1 == schema.count ? all.find_last_not_of(")}>]") + 1 : all.find(separator);
    if (end == all.npos) return {};
    const std::string_view one = all.substr(0, end);
    names.push_back(one.substr(one.find_last_of(".:") + 1));
    all.remove_prefix(std::min(all.size(), end + separator.size()));
  }
  return names;
}

// g++ prints "values = {shop::Color::kRed, (shop::Color)1}", and clang the same between < and >. The name
// of a type may have commas within brackets.
std::vector<std::string_view> EnumeratorNames(const FarEnumerators& far) {
  std::vector<std::string_view> names;
  constexpr std::string_view kBegin = "values = ";
  const std::string_view all = far.names == nullptr ? "" : far.names;
  if (all.find(kBegin) == all.npos) return names;
  const auto is_of = [](std::string_view set, char c) { return set.find(c) != set.npos; };
  size_t word = 0;  // the beginning of the last word
  int depth = 0;
  for (size_t i = all.find(kBegin) + kBegin.size(); i < all.size(); ++i) {
    if (depth == 1 && is_of(",}>", all[i])) {
      const bool is_number = word == i || is_of("-0123456789", all[word]);
      names.push_back(is_number ? "" : all.substr(word, i - word));
    }
    depth += is_of("({<", all[i]) ? 1 : is_of(")}>", all[i]) ? -1 : 0;
    if (depth == 0) break;
    if (is_of(" :(){}<>", all[i])) word = i + 1;
  }
  return names;
}

std::vector<std::string_view> EnumeratorNames(const Schema& schema) {
  return EnumeratorNames(FarEnumerators{schema.enumerators, nullptr, 0});
}

// The text ends with "T = shop::Color]".
std::string_view LeafTypeName(const Schema& schema) {
  const std::string_view all = schema.type_name == nullptr ? "" : schema.type_name;
  const size_t begin = all.find("T = ");
  return begin == all.npos ? "" : all.substr(begin + 4, all.size() - begin - 5);
}

}  // namespace quern::internal

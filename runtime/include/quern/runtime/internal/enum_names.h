// Finds the enumerators of an enum at compile time. C++23 cannot list them, but g++ and clang print a template
// argument by its name if it has one. So this header probes the small and the round values, and then the neighbours
// of each name that it has found (docs/internals/stores.md). Users never include this header.

#ifndef QUERN_RUNTIME_INTERNAL_ENUM_NAMES_H_
#define QUERN_RUNTIME_INTERNAL_ENUM_NAMES_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <string_view>
#include <type_traits>
#include <utility>

#include "quern/runtime/internal/schema.h"

namespace quern {

// Lists enumerators that Quern does not find by itself (codec.h). The first of a run is enough.
template <typename E>
inline constexpr std::array<E, 0> kEnumeratorsOf = {};

// True if the values of an enum mean their numbers, as ids do (codec.h).
template <typename E>
inline constexpr bool kIsPlainNumber = false;

namespace internal {

// The values from 0 up to this one are "near", and all others are "far". Only near ones have names in JSON.
inline constexpr int kNamedEnumeratorsMax = 128;
// Each value of this range is probed, and each that is at most kEnumReach away from an enumerator.
inline constexpr int64_t kEnumProbesBegin = -128;
inline constexpr int64_t kEnumProbesEnd = 640;
inline constexpr int64_t kEnumReach = 32;

// An enum without a fixed type may lack some of these values. A compiler warns of that, or refuses them.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wconversion"
#if defined(__clang__) && __clang_major__ >= 16 && __clang_major__ < 20
#pragma clang diagnostic ignored "-Wenum-constexpr-conversion"
#endif

// Returns a text in which EnumeratorNames() finds the names.
template <auto... values>
constexpr const char* CompilersEnumerators() {
  return __PRETTY_FUNCTION__;
}
template <typename E, int64_t... values>
constexpr const char* EnumeratorsOf(std::integer_sequence<int64_t, values...>) {
  return CompilersEnumerators<static_cast<E>(values)...>();
}

template <typename E, int64_t value>
concept EnumCanHold = requires { typename std::integral_constant<E, static_cast<E>(value)>; };

#pragma GCC diagnostic pop

// The range of an enum as it is encoded: char has no sign, and uint64_t has the bits of an int64_t.
template <typename E, typename U = std::underlying_type_t<E>>
using EnumNumber = std::conditional_t<std::is_same_v<U, char>, uint8_t,
                                      std::conditional_t<sizeof(U) == 8, int64_t, U>>;

template <typename E, int64_t most = std::numeric_limits<EnumNumber<E>>::max()>
constexpr int64_t EnumMax() {
  if constexpr (most == 0 || EnumCanHold<E, most>) {
    return most;
  } else {
    return EnumMax<E, most / 2>();
  }
}
template <typename E>
constexpr int64_t EnumMin() {
  if constexpr (std::is_signed_v<EnumNumber<E>>) {
    return EnumCanHold<E, -1> ? -EnumMax<E>() - 1 : 0;
  } else {
    return 0;
  }
}

template <int64_t... values>
using EnumValues = std::integer_sequence<int64_t, values...>;

template <size_t capacity>
struct ValueList {
  constexpr void AddFar(int64_t value, int64_t least, int64_t most) {
    if (value >= least && value <= most && (value < 0 || value >= kNamedEnumeratorsMax))
      values[count++] = value;
  }
  // Keeps the list sorted and free of repeats.
  constexpr void Insert(int64_t value) {
    size_t at = count;
    while (at > 0 && values[at - 1] > value) --at;
    if (at > 0 && values[at - 1] == value) return;
    for (size_t i = count++; i > at; --i) values[i] = values[i - 1];
    values[at] = value;
  }

  int64_t values[capacity + 1] = {};
  size_t count = 0;
};

template <const auto& list, size_t... i>
EnumValues<list.values[i]...> ValuesAt(std::index_sequence<i...>);
template <const auto& list>
using ValuesIn = decltype(ValuesAt<list>(std::make_index_sequence<list.count>()));

// The far values that are probed first. Runs of enumerators often begin at a round number, or just after it.
template <int64_t least, int64_t most>
inline constexpr auto kEnumProbes = [] {
  ValueList<1536> list;
  for (int64_t i = kEnumProbesBegin; i < kEnumProbesEnd && i <= most; ++i)
    list.AddFar(i, least, most);
  const auto add_round = [&](int64_t base, int64_t unit, int64_t digits_max) {
    for (int64_t digits = 1; digits <= digits_max; ++digits) {
      if (digits % base == 0 || digits * unit < kEnumProbesEnd) continue;
      list.AddFar(digits * unit, least, most);
      list.AddFar(digits * unit + 1, least, most);
    }
    list.AddFar(base * unit - 1, least, most);
  };
  for (int64_t unit = 100; unit <= most && unit <= 1'000'000'000; unit *= 10) {
    add_round(10, unit, unit <= 1000 ? 59 : 9);
    for (int64_t digit = 1; digit <= 9; ++digit) list.AddFar(-digit * unit, least, most);
  }
  for (int64_t unit = 0x100; unit <= most && unit <= 0x10000000; unit *= 16)
    add_round(16, unit, 15);
  for (int bit = 32; bit < 63; ++bit) list.AddFar(int64_t{1} << bit, least, most);
  list.AddFar(least, least, most);
  list.AddFar(most, least, most);
  return list;
}();

// Returns the values that have a name in the text of CompilersEnumerators(). The others are printed as
// "(shop::Color)5", so one length of that prefix lets the loop jump over them.
template <size_t count>
constexpr ValueList<count> NamedValues(const char* text, const std::array<int64_t, count>& values) {
  const size_t size = std::char_traits<char>::length(text);
  const auto is_number = [&](size_t at) {
    return text[at] == '-' || (text[at] >= '0' && text[at] <= '9');
  };
  ValueList<count> named;
  size_t at = std::string_view(text, size).find("values = ") + 10;
  size_t prefix = size;
  for (const int64_t value : values) {
    if (at + prefix < size && text[at + prefix - 1] == ')' && is_number(at + prefix)) {
      for (at += prefix; at < size && text[at] != ',';) ++at;
      at += 2;
      continue;
    }
    const size_t begin = at;
    size_t word = at;  // the beginning of the last word
    for (int depth = 0; depth > 0 || (text[at] != ',' && text[at] != '}' && text[at] != '>');
         ++at) {
      const char c = text[at];
      depth += c == '(' || c == '{' || c == '<' ? 1 : c == ')' || c == '}' || c == '>' ? -1 : 0;
      if (c == ':' || c == ')') word = at + 1;
    }
    if (is_number(word)) {
      prefix = word - begin;
    } else {
      named.Insert(value);
    }
    at += 2;
  }
  return named;
}

template <typename E, typename Probes>
inline constexpr ValueList<0> kNamedAmong = {};
template <typename E, int64_t first, int64_t... more>
inline constexpr auto kNamedAmong<E, EnumValues<first, more...>> =
    NamedValues(EnumeratorsOf<E>(EnumValues<first, more...>()),
                std::array<int64_t, 1 + sizeof...(more)>{first, more...});

// Returns the far values within the reach of the sorted `found`, or of a listed enumerator.
template <typename E, int64_t... found>
inline constexpr auto kNeighbours = [] {
  ValueList<sizeof...(found) + kEnumeratorsOf<E>.size()> centres;
  (centres.Insert(found), ...);
  for (const E listed : kEnumeratorsOf<E>) centres.Insert(static_cast<int64_t>(listed));
  ValueList<(sizeof...(found) + kEnumeratorsOf<E>.size()) * (2 * kEnumReach + 1)> list;
  for (size_t i = 0; i < centres.count; ++i) {
    const int64_t centre = centres.values[i];
    const int64_t first = centre < INT64_MIN + kEnumReach ? INT64_MIN : centre - kEnumReach;
    const int64_t last = centre > INT64_MAX - kEnumReach ? INT64_MAX : centre + kEnumReach;
    if (list.count != 0 && list.values[list.count - 1] == last) continue;
    const bool overlaps = list.count != 0 && list.values[list.count - 1] >= first;
    for (int64_t value = overlaps ? list.values[list.count - 1] + 1 : first;; ++value) {
      list.AddFar(value, EnumMin<E>(), EnumMax<E>());
      if (value == last) break;
    }
  }
  return list;
}();

// Probes the neighbours of the found values until that adds none.
template <typename E, int64_t... found>
constexpr auto FollowRuns(EnumValues<found...>) {
  using More = ValuesIn<kNamedAmong<E, ValuesIn<kNeighbours<E, found...>>>>;
  if constexpr (More::size() == sizeof...(found)) {
    return More();
  } else {
    return FollowRuns<E>(More());
  }
}

template <typename E, typename Values>
struct FarEnumeratorsAt;
template <typename E, int64_t... values>
struct FarEnumeratorsAt<E, EnumValues<values...>> {
  static constexpr int64_t kValues[] = {values..., 0};
  static constexpr FarEnumerators kFar = {EnumeratorsOf<E>(EnumValues<values...>()), kValues,
                                          sizeof...(values)};
};

template <typename E>
constexpr void FillEnum(Schema& schema) {
  constexpr int64_t least = EnumMin<E>();
  constexpr int64_t most = EnumMax<E>();
  constexpr int64_t near = most < kNamedEnumeratorsMax ? most + 1 : kNamedEnumeratorsMax;
  schema.enumerators = EnumeratorsOf<E>(std::make_integer_sequence<int64_t, near>());
  using Far =
      decltype(FollowRuns<E>(ValuesIn<kNamedAmong<E, ValuesIn<kEnumProbes<least, most>>>>()));
  if constexpr (Far::size() != 0) schema.far_enumerators = &FarEnumeratorsAt<E, Far>::kFar;
  schema.may_hide_names =
      !kIsPlainNumber<E> && (least < kEnumProbesBegin || most >= kEnumProbesEnd);
}

}  // namespace internal
}  // namespace quern

#endif  // QUERN_RUNTIME_INTERNAL_ENUM_NAMES_H_

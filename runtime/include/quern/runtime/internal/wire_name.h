// The name of a message type on the wire. It is the kQuernName that the type defines, or its
// qualified name with dots, which is also the name of a protobuf message that may replace it.

#ifndef QUERN_RUNTIME_INTERNAL_WIRE_NAME_H_
#define QUERN_RUNTIME_INTERNAL_WIRE_NAME_H_

#include <concepts>
#include <cstddef>
#include <iosfwd>
#include <string>
#include <string_view>
#include <typeinfo>

namespace quern::internal {

template <typename T>
constexpr const char* CompilersName() {
  return __PRETTY_FUNCTION__;  // ".. [with T = shop::Order]"
}

// Returns false for types in an anonymous namespace or a function, and those made from templates:
// compilers call them by different names, and two of them may have the same one.
constexpr bool IsNameUnique(const char* compilers_name) {
  const char* at = compilers_name;
  while (*at != '=') ++at;
  for (; *at != '\0'; ++at) {
    if (*at == '<' || *at == '(' || *at == '{') return false;
  }
  return true;
}

// Returns shop.Order for N4shop5OrderE. Compilers agree on these names, and not on what they print.
std::string DottedName(const std::type_info& type);

// A constant that stands for the string of Source::Make(), which is called at its first use. A string variable would
// still be empty while another variable is initialised before main(). Thread-safe.
template <typename Source>
struct LazyName {
  static const std::string& Get() {
    static const std::string* const name = new std::string(Source::Make());
    return *name;
  }

  operator const std::string&() const { return Get(); }  // NOLINT: it stands for a string
  operator std::string_view() const { return Get(); }    // NOLINT
  const char* c_str() const { return Get().c_str(); }
  const char* data() const { return Get().data(); }
  size_t size() const { return Get().size(); }
  bool empty() const { return Get().empty(); }

  template <std::convertible_to<std::string_view> Text>
  bool operator==(const Text& text) const {
    return std::string_view(Get()) == std::string_view(text);
  }
  friend std::string operator+(LazyName, std::string_view text) {
    return std::string(Get()).append(text);
  }
  friend std::string operator+(std::string text, LazyName) { return text.append(Get()); }
  friend std::ostream& operator<<(std::ostream& out, LazyName) { return out << Get(); }
};

template <typename T>
struct DottedNameOf {
  static std::string Make() { return DottedName(typeid(T)); }
};

template <typename T>
concept GivesWireName = requires {
  { T::kQuernName } -> std::convertible_to<std::string_view>;
};

// Has a member kName, unless T needs a kQuernName and does not define one.
template <typename T>
struct WireName {};
template <GivesWireName T>
struct WireName<T> {
  static constexpr std::string_view kName = T::kQuernName;
  static_assert(!kName.empty(), "the kQuernName of a type must not be empty");
};
template <typename T>
  requires(!GivesWireName<T> && IsNameUnique(CompilersName<T>()))
struct WireName<T> {
  static constexpr LazyName<DottedNameOf<T>> kName{};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_WIRE_NAME_H_

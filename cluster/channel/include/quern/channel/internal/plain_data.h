// Tells the types whose values several threads may read at once, and whose copies share nothing that
// can be changed. Users never include this header.

#ifndef QUERN_CHANNEL_INTERNAL_PLAIN_DATA_H_
#define QUERN_CHANNEL_INTERNAL_PLAIN_DATA_H_

#include <string>
#include <tuple>
#include <type_traits>
#include <utility>

#include "quern/runtime/codec.h"

namespace quern::topic {

// `Outer` are the types that are being examined already, because a struct may hold a container of itself.
template <typename T, typename... Outer>
constexpr bool IsPlainData();

template <typename... Outer, typename... Part>
constexpr bool ArePlainData(internal::TypeList<Part...> /*parts*/) {
  return (IsPlainData<std::remove_cv_t<Part>, Outer...>() && ...);
}

// Gets the fields of a const struct, among which a mutable one is not const. A struct with a bit-field
// shows none.
template <int kCount, typename... Outer>
struct PlainFields {
  template <typename... F>
  constexpr auto operator()(F&... /*fields*/) const {
    return std::bool_constant<(sizeof...(F) == kCount && (std::is_const_v<F> && ...) &&
                               ArePlainData<Outer...>(internal::TypeList<F...>()))>();
  }
};

// Returns false for a pointer, a mutable field, and a class with a Codec of its own, which may hide both.
template <typename T, typename... Outer>
constexpr bool IsPlainData() {
  if constexpr (std::is_array_v<T>) {
    return IsPlainData<std::remove_extent_t<T>, Outer...>();
  } else if constexpr ((std::is_same_v<T, Outer> || ...) || std::is_arithmetic_v<T> ||
                       std::is_enum_v<T> || std::is_same_v<T, std::string> || ProtobufMessage<T> ||
                       !std::is_void_v<typename internal::RefApi<T>::Type>) {
    return true;
  } else if constexpr (!std::is_class_v<T> || !std::is_copy_constructible_v<T>) {
    return false;
  } else if constexpr (requires { typename internal::Compound<T>::Parts; }) {
    constexpr internal::SchemaKind kKind = internal::SchemaKindOf<T>();
    return kKind != internal::SchemaKind::kCustom && kKind != internal::SchemaKind::kRefused &&
           ArePlainData<T, Outer...>(typename internal::Compound<T>::Parts());
  } else if constexpr (constexpr int kFields = internal::CountUsualFields<T>();
                       kFields >= 0 && !requires { std::tuple_size<T>::value; }) {
    return decltype(internal::VisitFields<static_cast<unsigned>(kFields)>(
        std::declval<const T&>(), PlainFields<kFields, T, Outer...>()))::value;
  } else {
    return false;
  }
}

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_INTERNAL_PLAIN_DATA_H_

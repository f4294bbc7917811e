// Detects types that refer to memory they do not own. HoldsView() searches structs, containers, optionals,
// tuples and variants for views. PointsElsewhere() finds raw pointers among the members of an aggregate.

#ifndef QUERN_RUNTIME_INTERNAL_POINTS_ELSEWHERE_H_
#define QUERN_RUNTIME_INTERNAL_POINTS_ELSEWHERE_H_

#include <cstddef>
#include <optional>
#include <span>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>

#include "quern/runtime/internal/struct_fields.h"

namespace quern::internal {

template <typename T>
inline constexpr bool kIsView = false;
template <typename C, typename Traits>
inline constexpr bool kIsView<std::basic_string_view<C, Traits>> = true;
template <typename T, size_t kExtent>
inline constexpr bool kIsView<std::span<T, kExtent>> = true;

template <typename T>
inline constexpr bool kBorrows = requires { requires T::kQuernBorrows; };

// The search ends at this depth, because a struct may hold a container of itself.
inline constexpr int kViewDepthMax = 6;

template <typename T, int kDepth = 0>
constexpr bool HoldsView();

template <int kDepth>
struct AnyHoldsView {
  template <typename... F>
  constexpr auto operator()(F&... /*fields*/) const {
    return std::bool_constant<(HoldsView<std::remove_cv_t<F>, kDepth>() || ...)>();
  }
};

// The types that hold their template arguments.
template <typename T>
struct HeldTypes {
  static constexpr bool kAreKnown = false;
};
template <typename... Parts>
struct HeldTypes<std::tuple<Parts...>> {
  static constexpr bool kAreKnown = true;
  template <int kDepth>
  static constexpr bool kHoldView = (HoldsView<std::remove_cv_t<Parts>, kDepth>() || ...);
};
template <typename First, typename Second>
struct HeldTypes<std::pair<First, Second>> : HeldTypes<std::tuple<First, Second>> {};
template <typename... Parts>
struct HeldTypes<std::variant<Parts...>> : HeldTypes<std::tuple<Parts...>> {};
template <typename T>
struct HeldTypes<std::optional<T>> : HeldTypes<std::tuple<T>> {};

template <typename T, int kDepth>
constexpr bool HoldsView() {
  if constexpr (kIsView<T>) {
    return true;
  } else if constexpr (std::is_array_v<T>) {
    return HoldsView<std::remove_cv_t<std::remove_extent_t<T>>, kDepth>();
  } else if constexpr (!std::is_class_v<T> || kDepth == kViewDepthMax || !requires { sizeof(T); }) {
    return false;
  } else if constexpr (kBorrows<T>) {
    return false;
  } else if constexpr (HeldTypes<T>::kAreKnown) {
    return HeldTypes<T>::template kHoldView<kDepth + 1>;
  } else if constexpr (requires(T& range) {
                         range.begin();
                         typename T::value_type;
                       }) {
    return HoldsView<std::remove_cv_t<typename T::value_type>, kDepth + 1>();
  } else if constexpr (!std::is_aggregate_v<T> || requires { std::tuple_size<T>::value; }) {
    return false;
  } else if constexpr (constexpr int kFields = CountUsualFields<T>(); kFields > 0) {
    return decltype(VisitFields<static_cast<unsigned>(kFields)>(std::declval<T&>(),
                                                                AnyHoldsView<kDepth + 1>()))::value;
  } else {
    return false;
  }
}

// Convert to the type of any member, and to any view or pointer.
struct AnyMember {
  template <typename T>
  operator T() const;
};
struct PointingMember {
  template <typename T>
    requires(kIsView<T> || (std::is_pointer_v<T> && !std::is_function_v<std::remove_pointer_t<T>>))
  operator T() const;
};

struct StrangeMember {};  // a member that accepts it, like std::any, accepts everything

template <size_t>
using AnyAt = AnyMember;

template <typename M, size_t... kBefore>
constexpr bool HasMembers(std::index_sequence<kBefore...>) {
  return requires { M{AnyAt<kBefore>()...}; };
}
template <typename M, size_t kCount = 0>
constexpr size_t CountMembers() {
  constexpr size_t kMembersMax = 64;  // more members are not checked
  if constexpr (kCount == kMembersMax || !HasMembers<M>(std::make_index_sequence<kCount + 1>())) {
    return kCount;
  } else {
    return CountMembers<M, kCount + 1>();
  }
}

template <typename M, typename Last, size_t... kBefore>
constexpr bool Takes(std::index_sequence<kBefore...>) {
  return requires { M{AnyAt<kBefore>()..., Last()}; };
}
template <typename M, typename Before>
constexpr bool PointsAt(Before before) {
  return Takes<M, PointingMember>(before) && !Takes<M, StrangeMember>(before);
}
template <typename M, size_t... kMember>
constexpr bool PointsAtAny(std::index_sequence<kMember...>) {
  return (PointsAt<M>(std::make_index_sequence<kMember>()) || ...);
}

template <typename M>
constexpr bool PointsElsewhere() {
  if constexpr (std::is_aggregate_v<M> && !std::is_array_v<M>) {
    return PointsAtAny<M>(std::make_index_sequence<CountMembers<M>()>());
  } else {
    return kIsView<M>;
  }
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_POINTS_ELSEWHERE_H_

// Finds the fields of a plain struct, which C++23 cannot list: counts them by trying how many
// initialisers the struct takes, then binds a name to each (structured bindings).
//
// A struct has usual fields when it has at most 64, no base class, no bit-field, no union without a
// name, and can be made by T{} and assigned. Others are recognised and cause no compile error.

#ifndef QUERN_RUNTIME_INTERNAL_STRUCT_FIELDS_H_
#define QUERN_RUNTIME_INTERNAL_STRUCT_FIELDS_H_

#include <type_traits>
#include <utility>

namespace quern::internal {

inline constexpr unsigned kFieldsMax = 64;

// True when T can be made from `n` times {}, that is, when it has at least `n` fields.
template <typename T, unsigned n>
inline constexpr bool kTakes = requires { T{}; };

// True when T can be made from `n` times {} followed by a Last.
template <typename T, typename Last, unsigned n>
inline constexpr bool kTakesLast = requires { T{Last()}; };

#define QUERN_TAKES(n, ...)                                            \
  template <typename T>                                                \
  inline constexpr bool kTakes<T, (n)> = requires { T{__VA_ARGS__}; }; \
  template <typename T, typename Last>                                 \
  inline constexpr bool kTakesLast<T, Last, (n)> = requires { T{__VA_ARGS__, Last()}; };
#define QUERN_TAKES_8(n, ...)                                 \
  QUERN_TAKES((n) + 1, __VA_ARGS__{})                         \
  QUERN_TAKES((n) + 2, __VA_ARGS__{}, {})                     \
  QUERN_TAKES((n) + 3, __VA_ARGS__{}, {}, {})                 \
  QUERN_TAKES((n) + 4, __VA_ARGS__{}, {}, {}, {})             \
  QUERN_TAKES((n) + 5, __VA_ARGS__{}, {}, {}, {}, {})         \
  QUERN_TAKES((n) + 6, __VA_ARGS__{}, {}, {}, {}, {}, {})     \
  QUERN_TAKES((n) + 7, __VA_ARGS__{}, {}, {}, {}, {}, {}, {}) \
  QUERN_TAKES((n) + 8, __VA_ARGS__{}, {}, {}, {}, {}, {}, {}, {})
#define QUERN_8 \
  {}, {}, {}, {}, {}, {}, {}, {}
#define QUERN_32 QUERN_8, QUERN_8, QUERN_8, QUERN_8
QUERN_TAKES_8(0, )
QUERN_TAKES_8(8, QUERN_8, )
QUERN_TAKES_8(16, QUERN_8, QUERN_8, )
QUERN_TAKES_8(24, QUERN_8, QUERN_8, QUERN_8, )
QUERN_TAKES_8(32, QUERN_32, )
QUERN_TAKES_8(40, QUERN_32, QUERN_8, )
QUERN_TAKES_8(48, QUERN_32, QUERN_8, QUERN_8, )
QUERN_TAKES_8(56, QUERN_32, QUERN_8, QUERN_8, QUERN_8, )
#undef QUERN_TAKES
#undef QUERN_TAKES_8
#undef QUERN_8
#undef QUERN_32

// Returns the number of fields, by binary search. T accepts `low` initialisers and not `high`.
template <typename T, unsigned low, unsigned high>
constexpr unsigned CountBetween() {
  constexpr unsigned middle = (low + high) / 2;
  if constexpr (high - low == 1) {
    return low;
  } else if constexpr (kTakes<T, middle>) {
    return CountBetween<T, middle, high>();
  } else {
    return CountBetween<T, low, middle>();
  }
}
template <typename T, unsigned guess = 8>
constexpr unsigned CountFields() {
  if constexpr (guess > kFieldsMax) {
    return kFieldsMax;
  } else if constexpr (kTakes<T, guess>) {
    return CountFields<T, guess * 2>();
  } else {
    return CountBetween<T, guess == 8 ? 0 : guess / 2, guess>();
  }
}

// Initialisers that convert to any type, any reference, a union, or a base class of Derived.
struct AnyValue {
  template <typename T>
  operator T() const;
};
struct AnyReference {
  template <typename T>
  operator T&() const;
};
struct AnyUnion {
  template <typename T>
    requires std::is_union_v<T>
  operator T() const;
};
template <typename Derived>
struct AnyBase {
  template <typename T>
    requires(std::is_base_of_v<T, Derived> && !std::is_same_v<T, Derived>)
  operator T() const;
};

template <typename T, unsigned... i>
constexpr bool HasUnion(std::integer_sequence<unsigned, i...>) {
  return (kTakesLast<T, AnyUnion, i> || ...);
}

// Returns the number of fields, or -1 if T is not a struct with usual fields.
template <typename T>
constexpr int CountUsualFields() {
  if constexpr (std::is_aggregate_v<T> && !std::is_union_v<T> && std::is_move_assignable_v<T> &&
                kTakes<T, 0>) {
    constexpr unsigned count = CountFields<T>();
    // A field that {} does not initialise hides those behind it.
    constexpr bool has_more = kTakesLast<T, AnyValue, count> || kTakesLast<T, AnyReference, count>;
    if constexpr (has_more || kTakesLast<T, AnyBase<T>, 0> ||
                  HasUnion<T>(std::make_integer_sequence<unsigned, count>())) {
      return -1;
    } else {
      return static_cast<int>(count);
    }
  } else {
    return -1;
  }
}

// Returns visit(first, second, ..) with the fields of `object`, or visit() when one is a bit-field,
// to which no reference can be bound.
template <unsigned n, typename T, typename Visit>
constexpr auto VisitFields([[maybe_unused]] T& object, Visit visit) {
#define QUERN_CASE(n_, ...)                         \
  else if constexpr (n == (n_)) {                   \
    auto& [__VA_ARGS__] = object;                   \
    if constexpr (requires { visit(__VA_ARGS__); }) \
      return visit(__VA_ARGS__);                    \
    else                                            \
      return visit();                               \
  }
#define QUERN_CASE_8(n_, ...)                                  \
  QUERN_CASE((n_) + 1, __VA_ARGS__ z1)                         \
  QUERN_CASE((n_) + 2, __VA_ARGS__ z1, z2)                     \
  QUERN_CASE((n_) + 3, __VA_ARGS__ z1, z2, z3)                 \
  QUERN_CASE((n_) + 4, __VA_ARGS__ z1, z2, z3, z4)             \
  QUERN_CASE((n_) + 5, __VA_ARGS__ z1, z2, z3, z4, z5)         \
  QUERN_CASE((n_) + 6, __VA_ARGS__ z1, z2, z3, z4, z5, z6)     \
  QUERN_CASE((n_) + 7, __VA_ARGS__ z1, z2, z3, z4, z5, z6, z7) \
  QUERN_CASE((n_) + 8, __VA_ARGS__ z1, z2, z3, z4, z5, z6, z7, z8)
#define QUERN_8(p) p##1, p##2, p##3, p##4, p##5, p##6, p##7, p##8
#define QUERN_32 QUERN_8(a), QUERN_8(b), QUERN_8(c), QUERN_8(d)
  if constexpr (n == 0) {
    return visit();
  }
  QUERN_CASE_8(0, )
  QUERN_CASE_8(8, QUERN_8(a), )
  QUERN_CASE_8(16, QUERN_8(a), QUERN_8(b), )
  QUERN_CASE_8(24, QUERN_8(a), QUERN_8(b), QUERN_8(c), )
  QUERN_CASE_8(32, QUERN_32, )
  QUERN_CASE_8(40, QUERN_32, QUERN_8(e), )
  QUERN_CASE_8(48, QUERN_32, QUERN_8(e), QUERN_8(f), )
  QUERN_CASE_8(56, QUERN_32, QUERN_8(e), QUERN_8(f), QUERN_8(g), )
#undef QUERN_CASE
#undef QUERN_CASE_8
#undef QUERN_8
#undef QUERN_32
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_STRUCT_FIELDS_H_

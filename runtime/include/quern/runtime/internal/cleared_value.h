// Clear() of a state resets its value, except for the Marks that remember a sender: without them, a
// repeated message would be applied again. The runtime does not know that class. It recognises such a
// field by the function Codec<F>::OutlivesClear(const F&), in the value itself and in nested structs.
// The same fields may be stored as rows.
//
// Users never include this header.

#ifndef QUERN_RUNTIME_INTERNAL_CLEARED_VALUE_H_
#define QUERN_RUNTIME_INTERNAL_CLEARED_VALUE_H_

#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "quern/runtime/codec.h"
#include "quern/runtime/internal/mark_table.h"

namespace quern::internal {

template <typename T>
concept IsMarks = requires(const T& value) { Codec<T>::OutlivesClear(value); };

template <typename T>
constexpr bool HasMarks();

struct AnyHasMarks {
  template <typename... F>
  constexpr auto operator()(F&... /*fields*/) const {
    return std::bool_constant<(HasMarks<F>() || ...)>();
  }
};

template <typename T>
constexpr bool HasMarks() {
  if constexpr (SchemaOf<T>::kKind != SchemaKind::kMessage) {
    return IsMarks<T>;
  } else if constexpr (requires { Compound<T>::kFieldCount; }) {
    return decltype(VisitFields<static_cast<unsigned>(Compound<T>::kFieldCount)>(
        std::declval<T&>(), AnyHasMarks()))::value;
  } else {
    return false;
  }
}

// Moves the marks that must stay to the same fields of `to`. Returns true if there were any.
template <typename T>
bool MoveMarks([[maybe_unused]] T& from, [[maybe_unused]] T& to) {
  if constexpr (IsMarks<T>) {
    if (!Codec<T>::OutlivesClear(from)) return false;
    to = std::move(from);
    return true;
  } else if constexpr (HasMarks<T>()) {
    constexpr auto kCount = static_cast<unsigned>(Compound<T>::kFieldCount);
    return VisitFields<kCount>(from, [&](auto&... old_fields) {
      return VisitFields<kCount>(to, [&](auto&... new_fields) {
        bool moved = false;
        if constexpr (sizeof...(old_fields) == sizeof...(new_fields)) {
          ((moved |= MoveMarks(old_fields, new_fields)), ...);
        }
        return moved;
      });
    });
  } else {
    return false;
  }
}

// Adds the tables of those fields to `found`. `path` leads to `value`.
template <typename T>
void FindMarks([[maybe_unused]] T& value, [[maybe_unused]] const std::string& path,
               [[maybe_unused]] std::vector<MarkField>& found) {
  if constexpr (requires { requires std::is_same_v<T, typename Codec<T>::WithTable>; }) {
    found.push_back({path, &Codec<T>::TableOf(value)});
  } else if constexpr (!IsMarks<T> && HasMarks<T>() && IsReadBySchema<T>) {
    VisitFields<static_cast<unsigned>(Compound<T>::kFieldCount)>(value, [&](auto&... fields) {
      [[maybe_unused]] char number = 0;
      (FindMarks(fields, path + ++number, found), ...);
      return true;
    });
  }
}

// Makes the value T{}. Returns true if it has kept marks, which must then stay stored.
template <typename T>
bool ClearValue(T& value) {
  if constexpr (HasMarks<T>()) {
    const auto cleared = std::make_unique<T>();  // it may be too large for the stack of a fiber
    const bool has_marks = MoveMarks(value, *cleared);
    value = std::move(*cleared);
    return has_marks;
  } else {
    if constexpr (requires { T{}; }) value = T{};  // else the state's constructor does not compile
    return false;
  }
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_CLEARED_VALUE_H_

// The schemas of the standard library's types. Containers, optionals and variants are recognised by
// their functions: most of their headers are not needed here, and those of other libraries work
// too.

#ifndef QUERN_RUNTIME_INTERNAL_SCHEMA_COMPOUNDS_H_
#define QUERN_RUNTIME_INTERNAL_SCHEMA_COMPOUNDS_H_

#include <array>
#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "quern/runtime/internal/schema_of.h"

namespace quern::internal {

// A compound of the given kind, or a refused one if a part is refused.
template <SchemaKind kind, typename... Part>
struct CompoundOf {
  using Parts = TypeList<Part...>;
  static constexpr SchemaKind kKind =
      ((SchemaOf<Part>::kKind == SchemaKind::kRefused) || ...) ? SchemaKind::kRefused : kind;
};

template <typename A, typename B>
struct Compound<std::pair<A, B>> : CompoundOf<SchemaKind::kMessage, A, B> {
  using T = std::pair<A, B>;
  static constexpr FieldTable<2> kTable = MakeFieldTable()(const_cast<A&>(kUnmade<T>.value.first),
                                                           const_cast<B&>(kUnmade<T>.value.second));
  static constexpr void Fill(Schema& schema) { FillMessage(schema, &kUnmade<T>, kTable.fields, 2); }
};

template <typename... A>
struct Compound<std::tuple<A...>>
    : CompoundOf<(sizeof...(A) <= kFieldsMax ? SchemaKind::kMessage : SchemaKind::kRefused), A...> {
  using T = std::tuple<A...>;
  static constexpr FieldTable<sizeof...(A)> kTable =
      std::apply([](auto&... fields) { return MakeFieldTable()(fields...); },
                 const_cast<T&>(kUnmade<T>.value));
  static constexpr void Fill(Schema& schema) {
    FillMessage(schema, &kUnmade<T>, kTable.fields, sizeof...(A));
  }
};

// ---- Time

template <typename Period>
inline constexpr SchemaKind kDurationKind =
    Period::num <= UINT32_MAX && Period::den <= std::nano::den ? SchemaKind::kDuration
                                                               : SchemaKind::kRefused;
template <typename Rep, typename Period>
  requires std::is_arithmetic_v<Rep>
struct Compound<std::chrono::duration<Rep, Period>> : CompoundOf<kDurationKind<Period>, Rep> {
  static constexpr void Fill(Schema& schema) {
    schema.count = static_cast<uint32_t>(Period::num);
    schema.parts = static_cast<uint32_t>(Period::den);
    schema.element = &SchemaOf<Rep>::kSchema;
  }
};

// The times of other clocks mean nothing on another machine.
template <typename Duration>
struct Compound<std::chrono::time_point<std::chrono::system_clock, Duration>>
    : CompoundOf<SchemaKind::kTimePoint, Duration> {
  static constexpr void Fill(Schema& schema) { Compound<Duration>::Fill(schema); }
};

// It has the bytes of a sys_days.
template <>
struct Compound<std::chrono::year_month_day> : CompoundOf<SchemaKind::kTimePoint, int64_t> {
  static constexpr void Fill(Schema& schema) {
    schema.count = std::chrono::days::period::num;
    schema.parts = 1;
    schema.element = &SchemaOf<int64_t>::kSchema;
    schema.is_calendar_date = true;
  }
};

// ---- Containers

// std::string has a kind of its own; others are rare, and wide ones differ between machines.
template <typename Char, typename Traits, typename Allocator>
struct Compound<std::basic_string<Char, Traits, Allocator>> : CompoundOf<SchemaKind::kRefused> {};

// Returns the schema by which an E is encoded as an element, an alternative, or the value in a map.
template <typename E>
constexpr const Schema* ElementSchema() {
  if constexpr (SchemaOf<E>::kKind >= SchemaKind::kOptional) {
    return &MessageAround<E>::kSchema;
  } else {
    return &SchemaOf<E>::kSchema;
  }
}
template <typename E>
inline constexpr SchemaKind kElementKind =
    SchemaOf<E>::kKind >= SchemaKind::kOptional ? SchemaKind::kMessage : SchemaOf<E>::kKind;

template <typename E>
inline constexpr bool kIsByte = std::is_same_v<E, std::byte> ||
                                (SchemaOf<E>::kKind == SchemaKind::kUint8 && !std::is_enum_v<E>);

template <typename E, size_t n>
struct Compound<std::array<E, n>>
    : CompoundOf<kIsByte<E> ? SchemaKind::kBytes : SchemaKind::kArray, E> {
  static constexpr void Fill(Schema& schema) {
    schema.count = n;
    schema.element = ElementSchema<E>();
  }
};
template <typename E, size_t n>
struct Compound<E[n]> : Compound<std::array<E, n>> {};

template <typename E, typename Allocator>
  requires(!std::is_same_v<E, bool>)
struct Compound<std::vector<E, Allocator>>
    : CompoundOf<kIsByte<E> ? SchemaKind::kBytes : SchemaKind::kVector, E> {
  using T = std::vector<E, Allocator>;
  static constexpr void Fill(Schema& schema) {
    schema.element = ElementSchema<E>();
    schema.view = [](const void* value) -> HeldValues {
      const T& vector = *static_cast<const T*>(value);
      return {vector.data(), vector.size()};
    };
    schema.renew = [](void* value, size_t count) -> void* {
      T vector(count);  // half the code of resize()
      vector.swap(*static_cast<T*>(value));
      return static_cast<T*>(value)->data();
    };
  }
};

// Declared for decltype: returns the class that declares a member.
template <typename Member, typename Class>
Class* ClassOf(Member Class::*);

// Returns the class from which T has its functions as a container, an optional or a variant.
template <typename T>
auto LibraryBaseOf() {
  if constexpr (requires { ClassOf(&T::max_size); }) {
    return decltype(ClassOf(&T::max_size))();
  } else if constexpr (requires { ClassOf(&T::has_value); }) {
    return decltype(ClassOf(&T::has_value))();
  } else if constexpr (requires { ClassOf(&T::valueless_by_exception); }) {
    return decltype(ClassOf(&T::valueless_by_exception))();
  } else {
    return static_cast<T*>(nullptr);
  }
}

// Returns true if T has fields beside the values that it holds, such as a struct that is derived
// from a vector. Only the values would be encoded.
template <typename T>
constexpr bool HasOwnFields() {
  using Base = std::remove_pointer_t<decltype(LibraryBaseOf<T>())>;
  if constexpr (std::is_aggregate_v<T>) {
    if (kTakes<T, 2>) return true;
  } else if constexpr (requires { T::static_capacity; }) {
    return false;  // the small vectors of Boost add only room for elements
  }
  constexpr bool adds_vtable = std::is_polymorphic_v<T> && !std::is_polymorphic_v<Base>;
  return sizeof(T) > sizeof(Base) + (adds_vtable ? sizeof(void*) : 0);
}
template <typename T, SchemaKind kind>
inline constexpr SchemaKind kUnlessExtended = HasOwnFields<T>() ? SchemaKind::kRefused : kind;

template <typename T>
concept IsOptional = requires(T& value) {
  typename T::value_type;
  { value.has_value() } -> std::same_as<bool>;
  value.reset();
  value.emplace();
};

template <IsOptional T>
struct Compound<T> : CompoundOf<kUnlessExtended<T, SchemaKind::kOptional>, typename T::value_type> {
  static constexpr void Fill(Schema& schema) {
    schema.element = ElementSchema<typename T::value_type>();
    schema.view = [](const void* value) -> HeldValues {
      const T& optional = *static_cast<const T*>(value);
      if (!optional.has_value()) return {nullptr, 0};
      return {std::addressof(*optional), 1};
    };
    schema.renew = [](void* value, size_t count) -> void* {
      T& optional = *static_cast<T*>(value);
      if (count == 0) {
        optional.reset();
        return nullptr;
      }
      optional.emplace();  // that of Boost returns nothing
      return std::addressof(*optional);
    };
  }
};

// A JSON value has the same functions, with itself as the element. It needs a Codec.
template <typename T>
concept IsContainer = requires(T& value, typename T::value_type element) {
  requires !std::is_same_v<typename T::value_type, T>;
  value.begin();
  value.clear();
  value.insert(value.end(), std::move(element));
};

// The type of an element. For a map it is the entry without the const of its key.
template <typename T>
struct ElementOf {
  using Type = typename T::value_type;
};
template <typename T>
  requires std::is_same_v<typename T::value_type,
                          std::pair<const typename T::key_type, typename T::mapped_type>>
struct ElementOf<T> {
  using Type = std::pair<typename T::key_type, typename T::mapped_type>;
};

// A ring buffer would be decoded with a capacity of zero, and drop all its elements.
template <typename T>
concept IsRingBuffer = requires(T& ring) { ring.set_capacity(0); };
template <typename T>
inline constexpr SchemaKind kContainerKind =
    IsRingBuffer<T> ? SchemaKind::kRefused : kUnlessExtended<T, SchemaKind::kContainer>;

// True for a pointer to a function and for a std::function, but not for a lambda.
template <typename F>
concept MayBeNull = std::is_assignable_v<F&, std::nullptr_t> && std::is_constructible_v<bool, F>;
template <typename T>
concept MayLackFunction = MayBeNull<typename T::key_compare> || MayBeNull<typename T::hasher> ||
                          MayBeNull<typename T::key_equal>;

template <MayLackFunction T>
bool LacksFunction(const T& container) {
  const auto is_null = []<typename F>(const F& function) {
    if constexpr (MayBeNull<F>) return !function;
    return false;
  };
  if constexpr (requires { container.key_comp(); }) {
    return is_null(container.key_comp());
  } else {
    return is_null(container.hash_function()) || is_null(container.key_eq());
  }
}

// Only sets and maps with unique keys have an insert_return_type.
template <typename T>
concept IsUnordered = requires { typename T::hasher; } || requires {
  typename T::key_compare;
  typename T::insert_return_type;
};

// Covers maps, sets, lists, queues and bit vectors.
template <IsContainer T>
struct Compound<T> : CompoundOf<kContainerKind<T>, typename ElementOf<T>::Type> {
  using Element = typename ElementOf<T>::Type;
  static constexpr void Fill(Schema& schema) {
    schema.element = ElementSchema<Element>();
    schema.may_lack_function = MayLackFunction<T>;
    schema.is_unordered = IsUnordered<T>;
    schema.renew = [](void* value, size_t) -> void* {
      static_cast<T*>(value)->clear();
      return nullptr;
    };
    schema.write = [](const void* value, ValueWriter& writer) {
      const T& container = *static_cast<const T*>(value);
      if constexpr (std::is_same_v<Element, bool>) {
        for (auto i = container.rbegin(); i != container.rend(); ++i) {
          const bool element = *i;
          WriteElement(writer, &element);
        }
      } else if constexpr (requires { container.rbegin(); }) {
        for (auto i = container.rbegin(); i != container.rend(); ++i) {
          WriteElement(writer, std::addressof(*i));
        }
      } else {
        for (const auto& element : container) WriteElement(writer, std::addressof(element));
      }
    };
    schema.read = [](void* value, ValueReader& reader) {
      T& container = *static_cast<T*>(value);
      if constexpr (MayLackFunction<T>) {
        if (LacksFunction(container)) return HasRead(reader, NoFunctionForKeys());
      }
      Element element{};
      if (!ReadElement(reader, &element)) return false;
      const auto end = container.end();
      if constexpr (requires { container.insert_or_assign(end, element.first, element.second); }) {
        // The last of several equal keys counts, as in protobuf.
        container.insert_or_assign(end, std::move(element.first), std::move(element.second));
      } else {
        container.insert(end, std::move(element));
      }
      return true;
    };
  }
};

// ---- Variants

template <template <typename...> class V, typename... A>
  requires requires(const V<A...>& value) { value.valueless_by_exception(); }
struct Compound<V<A...>> : CompoundOf<kUnlessExtended<V<A...>, SchemaKind::kVariant>, A...> {
  using T = V<A...>;
  static constexpr SchemaField kAlternatives[] = {
      {nullptr, ElementSchema<A>(), kElementKind<A>}...};
  static constexpr void Fill(Schema& schema) {
    schema.count = sizeof...(A);
    schema.fields = kAlternatives;
    schema.view = [](const void* value) -> HeldValues {
      return View(*static_cast<const T*>(value), std::index_sequence_for<A...>());
    };
    schema.renew = [](void* value, size_t index) -> void* {
      return Renew(*static_cast<T*>(value), index, std::index_sequence_for<A...>());
    };
  }

 private:
  template <size_t... i>
  static HeldValues View(const T& variant, std::index_sequence<i...>) {
    const void* held = nullptr;
    (void)((held = get_if<i>(&variant), held != nullptr) || ...);
    return {held, variant.index()};
  }
  template <size_t... i>
  static void* Renew(T& variant, size_t index, std::index_sequence<i...>) {
    void* made = nullptr;
    ((i == index ? void(made = std::addressof(variant.template emplace<i>())) : void()), ...);
    return made;
  }
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_SCHEMA_COMPOUNDS_H_

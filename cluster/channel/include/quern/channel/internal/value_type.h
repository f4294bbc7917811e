// A ValueType describes the values of a channel to the code in the library, which is the same for
// all types. Users never include this header.

#ifndef QUERN_CHANNEL_INTERNAL_VALUE_TYPE_H_
#define QUERN_CHANNEL_INTERNAL_VALUE_TYPE_H_

#include <cstddef>
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <typeinfo>
#include <utility>
#include <variant>
#include <vector>

#include "quern/runtime/codec.h"
#include "quern/runtime/internal/message_type.h"
#include "quern/runtime/internal/sign.h"
#include "quern/runtime/status.h"

namespace quern::channel {

// `to` is uninitialised memory in all of these functions.
struct ValueType {
  const std::type_info* id = nullptr;
  size_t size = 0;
  size_t alignment = 0;
  void (*move)(void* to, void* from) noexcept = nullptr;
  void (*destroy)(void* value) noexcept = nullptr;

  // These three are null for a type that cannot leave the process.
  std::string (*wire_name)() = nullptr;
  bool (*encode)(const void* value, std::string* out) = nullptr;  // false: nested too deeply
  Status (*decode)(std::string_view bytes, void* to) = nullptr;   // constructs only if it succeeds

  internal::Sign sign = {};

  // Null unless the encoded values need internal::CheckEnumValues().
  const internal::Schema* with_enums = nullptr;

  // Null for a type that cannot be broadcast.
  void (*copy)(void* to, const void* from) = nullptr;
};

// The name by which nodes compare the types of a channel. Get() is missing if there is none.
template <typename T>
struct WireTypeName {};
template <typename T>
concept HasWireTypeName = requires { WireTypeName<T>::Get(); };

template <HasWireTypeName... Part>
std::string NameOfCompound(std::string name) {
  char separator = '<';
  ((name += std::exchange(separator, ','), name += WireTypeName<Part>::Get()), ...);
  return name + '>';
}

template <HasCodec T>
struct WireTypeName<T> {
  static std::string Get() { return std::string(Codec<T>::kName); }
};
template <HasWireTypeName... A>
  requires(!HasCodec<std::variant<A...>>)
struct WireTypeName<std::variant<A...>> {
  static std::string Get() { return NameOfCompound<A...>("variant"); }
};
template <HasWireTypeName E>
  requires(!HasCodec<std::vector<E>>)
struct WireTypeName<std::vector<E>> {
  static std::string Get() { return NameOfCompound<E>("vector"); }
};
template <HasWireTypeName E>
  requires(!HasCodec<std::optional<E>>)
struct WireTypeName<std::optional<E>> {
  static std::string Get() { return NameOfCompound<E>("optional"); }
};
template <HasWireTypeName A, HasWireTypeName B>
  requires(!HasCodec<std::pair<A, B>>)
struct WireTypeName<std::pair<A, B>> {
  static std::string Get() { return NameOfCompound<A, B>("pair"); }
};

// True for the types that a channel carries to other processes.
template <typename T>
concept CanTravel =
    HasWireTypeName<T> && internal::CanEncodeAndDecode<T> && std::is_default_constructible_v<T>;

// True for types that are known to be copyable: plain bytes, types with a codec, and shared pointers.
// The trait alone also holds for a vector of move-only elements, whose copy does not compile.
template <typename T>
concept CanCopy = std::is_copy_constructible_v<T> &&
                  (std::is_trivially_copy_constructible_v<T> || internal::CanEncodeAndDecode<T> ||
                   requires { typename T::element_type; });

template <CanTravel T>
inline const internal::MessageType kMessageType{&WireTypeName<T>::Get, internal::LayoutSchema<T>()};

// Decodes a message that may come from a store. Also fails as MessageType::Check() does.
template <typename T>
Status DecodeStored(std::string_view bytes, T* value) {
  if constexpr (CanTravel<T>) {
    if (Status fit = kMessageType<T>.Check(bytes); !fit.ok()) return fit;
  }
  return Codec<T>::Decode(bytes, value);
}

// One of the types that this program uses in named channels and topics. They enter a list before main(), because
// the check of a release runs before the program opens any channel.
struct UsedType {
  static inline constinit const UsedType* first = nullptr;

  std::string (*wire_name)();
  Status (*try_decode)(std::string_view bytes);
  internal::Sign sign;
  const UsedType* next = std::exchange(first, this);
};
template <CanTravel T>
Status TryDecode(std::string_view bytes) {
  return DecodeStored(bytes, std::make_unique<T>().get());
}
template <CanTravel T>
inline const UsedType kUsedType{&WireTypeName<T>::Get, &TryDecode<T>, internal::SignOf<T>()};

// Describes T for a channel without a name.
template <typename T>
constexpr ValueType LocalValueType() {
  static_assert(std::is_object_v<T> && !std::is_const_v<T> && std::is_move_constructible_v<T>,
                "the values of a channel must be movable, and neither const nor references");
  static_assert(!std::is_same_v<T, Status>,
                "Receive() could not tell a Status that was sent from its own: put it in a struct");
  return {
      .id = &typeid(T),
      .size = sizeof(T),
      .alignment = alignof(T),
      .move = [](void* to, void* from) noexcept { new (to) T(std::move(*static_cast<T*>(from))); },
      .destroy = [](void* value) noexcept { std::destroy_at(static_cast<T*>(value)); }};
}

// Describes T for a named channel.
template <typename T>
constexpr ValueType NamedValueType() {
  ValueType type = LocalValueType<T>();
  if constexpr (CanTravel<T>) {
    type.wire_name = &WireTypeName<T>::Get;
    type.sign = internal::SignOf<T>();
    if constexpr (internal::IsReadBySchema<T>) {
      if (internal::InspectType<T>().may_hide_names) type.with_enums = internal::LayoutSchema<T>();
    }
    type.encode = [](const void* value, std::string* out) {
      return internal::EncodeBytes(*static_cast<const T*>(value), out);
    };
    type.decode = [](std::string_view bytes, void* to) {
      (void)&kUsedType<T>;
      T value{};
      Status status = Codec<T>::Decode(bytes, &value);
      if (status.ok()) new (to) T(std::move(value));
      return status;
    };
  }
  if constexpr (CanCopy<T>) {
    type.copy = [](void* to, const void* from) { new (to) T(*static_cast<const T*>(from)); };
  }
  return type;
}

template <typename T>
inline constexpr ValueType kLocalValueType = LocalValueType<T>();
template <typename T>
inline constexpr ValueType kNamedValueType = NamedValueType<T>();

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_INTERNAL_VALUE_TYPE_H_

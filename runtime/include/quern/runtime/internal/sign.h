// The eight bytes of a bare integer with its top bit set mean one number with a sign and another without. So the
// Sign of the writer's type is sent and stored beside such a value, in a field that earlier versions ignore
// (docs/internals/stores.md). Users never include this header. Pure functions.

#ifndef QUERN_RUNTIME_INTERNAL_SIGN_H_
#define QUERN_RUNTIME_INTERNAL_SIGN_H_

#include <cstdint>
#include <optional>
#include <string_view>
#include <type_traits>

#include "quern/runtime/status.h"

namespace quern::internal {

// The number of a WireSort. It is absent if it does not matter, or if an earlier version has written the value.
using Sign = std::optional<uint8_t>;

inline constexpr uint8_t kSignOfSigned = 5;
inline constexpr uint8_t kSignOfUint64 = 6;

// A narrow unsigned integer has no Sign: it never writes the top bit, and its Codec refuses that bit.
template <typename T>
constexpr Sign SignOf() {
  if constexpr (std::is_integral_v<T>) {
    if (std::is_signed_v<T>) return kSignOfSigned;
    if (sizeof(T) >= sizeof(uint64_t)) return kSignOfUint64;
  }
  return std::nullopt;
}

// Takes a field in which 0 stands for an absent Sign.
constexpr Sign SignWithNumber(uint32_t number) {
  return number == kSignOfSigned || number == kSignOfUint64 ? Sign(static_cast<uint8_t>(number))
                                                            : Sign();
}

// Returns `writer` if the meaning of these bytes depends on it. Other values are written without a Sign.
Sign SignBeside(Sign writer, std::string_view bytes);

// Returns DATA_LOSS, with the cause kUnknownValue, if the reader would take the bytes for another number.
Status CheckSign(Sign writer, Sign reader, std::string_view bytes);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_SIGN_H_

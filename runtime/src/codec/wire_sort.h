// The bytes of a bare number or string do not show its type, and it has no layout. So a WireSort travels beside
// messages and replies (docs/internals/stores.md). Thread-safe.

#ifndef QUERN_RUNTIME_SRC_CODEC_WIRE_SORT_H_
#define QUERN_RUNTIME_SRC_CODEC_WIRE_SORT_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "quern/runtime/internal/wire_table.h"
#include "quern/runtime/status.h"

namespace quern::internal {

// The numbers are stored. A reader takes one that it does not know for kAny.
enum class WireSort : uint8_t {
  kAny = 0,      // a Codec of the program's own is responsible, or the peer has not said
  kNothing = 1,  // void, or a struct without fields
  kStruct = 2,   // also a container, an enum or a protobuf message
  kString = 3,
  kReal = 4,
  kInteger = 5,  // an int64_t holds all its values; also a bool
  kUint64 = 6,
};

WireSort SortOfMessage(const WireEntry& entry);
WireSort SortOfReply(const WireEntry& entry);
WireSort SortWithNumber(uint8_t number);

// Returns the bytes that stand in the place of a layout. No parser of layouts accepts them.
std::string SortInPlaceOfLayout(WireSort sort);
// Takes such bytes, a layout or "".
WireSort SortDeclaredBy(std::string_view layout);

// Returns DATA_LOSS unless values that are written as one sort can be read as the other. The text begins with "is".
Status CheckWireSorts(WireSort written, WireSort read);
// Also checks that this value fits, if the sorts DifferInSign().
Status CheckWireValue(WireSort written, WireSort read, std::string_view bytes);

inline bool DifferInSign(WireSort one, WireSort other) {
  return one != other && one >= WireSort::kInteger && other >= WireSort::kInteger;
}

// Returns true if the bytes, as a bare integer, mean one number with a sign and another without.
inline bool DependsOnSign(std::string_view bytes) {
  return bytes.size() == sizeof(int64_t) && static_cast<signed char>(bytes.back()) < 0;
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CODEC_WIRE_SORT_H_

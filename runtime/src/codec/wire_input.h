// Reads bytes in protobuf's wire format from front to back. Every function returns false if the
// bytes are malformed. None reads past the end.

#ifndef QUERN_RUNTIME_SRC_CODEC_WIRE_INPUT_H_
#define QUERN_RUNTIME_SRC_CODEC_WIRE_INPUT_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

#include "codec/wire_format.h"

namespace quern::internal {

struct WireTag {
  uint32_t number;
  WireType type;
};

// A field of any type. The views point into the input.
struct WireField {
  uint32_t number = 0;
  WireType type = WireType::kVarint;
  std::string_view value = {};  // all bytes behind the tag
  std::string_view body = {};   // with kLength: those behind the length
};

class WireInput {
 public:
  WireInput() = default;
  explicit WireInput(std::string_view bytes)
      : at_(bytes.data()), end_(bytes.data() + bytes.size()) {}

  bool empty() const { return at_ == end_; }
  std::string_view rest() const { return {at_, static_cast<size_t>(end_ - at_)}; }

  [[gnu::always_inline]] bool Varint(uint64_t* value) {
    if (at_ != end_ && static_cast<signed char>(*at_) >= 0) {
      *value = static_cast<unsigned char>(*at_++);
      return true;
    }
    return LongVarint(value);
  }

  template <typename T>
  bool Fixed(T* value) {
    if (rest().size() < sizeof(T)) return false;
    std::memcpy(value, at_, sizeof(T));
    at_ += sizeof(T);
    return true;
  }

  // Reads a length and the bytes that it counts.
  [[gnu::always_inline]] bool Body(WireInput* body) {
    uint64_t size = 0;
    if (!Varint(&size) || size > rest().size()) return false;
    *body = WireInput({at_, static_cast<size_t>(size)});
    at_ += size;
    return true;
  }

  [[gnu::always_inline]] bool Tag(WireTag* tag) {
    uint64_t value = 0;
    if (!Varint(&value) || value > UINT32_MAX || value < 8) return false;
    *tag = {static_cast<uint32_t>(value >> 3), static_cast<WireType>(value & 7)};
    return true;
  }

  // Skips the value of a field whose tag has been read.
  bool Skip(WireType type) {
    if (type != WireType::kGroupBegin) return SkipSimple(type);
    for (size_t open = 1; open != 0;) {
      WireTag tag;
      if (!Tag(&tag)) return false;
      if (tag.type == WireType::kGroupBegin) {
        ++open;
      } else if (tag.type == WireType::kGroupEnd) {
        --open;
      } else if (!SkipSimple(tag.type)) {
        return false;
      }
    }
    return true;
  }

  bool Field(WireField* field) {
    WireTag tag;
    if (!Tag(&tag)) return false;
    const char* const begin = at_;
    WireInput body;
    if (!(tag.type == WireType::kLength ? Body(&body) : Skip(tag.type))) return false;
    *field = {tag.number, tag.type, {begin, static_cast<size_t>(at_ - begin)}, body.rest()};
    return true;
  }

  // Returns the number of varints, provided that the last one is complete.
  size_t CountVarints() const {
    return static_cast<size_t>(
        std::count_if(at_, end_, [](char byte) { return static_cast<signed char>(byte) >= 0; }));
  }

 private:
  [[gnu::noinline]] bool LongVarint(uint64_t* value) {
    uint64_t sum = 0;
    const char* at = at_;
#pragma GCC unroll 10
    for (int shift = 0; shift < 64; shift += 7) {
      if (at == end_) return false;
      const auto byte = static_cast<unsigned char>(*at++);
      sum |= static_cast<uint64_t>(byte & 0x7f) << shift;
      if (byte < 0x80) {
        at_ = at;
        *value = sum;
        return true;
      }
    }
    return false;
  }
  bool SkipSimple(WireType type) {
    uint64_t number = 0;
    uint32_t half = 0;
    WireInput body;
    switch (type) {
      case WireType::kVarint:
        return Varint(&number);
      case WireType::kFixed64:
        return Fixed(&number);
      case WireType::kFixed32:
        return Fixed(&half);
      case WireType::kLength:
        return Body(&body);
      default:
        return false;
    }
  }

  const char* at_ = nullptr;
  const char* end_ = nullptr;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CODEC_WIRE_INPUT_H_

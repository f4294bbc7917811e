// Reads and writes the fields of protobuf messages in place, for the few messages on the hot path.
// Generated classes would allocate for each string and copy each body. Tests compare the two.
// The format is that of https://protobuf.dev/programming-guides/encoding.
//
//   for (FieldReader in(bytes); in.Next();) {
//     if (in.tag() == VarintTag(1)) id = in.number();
//   }

#ifndef QUERN_REMOTING_SRC_FRAME_FIELDS_H_
#define QUERN_REMOTING_SRC_FRAME_FIELDS_H_

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "quern/runtime/internal/short_text.h"

namespace quern::remoting {

static_assert(std::endian::native == std::endian::little, "fixed fields are copied as they are");

constexpr uint32_t VarintTag(uint32_t field) { return field << 3; }
constexpr uint32_t Fixed64Tag(uint32_t field) { return field << 3 | 1; }
constexpr uint32_t BytesTag(uint32_t field) { return field << 3 | 2; }

// The most that a field takes besides the contents of its string.
inline constexpr size_t kFieldBytesMax = 11;

using quern::internal::CopyText;
using quern::internal::IsSameBytes;
using quern::internal::IsSameText;
using quern::internal::Overwrite;

// Writes fields with numbers below 16 into memory that the caller has made large enough.
class FieldWriter {
 public:
  explicit FieldWriter(char* begin) : begin_(begin), at_(begin) {}

  // These two leave out a zero, as protobuf does.
  void Varint(uint32_t field, uint64_t value) {
    if (value != 0) Put(VarintTag(field), value);
  }
  void Fixed64(uint32_t field, uint64_t value) {
    if (value == 0) return;
    *at_++ = static_cast<char>(Fixed64Tag(field));
    std::memcpy(at_, &value, sizeof value);
    at_ += sizeof value;
  }

  void Bytes(uint32_t field, std::string_view bytes) {
    Length(field, bytes.size());
    Raw(bytes);
  }
  // Begins a field whose contents follow.
  void Length(uint32_t field, size_t bytes) { Put(BytesTag(field), bytes); }
  void Raw(std::string_view bytes) { at_ = CopyText(bytes, at_); }

  // Writes a message whose fields `fill` writes to this object.
  template <typename Fill>
  void Message(uint32_t field, Fill fill) {
    char* const head = at_;
    char* const contents = at_ += 2;
    fill();
    const auto bytes = static_cast<size_t>(at_ - contents);
    if (bytes >= 0x80) std::memmove(contents + (std::bit_width(bytes) - 1) / 7, contents, bytes);
    at_ = head;
    Length(field, bytes);
    at_ += bytes;
  }

  std::string_view written() const { return {begin_, at_}; }

 private:
  void Put(uint32_t tag, uint64_t value) {
    char* at = at_;
    *at++ = static_cast<char>(tag);
    for (; value >= 0x80; value >>= 7) *at++ = static_cast<char>(value | 0x80);
    *at++ = static_cast<char>(value);
    at_ = at;
  }

  char* const begin_;
  char* at_;
};

// Reads fields from bytes that are not trusted.
class FieldReader {
 public:
  explicit FieldReader(std::string_view bytes) : at_(bytes.data()), end_(at_ + bytes.size()) {}

  // Reads the next field. Returns false at the end, and if it is malformed.
  [[gnu::always_inline]] bool Next() {
    if (at_ == end_) return false;
    ok_ = ReadVarint(&tag_) && tag_ >= VarintTag(1) && ReadValue(tag_);
    return ok_;
  }

  // Calls `visit` with the tag of each field, until it returns false or a field is malformed. Returns true at
  // the end. Any fields may come in any order. But where the call is flattened, those that come in the order of
  // `kUsual` need neither a parsed tag nor a jump by it.
  template <uint8_t... kUsual, typename Visit>
  bool ReadAll(const Visit& visit) {
    static_assert(((kUsual < 0x80) && ...), "a tag of one byte");
    if (!((!SkipTag(kUsual) || (ReadValue(kUsual) && visit(kUsual))) && ...)) return false;
    while (Next()) {
      if (!visit(tag_)) return false;
    }
    return ok_;
  }

  bool ok() const { return ok_; }
  bool at_end() const { return at_ == end_; }
  uint64_t tag() const { return tag_; }
  uint64_t number() const { return number_; }
  // Only of a BytesTag.
  [[gnu::always_inline]] std::string_view bytes() const { return {at_ - number_, number_}; }

 private:
  [[gnu::always_inline]] bool SkipTag(uint8_t tag) {
    if (at_ == end_ || static_cast<uint8_t>(*at_) != tag) return false;
    ++at_;
    return true;
  }

  [[gnu::always_inline]] bool ReadValue(uint64_t tag) {
    switch (tag & 7) {
      case VarintTag(0):
        return ReadVarint(&number_);
      case BytesTag(0):
        return ReadVarint(&number_) && Skip(number_);
      case Fixed64Tag(0):
        if (!Skip(sizeof number_)) return false;
        std::memcpy(&number_, at_ - sizeof number_, sizeof number_);
        return true;
      case kFixed32:
        return Skip(4);
      default:
        return false;  // proto3 has no groups
    }
  }

  [[gnu::always_inline]] bool ReadVarint(uint64_t* out) {
    if (at_ != end_ && static_cast<uint8_t>(*at_) < 0x80) [[likely]] {
      *out = static_cast<uint8_t>(*at_++);
      return true;
    }
    uint64_t value = 0;
    for (int shift = 0; shift < 64 && at_ != end_; shift += 7) {
      const auto byte = static_cast<uint8_t>(*at_++);
      value |= uint64_t{byte & 0x7Fu} << shift;
      if (byte < 0x80) [[likely]] {
        *out = value;
        return true;
      }
    }
    return false;
  }

  [[gnu::always_inline]] bool Skip(uint64_t bytes) {
    if (bytes > static_cast<uint64_t>(end_ - at_)) return false;
    at_ += bytes;
    return true;
  }

  static constexpr uint32_t kFixed32 = 5;

  const char* at_;
  const char* end_;
  uint64_t tag_ = 0;
  uint64_t number_ = 0;
  bool ok_ = true;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_FRAME_FIELDS_H_

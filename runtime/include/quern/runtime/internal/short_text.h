// Copies and comparisons of the names in a message. Most have a few bytes, for which a call of memcpy() or
// memcmp() costs more than the work. Two words that may overlap cover any size from one word to two.

#ifndef QUERN_RUNTIME_INTERNAL_SHORT_TEXT_H_
#define QUERN_RUNTIME_INTERNAL_SHORT_TEXT_H_

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <type_traits>

namespace quern::internal {

template <size_t kWord>
[[gnu::always_inline]] inline void CopyEnds(const char* from, size_t size, char* to) {
  std::memcpy(to, from, kWord);
  std::memcpy(to + size - kWord, from + size - kWord, kWord);
}

// Copies bytes to other memory, and returns their end there.
[[gnu::always_inline]] inline char* CopyText(std::string_view text, char* to) {
  const char* const from = text.data();
  const size_t size = text.size();
  if (size > 16) {
    if (size <= 32) {
      CopyEnds<16>(from, size, to);
    } else if (size <= 64) {
      CopyEnds<32>(from, size, to);
    } else {
      std::memcpy(to, from, size);
    }
  } else if (size >= 8) {
    CopyEnds<8>(from, size, to);
  } else if (size >= 4) {
    CopyEnds<4>(from, size, to);
  } else if (size != 0) {
    CopyEnds<1>(from, size, to);
    to[size / 2] = from[size / 2];
  }
  return to + size;
}

// Returns the bits in which the first and the last words of two texts differ.
template <typename Word>
[[gnu::always_inline]] inline Word DifferenceAtEnds(const char* a, const char* b, size_t size) {
  Word words[4];
  std::memcpy(&words[0], a, sizeof(Word));
  std::memcpy(&words[1], b, sizeof(Word));
  std::memcpy(&words[2], a + size - sizeof(Word), sizeof(Word));
  std::memcpy(&words[3], b + size - sizeof(Word), sizeof(Word));
  return (words[0] ^ words[1]) | (words[2] ^ words[3]);
}

[[gnu::always_inline]] inline bool IsSameText(std::string_view first, std::string_view second) {
  using Wide [[gnu::vector_size(16)]] = uint64_t;
  const size_t size = first.size();
  if (size != second.size()) return false;
  if (size == 0) return true;
  const char* const a = first.data();
  const char* const b = second.data();
  if (size > 16) {
    if (size > 64) return std::memcmp(a, b, size) == 0;
    Wide bits = DifferenceAtEnds<Wide>(a, b, size);
    if (size > 32) bits |= DifferenceAtEnds<Wide>(a + 16, b + 16, size - 32);
    return (bits[0] | bits[1]) == 0;
  }
  if (size >= 8) return DifferenceAtEnds<uint64_t>(a, b, size) == 0;
  if (size >= 4) return DifferenceAtEnds<uint32_t>(a, b, size) == 0;
  return a[0] == b[0] && a[size / 2] == b[size / 2] && a[size - 1] == b[size - 1];
}

// Acts as `a == b` for an id or an epoch.
template <typename T>
[[gnu::always_inline]] inline bool IsSameBytes(const T& a, const T& b) {
  static_assert(std::has_unique_object_representations_v<T>);
  return IsSameText({reinterpret_cast<const char*>(&a), sizeof a},
                    {reinterpret_cast<const char*>(&b), sizeof b});
}

template <typename Word>
[[gnu::always_inline]] inline Word WordAt(const char* at) {
  Word word;
  std::memcpy(&word, at, sizeof word);
  return word;
}

// Returns true if all bytes are printable ASCII. It looks at sixteen at a time, because the names of
// each message are checked on both sides.
inline bool IsPrintable(std::string_view text) {
  using Bytes [[gnu::vector_size(16)]] = uint8_t;
  using Halves [[gnu::vector_size(16)]] = uint64_t;
  const auto outside = [](Halves bytes) {
    return std::bit_cast<Halves>(std::bit_cast<Bytes>(bytes) - uint8_t{' '} > uint8_t{'~' - ' '});
  };
  const char* at = text.data();
  const char* const end = at + text.size();
  Halves found;
  if (text.size() >= 16) {
    found = outside(WordAt<Halves>(end - 16));
    for (; at < end - 16; at += 16) found |= outside(WordAt<Halves>(at));
  } else if (text.size() >= 8) {
    found = outside(Halves{WordAt<uint64_t>(at), WordAt<uint64_t>(end - 8)});
  } else if (text.size() >= 4) {
    const uint64_t ends = uint64_t{WordAt<uint32_t>(at)} << 32 | WordAt<uint32_t>(end - 4);
    found = outside(Halves{ends, ends});
  } else {
    return std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
  }
  return (found[0] | found[1]) == 0;
}

[[gnu::noinline]] inline void AssignText(std::string_view from, std::string* to) { *to = from; }

// Assigns bytes that lie outside of `to`. With the same size as before, that is only a copy.
[[gnu::always_inline]] inline void Overwrite(std::string_view from, std::string* to) {
  if (from.size() != to->size()) return AssignText(from, to);
  CopyText(from, to->data());
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_SHORT_TEXT_H_

#include "quern/runtime/grain_id.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>

// The hash of a short id costs less than a call into the shared library.
#define XXH_INLINE_ALL
#define XXH_NO_INLINE_HINTS 1  // GCC cannot follow them at -Og
#include <xxhash.h>

#include <absl/strings/ascii.h>

#include "quern/runtime/epoch.h"
#include "quern/runtime/internal/short_text.h"
#include "quern/runtime/internal/utf8.h"

namespace quern {
namespace {

constexpr size_t kKindBytesMax = 64;
constexpr size_t kKeyBytesMax = 255;

constexpr std::array<bool, 256> kIsKindByte = [] {
  std::array<bool, 256> allowed{};
  for (const char c : std::string_view("abcdefghijklmnopqrstuvwxyz0123456789._-"))
    allowed[static_cast<uint8_t>(c)] = true;
  return allowed;
}();

// Writes the length, eight bytes little endian, then the bytes; returns the end.
char* PutPart(std::string_view part, char* out) {
  static_assert(std::endian::native == std::endian::little);
  const uint64_t size = part.size();
  std::memcpy(out, &size, sizeof size);
  return internal::CopyText(part, out + sizeof size);
}

uint64_t HashIn(char* memory, const GrainId& id, uint64_t seed) {
  const char* const end = PutPart(id.key, PutPart(id.kind, memory));
  const auto size = static_cast<size_t>(end - memory);
  return seed == 0 ? XXH3_64bits(memory, size) : XXH3_64bits_withSeed(memory, size, seed);
}

[[gnu::noinline]] uint64_t HashOfLong(const GrainId& id, uint64_t seed) {
  std::string memory(2 * sizeof(uint64_t) + id.kind.size() + id.key.size(), '\0');
  return HashIn(memory.data(), id, seed);
}

bool IsKind(std::string_view kind) {
  return !kind.empty() && kind.size() <= kKindBytesMax &&
         std::ranges::all_of(kind, [](uint8_t c) { return kIsKindByte[c]; });
}

// Implements Validate() for all but the usual ids.
[[gnu::noinline]] Status CheckUnusual(const std::string& kind, const std::string& key) {
  if (!IsKind(kind)) {
    return absl::InvalidArgumentError("grain kind \"" + kind +
                                      "\": a kind has 1 to 64 characters of a-z 0-9 . _ -");
  }
  if (key.empty() || key.size() > kKeyBytesMax) {
    return absl::InvalidArgumentError("grain key of kind " + kind + ": it has " +
                                      std::to_string(key.size()) +
                                      " bytes, but must have 1 to 255");
  }
  if (std::ranges::any_of(key, absl::ascii_iscntrl) || !internal::IsUtf8(key)) {
    return absl::InvalidArgumentError("grain key of kind " + kind +
                                      ": it must be UTF-8 without control characters");
  }
  return absl::OkStatus();
}

}  // namespace

[[gnu::flatten]] Status GrainId::Validate() const {
  const bool is_usual =
      IsKind(kind) && !key.empty() && key.size() <= kKeyBytesMax && internal::IsPrintable(key);
  return is_usual ? absl::OkStatus() : CheckUnusual(kind, key);
}

// Every call of a grain computes this hash, so it must not allocate for a valid id.
[[gnu::flatten]] uint64_t StableHash(const GrainId& id, uint64_t seed) {
  if (id.kind.size() + id.key.size() > kKindBytesMax + kKeyBytesMax) return HashOfLong(id, seed);
  std::array<char, 2 * sizeof(uint64_t) + kKindBytesMax + kKeyBytesMax> memory;
  return HashIn(memory.data(), id, seed);
}

std::string Epoch::ToString() const {
  return std::to_string(home_term) + "." + std::to_string(incarnation) + "." +
         std::to_string(view_version) + "." + std::to_string(counter);
}

}  // namespace quern

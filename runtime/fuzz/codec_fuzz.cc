#include "codec_fuzz.h"

#include <string>

#include "quern/runtime/check.h"
#include "quern/runtime/internal/unknown_fields.h"

namespace quern::fuzz {
namespace {

// Corrects the checksum of a layout at the beginning of `bytes`, which a fuzzer cannot guess.
void BindLayout(std::string* bytes) {
  if (!bytes->starts_with("\xc2\xa3\x09") || bytes->size() < 5) return;
  const auto low = static_cast<unsigned char>((*bytes)[3]);
  const auto high = static_cast<unsigned char>((*bytes)[4]);
  const size_t begin = low < 128 ? 4 : 5;
  const size_t size = low < 128 ? low : low % 128 + size_t{128} * high;
  if (size >= 4 && begin + size <= bytes->size()) internal::EndLayout({begin, begin + size}, bytes);
}

// A loaded state must be saved in a form that loads again, or be refused.
void LoadAndSave(std::string bytes) {
  BindLayout(&bytes);
  internal::UnknownFields unknown;
  Everything loaded;
  if (!unknown.Decode(bytes, &loaded).ok()) return;
  std::string saved;
  if (!unknown.Encode(loaded, &saved).ok()) return;
  Everything again;
  QUERN_CHECK(Codec<Everything>::Decode(saved, &again).ok());
  std::string first;
  std::string second;
  Codec<Everything>::Encode(loaded, &first);
  Codec<Everything>::Encode(again, &second);
  QUERN_CHECK(first == second);
}

}  // namespace

void FuzzCodec(std::string_view input) {
  LoadAndSave(std::string(input));
  Everything first;
  if (!Codec<Everything>::Decode(input, &first).ok()) return;
  std::string bytes;
  QUERN_CHECK(Codec<Everything>::Encode(first, &bytes));

  Everything second;
  QUERN_CHECK(Codec<Everything>::Decode(bytes, &second).ok());
  std::string again;
  QUERN_CHECK(Codec<Everything>::Encode(second, &again));

  // Compare bytes instead of values, because NaN is not equal to itself.
  QUERN_CHECK(again == bytes);
}

}  // namespace quern::fuzz

#include "quern/runtime/internal/utf8.h"

#include <algorithm>
#include <boost/locale/utf.hpp>

#include <absl/strings/str_cat.h>

#include "quern/runtime/utf8_text.h"

namespace quern {
namespace {

// Returns the length of the longest front of `bytes` that is UTF-8.
size_t ValidUtf8Bytes(std::string_view bytes) {
  size_t valid = 0;
  while (valid < bytes.size()) {
    const size_t length = internal::Utf8Length(bytes.substr(valid));
    if (length == 0) break;
    valid += length;
  }
  return valid;
}

}  // namespace

StatusOr<std::string_view> Utf8Text(std::string_view bytes, size_t first_line) {
  const std::string_view valid = bytes.substr(0, std::min(ValidUtf8Bytes(bytes), bytes.find('\0')));
  if (valid.size() < bytes.size()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "line ", first_line + std::ranges::count(valid, '\n'),
        " is not UTF-8 text; convert the text with `iconv -f ENCODING -t UTF-8`, where "
        "ENCODING is its own, such as UTF-16 or LATIN1"));
  }
  constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
  while (bytes.starts_with(kByteOrderMark)) bytes.remove_prefix(kByteOrderMark.size());
  return bytes;
}

namespace internal {

size_t Utf8Length(std::string_view bytes) {
  namespace utf = boost::locale::utf;
  const char* end = bytes.data();
  const utf::code_point code = utf::utf_traits<char>::decode(end, bytes.data() + bytes.size());
  return code == utf::illegal || code == utf::incomplete ? 0 : end - bytes.data();
}

bool IsUtf8(std::string_view text) { return ValidUtf8Bytes(text) == text.size(); }

std::string_view Utf8Prefix(std::string_view text, size_t bytes_max) {
  if (text.size() <= bytes_max) return text;
  size_t size = bytes_max;
  // A character has up to three continuation bytes.
  for (int i = 0; i < 3 && size > 0 && (text[size] & 0xC0) == 0x80; ++i) --size;
  return text.substr(0, size);
}

}  // namespace internal
}  // namespace quern

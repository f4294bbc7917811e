#include "options/shown_text.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>

#include "options/config_limits.h"
#include "quern/runtime/internal/utf8.h"
#include "quern/support/url.h"

namespace quern::internal {

std::string Printable(std::string_view text) {
  const bool is_utf8 = IsUtf8(text);
  std::string shown;
  for (size_t i = 0; i < text.size(); ++i) {
    auto code = static_cast<unsigned char>(text[i]);
    // U+0080 to U+009F are control characters, too.
    const bool is_c1 = is_utf8 && code == 0xC2 && static_cast<unsigned char>(text[i + 1]) < 0xA0;
    if (is_c1) code = static_cast<unsigned char>(text[++i]);
    if (is_c1 || absl::ascii_iscntrl(code) || (code >= 0x80 && !is_utf8)) {
      absl::StrAppend(&shown, is_utf8 ? "\\u00" : "\\x", absl::Hex(code, absl::kZeroPad2));
    } else {
      shown += text[i];
    }
  }
  return shown;
}

std::string Quoted(std::string_view value) {
  const std::string shown = support::HideSecrets(value);
  const bool is_long = shown.size() > kShownCharactersMax;
  return "\"" + Printable(shown.substr(0, kShownCharactersMax)) + (is_long ? "..\"" : "\"");
}

}  // namespace quern::internal

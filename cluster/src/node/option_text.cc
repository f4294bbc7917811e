#include "quern/cluster/option_text.h"

#include <algorithm>
#include <string>

#include <absl/strings/escaping.h>

#include "quern/remoting/limits.h"
#include "quern/runtime/internal/utf8.h"

namespace quern::cluster {
namespace {

constexpr size_t kShownBytesMax = 100;

bool IsControl(char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7F; }

Status Refused(std::string_view option, std::string_view value, std::string_view rule) {
  const std::string shown = absl::CHexEscape(std::string(value.substr(0, kShownBytesMax)));
  const char* more = value.size() > kShownBytesMax ? ".." : "";
  return absl::InvalidArgumentError(std::string(option) + " is \"" + shown + more +
                                    "\": " + std::string(rule));
}

}  // namespace

Status CheckName(std::string_view option, std::string_view name) {
  const bool valid = name.size() <= remoting::limits::kHelloNameBytesMax &&
                     quern::internal::IsUtf8(name) && !std::ranges::any_of(name, IsControl);
  if (valid) return absl::OkStatus();
  return Refused(option, name,
                 "use at most " + std::to_string(remoting::limits::kHelloNameBytesMax) +
                     " bytes of UTF-8 without control characters");
}

Status CheckText(std::string_view option, std::string_view text) {
  return quern::internal::IsUtf8(text) ? absl::OkStatus() : Refused(option, text, "use UTF-8");
}

}  // namespace quern::cluster

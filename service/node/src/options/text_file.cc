#include "options/text_file.h"

#include <cerrno>
#include <cstdio>
#include <memory>
#include <system_error>

#include <absl/strings/str_replace.h>

#include "options/config_limits.h"
#include "options/shown_text.h"

namespace quern::internal {
namespace {

Status CannotRead(const std::string& path, absl::StatusCode code, const std::string& why) {
  return Status(code, "cannot read the configuration file \"" + Printable(path) + "\": " + why);
}

Status CannotRead(const std::string& path, int error) {
  using enum absl::StatusCode;
  const absl::StatusCode code = error == ENOENT   ? kNotFound
                                : error == EACCES ? kPermissionDenied
                                                  : kInvalidArgument;
  return CannotRead(path, code, std::generic_category().message(error));
}

void AppendUtf8(char32_t code, std::string& text) {
  constexpr char32_t kFirstBytes[] = {0x00, 0xC0, 0xE0, 0xF0};
  const int further = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  text += static_cast<char>(kFirstBytes[further] | code >> (6 * further));
  for (int i = further - 1; i >= 0; --i) text += static_cast<char>(0x80 | (code >> (6 * i) & 0x3F));
}

// A surrogate without its partner, and an odd byte at the end, become bytes that are not UTF-8.
std::string FromUtf16(std::string_view bytes, bool big_endian) {
  const auto unit = [&](size_t at) -> char32_t {
    const auto first = static_cast<unsigned char>(bytes[at]);
    const auto second = static_cast<unsigned char>(bytes[at + 1]);
    return big_endian ? first << 8 | second : second << 8 | first;
  };
  std::string text;
  for (size_t at = 0; at + 1 < bytes.size(); at += 2) {
    char32_t code = unit(at);
    if ((code & 0xFC00) == 0xD800 && at + 3 < bytes.size() && (unit(at + 2) & 0xFC00) == 0xDC00) {
      at += 2;
      code = 0x10000 + ((code & 0x3FF) << 10) + (unit(at) & 0x3FF);
    }
    AppendUtf8(code, text);
  }
  if (bytes.size() % 2 != 0) text += '\xFF';
  return text;
}

}  // namespace

StatusOr<std::string> ReadSmallFile(const std::string& path) {
  const auto close = [](std::FILE* open) { std::fclose(open); };
  const std::unique_ptr<std::FILE, decltype(close)> file(std::fopen(path.c_str(), "rbe"));
  if (file == nullptr) return CannotRead(path, errno);
  std::string bytes(kConfigFileBytesMax + 1, '\0');
  bytes.resize(std::fread(bytes.data(), 1, bytes.size(), file.get()));
  if (std::ferror(file.get()) != 0) return CannotRead(path, errno);
  if (bytes.size() > kConfigFileBytesMax) {
    return CannotRead(path, absl::StatusCode::kInvalidArgument,
                      "it is larger than " + std::to_string(kConfigFileBytesMax >> 10) + " KiB");
  }
  return bytes;
}

std::string DecodeText(std::string_view bytes) {
  constexpr std::string_view kMark = "\xEF\xBB\xBF";
  const bool big = bytes.starts_with("\xFE\xFF") || (bytes.size() >= 2 && bytes[0] == '\0');
  const bool little = bytes.starts_with("\xFF\xFE") || (bytes.size() >= 2 && bytes[1] == '\0');
  std::string text = big || little ? FromUtf16(bytes, big) : std::string(bytes);
  while (text.starts_with(kMark)) text.erase(0, kMark.size());
  return absl::StrReplaceAll(text, {{"\r\n", "\n"}, {"\r", "\n"}});
}

}  // namespace quern::internal

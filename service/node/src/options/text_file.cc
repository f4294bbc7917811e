#include "options/text_file.h"

#include <cerrno>
#include <cstdio>
#include <memory>
#include <system_error>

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

}  // namespace quern::internal

#include "option_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>

#include "nats_limits.h"
#include "quern/support/fd.h"

namespace quern::cluster {

Status OptionError(std::string_view option, const std::string& problem) {
  return absl::InvalidArgumentError("the control plane's " + std::string(option) + problem);
}

// Opens without blocking, because the file may be a pipe.
StatusOr<std::string> ReadNamedFile(std::string_view option, const std::string& path) {
  // A secret in the place of its path must not be shown.
  const std::string shown =
      path.find('/') == path.npos && option == "credentials_file"
          ? "a file of the name that is set (is it a secret instead of a path?)"
          : path;
  const support::Fd fd(open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  struct stat about{};
  if (fd.get() < 0 || fstat(fd.get(), &about) != 0) {
    return absl::InvalidArgumentError("cannot read " + shown + ": " + std::strerror(errno));
  }
  if (!S_ISREG(about.st_mode)) return absl::InvalidArgumentError(path + " is not a file");
  std::string text;
  std::array<char, 4096> buffer;
  ssize_t count = 0;
  while (text.size() <= kNatsFileBytesMax &&
         (count = read(fd.get(), buffer.data(), buffer.size())) > 0) {
    text.append(buffer.data(), static_cast<size_t>(count));
  }
  if (count < 0)
    return absl::InvalidArgumentError("cannot read " + path + ": " + std::strerror(errno));
  if (text.size() > kNatsFileBytesMax) {
    return absl::InvalidArgumentError(path + " is too large: more than " +
                                      std::to_string(kNatsFileBytesMax) + " bytes");
  }
  return text;
}

StatusOr<std::string> ReadOptionFile(std::string_view option, const std::string& path) {
  StatusOr<std::string> text = ReadNamedFile(option, path);
  if (text.ok()) return text;
  return OptionError(option, ": " + std::string(text.status().message()));
}

}  // namespace quern::cluster

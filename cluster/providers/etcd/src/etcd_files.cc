#include "etcd_files.h"

#include <filesystem>
#include <fstream>
#include <system_error>

#include <absl/strings/ascii.h>

#include "etcd_limits.h"

#include "quern/runtime/utf8_text.h"

namespace quern::cluster {

Status EtcdFileError(std::string_view option, const std::string& problem) {
  return absl::InvalidArgumentError("the control plane's " + std::string(option) + ": " + problem);
}

StatusOr<std::string> ReadEtcdFile(std::string_view option, const std::string& path) {
  // A secret in the place of its path must not be shown.
  const bool may_be_secret = option == "credentials_file" && path.find(':') != std::string::npos;
  const std::string shown =
      may_be_secret ? "a file of the name that is set (is it a secret instead of a path?)" : path;
  // This fails for all but regular files, so that a pipe cannot block the thread.
  std::error_code error;
  const auto size = std::filesystem::file_size(path, error);
  if (error) return EtcdFileError(option, "cannot read " + shown + ": " + error.message());
  if (size > kEtcdFileBytesMax) {
    return EtcdFileError(
        option, shown + " is too large: more than " + std::to_string(kEtcdFileBytesMax) + " bytes");
  }
  std::string text(size, '\0');
  std::ifstream file(path, std::ios::binary);
  if (!file.read(text.data(), static_cast<std::streamsize>(size))) {
    return EtcdFileError(option, "cannot read " + shown + ": check its permissions");
  }
  return text;
}

StatusOr<EtcdCredentials> ReadEtcdCredentials(const std::string& path) {
  const StatusOr<std::string> bytes = ReadEtcdFile("credentials_file", path);
  if (!bytes.ok()) return bytes.status();
  const StatusOr<std::string_view> text = Utf8Text(*bytes);
  if (!text.ok())
    return EtcdFileError("credentials_file", path + ": " + std::string(text.status().message()));
  std::string line(*text);
  absl::StripAsciiWhitespace(&line);
  const size_t colon = line.find(':');
  if (colon == 0 || colon == std::string::npos || line.contains('\n')) {
    return EtcdFileError("credentials_file", path + " must have one line, USER:PASSWORD");
  }
  return EtcdCredentials{line.substr(0, colon), line.substr(colon + 1)};
}

}  // namespace quern::cluster

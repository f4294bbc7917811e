#include "seal/key_files.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <system_error>

namespace quern::gossip {
namespace {

constexpr size_t kKeyFileBytesMax = 1 << 20;

// Reads without a stream, whose buffer would keep a copy of the secrets.
StatusOr<std::vector<Secret>> ReadKeys(const std::string& path, size_t bytes) {
  const support::Fd fd(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  std::string text(std::min(bytes, kKeyFileBytesMax), '\0');
  const ssize_t got = fd.valid() ? ::read(fd.get(), text.data(), text.size()) : -1;
  if (got < 0) return absl::NotFoundError(std::generic_category().message(errno));
  StatusOr<std::vector<Secret>> keys = KeysInText({text.data(), static_cast<size_t>(got)});
  Erase(text.data(), text.size());
  return keys;
}

}  // namespace

std::optional<StatusOr<std::vector<Secret>>> WatchedKeyFile::ReadIfChanged() {
  const auto stamp = remoting::FileStamp::Of(path_);
  if (std::exchange(stamp_, stamp) == stamp) return std::nullopt;
  StatusOr<std::vector<Secret>> keys = ReadKeys(path_, static_cast<size_t>(stamp.bytes));
  if (keys.ok()) return keys;
  // A file that exists may be readable later, for example when a descriptor is free.
  if (absl::IsNotFound(keys.status()) && stamp.inode != 0) stamp_.reset();
  return Status(keys.status().code(),
                "key_file \"" + path_ + "\": " + std::string(keys.status().message()));
}

StatusOr<std::unique_ptr<PassphraseKeyFile>> PassphraseKeyFile::Make(
    std::span<const std::string> passphrases, std::string_view cluster) {
  StatusOr<std::string> text = KeyTextOf(passphrases, cluster);
  if (!text.ok()) return text.status();
  const int fd = ::memfd_create("quern-gossip-keys", MFD_CLOEXEC);
  auto file = std::make_unique<PassphraseKeyFile>(fd);
  const bool written =
      fd >= 0 && ::write(fd, text->data(), text->size()) == static_cast<ssize_t>(text->size());
  const int error = errno;
  Erase(text->data(), text->size());
  if (written) return file;
  return absl::ResourceExhaustedError("cannot keep the keys of the passphrases in memory: " +
                                      std::generic_category().message(error));
}

}  // namespace quern::gossip

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>
#include <utility>

#include <absl/strings/str_split.h>
#include <absl/strings/strip.h>

#include "discovery/discovery_limits.h"
#include "quern/gossip/discovery.h"
#include "quern/runtime/utf8_text.h"
#include "quern/support/fd.h"

namespace quern::gossip {
namespace {

// O_NONBLOCK keeps a named pipe from blocking the I/O thread.
StatusOr<std::string> ReadSeedFile(const std::string& path) {
  const support::Fd fd(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  std::string text(fd.valid() ? limits::kSeedFileBytesMax + 1 : 0, '\0');
  const ssize_t got = fd.valid() ? ::read(fd.get(), text.data(), text.size()) : -1;
  const int error = errno;
  if (got < 0)
    return absl::NotFoundError("cannot read it: " + std::generic_category().message(error));
  text.resize(static_cast<size_t>(got));
  if (text.size() > limits::kSeedFileBytesMax) {
    return absl::InvalidArgumentError("it has more than " +
                                      std::to_string(limits::kSeedFileBytesMax) + " bytes");
  }
  return text;
}

StatusOr<std::vector<std::string>> SeedsIn(std::string_view bytes) {
  const StatusOr<std::string_view> whole = Utf8Text(bytes);
  if (!whole.ok()) return whole.status();
  const absl::string_view text(whole->data(), whole->size());
  if (absl::StrContains(text, "quern-key:")) {  // its lines must not reach the log
    return absl::InvalidArgumentError("it is a key file; give the path of the list of seeds");
  }
  std::vector<std::string> seeds;
  for (const absl::string_view line : absl::StrSplit(text, absl::ByAnyChar("\r\n"))) {
    for (const absl::string_view seed : absl::StrSplit(
             line.substr(0, line.find('#')), absl::ByAnyChar(" \t,"), absl::SkipEmpty())) {
      seeds.emplace_back(seed);
    }
  }
  return seeds;
}

class SeedFile final : public Discovery {
 public:
  explicit SeedFile(std::string path) : path_(std::move(path)) {}

  std::string name() const override { return "file " + path_; }

  void Find(Found found) override {
    const StatusOr<std::string> text = ReadSeedFile(path_);
    found(text.ok() ? SeedsIn(*text) : text.status());
  }

 private:
  const std::string path_;
};

}  // namespace

std::shared_ptr<Discovery> FileDiscovery(std::string path) {
  return std::make_shared<SeedFile>(std::move(path));
}

}  // namespace quern::gossip

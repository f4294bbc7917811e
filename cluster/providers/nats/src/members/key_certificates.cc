#include "key_certificates.h"

#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "../option_file.h"
#include "quern/runtime/internal/start_thread.h"

namespace quern::cluster {
namespace {

constexpr Duration kReadEvery = std::chrono::seconds(1);

std::string PathOf(const support::Fd& file) {
  return "/proc/self/fd/" + std::to_string(file.get());
}

// Writes in place, because the server has inherited this very file. A connection that reads the files
// meanwhile fails and is tried again.
bool Rewrite(const support::Fd& file, const std::string& text) {
  const auto size = static_cast<ssize_t>(text.size());
  return pwrite(file.get(), text.data(), text.size(), 0) == size &&
         ftruncate(file.get(), size) == 0;
}

}  // namespace

StatusOr<std::unique_ptr<KeyCertificates>> KeyCertificates::Open(std::string key_file,
                                                                 ServerList list) {
  std::unique_ptr<KeyCertificates> opened(
      new KeyCertificates(std::move(key_file), std::move(list)));
  if (Status read = opened->Refresh().status(); !read.ok()) return read;
  return opened;
}

KeyCertificates::KeyCertificates(std::string key_file, ServerList list)
    : key_file_(std::move(key_file)), list_(std::move(list)) {
  for (support::Fd& file : files_) {
    file =
        support::AboveStandardStreams(support::Fd(memfd_create("quern-members.pem", MFD_CLOEXEC)));
  }
}

StatusOr<bool> KeyCertificates::Refresh() {
  StatusOr<std::string> keys = ReadNamedFile("key_file", key_file_);
  if (!keys.ok()) {
    return absl::InvalidArgumentError("key_file: " + std::string(keys.status().message()));
  }
  const StatusOr<DerivedCertificates> derived = DeriveCertificates(*keys, list_);
  explicit_bzero(keys->data(), keys->size());
  if (!derived.ok()) {
    return absl::InvalidArgumentError("key_file: " + key_file_ + ": " +
                                      std::string(derived.status().message()));
  }
  if (derived->authorities == written_) return false;
  if (!Rewrite(files_[0], derived->authorities) || !Rewrite(files_[1], derived->certificate) ||
      !Rewrite(files_[2], derived->private_key)) {
    return absl::ErrnoToStatus(errno, "key_file: keep its certificates in memory");
  }
  written_ = derived->authorities;
  return true;
}

Status KeyCertificates::Follow(Logger& logger, std::function<void()> changed) {
  auto follow = [this, &logger, changed = std::move(changed)] {
    Status logged;
    for (wake_.Wait(kReadEvery); !stopping_; wake_.Wait(kReadEvery)) {
      const StatusOr<bool> refreshed = Refresh();
      if (refreshed.value_or(false)) changed();
      if (std::exchange(logged, refreshed.status()) == refreshed.status() || logged.ok()) continue;
      logger.Log(LogLevel::kWarn, "the control plane keeps its previous keys",
                 {{"why", std::string(logged.message())}});
    }
  };
  return quern::internal::StartThread("the control plane's keys", thread_, std::move(follow));
}

void KeyCertificates::StopFollowing() {
  stopping_ = true;
  wake_.Signal();
  if (thread_.joinable()) thread_.join();
}

NatsSecurity KeyCertificates::security() const {
  return {.tls = true,
          .ca_file = PathOf(files_[0]),
          .certificate_file = PathOf(files_[1]),
          .private_key_file = PathOf(files_[2])};
}

std::vector<int> KeyCertificates::descriptors() const {
  return {files_[0].get(), files_[1].get(), files_[2].get()};
}

}  // namespace quern::cluster

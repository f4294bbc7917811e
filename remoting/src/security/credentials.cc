#include "security/credentials.h"

#include <sys/stat.h>

#include <chrono>
#include <utility>

namespace quern::remoting {
namespace {

constexpr Duration kLookEvery = std::chrono::seconds(1);
constexpr auto kWarnBefore = std::chrono::days(30);

}  // namespace

Credentials::Credentials(SecurityOptions options, PeerIdentity self, Clock& clock, Logger& logger)
    : options_(std::move(options)), self_(std::move(self)), clock_(clock), logger_(logger) {}

StatusOr<std::unique_ptr<Credentials>> Credentials::Load(SecurityOptions options, PeerIdentity self,
                                                         Clock& clock, Logger& logger) {
  std::unique_ptr<Credentials> credentials(
      new Credentials(std::move(options), std::move(self), clock, logger));
  credentials->stamps_ = credentials->ReadStamps();  // first, so that no change is missed
  credentials->looked_at_ = clock.Now();
  auto context = TlsContext::Load(credentials->options_, credentials->self_);
  if (!context.ok()) return context.status();
  credentials->current_ = *std::move(context);
  credentials->Check();
  return credentials;
}

std::vector<Credentials::Stamp> Credentials::ReadStamps() const {
  std::vector<Stamp> stamps;
  for (const std::string* file : {&options_.key_file, &options_.certificate_file,
                                  &options_.private_key_file, &options_.ca_file}) {
    struct stat info{};
    if (!file->empty() && ::stat(file->c_str(), &info) == 0) {
      stamps.push_back({.inode = info.st_ino,
                        .bytes = info.st_size,
                        .changed_ns = info.st_ctim.tv_sec * 1'000'000'000 + info.st_ctim.tv_nsec});
    } else {
      stamps.emplace_back();
    }
  }
  return stamps;
}

std::shared_ptr<const TlsContext> Credentials::Current() {
  const Time now = clock_.Now();
  if (now - looked_at_ >= kLookEvery) {
    looked_at_ = now;
    Reload();
  }
  return current_;
}

void Credentials::Reload() {
  std::vector<Stamp> stamps = ReadStamps();
  const bool changed = stamps != stamps_;
  if (!changed && outcome_.ok()) return;
  stamps_ = std::move(stamps);
  auto context = TlsContext::Load(options_, self_);
  const Status former = std::exchange(outcome_, context.status());
  if (!context.ok()) {
    if (!changed && outcome_ == former) return;
    logger_.Log(LogLevel::kWarn, "changed keys or certificates are not used",
                {{"why", std::string(outcome_.message())}});
    return;
  }
  current_ = *std::move(context);
  logger_.Log(LogLevel::kInfo, "changed keys or certificates are used from now on");
}

void Credentials::Check() {
  Current();
  const std::optional<TlsContext::Expiry>& expiry = current_->expires();
  if (!expiry.has_value()) return;
  const auto left = expiry->time - std::chrono::floor<std::chrono::seconds>(clock_.WallNow());
  if (left > kWarnBefore) return;
  const int64_t days_left = std::chrono::duration_cast<std::chrono::days>(left).count();
  if (expiry->authority.empty()) {
    logger_.Log(LogLevel::kWarn,
                "this node's certificate expires soon; \"quern certificates\" makes a new one",
                {{"certificate_file", options_.certificate_file}, {"days_left", days_left}});
  } else {
    logger_.Log(LogLevel::kWarn, "an authority of this node's certificate expires soon",
                {{"authority", expiry->authority}, {"days_left", days_left}});
  }
}

}  // namespace quern::remoting

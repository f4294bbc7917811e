#include "security/credentials.h"

#include <chrono>
#include <utility>

namespace quern::remoting {
namespace {

constexpr Duration kLookEvery = std::chrono::seconds(1);
constexpr auto kWarnBefore = std::chrono::days(30);

class TlsProof final : public Proof {
 public:
  TlsProof(Credentials& credentials, TlsGrounds grounds)
      : credentials_(credentials),
        grounds_(std::move(grounds)),
        id_(is_key() ? grounds_.key_id
                     : grounds_.context->authority() + IdOfAuthority(grounds_.chain.get())) {}

  Standing Check() override {
    std::shared_ptr<const TlsContext> current = credentials_.Current();
    if (current != judged_by_) {
      standing_ = is_key() ? JudgeKey(*current) : JudgeCertificates(*current);
      judged_by_ = std::move(current);
    }
    return standing_;
  }
  const std::string& id() const override { return id_; }
  bool is_key() const override { return grounds_.chain == nullptr; }

 private:
  Standing JudgeKey(const TlsContext& current) const {
    const RingKey* const key = current.keys() == nullptr ? nullptr : current.keys()->Find(id_);
    if (key == nullptr || key->role != grounds_.context->keys()->Find(id_)->role) {
      return Standing::kRevoked;
    }
    return key == &KeyToDialWith(current.keys()->entries()) ? Standing::kCurrent
                                                            : Standing::kOutdated;
  }

  Standing JudgeCertificates(const TlsContext& current) const {
    if (!current.Trusts(grounds_.chain.get())) return Standing::kRevoked;
    return current.authority() == grounds_.context->authority() ? Standing::kCurrent
                                                                : Standing::kOutdated;
  }

  Credentials& credentials_;
  const TlsGrounds grounds_;
  const std::string id_;
  std::shared_ptr<const TlsContext> judged_by_ = grounds_.context;
  Standing standing_ = Standing::kCurrent;
};

}  // namespace

std::unique_ptr<Proof> Credentials::NewProof(TlsGrounds grounds) {
  return std::make_unique<TlsProof>(*this, std::move(grounds));
}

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

std::vector<FileStamp> Credentials::ReadStamps() const {
  return {FileStamp::Of(options_.key_file), FileStamp::Of(options_.certificate_file),
          FileStamp::Of(options_.private_key_file), FileStamp::Of(options_.ca_file)};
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
  std::vector<FileStamp> stamps = ReadStamps();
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

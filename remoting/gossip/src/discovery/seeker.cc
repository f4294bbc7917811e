#include "discovery/seeker.h"

#include <algorithm>
#include <utility>

#include "discovery/seed_round.h"
#include "quern/support/backoff.h"
#include "quern/support/lifetime.h"

namespace quern::gossip {
namespace {

constexpr uint16_t kAnyPort = 1;  // stands for the default port while seeds are checked

constexpr Problem kProviderFailed{
    "provider_failed",
    "a source of seeds has failed, and is asked again; check it and its options"};
constexpr Problem kNoSeeds{"no_seeds",
                           "a list of seeds is empty; the member stays alone until it gets a seed, "
                           "or another one joins it",
                           LogLevel::kInfo};

Status CheckSeeds(const std::vector<std::string>& seeds) {
  for (const std::string& text : seeds) {
    const StatusOr<MemberAddress> seed = MemberAddress::Parse(text, kAnyPort);
    if (!seed.ok())
      return absl::InvalidArgumentError("seed " + std::string(seed.status().message()));
    const bool has_port = seed->place.port != 0 || seed->is_service ||
                          seed->place.kind == remoting::Address::Kind::kUnix;
    if (seed->place.IsWildcard() || !has_port) {
      return absl::InvalidArgumentError("seed \"" + seed->ToString() +
                                        "\" cannot be dialled: write the address that its member "
                                        "advertises");
    }
  }
  return absl::OkStatus();
}

class SeekerImpl final : public Seeker {
 public:
  SeekerImpl(DiscoveryOptions options, const Parts& parts);
  ~SeekerImpl() override {
    for (const Source& source : sources_) source.provider->Stop();
  }

  Status StartProviders(const Discovery::Context& context);

  void Join(std::vector<std::string> seeds, std::function<void(StatusOr<size_t>)> done) override;
  void Refresh() override;
  std::map<std::string, uint64_t> problems() const override { return problems_.counts(); }

 private:
  struct Source {
    std::shared_ptr<Discovery> provider;
    bool finding = false;
    bool awaited = false;                   // by the present round
    std::vector<std::string> late_seeds{};  // for the next one
  };

  void BeginRound();
  void Ask(Source& source);
  void OnFound(Source& source, StatusOr<std::vector<std::string>> seeds);
  void GiveUpOnProviders();
  void EndRound();

  const DiscoveryOptions options_;
  ProblemLog problems_;
  SeedRound::Shared shared_;
  std::vector<Source> sources_;
  std::vector<std::string> joined_seeds_;
  std::unique_ptr<SeedRound> round_;
  bool refresh_wanted_ = false;
  Duration retry_pause_;
  std::map<uint64_t, std::unique_ptr<SeedRound>> joins_;  // one per call that waits
  uint64_t last_join_ = 0;
  support::Alarm next_round_;
  support::Alarm patience_;
  const support::Lifetime lifetime_;
};

SeekerImpl::SeekerImpl(DiscoveryOptions options, const Parts& parts)
    : options_(std::move(options)),
      problems_(parts.context.logger),
      shared_{parts.context.executor, parts.resolver, parts.random, parts.owner, problems_,
              options_.default_port},
      retry_pause_(options_.retry_min),
      next_round_(shared_.executor, [this] { BeginRound(); }),
      patience_(shared_.executor, [this] { GiveUpOnProviders(); }) {
  for (const std::string* text : {&parts.context.address, &parts.bound_address}) {
    const StatusOr<MemberAddress> own = MemberAddress::Parse(*text, 0);
    if (!own.ok()) continue;
    shared_.own_addresses.insert(own->place.ToString());
    if (shared_.default_port == 0) shared_.default_port = own->place.port;
  }
  next_round_.Set(Duration::zero());
}

Status SeekerImpl::StartProviders(const Discovery::Context& context) {
  for (const std::shared_ptr<Discovery>& provider : options_.providers) {
    if (const Status started = provider->Start(context); !started.ok()) {
      return Status(started.code(), "cannot start discovery by " + provider->name() + ": " +
                                        std::string(started.message()));
    }
    sources_.push_back({provider});
  }
  return absl::OkStatus();
}

void SeekerImpl::Join(std::vector<std::string> seeds, std::function<void(StatusOr<size_t>)> done) {
  Status valid = CheckSeeds(seeds);
  if (seeds.empty()) {
    problems_.Report(kNoSeeds, "Join()");
    valid = absl::InvalidArgumentError("the list of seeds is empty; give the address of a member");
  }
  if (!valid.ok()) {
    return shared_.executor.Post(lifetime_.Guard([valid, done = std::move(done)] { done(valid); }));
  }
  for (const std::string& seed : seeds) {
    if (std::ranges::count(joined_seeds_, seed) > 0) continue;
    if (joined_seeds_.size() == limits::kJoinedSeedsMax) joined_seeds_.erase(joined_seeds_.begin());
    joined_seeds_.push_back(seed);
  }
  const uint64_t id = ++last_join_;
  auto ended = [this, id, done = std::move(done)](const StatusOr<size_t>& joined) {
    joins_.erase(id);
    if (!joined.ok()) Refresh();
    done(joined);
  };
  SeedRound& round =
      *(joins_[id] = std::make_unique<SeedRound>(
            shared_, SeedRound::Options{limits::kJoinRound, true}, std::move(ended)));
  round.Expect();
  shared_.executor.Post(
      lifetime_.Guard([&round, seeds = std::move(seeds)] { round.Supply(seeds); }));
}

void SeekerImpl::Refresh() {
  retry_pause_ = options_.retry_min;
  refresh_wanted_ = true;
  if (round_ == nullptr) next_round_.Set(Duration::zero());
}

void SeekerImpl::BeginRound() {
  refresh_wanted_ = false;
  const SeedRound::Options options{shared_.owner.LacksPeers() ? limits::kRetryRound
                                                              : limits::kRefreshRound};
  round_ = std::make_unique<SeedRound>(shared_, options, [this](const auto&) { EndRound(); });
  round_->Expect();
  for (Source& source : sources_) Ask(source);
  if (!sources_.empty()) patience_.Set(limits::kProviderPatience);
  std::vector<std::string> seeds = options_.seeds;
  seeds.insert(seeds.end(), joined_seeds_.begin(), joined_seeds_.end());
  round_->Supply(std::move(seeds));
}

// A provider that still owes an answer is not asked again, and the round does not wait for it.
void SeekerImpl::Ask(Source& source) {
  if (!source.late_seeds.empty()) {
    round_->Expect();
    round_->Supply(std::exchange(source.late_seeds, {}));
  }
  if (std::exchange(source.finding, true)) return;
  source.awaited = true;
  round_->Expect();
  source.provider->Find(lifetime_.Guard([this, &source](StatusOr<std::vector<std::string>> seeds) {
    OnFound(source, std::move(seeds));
  }));
}

void SeekerImpl::OnFound(Source& source, StatusOr<std::vector<std::string>> seeds) {
  source.finding = false;
  const std::string name = source.provider->name();
  if (!seeds.ok()) {
    const std::string why = name + ": " + std::string(seeds.status().message());
    problems_.ReportOf(why, kProviderFailed, why);
    seeds.emplace();
  } else if (seeds->empty()) {
    problems_.ReportOf(name, kNoSeeds, name);
  }
  if (std::exchange(source.awaited, false)) return round_->Supply(*std::move(seeds));
  source.late_seeds = *std::move(seeds);
}

void SeekerImpl::GiveUpOnProviders() {
  for (Source& source : sources_) {
    if (!std::exchange(source.awaited, false)) continue;
    const std::string why = source.provider->name() + ": it does not answer";
    problems_.ReportOf(why, kProviderFailed, why);
    round_->Supply({});
  }
}

// A quarter of each pause is random, so that members that have started together drift apart.
void SeekerImpl::EndRound() {
  round_.reset();
  patience_.Cancel();
  if (refresh_wanted_) return next_round_.Set(Duration::zero());
  Duration pause = options_.refresh;
  if (shared_.owner.LacksPeers()) {
    pause = retry_pause_;
    retry_pause_ = std::min(SaturatingMultiply(pause / 2, 3), options_.retry_max);
  } else {
    retry_pause_ = options_.retry_min;
  }
  if (pause == Duration::max()) return;
  next_round_.Set(support::Jittered(pause, shared_.random));
}

}  // namespace

Status DiscoveryOptions::Validate() const {
  if (retry_min < std::chrono::milliseconds(1) || retry_max < retry_min ||
      refresh <= Duration::zero()) {
    return absl::InvalidArgumentError(
        "retry_min must be at least 1 ms, retry_max at least retry_min, and refresh above 0");
  }
  if (std::ranges::count(providers, std::shared_ptr<Discovery>()) > 0) {
    return absl::InvalidArgumentError("providers has a null pointer; remove it");
  }
  return CheckSeeds(seeds);
}

StatusOr<std::unique_ptr<Seeker>> Seeker::Start(DiscoveryOptions options, const Parts& parts) {
  if (Status valid = options.Validate(); !valid.ok()) return valid;
  auto seeker = std::make_unique<SeekerImpl>(std::move(options), parts);
  if (Status started = seeker->StartProviders(parts.context); !started.ok()) return started;
  return seeker;
}

}  // namespace quern::gossip

#include "topic/grain_feed.h"

#include <chrono>
#include <utility>

#include "quern/channel/system_topics.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/system.h"
#include "topic/subscription.h"

namespace quern::topic {
namespace {

// A feed waits this long for the next page of a former one.
constexpr Duration kRemainderSilenceMax = std::chrono::seconds(5);

// Returns the options with which a subscription continues behind its earlier feed.
SubscriptionOptions OptionsToResume(const StoredSubscription& stored) {
  SubscriptionOptions options = stored.options.Unpack();
  if (!stored.options.IsUnnamedReplay()) return options;
  if (stored.handled != 0) {
    options.replay = Replay::FromSequence(stored.handled + 1);
  } else if (stored.options.BeginsNow()) {
    options.replay = Replay::FromTime(stored.since);
  }
  return options;
}

}  // namespace

GrainFeed::GrainFeed(const SubscriberKind& kind, const std::string& key, StoredSubscription stored,
                     bool resumes, std::vector<uint64_t> remainders)
    : system_(*kind.system),
      target_(internal::GrainProxy(system_.core(), *kind.api, kind.kind, key)),
      stored_(std::move(stored)),
      handled_(std::make_shared<std::atomic<uint64_t>>(stored_.handled)),
      remainders_(std::move(remainders)),
      resumes_(resumes) {
  for (const SubscriberType* type : kind.types) {
    if (type->values->message.wire_name() == stored_.type) type_ = type;
  }
  if (type_ == nullptr) {
    system_.logger().Log(
        LogLevel::kWarn,
        "the subscription of a grain waits for a program that subscribes to its type",
        {{"grain", target_->Path()}, {"pattern", stored_.pattern}, {"type", stored_.type}});
  } else if (resumes && type_->has_header && !IsDurable(stored_.options.Unpack()) &&
             remainders_.empty()) {
    ++stored_.interruptions;
  }
}

Status GrainFeed::Open(bool replaces) {
  if (is_open_ && run_ != nullptr && !run_->has_ended) return absl::OkStatus();
  if (type_ != nullptr) {
    const SubscriptionOptions options =
        resumes_ ? OptionsToResume(Stored()) : stored_.options.Unpack();
    std::shared_ptr<Spool> spool;
    std::shared_ptr<PlainRun> run;
    if (!IsDurable(options)) {
      Close();
      spool = std::make_shared<Spool>(system_.clock(), remainders_, stored_.interruptions);
      run = std::make_shared<PlainRun>();
      run->spool = spool;
      run->target = target_->Path();
    }
    const auto make_courier = [type = type_, target = target_, handled = handled_,
                               run](channel::ReceiveHandle handle) {
      return std::make_unique<GrainCourier>(type->make_courier(std::move(handle), target), handled,
                                            run);
    };
    hub_interruptions_ = system_.topics().losses().interruptions;
    const Status opened =
        system_.topics().Listen(stored_.pattern, *type_->values, target_, options,
                                type_->delivered_name(), make_courier, resumes_ || replaces, spool);
    if (!opened.ok()) return opened;
    // There is no reader if other code has subscribed the grain in this System before.
    if (run != nullptr && run->reader != nullptr) run_ = std::move(run);
  }
  remainders_.clear();
  heard_at_ = system_.clock().Now();
  is_open_ = resumes_ = true;
  return absl::OkStatus();
}

void GrainFeed::Close() {
  if (!std::exchange(is_open_, false)) return;
  stored_ = Stored();
  run_.reset();
  system_.topics().Forget(stored_.pattern, stored_.type, target_).IgnoreError();
}

std::unique_ptr<RemainderSender> GrainFeed::Leave() {
  const std::shared_ptr<PlainRun> run = run_;
  if (run == nullptr || run->has_ended) {
    Close();
    return nullptr;
  }
  remainders_ = run->spool->Leave();
  remainders_.push_back(internal::RandomOf(system_).Next());
  run->halts = true;
  Feed feed = system_.topics().Withdraw(stored_.pattern, stored_.type, target_);
  Close();
  return std::make_unique<RemainderSender>(
      RemainderSender::Parts{system_, stored_.pattern, *type_->values, remainders_.back(), run,
                             std::move(feed), hub_interruptions_});
}

RemainderReceipt GrainFeed::Accept(const RemainderPage& page) {
  const auto progress = run_ == nullptr ? std::nullopt : run_->spool->Accept(page.part, page.first);
  if (!progress.has_value()) return {};
  heard_at_ = system_.clock().Now();
  return {.is_awaited = true, .received = progress->received, .is_complete = progress->is_complete};
}

bool GrainFeed::AwaitsRemainders() {
  if (run_ == nullptr || !run_->spool->awaits()) return false;
  if (system_.clock().Now() - heard_at_ < kRemainderSilenceMax) return true;
  run_->spool->GiveUp();
  return false;
}

StoredSubscription GrainFeed::Stored() const {
  StoredSubscription stored = stored_;
  if (stored.options.IsUnnamedReplay()) stored.handled = *handled_;
  if (run_ != nullptr && type_->has_header) stored.interruptions = run_->spool->interruptions();
  return stored;
}

}  // namespace quern::topic

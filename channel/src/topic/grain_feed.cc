#include "topic/grain_feed.h"

#include <utility>

#include "quern/channel/system_topics.h"
#include "quern/runtime/system.h"
#include "topic/subscription.h"

namespace quern::topic {
namespace {

// A courier that notes the last handled sequence, and adds the interruptions of earlier feeds.
class ResumingCourier final : public channel::Courier {
 public:
  ResumingCourier(std::unique_ptr<Courier> inner, const TopicType& type, uint64_t interruptions,
                  std::shared_ptr<std::atomic<uint64_t>> handled)
      : inner_(std::move(inner)),
        type_(type),
        interruptions_(interruptions),
        handled_(std::move(handled)) {}

  Status Take() override {
    Status taken = inner_->Take();
    TopicHeader* const header = taken.ok() ? type_.header(value()) : nullptr;
    if (header != nullptr) header->interruptions += interruptions_;
    return taken;
  }
  // The replay of a parked message has no sequence.
  Status Deliver(const AskOptions& options) override {
    Status delivered = inner_->Deliver(options);
    if (delivered.ok() && origin().sequence != 0) *handled_ = origin().sequence;
    return delivered;
  }

  const channel::ReceiveHandle& handle() const override { return inner_->handle(); }
  bool CanRepeat() const override { return inner_->CanRepeat(); }
  void* value() override { return inner_->value(); }
  const Origin& origin() const override { return inner_->origin(); }
  void Announce(ChannelClosed closed) override { inner_->Announce(std::move(closed)); }
  bool Encode(std::string* bytes) const override { return inner_->Encode(bytes); }
  Status Decode(std::string_view bytes) override { return inner_->Decode(bytes); }

 private:
  const std::unique_ptr<Courier> inner_;
  const TopicType& type_;
  const uint64_t interruptions_;
  const std::shared_ptr<std::atomic<uint64_t>> handled_;
};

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
                     bool resumes)
    : system_(*kind.system),
      target_(internal::GrainProxy(system_.core(), *kind.api, kind.kind, key)),
      stored_(std::move(stored)),
      handled_(std::make_shared<std::atomic<uint64_t>>(stored_.handled)),
      resumes_(resumes) {
  for (const SubscriberType* type : kind.types) {
    if (type->values->message.wire_name() == stored_.type) type_ = type;
  }
  if (type_ == nullptr) {
    system_.logger().Log(
        LogLevel::kWarn,
        "the subscription of a grain waits for a program that subscribes to its type",
        {{"grain", target_->Path()}, {"pattern", stored_.pattern}, {"type", stored_.type}});
  } else if (resumes && type_->has_header && !IsDurable(stored_.options.Unpack())) {
    ++stored_.interruptions;
  }
}

Status GrainFeed::Open(bool replaces) {
  if (type_ != nullptr) {
    const auto make_courier = [type = type_, target = target_, earlier = stored_.interruptions,
                               handled = handled_](channel::ReceiveHandle handle) {
      return std::make_unique<ResumingCourier>(type->make_courier(std::move(handle), target),
                                               *type->values, earlier, handled);
    };
    const Status opened =
        system_.topics().Listen(stored_.pattern, *type_->values, target_,
                                resumes_ ? OptionsToResume(Stored()) : stored_.options.Unpack(),
                                type_->delivered_name(), make_courier, resumes_ || replaces);
    if (!opened.ok()) return opened;
  }
  is_open_ = resumes_ = true;
  return absl::OkStatus();
}

void GrainFeed::Close() {
  if (!std::exchange(is_open_, false)) return;
  system_.topics().Forget(stored_.pattern, stored_.type, target_).IgnoreError();
}

StoredSubscription GrainFeed::Stored() const {
  StoredSubscription stored = stored_;
  if (stored.options.IsUnnamedReplay()) stored.handled = *handled_;
  return stored;
}

}  // namespace quern::topic

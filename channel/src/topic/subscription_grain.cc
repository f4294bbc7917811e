#include "topic/subscription_grain.h"

#include <chrono>

#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/system.h"

namespace quern::topic {
namespace {

constexpr Duration kCheckFeedsEvery = std::chrono::seconds(5);

// Within one System the first call counts. Another one may run a release with other options, and a grain
// that replays the log without a name has lost what it had read.
bool Replaces(const StoredSubscription& next, const StoredSubscription& former) {
  if (next.run == former.run) return false;
  return next.options != former.options ||
         (next.options.IsUnnamedReplay() && !next.options.BeginsNow());
}

}  // namespace

// A feed that cannot start does not fail the activation, or its subscription could never be changed.
Status SubscriptionGrain::OnActivate() {
  if (!record_.exists()) {
    internal::ReleaseOwnName();
    return absl::OkStatus();
  }
  if (Status kept = KeepRunning(); !kept.ok()) return kept;
  for (const StoredSubscription& stored : record_->subscriptions) {
    feeds_[{stored.pattern, stored.type}] =
        std::make_unique<GrainFeed>(kind_, key(), stored, /*resumes=*/true);
  }
  return On(CheckFeeds{});
}

void SubscriptionGrain::OnDeactivate(const Status& /*why*/) {
  for (const auto& [name, feed] : feeds_) feed->Close();
  SaveChanges().IgnoreError();  // after a failure, the latest messages come again
}

Status SubscriptionGrain::On(const AddSubscription& add) {
  const std::pair name(add.subscription.pattern, add.subscription.type);
  if (const auto former = feeds_.find(name); former != feeds_.end()) {
    if (!Replaces(add.subscription, former->second->Stored())) return former->second->Open();
    former->second->Close();
  }
  CheckLater();  // this also continues the former feed if the new one is refused
  auto feed = std::make_unique<GrainFeed>(kind_, key(), add.subscription, /*resumes=*/false);
  Status ready = feed->Open(/*replaces=*/feeds_.contains(name));
  if (ready.ok() && feeds_.empty()) ready = KeepRunning();
  if (!ready.ok()) return ready;
  feeds_[name] = std::move(feed);
  return SaveChanges();
}

StatusOr<bool> SubscriptionGrain::On(const RemoveSubscription& remove) {
  const bool removed = feeds_.erase({remove.pattern, remove.type}) > 0;
  if (Status saved = SaveChanges(); !saved.ok()) return saved;
  if (feeds_.empty()) {
    internal::ReleaseOwnName();
    DeactivateSoon();
  }
  return removed;
}

Status SubscriptionGrain::On(const CheckFeeds&) {
  check_is_due_ = false;
  for (const auto& [name, feed] : feeds_) {
    const Status opened = feed->is_open() ? absl::OkStatus() : feed->Open();
    if (!opened.ok() && !std::exchange(has_warned_, true)) {
      kind_.system->logger().Log(
          LogLevel::kWarn, "the subscription of a grain has not started, and is tried again",
          {{"grain", GrainId(kind_.kind, key())}, {"pattern", name.first}, {"why", opened}});
    }
    if (!opened.ok() || feed->Stored().options.IsUnnamedReplay()) CheckLater();
  }
  return SaveChanges();
}

// Even a node that has relocation disabled keeps it, because it is not given as new.
Status SubscriptionGrain::KeepRunning() {
  const StatusOr<bool> kept = internal::KeepOwnName(
      "the subscription of " + GrainId(kind_.kind, key()).ToString(), /*is_new=*/false);
  if (kept.ok()) StayActive();
  return kept.status();
}

Status SubscriptionGrain::SaveChanges() {
  std::vector<StoredSubscription> present;
  for (const auto& [name, feed] : feeds_) present.push_back(feed->Stored());
  if (present == record_->subscriptions) return absl::OkStatus();
  record_->subscriptions = std::move(present);
  return feeds_.empty() ? record_.Clear() : record_.Save();
}

void SubscriptionGrain::CheckLater() {
  if (!std::exchange(check_is_due_, true)) After(kCheckFeedsEvery, CheckFeeds{});
}

}  // namespace quern::topic

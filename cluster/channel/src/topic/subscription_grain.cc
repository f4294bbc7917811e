#include "topic/subscription_grain.h"

#include <chrono>

#include "quern/channel/internal/subscription_moves.h"
#include "quern/runtime/internal/grain_access.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/system.h"
#include "topic/subscription.h"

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
    std::vector<uint64_t> remainders;
    for (const auto& [pattern, type, id] : record_->remainders) {
      if (pattern == stored.pattern && type == stored.type) remainders.push_back(id);
    }
    feeds_[{stored.pattern, stored.type}] =
        std::make_unique<GrainFeed>(kind_, key(), stored, /*resumes=*/true, std::move(remainders));
  }
  return On(CheckFeeds{});
}

void SubscriptionGrain::OnDeactivate(const Status& /*why*/) {
  System& system = *kind_.system;
  const bool has_successor =
      !internal::IsStopping(system) && !system.Service<SubscriptionMoves>().IsLastHost(id().kind);
  std::vector<std::unique_ptr<RemainderSender>> senders;
  for (const auto& [name, feed] : feeds_) {
    if (has_successor) senders.push_back(feed->Leave());
    feed->Close();
  }
  // After a failure, the latest durable messages come again. The next feed may then not await the plain
  // ones, and their senders count them as dropped.
  SaveChanges().IgnoreError();
  for (auto& sender : senders) Start(std::move(sender));
}

Status SubscriptionGrain::On(const AddSubscription& add) {
  const std::pair name(add.subscription.pattern, add.subscription.type);
  StoredSubscription next = add.subscription;
  std::vector<uint64_t> remainders;
  if (const auto former = feeds_.find(name); former != feeds_.end()) {
    if (!Replaces(add.subscription, former->second->Stored())) return former->second->Open();
    if (!IsDurable(next.options.Unpack())) {
      Start(former->second->Leave());
      remainders = former->second->remainders();
      next.interruptions = former->second->Stored().interruptions;
    }
    former->second->Close();
  }
  CheckLater();  // this also continues the former feed if the new one is refused
  auto feed = std::make_unique<GrainFeed>(kind_, key(), std::move(next), /*resumes=*/false,
                                          std::move(remainders));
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
    if (!opened.ok() || feed->AwaitsRemainders() || feed->Stored().options.IsUnnamedReplay())
      CheckLater();
  }
  return SaveChanges();
}

StatusOr<RemainderReceipt> SubscriptionGrain::On(const RemainderPage& page) {
  const auto found = feeds_.find({page.pattern, page.type});
  if (found == feeds_.end()) return RemainderReceipt{.is_unsubscribed = true};
  if (!found->second->is_open()) {
    return absl::UnavailableError("the subscription to " + page.pattern + " has not started");
  }
  RemainderReceipt receipt = found->second->Accept(page);
  receipt.home_term = epoch().home_term;
  if (receipt.is_awaited) CheckLater();  // the feed may have begun to wait again
  return receipt;
}

void SubscriptionGrain::Start(std::unique_ptr<RemainderSender> sender) const {
  if (sender != nullptr) RemainderSender::Start(std::move(sender), Self(), epoch().home_term);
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
  std::vector<AwaitedRemainder> remainders;
  for (const auto& [name, feed] : feeds_) {
    present.push_back(feed->Stored());
    for (const uint64_t id : feed->remainders())
      remainders.push_back({name.first, name.second, id});
  }
  if (present == record_->subscriptions && remainders == record_->remainders)
    return absl::OkStatus();
  record_->remainders = std::move(remainders);
  record_->subscriptions = std::move(present);
  return feeds_.empty() ? record_.Clear() : record_.Save();
}

void SubscriptionGrain::CheckLater() {
  if (!std::exchange(check_is_due_, true)) After(kCheckFeedsEvery, CheckFeeds{});
}

}  // namespace quern::topic

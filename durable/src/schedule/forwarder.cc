#include "schedule/forwarder.h"

#include <algorithm>
#include <chrono>

#include "delivery/retry.h"
#include "quern/runtime/logger.h"
#include "quern/support/fixed_homes.h"

namespace quern::schedule {
namespace {

constexpr Duration kSweepEvery = std::chrono::seconds(30);
constexpr size_t kSweepJobsMax = 64;
constexpr size_t kSweepLooksPerTurn = 1024;

}  // namespace

Forwarder::Forwarder(internal::OwnActivation shard, std::shared_ptr<internal::ScheduleHomes> homes,
                     ScheduleTable& table)
    : shard_(shard),
      homes_(std::move(homes)),
      fixed_homes_(shard.system().Service<internal::ScheduleHomesSlot>().IsTied(shard.id())
                       ? nullptr
                       : dynamic_cast<const support::FixedHomes*>(homes_.get())),
      table_(table),
      steps_(std::make_shared<AnswerBox<Step>>(shard.system().Grain<ShardApi>(shard.id().key))) {}

bool Forwarder::MayBeElsewhere(const GrainId& receiver) const {
  if (homes_->MayFollow(receiver) || !PossibleGlobalHomeOf(receiver).empty()) return true;
  const StatusOr<std::string> home = FixedHomeOf(receiver);
  return !home.ok() || !home->empty();
}

bool Forwarder::ShouldMove(const GrainId& receiver) const {
  return homes_->MayFollow(receiver) ||
         (fixed_homes_ != nullptr && fixed_homes_->IsHostedInOtherHome(receiver));
}

StatusOr<std::string> Forwarder::FixedHomeOf(const GrainId& receiver) const {
  return fixed_homes_ == nullptr ? std::string() : fixed_homes_->OtherHomeOf(receiver);
}

std::string Forwarder::PossibleGlobalHomeOf(const GrainId& receiver) const {
  return fixed_homes_ == nullptr ? std::string() : fixed_homes_->PossibleGlobalHomeOf(receiver);
}

Ref<ForwardedApi> Forwarder::ShardOf(const std::string& home) const {
  return shard_.system().Grain<ForwardedApi>(internal::HomeShardKey(home, shard_.id().key),
                                             internal::kHomeShardKind);
}

StatusOr<Ref<ForwardedApi>> Forwarder::HolderOf(const Step& step) const {
  if (!step.home.ok()) return step.home.status();
  if (step.home->empty()) return Ref<ForwardedApi>();
  if (!step.is_fixed) return ShardOf(*step.home);
  return shard_.system().Grain<ForwardedApi>(internal::HomeShardKey(*step.home, shard_.id().key));
}

void Forwarder::FindHome(const GrainId& receiver, bool may_claim, Then then) {
  const auto [job, is_new] = jobs_.try_emplace(receiver);
  job->second.may_claim |= may_claim;
  job->second.waiting.push_back(std::move(then));
  if (is_new) Search(receiver, may_claim);
}

void Forwarder::Search(const GrainId& receiver, bool may_claim) {
  const internal::HarmlessCalls harmless;
  if (!homes_->MayFollow(receiver)) return SearchFixed(receiver);
  homes_->Find(receiver, may_claim,
               [steps = steps_, receiver, may_claim](StatusOr<std::string> home) {
                 steps->Put({receiver, std::move(home), may_claim});
               });
}

// While a kind has no host, schedules in the shard of the home show that the receiver is global.
void Forwarder::SearchFixed(const GrainId& receiver) {
  Step step{.receiver = receiver, .home = FixedHomeOf(receiver), .is_fixed = true};
  const std::string home = PossibleGlobalHomeOf(receiver);
  if (home.empty()) return steps_->Put(std::move(step));
  AskThen(ShardOf(home), ListRequest{{receiver.kind, receiver.key}, /*same_receiver=*/true},
          kForwardTimeout,
          [steps = steps_, step = std::move(step), home](const StatusOr<Listing>& held) mutable {
            if (!held.ok()) {
              step.home =
                  delivery::Prefixed("look for schedules in the home " + home, held.status());
            } else if (!held->rows.empty()) {
              step.home = home;
              step.is_fixed = false;
            }
            steps->Put(std::move(step));
          });
}

void Forwarder::Advance() {
  for (Step& step : steps_->Take()) Take(std::move(step));
}

void Forwarder::Take(Step step) {
  // The job continues when the deletion is stored. Otherwise a crash would hand the schedules over
  // again, after a request has cancelled them.
  if (!step.adopted.empty()) {
    for (const ScheduleId& id : std::exchange(step.adopted, {})) table_.Cancel(id);
    return steps_->Put(std::move(step));
  }
  if (step.home.ok() && !step.home->empty()) {
    Page page = table_.PageOf(step.receiver);
    if (!page.entries.empty()) return HandOver(step, std::move(page));
  } else if (step.home.ok() && !step.claimed && jobs_.at(step.receiver).may_claim) {
    return Search(step.receiver, /*may_claim=*/true);
  }
  std::vector<Then> waiting = std::move(jobs_.extract(step.receiver).mapped().waiting);
  for (Then& then : waiting) then(HolderOf(step));
  if (step.home.ok() || !waiting.empty() || std::exchange(warned_, true)) return;
  shard_.system().logger().Log(
      LogLevel::kWarn, "schedules cannot move to the home of their grain yet, and tick from here",
      {{"receiver", step.receiver}, {"why", step.home.status().ToString()}});
}

// The schedules continue to tick here until the home has them, so a tick may be repeated.
void Forwarder::HandOver(const Step& step, Page page) {
  Step next{.receiver = step.receiver, .home = step.home, .is_fixed = step.is_fixed};
  for (const Entry& entry : page.entries) next.adopted.push_back(entry.id);
  AskThen(*HolderOf(step), AdoptRequest{std::move(page)}, kForwardTimeout,
          [steps = steps_, next = std::move(next)](const Status& adopted) mutable {
            if (!adopted.ok()) {
              next.adopted.clear();
              next.home = delivery::Prefixed("move schedules to the home " + *next.home, adopted);
            }
            steps->Put(std::move(next));
          });
}

// A sweep is repeated, because a home may be unavailable, and a named actor gets one by its spawn.
bool Forwarder::Sweep(Time now) {
  if (!swept_to_.has_value()) {
    const bool had_begun = std::exchange(homes_had_begun_, homes_->HaveBegun());
    if (now < sweep_at_ && had_begun == homes_had_begun_) return false;
    swept_to_.emplace();
    warned_ = false;
  }
  for (size_t looks = 0; jobs_.size() < kSweepJobsMax; ++looks) {
    if (looks == kSweepLooksPerTurn) return true;
    swept_to_ = table_.ReceiverAfter(*swept_to_);
    if (!swept_to_.has_value()) {
      sweep_at_ = TimeAfter(now, kSweepEvery);
      break;
    }
    if (ShouldMove(*swept_to_) && jobs_.try_emplace(*swept_to_).second) {
      Search(*swept_to_, /*may_claim=*/true);
    }
  }
  return false;
}

bool Forwarder::has_requests() const {
  return *forwarded_ > 0 ||
         std::ranges::any_of(jobs_, [](const auto& job) { return !job.second.waiting.empty(); });
}

}  // namespace quern::schedule

#include "stop/accepted_work.h"

#include <algorithm>
#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/channel/internal/subscription_moves.h"
#include "quern/channel/system_channels.h"
#include "quern/channel/system_topics.h"
#include "quern/runtime/internal/cause.h"
#include "quern/runtime/internal/interrupted_tell.h"
#include "quern/runtime/internal/step_calls.h"
#include "quern/runtime/internal/system_access.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/metrics.h"
#include "quern/schedule/metric_names.h"
#include "stop/stop_limits.h"

namespace quern::internal {
namespace {

using cluster::internal::HostRanks;

constexpr Duration kWorkLookEvery = std::chrono::milliseconds(10);
// A batch shows progress only at its end, and may wait behind those of others. So it gets so many times the patience.
constexpr int kStopDeliveryPatience = 3;

constexpr std::pair<UnfinishedWork::Place, const char*> kWorkPlaces[] = {
    {UnfinishedWork::Place::kGrain, "in mailboxes of grains"},
    {UnfinishedWork::Place::kRoute, "for grains that no node has taken"},
    {UnfinishedWork::Place::kActor, "in mailboxes of actors"},
    {UnfinishedWork::Place::kDelivery, "in producers and work pools"},
    {UnfinishedWork::Place::kChannel, "in channels"}};

bool IsMailbox(const UnfinishedWork& work) {
  return work.place == UnfinishedWork::Place::kGrain || work.place == UnfinishedWork::Place::kActor;
}

// Such a handler may wait for the stop itself.
bool IsLastHandler(const WorkRound::Queue& queue) {
  return IsMailbox(queue.first) && queue.left == 1;
}

// The leave waits for the handlers of grains and named actors.
bool GetsTimeLater(const WorkRound::Queue& queue) {
  return IsLastHandler(queue) && !queue.first.grain.kind.empty();
}

// Returns true if the leave can pass the messages on. Other hosts may stop at the same moment, so each waits
// a little. The oldest waits longer, sees the others leave, and finishes the work as the last host.
bool IsLeftToTheLeave(const UnfinishedWork& work, const HostRanks& ranks, Duration waited) {
  if (work.grain.kind.empty()) return false;
  const auto found = ranks.of_kind.find(work.grain.kind);
  if (found == ranks.of_kind.end()) return true;
  if (found->second == HostRanks::Rank::kLast) return false;
  if (IsMailbox(work) && work.open == 1) return true;
  return waited >= kStopMovableWait * (found->second == HostRanks::Rank::kOldest ? 2 : 1);
}

void AddFailure(Status& result, const Status& failure) {
  if (failure.ok()) return;
  result = result.ok() ? failure
                       : Reworded(result, absl::StrCat(result.message(), "; ", failure.message()));
}

}  // namespace

AcceptedWork::AcceptedWork(System& system, Options options)
    : system_(system),
      options_(std::move(options)),
      departure_(system.Service<cluster::internal::Departure>()) {}

void AcceptedWork::Finish(Duration budget) {
  const Time deadline = TimeAfter(options_.clock.Now(), budget);
  for (const UnfinishedWork& work : ListUnfinishedWork(system_)) {
    dropped_before_[work.place] += work.dropped;
  }
  rounds_within_ = std::max(options_.handler_timeout, std::min(budget / 8, kStopRoundsWithin));
  interruptions_ = system_.events().Subscribe<InterruptedTell>(
      [this](const InterruptedTell&) { ++interrupted_; });
  abandonments_ =
      system_.events().Subscribe<AbandonedTell>([this](const AbandonedTell&) { ++abandoned_; });
  late_tells_ = system_.events().Subscribe<LateTell>([this](const LateTell&) { ++late_; });
  topics_.Begin(system_.Service<SystemTopics>().Stats());
  auto& moves = system_.Service<topic::SubscriptionMoves>();
  dropped_in_moves_before_ = moves.dropped();
  system_.Service<SystemChannels>().FinishFeeds();
  began_ = options_.clock.Now();
  // Workflows cannot move before the leave, so they run for as long as other work keeps the node.
  StopOfSteps& steps = system_.Service<StopOfSteps>();
  if (steps.has_steps) Settle(deadline - std::min(options_.handler_timeout, budget / 2));
  steps.has_begun = true;
  Settle(deadline);
  steps.has_waited = true;
  AwaitOutboxes(std::min(deadline, options_.clock.Now() + kStopOutboxWaitMax));
  NoteLeft(Place::kActor);
  left_in_topics_ = LeftInTopics();
  NoteLeft(Place::kChannel);
  bool may_be_last = true;
  for (const auto& [kind, rank] : departure_.Ranks().of_kind) {
    if (rank == HostRanks::Rank::kLast) moves.NoteLastHost(kind);
    may_be_last = may_be_last && rank == HostRanks::Rank::kLast;
  }
  // Other datacenters accept nothing from the last node of this one once it has begun to leave.
  if (may_be_last) AwaitExports(deadline);
}

void AcceptedWork::StopActors() {
  const Time now = options_.clock.Now();
  const Time until = departure_.held_until().value_or(now);
  const Duration patience = std::min(kStopNoticeWait, (until - now) / 4);
  const auto has_arrived = departure_.AnnounceStopOfActors(patience);
  while (!has_arrived() && options_.clock.Now() - now < patience) options_.pause(kWorkLookEvery);
  Settle(TimeAfter(now, (until - now) / 2));
  AwaitMoves(TimeAfter(now, std::min((until - now) / 4 * 3, options_.handler_timeout)));
  NoteLeft(Place::kActor);
  left_in_topics_ = LeftInTopics();
  StopActorsEarly(system_);
  Settle(until);
  AwaitExports(until);
  NoteLeft(Place::kChannel);
  departure_.Release();
}

void AcceptedWork::EndLeave() {
  departure_.Release();
  NoteLeft(Place::kGrain);
}

std::vector<UnfinishedWork> AcceptedWork::Look() {
  const Time now = options_.clock.Now();
  const bool leaves = MayStopActors();
  const HostRanks ranks = departure_.Ranks();
  std::vector<UnfinishedWork> work = ListUnfinishedWork(system_);
  for (UnfinishedWork& buffer : LeftInTopics()) work.push_back(std::move(buffer));
  for (const std::string& node : ranks.leaving) {
    work.push_back({.place = Place::kRoute, .name = "node " + node, .open = 1});
  }
  std::erase_if(work, [&](const UnfinishedWork& one) {
    // Tells that wait for a busy store stay on this node, and the leave has less time for them.
    const bool may_defer = leaves || one.place != Place::kRoute;
    const auto stalled = stalled_.find(WorkRound::KeyOf(one));
    return one.open <= (stalled == stalled_.end() ? 0 : stalled->second) ||
           given_up_.contains(one.grain) ||
           (may_defer && IsLeftToTheLeave(one, ranks, now - *began_));
  });
  look_took_ = options_.clock.Now() - now;
  return work;
}

// A look at very many queues must leave the processor to their work.
void AcceptedWork::Pause() const {
  options_.pause(std::clamp(2 * look_took_, kWorkLookEvery, kStopMovableWait / 2));
}

bool AcceptedWork::IsOver(Time deadline) const {
  const Time now = options_.clock.Now();
  return now >= deadline ||
         (options_.must_leave && now - *began_ >= kStopMovableWait && options_.must_leave());
}

// A look is no snapshot, and can miss a message between two queues. So two in a row must find nothing.
void AcceptedWork::Settle(Time deadline) {
  for (int round = 0; !IsOver(deadline); ++round) {
    if (round >= kStopRoundsMax && options_.clock.Now() - *began_ >= rounds_within_) return;
    std::vector<UnfinishedWork> work = Look();
    if (work.empty()) {
      options_.pause(kWorkLookEvery);
      work = Look();
    }
    if (work.empty()) return;
    AwaitRound(WorkRound(work), deadline);
  }
}

void AcceptedWork::AwaitRound(WorkRound round, Time deadline) {
  const auto is_last = [](const auto& queue) { return GetsTimeLater(queue.second); };
  const auto is_delivery = [](const auto& queue) {
    return queue.second.first.place == Place::kDelivery;
  };
  Time advanced = options_.clock.Now();
  for (;;) {
    Pause();
    const bool has_advanced = round.Update(Look());
    const Time now = options_.clock.Now();
    if (has_advanced) longest_step_ = std::max(longest_step_, now - std::exchange(advanced, now));
    if (round.queues().empty() || IsOver(deadline)) return;
    Duration patience = std::max(options_.handler_timeout, kStopLastHandlerWait);
    if (std::ranges::all_of(round.queues(), is_last)) {
      patience = std::clamp(2 * longest_step_, kStopLastHandlerWait, patience);
    }
    if (std::ranges::any_of(round.queues(), is_delivery)) {
      patience = SaturatingMultiply(patience, kStopDeliveryPatience);
    }
    if (now - advanced < patience) continue;
    if (!CancelBlockers(round)) break;
    advanced = now;
  }
  for (const auto& [key, queue] : round.queues()) {
    stalled_[key] = IsLastHandler(queue) ? 1 : SIZE_MAX;
    if (!IsLastHandler(queue) && cancelled_.contains(queue.first.grain)) {
      given_up_.insert(queue.first.grain);
    }
  }
}

// The messages behind a cancelled handler activate its grain again. Returns false if there is none to cancel.
bool AcceptedWork::CancelBlockers(const WorkRound& round) {
  std::vector<GrainId> blocked;
  for (const auto& [key, queue] : round.queues()) {
    const GrainId& grain = queue.first.grain;
    if (!IsMailbox(queue.first) || IsLastHandler(queue) || grain.kind.empty()) continue;
    if (cancelled_.insert(grain).second) blocked.push_back(grain);
  }
  if (blocked.empty()) return false;
  system_.logger().Log(LogLevel::kWarn,
                       "handlers hold up their mailboxes: the stop cancels their asks and sleeps",
                       {{"grains", blocked.size()},
                        {"first", blocked.front().ToString()},
                        {"advice", "To give them more time, raise stop_handler_timeout."}});
  for (const GrainId& grain : blocked) CancelGrain(system_, grain);
  return true;
}

// Messages that stay in an outbox are saved. They are only late, until their grain is active again.
void AcceptedWork::AwaitOutboxes(Time deadline) {
  while (const auto unconfirmed =
             static_cast<int64_t>(system_.Metrics().Value(metric_names::kOutboxUnconfirmed))) {
    if (IsOver(deadline)) {
      return system_.logger().Log(LogLevel::kInfo,
                                  "outboxes keep messages for the next activation of their grains",
                                  {{"messages", unconfirmed}});
    }
    options_.pause(2 * kWorkLookEvery);
  }
}

// The stop of the actors would cancel the deliveries for which moving subscriptions wait.
void AcceptedWork::AwaitMoves(Time deadline) const {
  const auto& moves = system_.Service<topic::SubscriptionMoves>();
  while (moves.any() && options_.clock.Now() < deadline) options_.pause(kWorkLookEvery);
}

// A former bridge carries messages to other datacenters until their publishers know the next one.
void AcceptedWork::AwaitExports(Time deadline) const {
  const SystemTopics& topics = system_.Service<SystemTopics>();
  const Time began = options_.clock.Now();
  while (options_.clock.Now() < std::min(deadline, began + topics.ExportWait())) {
    options_.pause(kWorkLookEvery);
  }
}

// The first message of a mailbox is being handled. Named actors return their messages to their grains.
void AcceptedWork::NoteLeft(Place place) {
  uint64_t left = 0;
  for (const UnfinishedWork& work : ListUnfinishedWork(system_)) {
    if (work.place != place || work.open == 0) continue;
    if (place == Place::kActor && !work.grain.kind.empty()) continue;
    left += work.open - (IsMailbox(work) ? 1 : 0);
  }
  left_[place] = left;
}

std::vector<UnfinishedWork> AcceptedWork::LeftInTopics() const {
  if (topics_.empty()) return {};
  return topics_.Left(system_.Service<SystemTopics>().Stats());
}

Status AcceptedWork::Dropped() {
  Counts since;
  for (const UnfinishedWork& work : ListUnfinishedWork(system_)) {
    since[work.place] += work.dropped + (IsMailbox(work) ? 0 : work.open);
  }
  for (auto& [place, count] : since) count -= std::min(count, dropped_before_[place]);
  left_[Place::kRoute] = since[Place::kRoute];
  left_[Place::kDelivery] = since[Place::kDelivery];
  // Mailboxes also hold ticks and asks, and dead letters include the tells that the stop has refused.
  uint64_t& of_actors = left_[Place::kActor];
  if (of_actors >= kMailboxCountMax || of_actors > since[Place::kActor])
    of_actors = since[Place::kActor];
  uint64_t total = 0;
  std::string parts;
  const auto add = [&](uint64_t count, const char* words) {
    if (count != 0) absl::StrAppend(&parts, total == 0 ? "" : ", ", count, " ", words);
    total += count;
  };
  for (const auto& [place, words] : kWorkPlaces) add(left_[place], words);
  uint64_t in_topics =
      system_.Service<topic::SubscriptionMoves>().dropped() - dropped_in_moves_before_;
  for (const UnfinishedWork& buffer : left_in_topics_) in_topics += buffer.open;
  add(in_topics, "in subscriptions");
  add(abandoned_, "in stashes and named actors");
  add(late_, "that other nodes told to actors after these had stopped");
  add(interrupted_, "in handlers that were cancelled or could not save");
  if (total == 0) return absl::OkStatus();
  return absl::DeadlineExceededError(absl::StrCat(
      "the stop has dropped ", total, " of the accepted messages (", parts,
      "): stop senders before their receivers, or raise stop_timeout and stop_handler_timeout"));
}

Status AcceptedWork::Report(Status stopped) {
  if (!dropped_) dropped_ = began_ ? Dropped() : absl::OkStatus();
  AddFailure(stopped, FailedLastSaves(system_));
  AddFailure(stopped, *dropped_);
  if (const uint64_t tells = departure_.unconfirmed_tells(); tells != 0) {
    AddFailure(stopped, absl::DeadlineExceededError(
                            absl::StrCat("the stop may have dropped ", tells,
                                         " tells that their peers have not confirmed: check those "
                                         "peers, and ask where a message must arrive")));
  }
  return stopped;
}

}  // namespace quern::internal

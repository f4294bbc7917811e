#include "schedule/forwarder.h"

#include <algorithm>
#include <chrono>

#include "delivery/retry.h"
#include "quern/runtime/logger.h"
#include "quern/support/fixed_homes.h"

namespace quern::schedule {
namespace {

using support::Belonging;

constexpr Duration kSweepEvery = std::chrono::seconds(30);
constexpr Duration kRecountAfter = std::chrono::seconds(1);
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
      peers_(dynamic_cast<const support::SchedulePeers*>(fixed_homes_)),
      table_(table),
      steps_(std::make_shared<AnswerBox<Step>>(shard.system().Grain<ShardApi>(shard.id().key))) {
  if (peers_ != nullptr) lookout_.emplace(shard, *peers_, table);
}

// A shard that serves all datacenters is the only place besides the homes.
Belonging Forwarder::BelongingOf(const GrainId& receiver) const {
  return peers_ == nullptr ? Belonging::kLocal : peers_->BelongingOf(receiver);
}

bool Forwarder::IsStray(const GrainId& receiver) const {
  const Belonging belonging = BelongingOf(receiver);
  return belonging == Belonging::kStray || belonging == Belonging::kUnknown;
}

// Other datacenters cannot call the shards of one that is drained.
std::string Forwarder::HeirOf(const GrainId& receiver) const {
  std::string heir = peers_ == nullptr ? "" : peers_->Places()->heir;
  return !heir.empty() && BelongingOf(receiver) == Belonging::kStray ? heir : "";
}

bool Forwarder::MayBeElsewhere(const GrainId& receiver, Care care) const {
  if (homes_->MayFollow(receiver) || jobs_.contains(receiver) || !HeirOf(receiver).empty())
    return true;
  const StatusOr<std::string> home = FixedHomeOf(receiver);
  if (!home.ok() || !home->empty()) return true;
  return care != Care::kNone && lookout_.has_value() &&
         !lookout_->IsClear(receiver, IsStray(receiver));
}

bool Forwarder::SkipsOlderPeers() const {
  if (peers_ == nullptr) return false;
  const auto places = peers_->Places();
  return std::ranges::any_of(places->peers, [&](const auto& peer) {
    return peer.second != support::PeerState::kWithoutShards &&
           (peer.second == support::PeerState::kOlder || places->has_older_shards ||
            table_.KindsAt({peer.first}) == nullptr);
  });
}

void Forwarder::NoteAdded(const GrainId& receiver) {
  if (IsStray(receiver)) lookout_->NoteStray(receiver.kind);
}

bool Forwarder::HandsOver(const GrainId& receiver) const {
  const auto job = jobs_.find(receiver);
  return job != jobs_.end() && job->second.hands_over;
}

bool Forwarder::ShouldMove(const GrainId& receiver) const {
  return homes_->MayFollow(receiver) || !HeirOf(receiver).empty() ||
         (fixed_homes_ != nullptr && fixed_homes_->IsHostedInOtherHome(receiver));
}

// Without a host, two schedules of one name may belong to two receivers.
bool Forwarder::ShouldMerge(const GrainId& receiver) const {
  return lookout_.has_value() &&
         (merging_.contains(receiver.kind) || lookout_->kinds_to_merge().contains(receiver.kind)) &&
         BelongingOf(receiver) != Belonging::kUnknown;
}

bool Forwarder::Concerns(const GrainId& receiver) const {
  const auto is_about_it = [&](const auto& one) {
    return one.first.receiver.receiver() == receiver;
  };
  return jobs_.contains(receiver) || std::ranges::any_of(questions_, is_about_it) ||
         ShouldMove(receiver) || ShouldMerge(receiver);
}

void Forwarder::ShowStrays(const Page& page, PageSummary& summary) const {
  for (const Entry& entry : page.entries) {
    const auto example = std::ranges::find(summary.kinds, entry.id.kind, &ScheduleId::kind);
    if (example != summary.kinds.end() && IsStray(entry.id.receiver())) example->key = entry.id.key;
  }
}

// Without a host, any kind that the rule names looks like one with fixed homes.
StatusOr<std::string> Forwarder::FixedHomeOf(const GrainId& receiver) const {
  if (BelongingOf(receiver) != Belonging::kStray) return std::string();
  return fixed_homes_->OtherHomeOf(receiver);
}

Ref<ForwardedApi> Forwarder::ShardOf(const std::string& home) const {
  return shard_.system().Grain<ForwardedApi>(internal::HomeShardKey(home, shard_.id().key),
                                             internal::kHomeShardKind);
}

StatusOr<Ref<ForwardedApi>> Forwarder::HolderOf(const Step& step, Care care) const {
  if (!step.home.ok()) return step.home.status();
  if (care != Care::kNone && step.findings.has_value()) {
    if (!step.findings->failure.ok()) return step.findings->failure;
    // An older version moves the schedules of a global grain to its home by itself.
    const bool has_home = !step.home->empty() && !step.is_fixed;
    if (care == Care::kAll && !step.findings->older.empty() && !has_home) {
      return absl::UnavailableError("an older version in " + step.findings->older +
                                    " may hold schedules of " + step.receiver.ToString() +
                                    ": repeat the call when all nodes are upgraded");
    }
  }
  if (step.home->empty()) return Ref<ForwardedApi>();
  if (!step.is_fixed) return ShardOf(*step.home);
  return shard_.system().Grain<ForwardedApi>(internal::HomeShardKey(*step.home, shard_.id().key));
}

void Forwarder::FindHome(const GrainId& receiver, bool may_claim, Care care, Then then) {
  const auto [job, is_new] = jobs_.try_emplace(receiver);
  job->second.may_claim |= may_claim;
  job->second.looks |= care != Care::kNone;
  job->second.waiting.emplace_back(care, std::move(then));
  if (is_new) Search(receiver, may_claim);
}

void Forwarder::Search(const GrainId& receiver, bool may_claim) {
  const internal::HarmlessCalls harmless;
  if (!homes_->MayFollow(receiver)) {
    return steps_->Put({.receiver = receiver, .home = FixedHomeOf(receiver), .is_fixed = true});
  }
  homes_->Find(receiver, may_claim,
               [steps = steps_, receiver, may_claim](StatusOr<std::string> home) {
                 steps->Put({receiver, std::move(home), may_claim});
               });
}

void Forwarder::Answer(const LookRequest& request, Deferred<Looked> reply) {
  if (!lookout_.has_value()) {
    reply.Answer(Looked());
    return;
  }
  lookout_->Hear(request);
  questions_.emplace_back(request, std::move(reply));
}

// Two shards may be about to store the first schedule of one receiver. The first by name wins: it answers when it
// has finished, and the other answers at once and looks again. This is the wound-wait rule of databases.
void Forwarder::AnswerPeers() {
  for (auto& [question, reply] : std::exchange(questions_, {})) {
    const GrainId receiver = question.receiver.receiver();
    if (const auto job = jobs_.find(receiver); job != jobs_.end() && job->second.is_open) {
      if (peers_->Places()->own < question.from) {
        questions_.emplace_back(std::move(question), std::move(reply));
        continue;
      }
      job->second.is_overtaken = true;
    }
    reply.Answer(lookout_->Answer(table_.Holds(receiver)));
  }
}

void Forwarder::Advance() {
  AnswerPeers();
  for (Step& step : steps_->Take()) Take(std::move(step));
  if (!lookout_.has_value()) return;
  for (auto& [receiver, findings] : lookout_->TakeFindings()) Follow(receiver, std::move(findings));
}

void Forwarder::Take(Step step) {
  Job& job = jobs_.at(step.receiver);
  job.hands_over = false;
  // The job continues when the deletion is stored. Otherwise a crash would hand the schedules over
  // again, after a request has cancelled them.
  if (!step.adopted.empty()) {
    for (const ScheduleId& id : std::exchange(step.adopted, {})) table_.Cancel(id);
    recount_at_ = std::min(recount_at_, TimeAfter(shard_.system().clock().Now(), kRecountAfter));
    return steps_->Put(std::move(step));
  }
  if (!step.home.ok()) return Finish(step);
  if (step.home->empty() && !step.findings.has_value()) {
    if (!step.claimed && job.may_claim) return Search(step.receiver, /*may_claim=*/true);
    step.home = HeirOf(step.receiver);
    step.is_fixed = true;
  }
  if (!step.home->empty() && !step.keeps) {
    Page page = table_.PageOf(step.receiver);
    if (!page.entries.empty()) return HandOver(std::move(step), std::move(page));
  }
  // The shard of another datacenter looks by itself.
  const bool is_passed_on = step.is_fixed && !step.home->empty();
  if (job.looks && lookout_.has_value() && !step.findings.has_value() && !is_passed_on)
    return Look(std::move(step));
  if (std::exchange(job.is_overtaken, false) && step.home->empty())
    return Search(step.receiver, job.may_claim);
  Finish(step);
}

void Forwarder::Look(Step step) {
  const GrainId receiver = step.receiver;
  Job& job = jobs_.at(receiver);
  job.is_open = step.home->empty() && IsStray(receiver);
  job.is_overtaken = false;
  job.looking = std::move(step);
  // The peers store the kind before they answer, so they know of a stray before it exists.
  if (job.is_open) lookout_->NoteStray(receiver.kind);
  if (auto findings = lookout_->Look(receiver, job.is_open)) Follow(receiver, *std::move(findings));
}

// Between datacenters, schedules without a home move only to one whose name comes first, so two shards never swap
// theirs. A request therefore begins at the last holder, and collects them on its way.
void Forwarder::Follow(const GrainId& receiver, Lookout::Findings findings) {
  Job& job = jobs_.at(receiver);
  Step step = *std::exchange(job.looking, std::nullopt);
  const bool is_unknown = job.is_open && BelongingOf(receiver) == Belonging::kUnknown;
  if (is_unknown && !findings.holder.empty() && !table_.Holds(receiver)) {
    findings.failure.Update(absl::UnavailableError(
        findings.holder + " holds schedules of " + receiver.ToString() +
        ", whose scope is unknown: host that kind on a node, or call in that datacenter"));
  }
  if (findings.failure.ok() && !findings.holder.empty() && !is_unknown) {
    step.home = findings.holder;
    step.is_fixed = true;
    step.keeps = !job.is_open || findings.holder > peers_->Places()->own;
  } else if (findings.failure.ok() && !findings.home.empty()) {
    step.home = findings.home;
    step.is_fixed = false;
  }
  step.findings = std::move(findings);
  Take(std::move(step));
}

// The schedules continue to tick here until the home has them, so a tick may be repeated.
void Forwarder::HandOver(Step step, Page page) {
  const internal::HarmlessCalls harmless;
  jobs_.at(step.receiver).hands_over = true;
  const Ref<ForwardedApi> holder = *HolderOf(step, Care::kNone);
  for (const Entry& entry : page.entries) step.adopted.push_back(entry.id);
  AskThen(holder, AdoptRequest{std::move(page)}, kForwardTimeout,
          [steps = steps_, next = std::move(step)](const Status& adopted) mutable {
            if (!adopted.ok()) {
              next.adopted.clear();
              next.home = delivery::Prefixed("move schedules to the home " + *next.home, adopted);
            }
            steps->Put(std::move(next));
          });
}

void Forwarder::Finish(const Step& step) {
  Job job = std::move(jobs_.extract(step.receiver).mapped());
  if (!questions_.empty()) {
    const internal::HarmlessCalls harmless;
    shard_.system().Grain<ShardApi>(shard_.id().key).Tell(Poll{});
  }
  for (auto& [care, then] : job.waiting) then(HolderOf(step, care));
  const Status status = HolderOf(step, Care::kReachable).status();
  if (!job.waiting.empty()) return;
  // A later holder may bring its schedules here, and those have to move on.
  if (job.looks && (!status.ok() || step.keeps))
    lookout_->kinds_to_merge().insert(step.receiver.kind);
  if (status.ok() || std::exchange(warned_, true)) return;
  shard_.system().logger().Log(
      LogLevel::kWarn, "schedules cannot move to the home of their grain yet, and tick from here",
      {{"receiver", step.receiver}, {"why", status.ToString()}});
}

// A sweep is repeated, because a home may be unavailable, and a named actor gets one by its spawn.
Time Forwarder::Sweep(Time now) {
  const bool sweeps = swept_to_.has_value() || BeginSweep(now);
  for (size_t looks = 0; sweeps && jobs_.size() < kSweepJobsMax; ++looks) {
    if (looks == kSweepLooksPerTurn) return now;
    swept_to_ = table_.ReceiverAfter(*swept_to_);
    if (!swept_to_.has_value()) {
      EndSweep(now);
      break;
    }
    Visit(*swept_to_);
  }
  const Time exchange_at = lookout_.has_value() ? lookout_->Exchange() : kNever;
  return swept_to_.has_value() ? exchange_at : std::min(exchange_at, recount_at_);
}

bool Forwarder::BeginSweep(Time now) {
  const bool had_begun = std::exchange(homes_had_begun_, homes_->HaveBegun());
  const bool had_heir =
      std::exchange(had_heir_, peers_ != nullptr && !peers_->Places()->heir.empty());
  if (now < std::min(sweep_at_, recount_at_) && had_begun == homes_had_begun_ &&
      had_heir == had_heir_)
    return false;
  swept_to_.emplace();
  recount_at_ = kNever;
  warned_ = false;
  if (!lookout_.has_value()) return true;
  merging_ = std::exchange(lookout_->kinds_to_merge(), {});
  lookout_->BeginCount();
  for (const auto& [receiver, job] : jobs_) {
    if (job.is_open) lookout_->NoteStray(receiver.kind);
  }
  return true;
}

void Forwarder::Visit(const GrainId& receiver) {
  const bool holds = table_.Holds(receiver);
  if (holds) NoteAdded(receiver);
  const bool merges = holds && ShouldMerge(receiver);
  if (!merges && !ShouldMove(receiver)) return;
  const auto [job, is_new] = jobs_.try_emplace(receiver);
  job->second.looks |= merges;
  if (is_new) Search(receiver, /*may_claim=*/true);
}

// The summary of an older version may show a receiver of this datacenter in place of a stray.
void Forwarder::EndSweep(Time now) {
  sweep_at_ = TimeAfter(now, kSweepEvery);
  if (!lookout_.has_value()) return;
  for (const auto& [number, summary] : table_.cold().summaries()) {
    for (const ScheduleId& example : summary.kinds) {
      const GrainId receiver = example.receiver();
      if (ShouldMerge(receiver)) lookout_->kinds_to_merge().insert(receiver.kind);
      if (summary.made.has_value() ? IsStray(receiver) : BelongingOf(receiver) != Belonging::kLocal)
        lookout_->NoteStray(receiver.kind);
    }
  }
  merging_.clear();
  lookout_->EndCount();
}

bool Forwarder::has_requests() const {
  return *forwarded_ > 0 ||
         std::ranges::any_of(jobs_, [](const auto& job) { return !job.second.waiting.empty(); });
}

}  // namespace quern::schedule

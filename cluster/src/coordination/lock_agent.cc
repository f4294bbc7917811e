#include "coordination/lock_agent.h"

#include <algorithm>
#include <string>
#include <vector>

#include <absl/strings/str_cat.h>

#include "quern/cluster/lock_limits.h"
#include "quern/cluster/protocol_message.h"
#include "quern/runtime/check.h"

namespace quern::cluster {
namespace {

// After so many lost races for the record of a global lock, callers get it through the queue. After twice as many, a release
// puts a barrier there.
constexpr int kLockRacesMax = 2;
// These are parts of a turn. Callers that get no place in the queue enter the lobby after the first, and a
// process that writes to the queue reads the lobby once in the second.
constexpr int kLobbyAfterPart = 4;
constexpr int kLobbyReadPart = 10;

std::string WhyTaken(const LockState& state) {
  const std::vector<LockHolder>& holders = state.info.holders;
  if (holders.empty()) return "other callers are ahead, or the time was too short to take it";
  std::string text = absl::StrCat("it is held by ", state.is_own ? "a guard on this node, " : "",
                                  holders.front().node);
  if (!holders.front().datacenter.empty())
    absl::StrAppend(&text, " in ", holders.front().datacenter);
  if (holders.size() > 1) absl::StrAppend(&text, " and ", holders.size() - 1, " more");
  return absl::StrCat(text, " (token ", holders.front().token.ToString(), ")");
}

}  // namespace

LockAgent::LockAgent(LockContext& context, const KeySpace& keys, const LockName& name)
    : context_(context),
      name_(name),
      lock_(context, keys.Key(name.type(), name.text), lock_value_,
            [this](Cause cause) { OnLockChanged(cause); }),
      queue_(context, keys.Key(name.type() + "_queue", name.text), queue_value_,
             [this](Cause cause) { OnQueueChanged(cause); }) {
  if (!context.is_global()) return;
  lobby_.emplace(context, keys.Key(name.type() + "_lobby", name.text), lobby_value_,
                 [this](Cause) { Step(); });
}

void LockAgent::Add(std::shared_ptr<LockRequest> request) {
  const uint64_t number = callers_.Add(std::move(request));
  if (queue_.fresh_at() > context_.node.clock.Now() - kLockOrderSlack) {
    queue_trusted_through_ = number;
  }
  Step();
}

void LockAgent::Add(const std::shared_ptr<LockReading>& reading) {
  callers_.Add(reading);
  needs_record_ |= reading->needs_record();
  if (reading->follows()) lock_.Watch();
  Step();
}

void LockAgent::Withdraw(const LockRequest& request) {
  callers_.Withdraw(request);
  Step();
}

void LockAgent::Refresh() {
  if (callers_.NewestUnanswered({}) != 0) {
    lock_wanted_through_ = queue_wanted_through_ = ++context_.last_number;
  }
  Step();
}

void LockAgent::Reread() {
  lock_wanted_through_ = ++context_.last_number;
  Step();
}

void LockAgent::Tick(Duration poll_every) {
  callers_.Review();
  callers_.has_followers() ? lock_.Watch() : lock_.StopWatching();
  const Time read_at = std::min(lock_.fresh_at(), queue_.fresh_at());
  read_at <= context_.node.clock.Now() - poll_every ? Refresh() : Step();
}

bool LockAgent::only_holds() const {
  return !name_.is_election && callers_.has_holders() && callers_.NewestUnanswered({}) == 0;
}

// A releaser writes the lock and then reads the queue, and a waiter writes the queue and then reads the
// lock. So at least one of the two sees the other's write, as in Dekker's algorithm.
void LockAgent::OnLockChanged(Cause cause) {
  if (cause == Cause::kTried && lobby_ && lock_.trouble().empty()) ++lock_races_lost_;
  if (cause == Cause::kApplied) lock_races_lost_ = 0;
  const bool is_full =
      !lock_value_.grants().empty() && lock_value_.grants(0).claim().permits() == 0;
  if (cause != Cause::kOther && !is_full) queue_wanted_through_ = ++context_.last_number;
  Step();
}

void LockAgent::OnQueueChanged(Cause cause) {
  if (cause != Cause::kOther) lock_wanted_through_ = ++context_.last_number;
  if (cause == Cause::kApplied) {
    entering_since_ = kNever;
    queue_.Yield();
  }
  Step();
}

LockSituation LockAgent::Situation() const {
  return {.lock = lock_value_,
          .revision = lock_.revision(),
          .queue = queue_value_,
          .process = context_.process,
          .wishes = callers_.wishes(),
          .is_in_use =
              [this](uint64_t number) {
                return number == kPresumedGrant ? lets_holders_stop() : callers_.IsInUse(number);
              },
          .is_gone = [this](const v1::LockClaim& claim) { return context_.IsGone(claim); },
          .lobby = lobby_value_,
          .barrier = Barrier()};
}

std::optional<v1::LockClaim> LockAgent::Barrier() const {
  if (lock_races_lost_ < 2 * kLockRacesMax || callers_.oldest_release() == 0) return std::nullopt;
  v1::LockClaim claim;
  claim.set_process_id(context_.process);
  claim.set_number(callers_.oldest_release());
  claim.set_incarnation(context_.incarnation);
  return claim;
}

// A record that has vanished was retired if the lock was free, or if this process has not looked for long.
// Otherwise it was lost, and the next write restores it with its grants.
void LockAgent::ForgetRetired() {
  std::vector<CachedRecord*> records = {&lock_, &queue_};
  if (lobby_) records.push_back(&*lobby_);
  const auto vanished = std::ranges::find_if(records, &CachedRecord::has_vanished);
  if (vanished == records.end() || callers_.has_holders() || lock_.busy() || lock_.unsettled())
    return;
  const auto is_gone = [this](const v1::LockClaim& claim) { return context_.IsGone(claim); };
  if ((*vanished)->seen_at() > context_.node.clock.Now() - kLockRetireAfter / 2 &&
      !IsFree(lock_value_, queue_value_, lobby_value_, is_gone)) {
    return;
  }
  // A release is complete only when the lock record shows that.
  if (callers_.oldest_release() != 0 && !lock_.has_vanished()) return;
  for (CachedRecord* record : records) record->Forget();
  needs_record_ |= callers_.has_followers();
}

void LockAgent::Step() {
  QUERN_DCHECK(context_.node.executor.IsCallerSerialized());
  if (context_.waits_for_session) return;
  if (callers_.wishes().empty() && callers_.oldest_release() == 0) lock_races_lost_ = 0;
  if (lock_.has_vanished() || queue_.has_vanished()) ForgetRetired();
  const Status impediment = context_.impediment();
  if (callers_.has_holders() &&
      (lock_.corrupt() || std::ranges::any_of(lock_value_.grants(), IsPresumed))) {
    holders_stop_by_ = TimeAfter(context_.node.clock.Now(), context_.node.lease.length);
  }
  callers_.Reconcile(lock_value_, lock_.revision(), impediment.ok());
  if (!impediment.ok()) callers_.RefuseTries(impediment, UINT64_MAX, {});
  if (lock_.busy()) {
    if (Status trouble = Trouble(); !trouble.ok()) callers_.SetObstacle(std::move(trouble));
    return;
  }
  if (lock_.corrupt()) {
    const std::string why =
        "its record " + lock_.key() + " is corrupt; set it aside with: quern repair";
    callers_.Refuse({absl::DataLossError(why)}, lock_.fresh_through());
  }
  // The first waiters are the oldest, so under overload they would get their grants just too late.
  callers_.DropExpiring(TimeAfter(context_.node.clock.Now(), 2 * lock_.round_trip()),
                        known_through());
  const bool may_grant = impediment.ok() && lock_.fresh_through() != 0 && !lock_.corrupt();
  const LockSituation situation = Situation();
  const uint64_t queue_known_through = std::max(queue_.fresh_through(), queue_trusted_through_);
  const LockPlan plan = PlanLock(
      situation, {.may_grant = may_grant,
                  .queue_known_through = lock_races_lost_ < kLockRacesMax ? queue_known_through : 0,
                  .overtakes = Overtakes()});
  QUERN_DCHECK(plan.granted.empty() || (may_grant && plan.needs_write));
  Answer(situation, plan, impediment);
  const uint64_t unanswered = callers_.NewestUnanswered(plan.granted);

  if (plan.needs_write || lock_.unsettled() ||
      (LacksRecord() && lock_.fresh_through() != 0 && callers_.has_readings())) {
    lock_.is_missing() ? lock_.Create() : lock_.Write(plan.lock);
  } else {
    Offer(plan);
    if (lock_.fresh_through() < std::max(unanswered, lock_wanted_through_)) lock_.Read();
  }
  if (queue_.busy()) return;
  const QueuePlan queue = PlanQueue(situation, plan.granted, may_grant ? known_through() : 0);
  if (lobby_) StepLobby(situation, queue);
  if (queue.needs_write || queue_.unsettled()) {
    queue_.Write(queue.queue);
  } else if (queue_.fresh_through() < std::max(unanswered, queue_wanted_through_)) {
    queue_.Read();
  }
}

// Few processes write to the lobby, so a slow one succeeds there. The winners of the races for the queue
// then enter its claims for it.
void LockAgent::StepLobby(const LockSituation& situation, const QueuePlan& queue) {
  const Time now = context_.node.clock.Now();
  entering_since_ = queue.entering.empty() ? kNever : std::min(entering_since_, now);
  if (lobby_->busy()) return;
  const bool starves = entering_since_ <= now - context_.turn() / kLobbyAfterPart;
  const QueuePlan lobby =
      PlanLobby(situation, starves ? queue.entering : std::vector<v1::LockClaim>());
  if (lobby.needs_write || lobby_->unsettled()) {
    lobby_->Write(lobby.queue);
  } else if (queue.needs_write && lobby_->fresh_at() < now - context_.turn() / kLobbyReadPart) {
    lobby_->Read();
  }
}

// A waiter whose process is paused would block a free lock until its eviction. Each such process gets one
// turn, which counts only as far as a read has shown the lock unchanged.
size_t LockAgent::Overtakes() const {
  if (!stall_ || stall_->revision != lock_.revision() || lock_.fresh_at() < stall_->since) return 0;
  return static_cast<size_t>((lock_.fresh_at() - stall_->since) / context_.turn());
}

void LockAgent::Offer(const LockPlan& plan) {
  if (!plan.due) return stall_.reset();
  if (stall_ && stall_->revision == lock_.revision() && stall_->ticket == plan.due->ticket())
    return;
  stall_ = {lock_.revision(), plan.due->ticket(), context_.node.clock.Now()};
  v1::LockOffer offer;
  offer.set_key(lock_.key());
  context_.peers.Locate(plan.due->claim().process_id(),
                        [&network = context_.node.network, offer](const auto& address) {
                          if (address) network.SendSystem(*address, Pack(offer));
                        });
}

// Returns true if it is known which holders are gone.
bool LockAgent::ExamineHolders() {
  bool known = true;
  for (const v1::LockGrant& grant : lock_value_.grants()) {
    if (grant.claim().process_id() != context_.process)
      known &= context_.peers.Examine(grant.claim());
  }
  return known;
}

// Makes the presumed holders of a repaired lock read its record. Returns why that blocks the lock, or an
// empty string if there is none.
std::string LockAgent::AskPresumedHolders() {
  std::string nodes;
  const bool is_due = context_.node.clock.Now() >= next_inquiry_;
  for (const v1::LockGrant& grant : lock_value_.grants()) {
    if (!IsPresumed(grant) || context_.IsGone(grant.claim())) continue;
    absl::StrAppend(&nodes, nodes.empty() ? "" : ", ", grant.node());
    if (!is_due || grant.claim().process_id() == context_.process) continue;
    next_inquiry_ = TimeAfter(context_.node.clock.Now(), context_.turn());
    v1::GrantCheck check;
    check.set_key(lock_.key());
    check.set_number(kPresumedGrant);
    const auto ask = [&network = context_.node.network, check](const auto& address) {
      if (address) network.CallSystem(*address, Pack(check), kLockTurnMax, [](const auto&) {});
    };
    context_.peers.Locate(grant.claim().process_id(), ask);
  }
  return nodes.empty() ? "" : "its record was repaired, and it may still be held by " + nodes;
}

void LockAgent::Answer(const LockSituation& situation, const LockPlan& plan,
                       const Status& impediment) {
  const Status unanswered = impediment.ok() ? Trouble() : impediment;
  const bool is_asked = callers_.NewestUnanswered(plan.granted) != 0;
  if (!is_asked || known_through() == 0) {
    return callers_.SetObstacle(unanswered.ok() ? Obstacle().Get() : unanswered);
  }
  const bool is_known = ExamineHolders();
  const LockState state = StateOf(situation);
  std::string taken = AskPresumedHolders();
  if (taken.empty()) taken = WhyTaken(state);
  callers_.SetObstacle(unanswered.ok() ? absl::DeadlineExceededError(taken) : unanswered);
  if (!is_known) return;
  callers_.RefuseTries(absl::AbortedError(taken), known_through(), plan.granted);
  if (!LacksRecord()) callers_.Publish(state, known_through());
}

Status LockAgent::Trouble() const {
  const std::string& trouble = lock_.trouble().empty() ? queue_.trouble() : lock_.trouble();
  if (trouble.empty()) return absl::OkStatus();
  return absl::UnavailableError(context_.plane_name() +
                                " is unavailable or has no quorum: " + trouble);
}

LockState LockAgent::StateOf(const LockSituation& situation) const {
  LockState state;
  state.newest = {context_.node.store.number, lock_.revision()};
  for (const v1::LockGrant& grant : lock_value_.grants()) {
    if (IsPresumed(grant) || context_.IsGone(grant.claim())) continue;
    if (state.info.holders.empty()) {
      state.process = grant.claim().process_id();
      state.number = grant.claim().number();
      state.is_own = state.process == context_.process;
    }
    const FencingToken token = TokenOf(grant, context_.node.store.number, lock_.revision());
    state.info.holders.push_back(
        {grant.node(), token, grant.claim().permits(), grant.value(), grant.datacenter()});
  }
  if (!callers_.has_readings()) return state;
  // The own waiters are counted here, because not all of them have a place in the queue.
  state.info.waiters = callers_.wishes().size();
  for (const v1::LockQueue::Waiter& waiter : queue_value_.waiters()) {
    if (waiter.claim().process_id() == context_.process) continue;
    if (StillWaits(situation, waiter)) ++state.info.waiters;
  }
  return state;
}

}  // namespace quern::cluster

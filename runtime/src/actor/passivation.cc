#include "actor/passivation.h"

#include "actor/actor_node.h"
#include "cell/turn.h"
#include "quern/runtime/limits.h"
#include "scheduler/worker.h"

namespace quern::internal {
namespace {

bool HasMessages(const MailboxCell& cell) {
  const Stash* stash = cell.stash();
  return !cell.messages().empty() || (stash != nullptr && stash->size() != 0);
}

}  // namespace

void Passivation::Arm(Turn& turn, Time due) {
  timer_.reset(CellTimer::Arm(*turn.worker, due, CellPtr<Runnable>::Share(turn.cell),
                              ActorNode::kIdleSignal));
}

void Passivation::CountMessage() {
  had_message_ = true;
  handled_.store(handled_.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
}

bool Passivation::MayEnd(Turn& turn) {
  const Time now = turn.worker->ReadClock();
  if (!open_work_.IsOpen(now)) return true;
  if (timer_ == nullptr) Arm(turn, TimeAfter(now, kActivityTouchEvery));
  return false;
}

void Passivation::EndTurn(Turn& turn) {
  if (!had_message_) return;
  open_work_.NoteActivity();
  const Time::rep now = turn.worker->FreshNow().time_since_epoch().count();
  if (now == last_active_ && timer_ != nullptr) {
    had_message_ = false;  // already recorded at this time
    return;
  }
  const bool armed = timer_ != nullptr || idle_max_ == Duration::zero();
  // Recent uses are not recorded again, to save writes. had_message_ stays set then, and Expired()
  // takes it into account.
  if (armed && now - last_active_ < kActivityTouchEvery.count()) return;
  had_message_ = false;
  last_active_ = now;
  if (!armed && !paused_) Arm(turn, TimeAfter(Time(Duration(now)), idle_max_));
}

bool Passivation::Expired(Turn& turn) {
  timer_.reset();
  if (paused_) return false;
  if (spent()) return MayEnd(turn);
  const Time now = turn.worker->ReadClock();
  if (HasMessages(*turn.cell) || open_work_.TakeActivity(now)) {
    had_message_ = true;  // EndTurn() arms the timer again
    return false;
  }
  if (had_message_) last_active_ += kActivityTouchEvery.count();
  had_message_ = false;
  const Time due = TimeAfter(Time(Duration(last_active_)), idle_max_);
  if (now < due) {
    Arm(turn, due);
    return false;
  }
  if (!WindDown::HasBusyDescendants(static_cast<const ActorNode&>(*turn.cell), now)) return true;
  had_message_ = true;
  return false;
}

void Passivation::Pause(bool pause) {
  paused_ = pause;
  RestartIdleTime();
}

void Passivation::RestartIdleTime() {
  timer_.reset();
  had_message_ = true;
}

bool Passivation::MayEvict(Turn& turn) const {
  return !paused_ && !HasMessages(*turn.cell) && !open_work_.IsOpen(turn.worker->ReadClock());
}

std::optional<uint64_t> Passivation::Rank(EvictionPolicy policy, Time now) const {
  const auto last_active = static_cast<uint64_t>(last_active_.load());
  if (last_active == 0 || paused_ || open_work_.IsOpen(now)) return std::nullopt;
  switch (policy) {
    case EvictionPolicy::kLeastFrequentlyUsed:
      return handled_;
    case EvictionPolicy::kMostRecentlyUsed:
      return ~last_active;
    case EvictionPolicy::kLeastRecentlyUsed:
      break;
  }
  return last_active;
}

}  // namespace quern::internal

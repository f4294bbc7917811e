#include "cell/reentrancy.h"

#include <algorithm>

#include "cell/turn.h"
#include "messaging/envelope_extra.h"
#include "messaging/handler_error.h"
#include "scheduler/waiter.h"
#include "scheduler/worker.h"

namespace quern::internal {

// Once the cell is unpinned, another worker may run it: a caller that does not consume the mailbox
// must not touch this object afterwards.
void ReentrancyState::UnlockMark(const Worker& worker) {
  const bool pinned = away_ > 0 || !parked_.empty();
  mark_.UnlockAs(pinned ? worker.index() : ParkMark::kNone);
}

bool ReentrancyState::Park(ScheduledTurn& turn) {
  mark_.Lock();
  parked_.push_back(&turn);
  UnlockMark(*turn.worker);
  return !ending_;
}

void ReentrancyState::Unpark(ScheduledTurn& turn) {
  mark_.Lock();
  std::erase(parked_, &turn);
  UnlockMark(*turn.worker);
}

void ReentrancyState::CancelParked() const {
  for (ScheduledTurn* turn : parked_) Waiter::CancelTurn(*turn);
}

const ScheduledTurn* ReentrancyState::FindParked(const Envelope* asked) const {
  for (const ScheduledTurn* turn : parked_) {
    if (turn->envelope == asked) return turn;
  }
  return parked_.empty() ? nullptr : parked_.front();
}

void ReentrancyState::FailParkedAsks(const Status& why) const {
  for (const ScheduledTurn* turn : parked_) {
    // A handler that waits for an answer has sent its ask.
    const bool had_effects = turn->effects.any() || static_cast<const Turn*>(turn)->wait != nullptr;
    if (turn->envelope != nullptr) FailAsk(turn->envelope, had_effects ? AfterEffects(why) : why);
  }
}

void ReentrancyState::BeginAway(const Worker& worker) {
  mark_.Lock();
  ++away_;
  UnlockMark(worker);
}

uint32_t ReentrancyState::EndAway(const Worker& worker) {
  mark_.Lock();
  const bool last = --away_ == 0;
  const uint32_t deferred = last ? std::exchange(deferred_, 0) : 0;
  UnlockMark(worker);
  return deferred;
}

uint32_t ReentrancyState::Sift(uint32_t bits, uint32_t stop) {
  if (away_ == 0) {
    ending_ = false;
    return std::exchange(deferred_, 0) | bits;
  }
  deferred_ |= bits & ~at_once_;
  if ((deferred_ & stop) != 0) {
    ending_ = true;
    CancelParked();
  }
  return bits & at_once_;
}

bool ReentrancyState::DeferUntilAlone(uint32_t bit) {
  if (away_ == 0) return false;
  deferred_ |= bit;
  return true;
}

bool ReentrancyState::DeferEnd(uint32_t bit) {
  if (!DeferUntilAlone(bit)) return false;
  ending_ = true;
  CancelParked();
  return true;
}

std::vector<Envelope*> ReentrancyState::TakeAsideFrom(uint64_t sender_id) {
  const auto others = std::stable_partition(
      aside_.begin(), aside_.end(),
      [sender_id](const Envelope* envelope) { return SenderIdOf(*envelope) == sender_id; });
  std::vector<Envelope*> taken(aside_.begin(), others);
  aside_.erase(aside_.begin(), others);
  return taken;
}

}  // namespace quern::internal

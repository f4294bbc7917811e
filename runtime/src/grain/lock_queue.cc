#include "grain/lock_queue.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "cell/overload_guard.h"
#include "quern/runtime/internal/cause.h"

namespace quern::internal {
namespace {

// Transactions that have given up leave their places behind until the queue is empty, or until there are so many.
constexpr size_t kLockPlacesMax = 1 << 16;
// The first holds include activations and new connections, so a few brief ones predict nothing.
constexpr Duration kFirstHoldsMin = std::chrono::milliseconds(500);

const transaction::Lock* AsLockRequest(Envelope& envelope) {
  return IsLockRequest(envelope) ? static_cast<const transaction::Lock*>(envelope.message())
                                 : nullptr;
}

}  // namespace

Duration LockQueue::Times::Usual() const {
  const auto known = static_cast<int64_t>(std::min(count_, times_.size()));
  if (known < 2) return Duration::zero();
  const Duration sum =
      std::accumulate(times_.begin(), times_.end(), Duration()) - std::ranges::max(times_);
  return count_ < times_.size() && sum < kFirstHoldsMin ? Duration::zero() : sum / (known - 1);
}

Status LockQueue::Admit(Envelope& ask, Time now) {
  const Time deadline = ask.ask().deadline;
  const transaction::Lock* const lock = AsLockRequest(ask);
  if (deadline <= now || ask.ask_state.load(std::memory_order_relaxed) != 0) {
    if (lock == nullptr) return absl::OkStatus();  // the message loop drops and counts it
    return absl::DeadlineExceededError("other transactions have held it for too long");
  }
  const bool waits_already = now < overloaded_until_ && !callers_.insert(SenderIdOf(ask)).second;
  const auto place = lock == nullptr ? places_.end() : places_.find(lock->Ticket());
  const bool is_known = place != places_.end();
  const bool begins_again = is_known && place->second.attempt != lock->id;
  if (requests_ == 0 || begins_again || (lock == nullptr && !MayBeRefusedEarly(ask)))
    return absl::OkStatus();
  const int64_t own = lock == nullptr ? 0 : 1;
  const auto requests = static_cast<int64_t>(requests_);
  const Duration needed = holds_.Usual() * (requests + 1 + own) +
                          plain_calls_.Usual() * (std::ssize(waiting_) - requests + 1 - own);
  // An eighth is a margin. A flood leaves the last third of its time to callers that have no ask here.
  // A request that was admitted before is refused only if it has become hopeless.
  const Duration reserve = is_known ? Duration::zero() : needed / (waits_already ? 2 : 8);
  const Time end = lock == nullptr ? deadline : TimeAfter(deadline, lock->beyond);
  if (TimeAfter(now, needed + reserve) < end) return absl::OkStatus();
  overloaded_until_ = TimeAfter(now, needed);
  return WithCause(
      absl::UnavailableError("the transactions that wait for it would outlast the timeout"),
      ErrorCause::kOverloaded);
}

void LockQueue::Add(Envelope* envelope) {
  const transaction::Lock* const lock = AsLockRequest(*envelope);
  if (lock == nullptr) return waiting_.push_back(envelope);
  ++requests_;
  if (places_.size() >= kLockPlacesMax + requests_) places_.clear();
  const auto [found, is_new] = places_.try_emplace(lock->Ticket());
  Place& place = found->second;
  if (is_new) place.number = ++last_number_;
  const bool begins_again = std::exchange(place.attempt, lock->id) != lock->id && !is_new;
  const size_t position = begins_again ? PositionOf(place) : waiting_.size();
  waiting_.insert(waiting_.begin() + static_cast<ptrdiff_t>(position), envelope);
}

// A younger request is behind all that had arrived before it, and so behind the earlier tells of this caller. A former
// holder may have blocked the handler that it waited for, so it also stays behind plain asks.
size_t LockQueue::PositionOf(const Place& place) const {
  size_t position = waiting_.size();
  for (size_t i = waiting_.size(); i-- > 0;) {
    const transaction::Lock* const lock = AsLockRequest(*waiting_[i]);
    if (lock == nullptr && place.has_held && waiting_[i]->is_ask()) break;
    if (lock == nullptr) continue;
    const auto other = places_.find(lock->Ticket());
    if (other != places_.end() && other->second.number > place.number) position = i;
  }
  return position;
}

void LockQueue::Withdraw(uint64_t id, const Status& why) {
  for (Envelope* waiting : waiting_) {
    const transaction::Lock* const lock = AsLockRequest(*waiting);
    if (lock == nullptr || lock->id != id) continue;
    FailAsk(waiting, why);
    if (requests_ > 0) --requests_;
  }
}

void LockQueue::NoteHeld(uint64_t ticket, std::optional<Duration> held, bool begins_again) {
  if (begins_again) {
    places_[ticket].has_held = true;
    return;
  }
  if (held.has_value()) holds_.Add(*held);
  if (!places_.empty()) places_.erase(ticket);
}

void LockQueue::NoteGranted(Time now) {
  if (plain_ahead_ != 0) plain_calls_.Add((now - taken_) / std::exchange(plain_ahead_, 0));
}

std::vector<Envelope*> LockQueue::Take(Time now) {
  const auto is_live_request = [](const Envelope* one) {
    return IsLockRequest(*one) && one->ask_state.load(std::memory_order_relaxed) == 0;
  };
  const auto first = std::ranges::find_if(waiting_, is_live_request);
  plain_ahead_ = first == waiting_.end() ? 0 : first - waiting_.begin();
  taken_ = now;
  if (!callers_.empty()) callers_ = {};
  if (waiting_.empty() && !places_.empty()) places_ = {};
  requests_ = 0;
  return std::exchange(waiting_, {});
}

}  // namespace quern::internal

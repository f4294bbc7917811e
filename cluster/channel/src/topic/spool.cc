#include "topic/spool.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "topic/subscription.h"

namespace quern::topic {
namespace {

// The room beyond kSpoolBytesFull is for the streams that have waited for a kBlock subscription.
constexpr size_t kSpoolBytesFull = 4U << 20;
constexpr size_t kSpoolBytesMax = 32U << 20;
// A subscriber gets this long for the backlog of a move. After that `when_full` applies to it.
constexpr Duration kCatchUpTime = std::chrono::seconds(10);

SpooledMessage CopyOf(const Publication& publication, uint64_t origin) {
  return {.topic = std::string(publication.topic),
          .node = std::string(publication.node),
          .value = std::string(publication.value),
          .sign = publication.sign,
          .log_sequence = publication.log_sequence,
          .origin = origin,
          .number = publication.number};
}

}  // namespace

Spool::Spool(const Clock& clock, const std::vector<uint64_t>& awaited, uint64_t interruptions)
    : clock_(clock), interruptions_(interruptions) {
  for (const uint64_t id : awaited) awaited_.push_back({.id = id});
}

void Spool::Attach(Subscription* subscription) {
  const absl::MutexLock lock(&mutex_);
  subscription_ = subscription;
}

bool Spool::Offer(const Publication& publication, uint64_t interruptions) {
  const absl::MutexLock lock(&mutex_);
  hub_interruptions_ = interruptions;
  if (!holds()) {
    overdue_.clear();
    if (!Admit(publication.origin, publication.number)) return true;
    if (queue_.empty() && (subscription_->HasRoom() || !MayWait())) {
      return subscription_->Store(publication, interruptions_ + interruptions);
    }
    Push(CopyOf(publication, /*origin=*/0));
    Drain();
  } else if (leaves_ && publication.origin == 0) {
    has_gap_ = true;  // an older member has sent it, and the next host may get it, too
  } else if (bytes_ >= kSpoolBytesMax) {
    subscription_->Lose(1);
    return false;
  } else {
    Push(CopyOf(publication, publication.origin));
  }
  return true;
}

bool Spool::holds_back() const {
  const absl::MutexLock lock(&mutex_);
  return holds();
}

bool Spool::IsFull() const {
  const absl::MutexLock lock(&mutex_);
  return holds() && may_block_ && bytes_ >= kSpoolBytesFull;
}

void Spool::Refill() {
  const absl::MutexLock lock(&mutex_);
  if (!holds()) Drain();
}

uint64_t Spool::interruptions() const {
  const absl::MutexLock lock(&mutex_);
  return interruptions_;
}

std::optional<Spool::Progress> Spool::Accept(const Remainder& page, size_t first) {
  const absl::MutexLock lock(&mutex_);
  // A sender repeats its last page if the receipt is lost.
  if (const auto joined = joined_.find(page.id); joined != joined_.end()) {
    return Progress{joined->second, true};
  }
  if (std::ranges::contains(overdue_, page.id, &Remainder::id)) {
    awaited_ = std::exchange(overdue_, {});
    --interruptions_;
  }
  const auto found = std::ranges::find(awaited_, page.id, &Remainder::id);
  if (found == awaited_.end()) return std::nullopt;
  if (!found->is_complete && first == found->messages.size()) {
    std::vector<SpooledMessage> messages = std::move(found->messages);
    *found = page;
    std::ranges::move(found->messages, std::back_inserter(messages));
    found->messages = std::move(messages);
  }
  const Progress progress{found->messages.size(), found->is_complete};
  if (std::ranges::all_of(awaited_, &Remainder::is_complete)) Release();
  return progress;
}

bool Spool::awaits() const {
  const absl::MutexLock lock(&mutex_);
  return !awaited_.empty();
}

void Spool::GiveUp() {
  const absl::MutexLock lock(&mutex_);
  ++interruptions_;
  const auto has_begun = [](const Remainder& one) {
    return one.is_complete || !one.messages.empty();
  };
  if (queue_.empty() && std::ranges::none_of(awaited_, has_begun)) overdue_ = awaited_;
  Release();
}

std::vector<uint64_t> Spool::Leave() {
  const absl::MutexLock lock(&mutex_);
  leaves_ = true;
  if (subscription_ != nullptr) subscription_->Wake();
  std::vector<uint64_t> ids(awaited_.size());
  std::ranges::transform(awaited_, ids.begin(), &Remainder::id);
  return ids;
}

void Spool::Unblock() {
  const absl::MutexLock lock(&mutex_);
  may_block_ = false;
  if (subscription_ != nullptr) subscription_->Wake();
}

size_t Spool::size() const {
  const absl::MutexLock lock(&mutex_);
  return queue_.size();
}

// The sender of an incomplete Remainder begins again at the next host.
std::vector<Remainder> Spool::TakeRemainders() {
  const absl::MutexLock lock(&mutex_);
  std::vector<Remainder> remainders = std::exchange(awaited_, {});
  std::erase_if(remainders, [](const Remainder& one) { return !one.is_complete; });
  Remainder& own = remainders.emplace_back();
  std::ranges::move(queue_, std::back_inserter(own.messages));
  queue_.clear();
  Forget(clock_.Now());
  for (const auto& [origin, last] : last_) own.cut[origin] = last.number;
  own.lost = subscription_ != nullptr ? subscription_->lost() : 0;
  own.interruptions = has_gap_ ? 1 : 0;
  own.is_complete = true;
  return remainders;
}

bool Spool::Admit(uint64_t origin, uint64_t number) {
  if (origin == 0) return true;
  const Time now = clock_.Now();
  const auto [last, is_new] = last_.try_emplace(origin);
  if (!is_new && number <= last->second.number) return false;
  last->second = {number, now};
  if (is_new) Forget(now);
  return true;
}

// No stream keeps a copy of a message for longer than this.
void Spool::Forget(Time now) {
  std::erase_if(last_, [now](const auto& entry) {
    return now - entry.second.seen > topic_limits::kStreamRetention;
  });
}

void Spool::Push(SpooledMessage message) {
  bytes_ += message.bytes();
  queue_.push_back(std::move(message));
}

void Spool::Release() {
  std::list<SpooledMessage> held = std::exchange(queue_, {});
  bytes_ = 0;
  const auto admit = [this](SpooledMessage& message) {
    mutex_.AssertHeld();
    if (Admit(std::exchange(message.origin, 0), message.number)) Push(std::move(message));
  };
  for (Remainder& remainder : std::exchange(awaited_, {})) {
    if (remainder.is_complete) joined_[remainder.id] = remainder.messages.size();
    for (const auto& [origin, number] : remainder.cut) Admit(origin, number);
    std::ranges::for_each(remainder.messages, admit);
    interruptions_ += remainder.interruptions;
    if (subscription_ != nullptr) subscription_->InheritLosses(remainder.lost);
  }
  std::ranges::for_each(held, admit);
  catch_up_until_ = clock_.Now() + kCatchUpTime;
  Drain();
  if (subscription_ != nullptr) subscription_->Wake();
}

bool Spool::MayWait() const {
  if (bytes_ > kSpoolBytesMax) return false;
  return (subscription_->when_full() == SlowSubscriber::kBlock && !queue_.empty()) ||
         clock_.Now() < catch_up_until_;
}

void Spool::Drain() {
  if (subscription_ == nullptr) return;
  for (; !queue_.empty(); queue_.pop_front()) {
    if (!subscription_->HasRoom() && MayWait()) return;
    const SpooledMessage& message = queue_.front();
    bytes_ -= message.bytes();
    subscription_->Store({.topic = message.topic,
                          .value = message.value,
                          .log_sequence = message.log_sequence,
                          .node = message.node,
                          .sign = message.sign},
                         interruptions_ + hub_interruptions_);
  }
}

}  // namespace quern::topic

#include "cell/overload_guard.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "cell/dead_letters.h"
#include "cell/mailbox_extras.h"
#include "cell/overload_watch.h"
#include "cell/services.h"
#include "messaging/ask_outcome.h"
#include "quern/runtime/internal/cause.h"
#include "scheduler/mailbox.h"
#include "scheduler/worker.h"

namespace quern::internal {
namespace {

constexpr Duration kOverloadLasts = std::chrono::seconds(2);  // after the last refusal
// An ask with more time is refused only if the backlog nearly fills that time.
constexpr Duration kExcessMax = std::chrono::seconds(30);
constexpr Duration kTimeoutPeriod = std::chrono::seconds(5);
constexpr Duration kReviewPausePerMessage = std::chrono::microseconds(20);
// After one stall, fewer asks than this begin too late, unless the cell is at its capacity.
constexpr int kLateInARowMax = 16;
// An ask that expires behind a late one counts as so many, because the cell is not catching up.
constexpr int kWeightOfExpiry = 8;
// Measuring slows such handlers down noticeably.
constexpr Duration kQuick = std::chrono::microseconds(16);
constexpr size_t kQuickInARowMin = 64;

// The backlog of a lasting overload, as a share of the shortest timeout: kBacklogBase, and up to
// kBacklogForModesty more. The jitter breaks the rhythm of callers that cannot be told apart.
constexpr double kBacklogBase = 0.3;
constexpr double kBacklogForModesty = 0.55;
constexpr int kJitterShare = 20;
constexpr int kTimeoutInCostsMin = 5;  // a shorter queue would often run empty
constexpr int kReserveShare = 16;      // of the wait of an ask, for errors of the estimate
constexpr int kIdleShare = 8;  // of the shortest timeout: so much idle time ends an overload

Envelope* Behind(const MailboxNode& node) {
  // Acquire pairs with the release by which a sender links its message.
  return static_cast<Envelope*>(node.next.load(std::memory_order_acquire));
}

uint32_t StateOf(const Envelope& message) {
  return message.is_ask() ? message.ask_state.load(std::memory_order_relaxed) : 0;
}

bool WillRun(Envelope& message, Time now) {
  return !message.is_wake_marker() && StateOf(message) == 0 && message.deadline() > now;
}

Duration Scaled(Duration time, double factor) {
  return std::chrono::duration_cast<Duration>(time * factor);
}

}  // namespace

bool MayBeRefusedEarly(Envelope& message) {
  return message.deadline() != kNever && (message.flags & Envelope::kActed) == 0 &&
         !IsHousekeeping(message.signature->message_name);
}

void DeleteOverloadGuard::operator()(OverloadGuard* guard) const { delete guard; }

bool OverloadGuard::BeforeNext(Worker& worker, Envelope* taken) {
  Envelope* const next = taken != nullptr ? taken : static_cast<Envelope*>(queue_->First());
  if (next != nullptr && next->is_wake_marker()) return true;
  if (next == nullptr && awaits_messages_) return true;
  awaits_messages_ = false;
  if (next == nullptr) {
    now_ = worker.ReadClock();
    MeasureLast();
    idle_since_ = std::min(idle_since_, now_);
    return is_overloaded();
  }
  if (StateOf(*next) == 0) now_ = worker.ReadClock();
  if (WillRun(*next, now_)) {
    MeasureLast();
    if (idle_since_ != kNever && !is_overloaded()) return false;
    EndIdleTime();
    BeforeHandler(*next, /*is_queued=*/taken == nullptr);
  } else if (late_in_a_row_ != 0 && next->is_ask()) {
    late_in_a_row_ = std::min(late_in_a_row_, kLateInARowMax) + kWeightOfExpiry;
  }
  if (taken == nullptr) Leave(*next);
  // A new guard reads the whole queue, so this one stays until that work has paid off.
  return is_overloaded() || late_in_a_row_ != 0 || quick_in_a_row_ < kQuickInARowMin + seen_max_;
}

void OverloadGuard::BeforeClose(Worker& worker) {
  now_ = worker.ReadClock();
  if (policy_ == nullptr && measured_ >= HandlerCosts::kSamplesMin) ReadArrivals();
}

void OverloadGuard::MoveTo(const Cell& cell, const Mailbox& queue, const PolicyMailbox* policy) {
  cell_ = &cell;
  queue_ = &queue;
  policy_ = policy;
  awaits_messages_ = true;
  last_seen_ = nullptr;
  seen_ = 0;
  backlog_ = Duration::zero();
}

// ---- Measuring

void OverloadGuard::MeasureLast() {
  if (running_ == nullptr) return;
  const Duration took = now_ - began_;
  costs_.Note(std::exchange(running_, nullptr), took, now_);
  ++measured_;
  quick_in_a_row_ = took < kQuick ? quick_in_a_row_ + 1 : 0;
  stall_ = std::max(stall_, took);
  stall_max_ = std::max(stall_max_, took);
}

void OverloadGuard::EndIdleTime() {
  if (idle_since_ == kNever) return;
  const Duration idle = now_ - std::exchange(idle_since_, kNever);
  const Duration enough = std::min({shortest_, shortest_before_, kExcessMax}) / kIdleShare;
  const double kept = idle >= enough ? 0 : 1 - std::chrono::duration<double>(idle) / enough;
  excess_ = Scaled(excess_, kept);
}

Duration OverloadGuard::Tolerance(Duration cost, Duration stall) const {
  return is_overloaded() ? Duration::zero() : std::max(stall, 2 * cost);
}

// ---- The first message

void OverloadGuard::BeforeHandler(Envelope& next, bool is_queued) {
  if (is_queued && measured_ >= HandlerCosts::kSamplesMin) {
    if (now_ >= reviewed_ + static_cast<Duration::rep>(seen_) * kReviewPausePerMessage) Review();
    ReadArrivals();
    if (StateOf(next) != 0) return;
  }
  const Duration cost = CostOf(next);
  // A policy mailbox cannot be read ahead, so its asks are refused here, with a reserve for the reply.
  const Duration needed = policy_ == nullptr ? cost : cost + cost / 2;
  const bool is_late = next.deadline() < TimeAfter(now_, needed);
  if (next.is_ask()) late_in_a_row_ = is_late ? late_in_a_row_ + 1 : 0;
  if (is_late && (is_overloaded() || late_in_a_row_ > kLateInARowMax) && MayBeRefusedEarly(next)) {
    // The last message runs in any case: the cell has nothing better to do, and may have become quick.
    if (policy_ != nullptr ? refusals_left_ > 0 : backlog_ > cost) {
      refusals_left_ -= policy_ != nullptr ? 1 : 0;
      if (is_queued) backlog_ -= cost;
      return Refuse(next, cost);
    }
  }
  if (policy_ != nullptr) refusals_left_ = policy_->counts().queued;
  running_ = next.signature;
  began_ = now_;
}

void OverloadGuard::Leave(const Envelope& first) {
  if (last_seen_ == nullptr) return;
  --seen_;
  if (&first == last_seen_) {
    last_seen_ = nullptr;
    seen_ = 0;
    backlog_ = Duration::zero();
  } else if ((StateOf(first) & kAskFailed) == 0) {
    backlog_ = std::max(backlog_ - CostOf(first), Duration::zero());
  }
}

// ---- The queue

void OverloadGuard::Review() {
  reviewed_ = now_;
  if (last_seen_ == nullptr) return;
  backlog_ = Duration::zero();
  for (auto* message = static_cast<Envelope*>(queue_->First());; message = Behind(*message)) {
    if (WillRun(*message, now_)) {
      const Duration cost = CostOf(*message);
      const Duration needed = backlog_ + cost - Tolerance(cost, stall_max_);
      if (message->deadline() - now_ < needed && backlog_ > Duration::zero() &&
          MayBeRefusedEarly(*message)) {
        Refuse(*message, cost);
      } else {
        backlog_ += cost;
      }
    }
    if (message == last_seen_) return;
  }
}

// An ask is at risk if it would be late in a mailbox that had never refused any. All others are admitted.
void OverloadGuard::ReadArrivals() {
  std::vector<Arrival> arrivals;
  Duration work = backlog_;
  Duration at_risk = Duration::min();  // the longest time left of such an ask
  auto* const first =
      last_seen_ == nullptr ? static_cast<Envelope*>(queue_->First()) : Behind(*last_seen_);
  for (Envelope* message = first; message != nullptr; message = Behind(*message)) {
    if (message->is_wake_marker()) continue;
    last_seen_ = message;
    ++seen_;
    if (!WillRun(*message, now_)) continue;
    const Duration cost = CostOf(*message);
    const Duration left = message->deadline() - now_;
    const Duration wait = std::max(work, std::min(work + excess_, kExcessMax));
    const Duration reserve = is_overloaded() && excess_ > work ? wait / kReserveShare : Duration();
    if (left < wait + cost + reserve - Tolerance(cost, stall_) && MayBeRefusedEarly(*message)) {
      at_risk = std::max(at_risk, left);
    }
    if (message->is_ask()) arrivals.push_back({message, cost, left, work});
    work += cost;
  }
  seen_max_ = std::max(seen_max_, seen_);
  // Asks that came together compete with each other, wherever they stand in the queue.
  Duration contested{};
  size_t kept = 0;
  for (Arrival arrival : arrivals) {
    if (arrival.left > at_risk || !MayBeRefusedEarly(*arrival.ask)) continue;
    arrival.ahead -= contested;
    contested += arrival.cost;
    arrivals[kept++] = arrival;
  }
  arrivals.resize(kept);
  backlog_ = work - contested;
  if (kept != 0) ChooseAmong(arrivals);
  stall_ = Duration::zero();
}

void OverloadGuard::ChooseAmong(std::vector<Arrival>& arrivals) {
  const Envelope* const newest = arrivals.back().ask;
  std::ranges::shuffle(arrivals, random_);
  shares_.BeginBatch();
  for (Arrival& arrival : arrivals) {
    const Duration timeout = TimeAfter(Time(arrival.left), stall_).time_since_epoch();  // at most
    if (timeout >= 2 * arrival.cost) NoteTimeout(timeout);
    arrival.caller = shares_.Identify(*arrival.ask, timeout, now_);
    arrival.rank = shares_.Rank(arrival.caller, arrival.cost, now_);
  }
  std::ranges::stable_sort(arrivals, {}, &Arrival::rank);

  const Duration excess = excess_;
  const Duration others = backlog_;
  // If the asks come in bursts, the work must last until the next one.
  const Duration pause = now_ - last_refusal_;
  const Arrival* spare = nullptr;
  for (const Arrival& arrival : arrivals) {
    const Duration wait = arrival.ahead + backlog_ - others;
    const bool is_in_time = wait + wait / kReserveShare + arrival.cost <= arrival.left;
    // The first burst gets all that can be done in time. Only a lasting overload shortens the queue.
    const bool lasts = std::min(arrival.ahead + excess, kExcessMax) > arrival.left - stall_ &&
                       excess > arrival.cost;
    if (is_in_time && (!lasts || wait <= std::max(BacklogLimit(arrival), pause))) {
      backlog_ += arrival.cost;
      shares_.Charge(arrival.caller, arrival.cost, now_);
    } else if (arrival.ask == newest) {
      spare = &arrival;
    } else {
      Refuse(*arrival.ask, arrival.cost);
    }
  }
  if (spare == nullptr) return;
  backlog_ > Duration::zero() ? Refuse(*spare->ask, spare->cost) : void(backlog_ += spare->cost);
}

Duration OverloadGuard::BacklogLimit(const Arrival& arrival) {
  const Duration timeout = std::max(std::min({shortest_, shortest_before_, kExcessMax}),
                                    kTimeoutInCostsMin * arrival.cost);
  const double share = kBacklogBase + kBacklogForModesty * shares_.Modesty(arrival.caller, now_);
  const double jitter = std::uniform_real_distribution<double>(-1, 1)(random_);
  return Scaled(timeout, share) + Scaled(std::min(arrival.cost, timeout / kJitterShare), jitter);
}

void OverloadGuard::NoteTimeout(Duration timeout) {
  if (now_ - period_ >= kTimeoutPeriod) {
    shortest_before_ = now_ - period_ < 2 * kTimeoutPeriod ? shortest_ : Duration::max();
    shortest_ = Duration::max();
    period_ = now_;
  }
  shortest_ = std::min(shortest_, timeout);
}

void OverloadGuard::Refuse(Envelope& ask, Duration cost) {
  if (!is_overloaded()) reviewed_ = Time::min();  // the admitted asks have had a tolerance
  overloaded_until_ = std::max(overloaded_until_, TimeAfter(now_, kOverloadLasts + 2 * cost));
  const auto second = [](Time time) { return std::chrono::floor<std::chrono::seconds>(time); };
  if (refusal_.ok() || second(last_refusal_) != second(now_))
    cell_->services().system().Service<OverloadWatch>().NoteRefusal(cell_->Path());
  last_refusal_ = now_;
  excess_ = std::min(excess_ + cost, kExcessMax);
  if (refusal_.ok()) {
    refusal_ = WithCause(
        absl::UnavailableError(cell_->Path() + " is overloaded and could not answer in time; its "
                                               "handler has not run, so try again later"),
        ErrorCause::kOverloaded);
  }
  FailAsk(&ask, refusal_);
}

}  // namespace quern::internal

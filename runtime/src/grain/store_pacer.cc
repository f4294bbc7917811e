#include "grain/store_pacer.h"

#include <algorithm>
#include <chrono>

#include "quern/runtime/internal/cause.h"
#include "scheduler/environment.h"
#include "scheduler/waiter.h"
#include "timer/worker_timer.h"

namespace quern::internal {
namespace {

// A place expires at the end of the period after its own.
constexpr Duration kPlacePeriod = std::chrono::milliseconds(50);
constexpr Duration kGapMeasuredForMin = std::chrono::milliseconds(500);
// Follow-ups that never end must not starve new work.
constexpr uint64_t kFollowUpsPerNewTurn = 16;
constexpr size_t kUsedWindowShare = 8;  // a window counts as used when this share of it is
constexpr int kLatencySmoothing = 8;
constexpr Duration kLatencyKnownFor = std::chrono::seconds(5);

}  // namespace

// ---- Work that has not begun

StorePacer::Ticket StorePacer::Enqueue(Lane lane, Grant grant) {
  const Time now = environment_.clock().Now();
  Ticket ticket{.lane = lane};
  {
    const absl::MutexLock lock(&mutex_);
    Queue& queue = QueueOf(lane);
    if (queue.waiting.empty()) {
      queue.gaps = {};
      queue.measured_from = now;
      queue.turns = 0;
    }
    ticket.number = ++tickets_;
    queue.waiting.emplace_hint(queue.waiting.end(), ticket.number, std::move(grant));
    if (!has_waiting_.exchange(true) && answered_at_.load() < now - kLatencyKnownFor) {
      latency_ = Duration::zero();
    }
  }
  Pump();
  return ticket;
}

bool StorePacer::Withdraw(Ticket ticket) {
  absl::ReleasableMutexLock lock(&mutex_);
  const auto withdrawn = QueueOf(ticket.lane).waiting.extract(ticket.number);
  lock.Release();
  return !withdrawn.empty();
}

void StorePacer::Return(Place place) {
  if (place == Place::kNone) return;
  Free(place);
  Pump();
}

void StorePacer::Free(Place place) {
  if (place == Place::kNone) return;
  const auto bits = static_cast<uint64_t>(place);
  const absl::MutexLock lock(&mutex_);
  const uint64_t age = period_ - bits / kLanes;
  if (age < 2) --queues_[bits % kLanes].places[age];
}

// The lower measurement counts, so that one stall of the store refuses nothing.
Duration StorePacer::ExpectedWait(Lane lane) const {
  const absl::MutexLock lock(&mutex_);
  const Queue& queue = queues_[static_cast<size_t>(lane)];
  return std::ranges::min(queue.gaps) * std::ssize(queue.waiting);
}

Status StorePacer::Refusal(const std::string& what) const {
  const bool answers = answers_.load(std::memory_order_relaxed);
  const char* const why = answers ? ": the state store is overloaded; try again later"
                                  : ": the state store does not answer; try again later";
  Status refusal = WithReason(absl::UnavailableError(what + why), Reason::kStorageUnavailable);
  if (!answers) return refusal;
  // A further attempt waits for its turn, claims the state and saves it. Each gets twice its time.
  const Duration attempt = 2 * (kOrderedTurnWaitMax + 2 * latency());
  return WithCause(std::move(refusal), ErrorCause::kStoreBusy,
                   std::to_string(attempt / std::chrono::milliseconds(1)));
}

// ---- Calls

StatusOr<Time> StorePacer::Enter(Place place, Time now, Duration patience) {
  if (!has_waiting_.load() && now < limit_valid_until_.load(std::memory_order_relaxed)) {
    const size_t limit = limit_.load(std::memory_order_relaxed);
    if (const size_t others = in_flight_.fetch_add(1); others < limit) {
      if (others >= limit / kUsedWindowShare) limit_used_at_.store(now, std::memory_order_relaxed);
      Return(place);
      return now;
    }
    in_flight_.fetch_sub(1);
  }
  Free(place);
  Waiter waiter;
  const Ticket ticket = Enqueue(Lane::kCall, [&waiter](Place) {
    waiter.Wake();
    return Place::kNone;
  });
  for (Time since = now; waiter.Wait(TimeAfter(since, patience)) != Waiter::Outcome::kWoken;) {
    if (const Time answered = answered_at_.load(); answered > since) {
      since = answered;
    } else if (Withdraw(ticket)) {
      return WithReason(absl::UnavailableError("the state store has not answered earlier calls"),
                        Reason::kStorageUnavailable);
    } else {
      waiter.Wait();  // Wake() is on its way
      break;
    }
  }
  return environment_.clock().Now();
}

void StorePacer::Leave(const StoreSample& sample) {
  in_flight_.fetch_sub(1);
  const bool is_news =
      sample.answered != answers_.load(std::memory_order_relaxed) ||
      sample.latency() > StoreWindow::kNearTarget ||
      (sample.latency() < StoreWindow::kQuick && !is_near_.load(std::memory_order_relaxed));
  if (!has_waiting_.load() && !is_news) return;
  {
    const absl::MutexLock lock(&mutex_);
    answers_.store(sample.answered, std::memory_order_relaxed);
    if (sample.answered) {
      answered_at_.store(sample.ended, std::memory_order_relaxed);
      latency_.store(latency() + (sample.ended - sample.began - latency()) / kLatencySmoothing,
                     std::memory_order_relaxed);
    }
    const size_t before = window_.size();
    window_.Add(sample);
    if (window_.size() > 2 * before) {
      for (Queue& queue : queues_) queue.gaps = {};
    }
  }
  Pump();
}

// ---- Turns

void StorePacer::Pump() {
  for (bool has_freed = true; std::exchange(has_freed, false);) {
    const Time now = environment_.clock().Now();
    absl::ReleasableMutexLock lock(&mutex_);
    Grants grants = TakeGrants(now);
    lock.Release();
    for (auto& [grant, place] : grants) {
      const Place unused = grant(place);
      Free(unused);
      has_freed = has_freed || unused != Place::kNone;
    }
  }
}

StorePacer::Grants StorePacer::TakeGrants(Time now) {
  ExpirePlaces(now);
  window_.Revalidate(now, in_flight_.load(), limit_used_at_.load());
  Grants grants;
  for (const Lane lane : {Lane::kCall, Lane::kEnd, Lane::kPlainEnd}) {
    while (GrantNext(lane, now, grants)) {
    }
  }
  for (bool granted = true; granted;) {
    granted = GrantNext(Lane::kFollowUp, now, grants);
    const bool yields = granted && ++follow_ups_ % kFollowUpsPerNewTurn == 0;
    if (!yields && !QueueOf(Lane::kFollowUp).waiting.empty()) continue;
    granted |= GrantNext(Lane::kMessage, now, grants);
    granted |= GrantNext(Lane::kActivation, now, grants);
  }
  Publish(now);
  return grants;
}

// A lane counts only its own places. A handler that holds one may wait for work in another lane.
bool StorePacer::HasRoom(Lane lane) {
  if (lane == Lane::kCall) return in_flight_.load() < window_.size();
  if (is_stopped_) return true;
  const size_t places = QueueOf(lane).places[0] + QueueOf(lane).places[1];
  if (lane == Lane::kPlainEnd) return places < kPlainEndsMax;
  return in_flight_.load() + QueueOf(Lane::kCall).waiting.size() + places < window_.size();
}

bool StorePacer::GrantNext(Lane lane, Time now, Grants& grants) {
  Queue& queue = QueueOf(lane);
  if (queue.waiting.empty()) return false;
  if (!HasRoom(lane)) {
    if (lane != Lane::kPlainEnd) window_.NoteFull(now);
    return false;
  }
  Place place = Place::kNone;
  if (lane == Lane::kCall) {
    in_flight_.fetch_add(1);
  } else {
    ++queue.places[0];
    place = static_cast<Place>(period_ * kLanes + static_cast<size_t>(lane));
  }
  grants.emplace_back(std::move(queue.waiting.extract(queue.waiting.begin()).mapped()), place);
  ++queue.turns;
  if (const Duration passed = now - queue.measured_from;
      passed >= std::max(kGapMeasuredForMin, 2 * latency())) {
    queue.gaps = {passed / std::exchange(queue.turns, 0), queue.gaps[0]};
    queue.measured_from = now;
  }
  return true;
}

void StorePacer::ExpirePlaces(Time now) {
  const auto period = static_cast<uint64_t>(now.time_since_epoch() / kPlacePeriod);
  if (period <= period_) return;
  for (Queue& queue : queues_) queue.places = {0, period == period_ + 1 ? queue.places[0] : 0};
  period_ = period;
}

void StorePacer::Publish(Time now) {
  const bool has_waiting =
      std::ranges::any_of(queues_, [](const Queue& queue) { return !queue.waiting.empty(); });
  if (!has_waiting) has_waiting_ = false;
  is_near_.store(window_.is_near(), std::memory_order_relaxed);
  limit_.store(window_.size(), std::memory_order_relaxed);
  limit_valid_until_.store(window_.valid_until(), std::memory_order_relaxed);
  if (!has_waiting || is_stopped_ || timer_ != nullptr) return;
  // The environment owns this object, and outlives its workers.
  timer_ = WorkerTimer::Arm(environment_, TimeAfter(now, kPlacePeriod), [this] { OnTimer(); });
}

void StorePacer::OnTimer() {
  {
    const absl::MutexLock lock(&mutex_);
    if (timer_ != nullptr) std::exchange(timer_, nullptr)->Retire();
  }
  Pump();
}

void StorePacer::Stop() {
  {
    const absl::MutexLock lock(&mutex_);
    is_stopped_ = true;
  }
  OnTimer();
}

}  // namespace quern::internal

#include "calls/parked_lines.h"

#include <algorithm>
#include <chrono>

#include <absl/strings/numbers.h>

#include "quern/runtime/activation_outcome.h"
#include "quern/runtime/internal/cause.h"

namespace quern::cluster {
namespace {

// As in a slow start, each success permits two attempts. Probes begin it.
constexpr int kLinesPerSuccess = 2;
constexpr int kLinesPerProbe = 16;
constexpr Duration kProbeParkedEvery = std::chrono::milliseconds(50);
constexpr int kSearchesMax = 4096;  // the largest window of a store
// Searches that hang, as for a crashed node, must not hold up the others.
constexpr int kLinesPerQuietProbe = 256;
constexpr Duration kProbeLateAfter = std::chrono::milliseconds(200);
constexpr Duration kOverloadCountsFor = std::chrono::seconds(2);

}  // namespace

bool ParkedLines::Park(const GrainId& id, const Status& why) {
  using quern::internal::ErrorCause;
  const auto detail = quern::internal::CauseDetail(why, ErrorCause::kStoreBusy);
  uint32_t attempt_ms = 0;
  if (!detail.has_value() || !absl::SimpleAtoi(*detail, &attempt_ms)) return false;
  const Time soonest_end = TimeAfter(parts_.clock.Now(), std::chrono::milliseconds(attempt_ms));
  overloaded_at_ = parts_.clock.Now();
  const uint64_t number = ++numbers_;
  Time first_deadline = kNever;
  WaitingLine::Calls failing;
  {
    CallerShards::Shard& shard = parts_.shards.Of(id);
    const ShortLock::Holder lock(shard.mutex);
    const auto waiting = shard.waiting.find(id);
    if (waiting == shard.waiting.end() || waiting->second.is_encoding()) return false;
    WaitingLine& line = waiting->second;
    const auto can_wait = [&](const GrainCallPtr& call) {
      const RemoteMessage& message = call->message;
      return !message.expects_reply() || (message.deadline() > soonest_end && !message.given_up());
    };
    WaitingLine::Calls calls = line.TakeAll();
    const bool parks = std::ranges::any_of(calls, can_wait);
    for (GrainCallPtr& call : calls) {
      if (parks && !can_wait(call)) {
        failing.push_back(std::move(call));
        continue;
      }
      first_deadline = std::min(first_deadline, call->message.deadline());
      line.Add(std::move(call));
    }
    if (!parks) return false;
    line.Dislocate();
    line.SetParkedAs(number);
  }
  queue_.emplace_back(id, number);
  ProbeLater();
  if (first_deadline != kNever) {
    parts_.later(first_deadline - soonest_end, [this, id, number, why] {
      if (Unpark(id, number)) parts_.on_not_located(id, why);
    });
  }
  if (failing.empty()) return true;
  FailAll(failing, quern::internal::WithCause(WithoutOutcomeMark(why), ErrorCause::kNotStarted,
                                              id.ToString()));
  return true;
}

int ParkedLines::Room() const { return kSearchesMax - searches_.load(std::memory_order_relaxed); }

bool ParkedLines::Defer(const GrainId& id) {
  if (Room() > 0 && (!lags_ || queue_.empty())) return false;
  CallerShards::Shard& shard = parts_.shards.Of(id);
  const ShortLock::Holder lock(shard.mutex);
  const auto waiting = shard.waiting.find(id);
  if (waiting == shard.waiting.end()) return false;
  WaitingLine& line = waiting->second;
  if (line.size() == 0 || line.is_encoding() || line.has_markers() || line.OldestRoute() != nullptr)
    return false;
  const auto is_urgent = [](const GrainCallPtr& call) {
    return call->message.expects_reply() || call->message.deadline() != kNever;
  };
  for (const auto& [rank, calls] : line.calls_by_rank()) {
    if (std::ranges::any_of(calls, is_urgent)) return false;
  }
  line.SetParkedAs(++numbers_);
  queue_.emplace_back(id, numbers_);
  ProbeLater();
  return true;
}

// The time in the queue does not count against the patience of a call.
bool ParkedLines::Unpark(WaitingLine& line) const {
  if (line.parked_as() == 0) return false;
  line.SetParkedAs(0);
  Renew(line);
  return true;
}

void ParkedLines::RenewAfterOverload(WaitingLine& line) const {
  if (overloaded_at_ > parts_.clock.Now() - parts_.tell_patience) Renew(line);
}

void ParkedLines::Renew(WaitingLine& line) const {
  const Time until = TimeAfter(parts_.clock.Now(), parts_.tell_patience);
  for (GrainCallPtr& call : line.TakeAll()) {
    call->given_up = std::min(call->message.deadline(), until);
    line.Add(std::move(call));
  }
}

bool ParkedLines::Unpark(const GrainId& id, uint64_t number) {
  CallerShards::Shard& shard = parts_.shards.Of(id);
  const ShortLock::Holder lock(shard.mutex);
  const auto waiting = shard.waiting.find(id);
  return waiting != shard.waiting.end() && waiting->second.parked_as() == number &&
         Unpark(waiting->second);
}

// Posted, because the directory is still answering the search.
void ParkedLines::OnLocated() {
  if (queue_.empty()) return;
  parts_.later(Duration::zero(), [this] { Release(lags_ || Room() <= 1 ? 1 : kLinesPerSuccess); });
}

void ParkedLines::Release(int lines) {
  while (lines > 0 && !queue_.empty()) {
    const auto [id, number] = std::move(queue_.front());
    queue_.pop_front();
    if (!Unpark(id, number)) continue;
    --lines;
    parts_.locate(id);
  }
}

void ParkedLines::ProbeLater() {
  if (queue_.empty() || std::exchange(probes_, true)) return;
  const Time due = TimeAfter(parts_.clock.Now(), kProbeParkedEvery);
  parts_.later(kProbeParkedEvery, [this, due] { Probe(due); });
}

// On an executor that lags, a search's requests time out before their answers are read.
void ParkedLines::Probe(Time due) {
  const Time now = parts_.clock.Now();
  probes_ = false;
  lags_ = now - due > kProbeLateAfter;
  if (lags_) overloaded_at_ = now;
  const bool is_overloaded = overloaded_at_ > now - kOverloadCountsFor;
  Release(is_overloaded ? kLinesPerProbe : kLinesPerQuietProbe);
  ProbeLater();
}

}  // namespace quern::cluster

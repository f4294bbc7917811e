#include "schedule/wake_up_scan.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "quern/runtime/check.h"
#include "quern/schedule/limits.h"
#include "schedule/recurrence.h"

namespace quern::schedule {
namespace {

// Wake-ups that are due one shortly after the other share a read.
constexpr Duration kWakeUpReadPauseMin = std::chrono::milliseconds(100);

}  // namespace

WakeUpScan::WakeUpScan(Moment now) : early_until_(WallTimeAfter(now.wall, kOutboxWakeEvery)) {
  cursors_[kFirst].read_at = now.steady;
}

void WakeUpScan::BeginSweep(Moment now) {
  Cursor& sweep = cursors_[kSweep];
  if (sweep.reading || !sweep.due.empty() || sweep.read_at != kNever) return;
  sweep.passed = internal::WakeUp{.due = now.wall};
  sweep.read_at = now.steady;
}

std::optional<WakeUpScan::Ask> WakeUpScan::NextAsk(Time now) {
  for (Cursor& cursor : cursors_) {
    auto& under_way = cursor.under_way;
    while (!under_way.empty() && under_way.begin()->second <= now)
      under_way.erase(under_way.begin());
    if (cursor.due.empty() || under_way.size() >= kWakeUpsUnderWayMax) continue;
    cursor.passed = std::move(cursor.due.front());
    cursor.due.pop_front();
    under_way.emplace(++last_number_, TimeAfter(now, kTickSlowAfter));
    return Ask{last_number_, cursor.passed->id};
  }
  return std::nullopt;
}

uint32_t WakeUpScan::OnAnswer(const Ask& ask, const Status& answer) {
  for (Cursor& cursor : cursors_) cursor.under_way.erase(ask.number);
  if (answer.ok()) {
    failures_.erase(ask.grain);
    return 0;
  }
  if (failures_.size() >= kWakeUpsFailingMax && !failures_.contains(ask.grain)) return 1;
  Failures& failures = failures_[ask.grain];
  failures.round = round_;
  return ++failures.count;
}

std::optional<WakeUpScan::Read> WakeUpScan::NextRead(Moment now) {
  PlanRound(now.steady);
  for (const Pass pass : {kFirst, kRepeat, kSweep}) {
    Cursor& cursor = cursors_[pass];
    if (!cursor.due.empty() || now.steady < cursor.read_at) continue;
    cursor.read_at = kNever;
    cursor.reading = true;
    const WallTime due_by = pass == kFirst
                                ? std::max(early_until_, WallTimeAfter(now.wall, kWakeUpReadEvery))
                            : pass == kRepeat ? now.wall
                                              : WallTime::max();
    return Read{pass, {due_by, cursor.passed, kWakeUpsPerRead}};
  }
  return std::nullopt;
}

// A wake-up that is not due yet is read again at its time, because its grain may end it before.
void WakeUpScan::OnRead(Pass pass, Found found, Moment now) {
  Cursor& cursor = cursors_[pass];
  QUERN_DCHECK(cursor.reading && cursor.due.empty());
  cursor.reading = false;
  Duration pause = kWakeUpReadEvery;
  cursor.read_at = TimeAfter(now.steady, pause);
  if (!found.ok()) return;
  for (internal::WakeUp& wake_up : *found) {
    if (pass == kRepeat && wake_up > round_end_) break;
    if (pass != kSweep && wake_up.due > std::max(now.wall, early_until_)) {
      pause = std::clamp(wake_up.due - now.wall, kWakeUpReadPauseMin, pause);
      break;
    }
    cursor.due.push_back(std::move(wake_up));
  }
  if (cursor.due.size() >= kWakeUpsPerRead) {
    cursor.read_at = now.steady;
  } else if (pass != kFirst) {
    cursor.read_at = kNever;
  } else {
    cursor.read_at = TimeAfter(now.steady, pause);
    early_until_ = WallTime::min();
  }
}

void WakeUpScan::PlanRound(Time now) {
  auto& [first, repeat, sweep] = cursors_;
  if (repeat.reading || !repeat.due.empty() || repeat.read_at != kNever) return;
  // With nothing behind it, the first cursor reads from the beginning, and no round is needed.
  if (!repeat.passed.has_value() && round_end_ == first.passed) {
    first.passed.reset();
    failures_.clear();
  }
  // The failure of an ask may arrive during the next round.
  std::erase_if(failures_, [this](const auto& grain) { return grain.second.round + 2 < round_; });
  ++round_;
  repeat.passed.reset();
  round_end_ = first.passed;
  if (round_end_.has_value()) repeat.read_at = TimeAfter(now, kOutboxWakeEvery);
}

Time WakeUpScan::NextEvent() const {
  Time next = kNever;
  for (const Cursor& cursor : cursors_) {
    QUERN_DCHECK(cursor.due.empty() || !cursor.under_way.empty());
    next = std::min(next, cursor.due.empty() ? cursor.read_at : cursor.under_way.begin()->second);
  }
  return next;
}

size_t WakeUpScan::CountFailing(uint32_t failures) const {
  return static_cast<size_t>(std::ranges::count_if(
      failures_, [failures](const auto& grain) { return grain.second.count >= failures; }));
}

}  // namespace quern::schedule

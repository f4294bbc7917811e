#include "schedule/recurrence.h"

#include <algorithm>
#include <string>

#include <absl/strings/str_cat.h>
#include <absl/time/time.h>

#include "quern/schedule/limits.h"

namespace quern {
namespace {

std::string Text(Duration duration) {
  return absl::FormatDuration(absl::Nanoseconds(duration.count()));
}

std::string TextOfTime(int64_t nanoseconds) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E*SZ", absl::FromUnixNanos(nanoseconds),
                          absl::UTCTimeZone());
}

}  // namespace

std::string When::ToString() const {
  switch (timing_.kind) {
    case Timing::kAfter:
      return "after " + Text(Duration(timing_.span));
    case Timing::kAt:
      return "at " + TextOfTime(timing_.time);
    case Timing::kEvery:
      return "every " + Text(Duration(timing_.span));
    case Timing::kEveryFrom:
      return "every " + Text(Duration(timing_.span)) + " from " + TextOfTime(timing_.time);
    case Timing::kCron:
      return "cron " + timing_.cron + " in " + timing_.zone;
    default:
      return "unknown";
  }
}

namespace schedule {

WallTime WallTimeAfter(WallTime from, Duration duration) {
  return WallTime(TimeAfter(Time(from.time_since_epoch()), duration).time_since_epoch());
}

StatusOr<Recurrence> Recurrence::Of(const Timing& timing) {
  Recurrence rule;
  rule.kind_ = timing.kind;
  rule.span_ = Duration(timing.span);
  rule.time_ = WallTime(Duration(timing.time));
  const bool has_period = timing.kind == Timing::kEvery || timing.kind == Timing::kEveryFrom;
  const bool has_time = timing.kind == Timing::kAt || timing.kind == Timing::kEveryFrom;
  if (timing.kind == Timing::kNone || timing.kind > Timing::kCron) {
    return absl::InvalidArgumentError("this version of Quern does not know its kind of When");
  }
  if (has_period && rule.span_ < kSchedulePeriodMin) {
    return absl::InvalidArgumentError(absl::StrCat(
        "its period is ", Text(rule.span_), ", and must be at least ", Text(kSchedulePeriodMin)));
  }
  if (rule.span_ > kScheduleDelayMax) {
    return absl::InvalidArgumentError("its delay or period is longer than 100 years");
  }
  if (has_time && timing.time < (has_period ? 0 : 1)) {
    return absl::InvalidArgumentError("its time is not after the beginning of 1970");
  }
  if (timing.cron.size() + timing.zone.size() > kScheduleCronBytesMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("its expression and zone have more than ", kScheduleCronBytesMax, " bytes"));
  }
  if (timing.kind != Timing::kCron) return rule;
  if (timing.zone == "localtime") {
    return absl::InvalidArgumentError(
        "the zone localtime may differ between nodes; name one, such as Europe/Berlin");
  }
  StatusOr<CronSchedule> cron = CronSchedule::Parse(timing.cron, timing.zone);
  if (!cron.ok()) return cron.status();
  rule.cron_ = *std::move(cron);
  return rule;
}

WallTime Recurrence::First(WallTime now, WallTime sent) const {
  if (kind_ == Timing::kAt) return time_;
  if (kind_ == Timing::kEveryFrom)
    return std::max(time_ < now ? Latest(time_, now) : time_, WallTime(Duration(1)));
  if (cron_.has_value()) return cron_->Next(std::max(now, sent));
  return std::max(WallTimeAfter(now, std::max(span_, Duration::zero())),
                  WallTimeAfter(sent, Duration(1)));
}

WallTime Recurrence::FirstAfter(WallTime next, WallTime time) const {
  if (next > time) return next;
  if (!repeats()) return kNoTick;
  return cron_.has_value() ? cron_->Next(time) : WallTimeAfter(Latest(next, time), span_);
}

WallTime Recurrence::Latest(WallTime next, WallTime now) const {
  if (!repeats()) return next;
  if (!cron_.has_value()) return now - (now - next) % span_;
  // A binary search: `latest` is a tick, and there is none after `limit` up to `now`.
  WallTime latest = next;
  for (WallTime limit = now; latest < limit && cron_->Next(latest) <= now;) {
    const WallTime middle = latest + (limit - latest) / 2;
    const WallTime tick = cron_->Next(middle);
    if (tick <= now) {
      latest = tick;
    } else {
      limit = middle;
    }
  }
  return latest;
}

// A single tick that was passed early is not sent again, so a nightly job survives any step of less than a day.
std::optional<Recurrence::Passed> Recurrence::PassedEarly(WallTime next, WallTime now) const {
  if (kind_ == Timing::kAt || now < WallTime() ||
      next <= WallTimeAfter(now, kScheduleStepBackMin)) {
    return std::nullopt;
  }
  Passed passed;
  if (cron_.has_value()) {
    passed.first = cron_->Next(now);
    if (passed.first >= next) return std::nullopt;
    passed.last = Latest(passed.first, next - Duration(1));
  } else {
    const Duration span = std::max(span_, Duration::zero());
    passed.first =
        repeats() ? next - (next - now - Duration(1)) / span * span : WallTimeAfter(now, span);
    if (kind_ == Timing::kEveryFrom) passed.first = std::max(passed.first, time_);
    passed.last = next - span;
  }
  const Duration small = std::clamp(next - passed.last, kScheduleStepBackMin, kScheduleStepBackMax);
  if (passed.first >= passed.last || passed.last - now <= small) return std::nullopt;
  return passed;
}

WallTime Recurrence::After(WallTime last) const {
  return cron_.has_value() ? cron_->Next(last) : WallTimeAfter(last, std::max(span_, Duration()));
}

WallTime Recurrence::Nearest(WallTime next) const {
  if (!cron_.has_value()) return next;
  const WallTime later = cron_->Next(next - Duration(1));
  if (later == next) return next;
  const WallTime first = cron_->Next(next - std::min(later - next, kScheduleStepBackMax));
  return first < next ? Latest(first, next) : later;
}

}  // namespace schedule
}  // namespace quern

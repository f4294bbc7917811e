#include "topic/log_guard.h"

#include <algorithm>

#include "local/passing_errors.h"
#include "quern/channel/internal/durable_checks.h"
#include "quern/channel/topic_limits.h"

namespace quern::topic {

using topic_limits::kLogSurveyInterval;
using topic_limits::kLogSurveyPause;

// Only a known holder refuses a publish. If the store does not answer, the write gets the second half
// of the time, and reports the reason itself.
StatusOr<Duration> LogGuard::Enter(Duration timeout) {
  Survey(kLogSurveyInterval);
  if (TryEnter()) return timeout;
  const Time start = context_.Now();
  for (;;) {
    Survey(Duration::zero());
    const channel::WaitEnd end = surveyed_.Await(context_, context_.DeadlineAfter(kLogSurveyPause),
                                                 [this] { return TryEnter(); });
    if (end == channel::WaitEnd::kCancelled) return channel::CancelledWait();
    const Time now = context_.Now();
    const Duration waited = now - start;
    const Duration left =
        timeout <= kLogSurveyPause ? timeout : std::max(timeout - waited, kLogSurveyPause);
    if (end == channel::WaitEnd::kWoken) return left;
    const absl::MutexLock lock(&mutex_);
    if (!HasRoom() && !findings_.holder.empty() && now < findings_.held_until) {
      if (waited >= timeout) {
        return durable::Explain(durable::HeldBy(findings_.holder), "durable log", log_.name);
      }
    } else if (waited >= timeout / 2) {
      ++writing_;
      return left;
    }
  }
}

bool LogGuard::TryEnter() {
  const absl::MutexLock lock(&mutex_);
  const bool fits = log_.protect_names_for == Duration::zero() || (current_ && HasRoom());
  if (fits) ++writing_;
  return fits;
}

void LogGuard::Leave(const StatusOr<DurableWrite>& written) {
  const absl::MutexLock lock(&mutex_);
  --writing_;
  if (!written.ok()) return;
  last_ = std::max(last_, written->sequence);
  last_in_survey_ = std::max(last_in_survey_, written->sequence);
}

void LogGuard::NoteSubscription() {
  const absl::MutexLock lock(&mutex_);
  used_ = stale_ = true;
  current_ = false;
}

void LogGuard::AddTo(TopicStats* stats) {
  {
    const absl::MutexLock lock(&mutex_);
    if (!used_) return;
    if (full_) stats->log_held_by = findings_.holder;
    stats->overtaken = findings_.overtaken;
    stats->unused = findings_.unused;
  }
  Survey(kLogSurveyInterval);
}

void LogGuard::Survey(Duration interval) {
  {
    const Time now = context_.Now();
    const absl::MutexLock lock(&mutex_);
    if (failed_ || full_) interval = kLogSurveyPause;
    if (surveying_ || (!stale_ && began_ > now - interval)) return;
    used_ = surveying_ = true;
    stale_ = false;
    began_ = now;
    last_in_survey_ = 0;
  }
  bool is_open = false;
  link_->With([&](DurableStore& store) {
    is_open = true;
    const WallTime now = store.clock().WallNow();
    store.List({log_, now - log_.protect_names_for}, kLogSurveyInterval,
               [self = shared_from_this(), now](const StatusOr<StoreListing>& listing) {
                 self->OnListed(listing, now);
               });
  });
  if (!is_open) OnListed(StoreListing(), {});  // the write fails, because the hub has stopped
}

void LogGuard::OnListed(const StatusOr<StoreListing>& listing, WallTime now) {
  {
    const absl::MutexLock lock(&mutex_);
    surveying_ = false;
    failed_ = channel::MayPass(listing.status());
    if (listing.ok()) {
      findings_ = Evaluate(*listing, now, began_);
      last_ =
          std::max(listing->end - 1, last_in_survey_);  // it falls if the store has lost records
    } else if (findings_.holder.empty() || began_ >= findings_.held_until) {
      findings_.holder.clear();
      findings_.sequence_max = UINT64_MAX;
    }
    full_ = !findings_.holder.empty() && last_ >= findings_.sequence_max;
    current_ = !stale_;
  }
  surveyed_.NotifyAll();
}

// The reader of a name that is in use reports a gap itself.
LogGuard::Findings LogGuard::Evaluate(const StoreListing& listing, WallTime now, Time began) const {
  Findings findings;
  for (const LogPosition& position : listing.positions) {
    if (findings.overtaken.size() + findings.unused.size() >= topic_limits::kListedMax) break;
    const Duration unused = now - position.saved_at;
    if (durable::IsOvertaken(position, listing, log_, now)) {
      // It is reported until it is twice as old as any message can be, or while it holds the log.
      if (unused / 2 < log_.retention || durable::IsProtected(position, log_, now)) {
        findings.overtaken.push_back(position.subscriber);
      }
    } else if (unused > topic_limits::kUnusedNameTime &&
               durable::IsProtected(position, log_, now)) {
      findings.unused.push_back(position.subscriber);
    }
  }
  uint64_t oldest = listing.end;
  if (const LogPosition* const slowest = durable::SlowestProtected(listing, log_, now)) {
    const Duration unused = std::max<Duration>(now - slowest->saved_at, {});
    oldest = std::max(slowest->unread, listing.first);
    findings.holder = slowest->subscriber;
    findings.held_until = TimeAfter(began, log_.protect_names_for - unused);
  }
  const uint64_t room = listing.records_max -
                        std::min<uint64_t>(listing.records_max / 4, topic_limits::kLogReserveMax);
  findings.sequence_max = room == 0 || room > UINT64_MAX - oldest ? UINT64_MAX : oldest + room - 1;
  return findings;
}

}  // namespace quern::topic

#include "timeline/timeline_keeper.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "quern/cluster/internal/blocking_calls.h"
#include "quern/cluster/internal/store_notes.h"
#include "quern/datacenter/global_plane_health.h"
#include "quern/runtime/system.h"
#include "quern/support/backoff.h"

namespace quern::admin {
namespace {

constexpr Duration kTimelineStoreTimeout = std::chrono::seconds(1);
constexpr Duration kOthersWriteWithin = std::chrono::seconds(2);
constexpr support::Backoff kTimelineBackoff(std::chrono::milliseconds(50),
                                            std::chrono::seconds(30));
constexpr size_t kPendingNewsMax = 2 * size_t{kStoredEventsMax};
constexpr int kDismissAttemptsMax = 3;
constexpr char kTimelineNote[] = "timeline";

Status NoEdit(v1::StoredTimeline& /*record*/) { return absl::OkStatus(); }

}  // namespace

TimelineKeeper::TimelineKeeper(System& system, const std::string& cluster)
    : system_(system),
      place_(system.Service<TimelinePlace>()),
      key_(cluster::EscapeKeyToken(cluster) + ".timeline.events") {}

TimelineKeeper::~TimelineKeeper() {
  {
    const absl::MutexLock lock(&mutex_);
    ends_ = true;
    has_work_.Signal();
  }
  thread_.Stop();
  bool has_news = false;
  {
    const absl::MutexLock lock(&mutex_);
    has_news = answers_ && !pending_.empty() && !roster_.members.empty();
  }
  if (has_news) Visit(NoEdit).IgnoreError();
}

void TimelineKeeper::Add(News news, Pace pace) {
  const absl::MutexLock lock(&mutex_);
  std::erase_if(pending_,
                [&](const Pending& one) { return one.news.event.id() == news.event.id(); });
  if (pending_.size() == kPendingNewsMax) {
    const auto minor =
        std::ranges::find_if(pending_, [](const Pending& one) { return !one.news.of_members; });
    pending_.erase(minor == pending_.end() ? pending_.begin() : minor);
  }
  pending_.push_back({++last_number_, std::move(news)});
  WriteBy(pace);
}

// A node of an older version does not end its own loss, so the others look at each new member.
void TimelineKeeper::SetRoster(Roster roster, Pace pace) {
  const absl::MutexLock lock(&mutex_);
  roster_ = std::move(roster);
  const auto is_here = [this](const v1::LostNode& lost) {
    mutex_.AssertHeld();
    return lost.datacenter() == roster_.datacenter;
  };
  if (std::ranges::any_of(record_.lost(), is_here)) WriteBy(pace);
  if (write_at_ != kNever) Wake();
}

void TimelineKeeper::WriteBy(Pace pace) {
  using std::chrono::seconds;
  const Time now = SystemClock().Now();
  Time due = now;
  if (pace == Pace::kAfterOthers) due = TimeAfter(now, kOthersWriteWithin);
  if (pace == Pace::kEachSecond) due = std::max(now, TimeAfter(written_at_, seconds(1)));
  if (pace == Pace::kEachMinute)
    due = std::max(TimeAfter(now, seconds(1)), TimeAfter(written_at_, seconds(60)));
  const bool backs_off = failed_writes_ > 0 && write_at_ != kNever && pace != Pace::kAtOnce;
  if (due >= write_at_ || backs_off) return;
  write_at_ = due;
  if (!roster_.members.empty()) Wake();
}

void TimelineKeeper::Wake() {
  has_work_.Signal();
  if (!runs_ && !ends_) runs_ = thread_.Post([this] { Run(); }, /*always=*/true);
}

void TimelineKeeper::Run() {
  const absl::MutexLock lock(&mutex_);
  while (!ends_) {
    const Time write_at = roster_.members.empty() ? kNever : write_at_;
    const bool writes = write_at <= SystemClock().Now();
    const uint64_t reads = reads_wanted_;
    if (!writes && reads == reads_done_) {
      if (write_at == kNever) break;
      mutex_.Unlock();
      has_work_.Wait(write_at - SystemClock().Now());
      mutex_.Lock();
      continue;
    }
    if (writes) write_at_ = kNever;
    mutex_.Unlock();
    const Status visited = Visit(writes ? Edit(NoEdit) : nullptr);
    mutex_.Lock();
    if (writes && !visited.ok()) {
      const Duration pause = kTimelineBackoff.At(failed_writes_++);
      write_at_ = TimeAfter(SystemClock().Now(), support::Jittered(pause, SystemRandom()));
    }
    reads_done_ = reads;
    for (cluster::WakeEvent* reader : readers_) reader->Signal();
  }
  runs_ = false;
}

Status TimelineKeeper::Visit(const Edit& edit) {
  const absl::MutexLock one_at_a_time(&visiting_);
  StatusOr<cluster::Record> stored = Load();
  v1::StoredTimeline record;
  if (stored.ok() && !record.ParseFromString(stored->value)) record.Clear();
  uint64_t last_number = 0;
  {
    const absl::MutexLock lock(&mutex_);
    answers_ = stored.ok();
    if (!stored.ok()) return stored.status();
    record_ = record;
    if (edit == nullptr) return absl::OkStatus();
    last_number = last_number_;
    record = WithNews(std::move(record));
  }
  if (Status edited = edit(record); !edited.ok()) return edited;
  const bool has_changed =
      std::exchange(stored->value, record.SerializeAsString()) != stored->value;
  if (Status written = has_changed ? Store(*stored) : Status(); !written.ok()) return written;

  const absl::MutexLock lock(&mutex_);
  record_ = std::move(record);
  std::erase_if(pending_, [&](const Pending& one) { return one.number <= last_number; });
  failed_writes_ = 0;
  if (has_changed) written_at_ = SystemClock().Now();
  return absl::OkStatus();
}

// It releases the mutex while it works, because the thread of the membership must not wait in Add().
v1::StoredTimeline TimelineKeeper::WithNews(v1::StoredTimeline record) const {
  const std::deque<Pending> pending = pending_;
  const Roster roster = roster_;
  mutex_.Unlock();
  for (const Pending& one : pending) AddNews(one.news, roster, record);
  EndLosses(roster, record);
  mutex_.Lock();
  return record;
}

v1::StoredTimeline TimelineKeeper::Read(Duration patience) {
  const Time deadline = TimeAfter(SystemClock().Now(), patience);
  cluster::WakeEvent visited;
  const absl::MutexLock lock(&mutex_);
  const uint64_t read = ++reads_wanted_;
  Wake();
  readers_.push_back(&visited);
  while (answers_ && runs_ && reads_done_ < read && SystemClock().Now() < deadline) {
    mutex_.Unlock();
    visited.Wait(deadline - SystemClock().Now());
    mutex_.Lock();
  }
  std::erase(readers_, &visited);
  return WithNews(record_);
}

Status TimelineKeeper::Dismiss(
    const std::function<StatusOr<std::string>(const v1::StoredTimeline&)>& choose) {
  bool has_tried = false;
  const auto dismiss = [&](v1::StoredTimeline& record) {
    const StatusOr<std::string> name = choose(record);
    if (name.ok()) DismissLoss(*name, record);
    // A write whose answer was lost may have been applied.
    return std::exchange(has_tried, has_tried || name.ok()) ? absl::OkStatus() : name.status();
  };
  Status dismissed = Visit(dismiss);
  for (int attempt = 1; attempt < kDismissAttemptsMax && absl::IsUnavailable(dismissed); ++attempt)
    dismissed = Visit(dismiss);
  return dismissed;
}

StatusOr<cluster::Record> TimelineKeeper::Load() {
  if (place_.plane != nullptr)
    return internal::ReadControl(*place_.plane, key_, kTimelineStoreTimeout);
  if (place_.catalog == nullptr) return cluster::Record{key_, in_memory_};
  return internal::ReadStoreNote(*place_.catalog, kTimelineNote, kTimelineStoreTimeout);
}

Status TimelineKeeper::Store(const cluster::Record& record) {
  if (place_.plane != nullptr) {
    using datacenter::GlobalPlaneHealth;
    if (place_.plane->store_recreated() ||
        GlobalPlaneHealth::Of(system_)->state() == GlobalPlaneHealth::State::kLostWrites) {
      return absl::UnavailableError("the control plane has lost writes");
    }
    return internal::WriteControl(*place_.plane, record, kTimelineStoreTimeout);
  }
  if (place_.catalog != nullptr)
    return internal::WriteStoreNote(*place_.catalog, kTimelineNote, record.value,
                                    kTimelineStoreTimeout);
  in_memory_ = record.value;
  return absl::OkStatus();
}

}  // namespace quern::admin

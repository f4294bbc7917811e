#include "grain/store_upgrade.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "quern/runtime/internal/row_store.h"
#include "quern/runtime/logger.h"
#include "quern/support/backoff.h"
#include "scheduler/callback_wait.h"
#include "scheduler/environment.h"
#include "timer/worker_timer.h"

namespace quern::internal {
namespace {

constexpr Duration kUpgradeTimeout = std::chrono::seconds(30);
constexpr Duration kUpgradeHoldsClaims = std::chrono::seconds(2);
constexpr support::Backoff kUpgradeBackoff(std::chrono::seconds(1), std::chrono::seconds(30));

}  // namespace

bool StoreUpgrade::IsNeededBy(StateStore& store) {
  const RowStore* const rows = store.row_store();
  return rows != nullptr && rows->has_older_format();
}

void StoreUpgrade::Add(StateStore& store) {
  if (!IsNeededBy(store)) return;
  {
    const absl::MutexLock lock(&mutex_);
    if (is_stopped_ || std::ranges::count(entries_, store.row_store(), &Entry::rows) != 0) return;
    if (entries_.empty() && !is_allowed_ && environment_.options().final_level < kRowsLevel) {
      environment_.logger().Log(
          LogLevel::kInfo,
          "a state store has the format of an older version, so each save writes a whole record",
          {{"advice",
            "When all nodes are upgraded and no rollback is needed, set final_level "
            "(QUERN_FINAL_LEVEL) to 5 on all of them: see docs/operate/upgrade.md."}});
    }
    entries_.push_back({.rows = store.row_store()});
  }
  while (Entry* const due = TakeDue()) Attempt(*due);
}

void StoreUpgrade::Begin() {
  {
    const absl::MutexLock lock(&mutex_);
    is_allowed_ = true;
  }
  while (Entry* const due = TakeDue()) Attempt(*due);
}

StoreUpgrade::Entry* StoreUpgrade::TakeDue() {
  const absl::MutexLock lock(&mutex_);
  const auto due = std::ranges::find(entries_, false, &Entry::has_begun);
  if (!is_allowed_ || is_stopped_ || due == entries_.end()) return nullptr;
  due->has_begun = true;
  due->claims_wait_until = TimeAfter(environment_.clock().Now(), kUpgradeHoldsClaims);
  return &*due;
}

void StoreUpgrade::Attempt(Entry& entry) {
  entry.rows->BeginRows(kUpgradeTimeout, [self = shared_from_this(), &entry](const Status& status) {
    self->OnAnswer(entry, status);
  });
}

void StoreUpgrade::OnAnswer(Entry& entry, const Status& status) {
  const absl::MutexLock lock(&mutex_);
  if (is_stopped_) return;
  Release(entry);
  Logger& logger = environment_.logger();
  if (status.ok()) {
    return logger.Log(LogLevel::kInfo,
                      "a state store has been upgraded, and older versions refuse it");
  }
  if (std::exchange(entry.failure, status) != status) {
    logger.Log(LogLevel::kError, "a state store cannot be upgraded, and will be tried again",
               {{"why", status}});
  }
  const Time due = TimeAfter(environment_.clock().Now(), kUpgradeBackoff.At(entry.failures++));
  entry.retry = WorkerTimer::Arm(environment_, due,
                                 [self = shared_from_this(), &entry] { self->Attempt(entry); });
}

void StoreUpgrade::Release(Entry& entry) {
  entry.claims_wait_until = Time::min();
  for (const auto& resume : std::exchange(entry.claims, {})) resume(true);
  if (entry.retry != nullptr) std::exchange(entry.retry, nullptr)->Retire();
}

void StoreUpgrade::AwaitFirstAttempt(StateStore& store) {
  CallbackWait<bool> ended;
  Time deadline;
  {
    const absl::MutexLock lock(&mutex_);
    const auto entry = std::ranges::find(entries_, store.row_store(), &Entry::rows);
    if (entry == entries_.end() || entry->claims_wait_until <= environment_.clock().Now()) return;
    deadline = entry->claims_wait_until;
    entry->claims.emplace_back(ended.callback());
  }
  ended.Wait(deadline);
}

void StoreUpgrade::Stop() {
  const absl::MutexLock lock(&mutex_);
  is_stopped_ = true;
  for (Entry& entry : entries_) Release(entry);
}

size_t StoreUpgrade::CountOlderStores() const {
  const absl::MutexLock lock(&mutex_);
  if (is_stopped_) return 0;
  return static_cast<size_t>(
      std::ranges::count_if(entries_, &RowStore::has_older_format, &Entry::rows));
}

}  // namespace quern::internal

#include "replays.h"

#include <chrono>

namespace quern::postgres {
namespace {

constexpr size_t kReplayBatchMax = 128;
// A batch ends at the deadline of its first read, so it takes no read that has much more time.
constexpr Duration kReplayDeadlineSpread = std::chrono::milliseconds(500);

}  // namespace

void Replays::Read(Lane& lane, EventRead read, Duration timeout, Done done) {
  Waiting waiting{std::move(read), std::move(done)};
  absl::ReleasableMutexLock lock(&mutex_);
  const Place place(TimeAfter(SystemClock().Now(), timeout), ++serial_);
  waiting_.emplace(place, std::move(waiting));
  lock.Release();
  lane.Push(timeout,
            [this, place](const StatusOr<Session*>& session) { RunBatch(place, session); });
}

std::vector<Replays::Waiting> Replays::Take(const Place& first, size_t count_max) {
  const absl::MutexLock lock(&mutex_);
  std::vector<Waiting> batch;
  for (auto next = waiting_.find(first); next != waiting_.end(); next = waiting_.erase(next)) {
    if (batch.size() == count_max || next->first.first - first.first > kReplayDeadlineSpread) break;
    batch.push_back(std::move(next->second));
  }
  return batch;
}

void Replays::RunBatch(const Place& first, const StatusOr<Session*>& session) {
  std::vector<Waiting> batch = Take(first, session.ok() ? kReplayBatchMax : 1);
  if (batch.empty()) return;
  if (!session.ok()) return batch.front().done(session.status());
  std::vector<EventRead> reads;
  for (Waiting& waiting : batch) reads.push_back(std::move(waiting.read));
  auto pages = ReadEvents(**session, cluster_, reads);
  for (size_t i = 0; i < batch.size(); ++i) {
    pages.ok() ? batch[i].done(std::move((*pages)[i])) : batch[i].done(pages.status());
  }
}

}  // namespace quern::postgres

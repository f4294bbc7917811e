#include "otlp/span_queue.h"

#include <string>
#include <utility>
#include <variant>

namespace quern::admin::otlp {
namespace {

// Estimates the memory of a span.
size_t BytesOf(const SpanData& span) {
  constexpr size_t kIdsAndAllocator = 256;
  size_t bytes = sizeof(span) + kIdsAndAllocator + span.trace_state.size() + span.name.size() +
                 span.status.message().size() + span.attributes.capacity() * sizeof(LogField);
  for (const LogField& attribute : span.attributes) {
    const auto* text = std::get_if<std::string>(&attribute.value);
    bytes += attribute.name.size() + (text == nullptr ? 0 : text->size());
  }
  return bytes;
}

}  // namespace

bool SpanQueue::Push(SpanData span) {
  const size_t bytes = BytesOf(span);
  const absl::MutexLock lock(&mutex_);
  if (closed_ || bytes_ + bytes > otlp_limits::kQueueBytesMax) {
    ++(closed_ ? stats_.undelivered : stats_.overflowed);
    return false;
  }
  const bool was_full = IsFull();
  spans_.push_back(std::move(span));
  bytes_ += bytes;
  ++stats_.queued;
  return !was_full && IsFull();
}

bool SpanQueue::IsFull() const {
  return spans_.size() >= otlp_limits::kBatchSpansMax || bytes_ >= otlp_limits::kBatchBytesMax;
}

bool SpanQueue::HasFullBatch() const {
  const absl::MutexLock lock(&mutex_);
  return IsFull();
}

std::vector<SpanData> SpanQueue::TakeBatch() {
  std::vector<SpanData> batch;
  size_t taken = 0;
  const absl::MutexLock lock(&mutex_);
  while (!spans_.empty() && batch.size() < otlp_limits::kBatchSpansMax) {
    const size_t bytes = BytesOf(spans_.front());
    if (!batch.empty() && taken + bytes > otlp_limits::kBatchBytesMax) break;
    taken += bytes;
    batch.push_back(std::move(spans_.front()));
    spans_.pop_front();
  }
  bytes_ -= taken;
  return batch;
}

void SpanQueue::Settle(const OtlpStats& outcome) {
  const absl::MutexLock lock(&mutex_);
  stats_.queued -= outcome.exported + outcome.rejected + outcome.undelivered;
  stats_.exported += outcome.exported;
  stats_.rejected += outcome.rejected;
  stats_.undelivered += outcome.undelivered;
}

void SpanQueue::Close() {
  const absl::MutexLock lock(&mutex_);
  closed_ = true;
  stats_.undelivered += std::exchange(stats_.queued, 0);
  spans_.clear();
  bytes_ = 0;
}

OtlpStats SpanQueue::stats() const {
  const absl::MutexLock lock(&mutex_);
  return stats_;
}

}  // namespace quern::admin::otlp

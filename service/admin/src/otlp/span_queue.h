// The bounded queue of the spans that wait for the collector, and the counts of what has become of
// all others. Thread-safe. No call waits for more than a short lock.

#ifndef QUERN_ADMIN_SRC_OTLP_SPAN_QUEUE_H_
#define QUERN_ADMIN_SRC_OTLP_SPAN_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/admin/otlp_exporter.h"

namespace quern::admin::otlp {

class SpanQueue {
 public:
  // Adds or drops a span. Returns true if it has completed the first batch.
  bool Push(SpanData span);
  bool HasFullBatch() const;

  // Removes the oldest spans. They count as queued until Settle().
  std::vector<SpanData> TakeBatch();
  // Adds the outcome of a batch to the counts.
  void Settle(const OtlpStats& outcome);

  // Counts the waiting spans and all later ones as undelivered.
  void Close();

  OtlpStats stats() const;

 private:
  bool IsFull() const ABSL_SHARED_LOCKS_REQUIRED(mutex_);

  mutable absl::Mutex mutex_;
  std::deque<SpanData> spans_ ABSL_GUARDED_BY(mutex_);
  size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
  OtlpStats stats_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::admin::otlp

#endif  // QUERN_ADMIN_SRC_OTLP_SPAN_QUEUE_H_

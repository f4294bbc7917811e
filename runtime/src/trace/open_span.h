// A span of a sampled trace, from its beginning to its end. The destructor exports it. Thread-safe.

#ifndef QUERN_RUNTIME_SRC_TRACE_OPEN_SPAN_H_
#define QUERN_RUNTIME_SRC_TRACE_OPEN_SPAN_H_

#include <string_view>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/headers.h"
#include "quern/runtime/span_exporter.h"

namespace quern::internal {

class Environment;

class OpenSpan {
 public:
  // Begins a child of the traceparent in `headers`, or a trace if there is none, and makes itself
  // their traceparent. `system` and `exporter` must outlive it.
  OpenSpan(const Environment& system, SpanExporter& exporter, Headers& headers,
           std::string_view name, SpanKind kind);
  ~OpenSpan();
  OpenSpan(const OpenSpan&) = delete;
  OpenSpan& operator=(const OpenSpan&) = delete;

  void Set(LogField attribute);
  // Ignores OK. A later error replaces an earlier one.
  void SetStatus(const Status& status);

 private:
  const Clock& clock_;
  SpanExporter& exporter_;
  const Time begun_;   // the length of a span does not follow jumps of the wall clock
  absl::Mutex mutex_;  // a Deferred may answer on another thread while its handler runs
  SpanData data_ ABSL_GUARDED_BY(mutex_);
};

// Returns true if `headers` have a traceparent with the flag "sampled".
bool IsSampled(const Headers& headers);

// Gives `headers`, which have no traceparent, that of a new trace without the flag "sampled".
void BeginUnsampledTrace(Headers& headers, Random& random);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_TRACE_OPEN_SPAN_H_

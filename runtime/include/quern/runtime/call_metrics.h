// The calls, errors and latency of grains, per kind and message (docs/operate/admin.md).
//
//   for (const quern::CallStats& calls : quern::CallStatsOf(system.Metrics())) {
//     std::cout << calls.kind << " " << calls.message << ": " << calls.errors << " of " << calls.calls
//               << " failed, 99 % took at most " << calls.Quantile(0.99) << " s\n";
//   }
//
// A call is an ask or a tell that has reached an activation; the tick of a timer is none. The latency of an
// ask lasts from there until its reply leaves. It includes the activation, the mailbox, the waits of the
// handler, a Deferred, and the saves that hold the reply. That of a tell is the time of its handler, with
// its waits. Plain values and pure functions.

#ifndef QUERN_RUNTIME_CALL_METRICS_H_
#define QUERN_RUNTIME_CALL_METRICS_H_

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/metrics.h"

namespace quern {

// Counters. Their label_value is "KIND/MESSAGE", such as "cart/Add"; in ToPrometheus() these are two labels.
// A message appears with its first call.
namespace metric_names {
inline constexpr std::string_view kCalls = "quern_calls_total";
inline constexpr std::string_view kCallErrors = "quern_call_errors_total";
// The histogram of the latency. The label_value of a bucket continues with its upper end: "cart/Add/0.005".
inline constexpr std::string_view kCallSecondsBucket = "quern_call_seconds_bucket";
inline constexpr std::string_view kCallSecondsSum = "quern_call_seconds_sum";
inline constexpr std::string_view kCallSecondsCount = "quern_call_seconds_count";
}  // namespace metric_names

// The upper ends of the buckets, in seconds. One more bucket has no end.
inline constexpr std::array<double, 19> kCallSecondsBounds = {
    0.00001, 0.000025, 0.00005, 0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01,
    0.025,   0.05,     0.1,     0.25,   0.5,     1,      2.5,   5,      10};

struct CallStats {
  // Returns the upper end of the bucket in which this share (0 to 1) of the timed calls had ended. That
  // is 0 without any, and infinity for the last bucket.
  double Quantile(double share) const;
  uint64_t timed() const;

  std::string kind = {};
  std::string message = {};  // without namespaces, unless the kind has two of that name
  uint64_t calls = 0;        // that have begun or were refused
  // Counts those that have returned or thrown an error, were refused, or had no answer in time.
  uint64_t errors = 0;
  // Up to about 2,500 calls of one message per second, each is timed. Beyond that a sample is, down to one
  // in 128, and counts for the others. The buckets are not cumulative.
  std::array<uint64_t, kCallSecondsBounds.size() + 1> buckets = {};
  double seconds = 0;  // that the calls in the buckets took
};

// Returns the figures since the start of the system, by kind and message.
std::vector<CallStats> CallStatsOf(const MetricsSnapshot& metrics);

}  // namespace quern

#endif  // QUERN_RUNTIME_CALL_METRICS_H_

// Counts the responses of all HTTP ports of a System. Thread-safe.

#ifndef QUERN_HTTP_SRC_PORT_RESPONSE_COUNTS_H_
#define QUERN_HTTP_SRC_PORT_RESPONSE_COUNTS_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>

#include "port/answers.h"
#include "quern/admin/http_port.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/system.h"
#include "quern/runtime/system_service.h"

namespace quern::http {

class HttpResponseCounts final : public SystemService {
 public:
  explicit HttpResponseCounts(System& /*system*/) {}

  void Count(unsigned status) { counts_[status].fetch_add(1, std::memory_order_relaxed); }
  // Counts a request that gets an error before a grain or a function has it.
  void CountRefusal() { refusals_.fetch_add(1, std::memory_order_relaxed); }

  void Stop() override {}
  void AddMetrics(MetricsSnapshot& snapshot) const override {
    for (size_t status = 0; status < counts_.size(); ++status) {
      const uint64_t count = counts_[status].load(std::memory_order_relaxed);
      if (count == 0) continue;
      snapshot.metrics.push_back({.name = metric_names::kHttpResponses,
                                  .label = "status",
                                  .label_value = std::to_string(status),
                                  .value = static_cast<double>(count),
                                  .help = "Responses of the HTTP port."});
    }
    snapshot.metrics.push_back(
        {.name = metric_names::kHttpRefusals,
         .value = static_cast<double>(refusals_.load(std::memory_order_relaxed)),
         .help = "Requests that the HTTP port has refused before a grain or a function got them."});
  }

 private:
  std::array<std::atomic<uint64_t>, 600> counts_{};
  std::atomic<uint64_t> refusals_{0};
};

// Returns the response to a request that is refused, and counts that.
inline HttpResponse CountedRefusal(System& system, const Status& why) {
  system.Service<HttpResponseCounts>().CountRefusal();
  return ErrorAnswer(why);
}

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_PORT_RESPONSE_COUNTS_H_

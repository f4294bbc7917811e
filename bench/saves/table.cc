#include "table.h"

#include <algorithm>
#include <vector>

#include <absl/strings/str_format.h>

namespace quern::bench {

void Table::PrintHead() const {
  std::cout
      << "Medians of " << runs << " runs.\n\n"
      << "| Store | Nodes | Load | Saves/s | Range | p50 ms | p99 ms | Syncs per call | Failed |\n"
         "| --- | ---: | --- | ---: | ---: | ---: | ---: | ---: | ---: |"
      << std::endl;
}

double Table::Measure(const std::string& store, size_t nodes, const std::string& load,
                      const std::function<SaveResult()>& run) const {
  std::vector<SaveResult> results;
  int failed = 0;
  while (std::ssize(results) < runs) failed += results.emplace_back(run()).failed;
  std::ranges::sort(results, {}, &SaveResult::per_second);
  const SaveResult& median = results[results.size() / 2];
  const std::string syncs =
      median.syncs_per_call < 0 ? "unknown" : absl::StrFormat("%.3f", median.syncs_per_call);
  const std::string calls = nodes == 0 ? "| | |"
                                       : absl::StrFormat("%.2f | %.2f | %s | %d", median.p50_ms,
                                                         median.p99_ms, syncs, failed);
  std::cout << absl::StrFormat("| %s | %s | %s | %.0f | %.0f to %.0f | %s |", store,
                               nodes == 0 ? "none" : std::to_string(nodes), load, median.per_second,
                               results.front().per_second, results.back().per_second, calls)
            << std::endl;
  return median.per_second;
}

}  // namespace quern::bench

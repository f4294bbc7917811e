#include "table.h"

#include <absl/strings/str_cat.h>

#include "quern/bench/print_run.h"

namespace quern::bench {

void Table::Measure(const std::string& store, size_t nodes, const std::string& load,
                    const std::function<SaveResult()>& run) const {
  for (int i = 0; i < runs; ++i) {
    const SaveResult result = run();
    PrintRun(absl::StrCat(store, "; ", nodes, "; ", load),
             {{"per_second", result.per_second},
              {"p50_ms", result.p50_ms},
              {"p99_ms", result.p99_ms},
              {"syncs_per_call", result.syncs_per_call},
              {"failed", result.failed}});
  }
}

}  // namespace quern::bench

// The bounds that all threads of one HTTP port share. Thread-safe.

#ifndef QUERN_HTTP_SRC_PORT_PORT_BUDGETS_H_
#define QUERN_HTTP_SRC_PORT_PORT_BUDGETS_H_

#include <cstddef>
#include <memory>
#include <string>
#include <utility>

#include "quern/http/limits.h"
#include "server/http.h"

namespace quern::http {

struct PortBudgets {
  static constexpr size_t kHistoryReadsMax = 32;

  PortBudgets(size_t calls_max, size_t streams_max)
      : calls(Budget::Make(calls_max)), streams(Budget::Make(streams_max)) {}

  SharedText Share(std::string text, uint16_t client = 0) const {
    Credit room = buffers->Take({client}, text.size());
    return std::make_shared<const CountedText>(CountedText{std::move(text), std::move(room)});
  }

  std::shared_ptr<Budget> calls;    // until each is answered
  std::shared_ptr<Budget> streams;  // that are open
  std::shared_ptr<Budget> history_reads = Budget::Make(kHistoryReadsMax);
  // The bytes of messages until they are destroyed, and of the replies that open calls expect.
  std::shared_ptr<Budget> messages = Budget::Make(kHttpMemoryMax);
  // As HttpServerOptions::buffers. Replies and events may fill twice its total.
  std::shared_ptr<Budget> buffers = Budget::Make(kHttpMemoryMax / 2);
};

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_PORT_PORT_BUDGETS_H_

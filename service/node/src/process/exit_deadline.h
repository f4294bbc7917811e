// An ExitDeadline ends the process with status 1 if a stop takes too long. Nothing else can interrupt a
// hook or a handler that blocks its thread.
//
// Thread-safe.

#ifndef QUERN_NODE_SRC_PROCESS_EXIT_DEADLINE_H_
#define QUERN_NODE_SRC_PROCESS_EXIT_DEADLINE_H_

#include <functional>
#include <string>

#include "process/alarm.h"
#include "quern/runtime/logger.h"

namespace quern::internal {

class ExitDeadline {
 public:
  // Ends the process after `delay`, unless Cancel() or the destructor comes first. It logs before, with the
  // phase that `phase` returns at that time. The logger must outlive this object.
  void Set(Duration delay, Logger& logger, std::function<std::string()> phase);

  void Cancel() { alarm_.Cancel(); }

 private:
  Alarm alarm_{"quern-deadline"};
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_PROCESS_EXIT_DEADLINE_H_

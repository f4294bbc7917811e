// A HandlerEnding holds the steps of AtHandlerEnd(). The turn of their handler owns it. Owner only.

#ifndef QUERN_RUNTIME_SRC_SCHEDULER_HANDLER_STEPS_H_
#define QUERN_RUNTIME_SRC_SCHEDULER_HANDLER_STEPS_H_

#include <utility>
#include <vector>

#include "quern/runtime/internal/handler_end.h"

namespace quern::internal {

struct HandlerEnding {
  std::vector<std::pair<const void*, HandlerEndStep>> steps;
  LateFailureStep late_step;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SCHEDULER_HANDLER_STEPS_H_

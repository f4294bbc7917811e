// An input, signal or result of a workflow in its encoded form. Users never include this header. Value types.

#ifndef QUERN_WORKFLOW_INTERNAL_VALUE_H_
#define QUERN_WORKFLOW_INTERNAL_VALUE_H_

#include <string>

#include "quern/runtime/internal/sign.h"
#include "quern/runtime/status.h"

namespace quern::workflow {

struct Value {
  std::string bytes = {};
  internal::Sign sign = {};
};

using Bytes = StatusOr<Value>;

}  // namespace quern::workflow

#endif  // QUERN_WORKFLOW_INTERNAL_VALUE_H_

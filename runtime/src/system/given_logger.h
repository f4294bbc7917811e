// The logger that a program has set in SystemOptions::logger, kept among the extensions. The runtime
// calls it through a guard, but System::logger() returns the object itself, which programs may cast
// to their own class.

#ifndef QUERN_RUNTIME_SRC_SYSTEM_GIVEN_LOGGER_H_
#define QUERN_RUNTIME_SRC_SYSTEM_GIVEN_LOGGER_H_

#include "quern/runtime/logger.h"

namespace quern::internal {

struct GivenLogger {
  Logger* logger;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SYSTEM_GIVEN_LOGGER_H_

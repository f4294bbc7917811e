// These functions call a program's callback and catch its exception. Quern runs such callbacks on I/O
// threads and in the middle of its own changes of state, where an exception would end the process or
// leave the change half done.
//
// The callback must not suspend its fiber (FIBERS.md, rule 2).
//
// Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_GUARDED_CALL_H_
#define QUERN_RUNTIME_INTERNAL_GUARDED_CALL_H_

#include <exception>
#include <optional>
#include <string>
#include <string_view>

#include "quern/runtime/logger.h"

namespace quern::internal {

// Calls `callback`. Returns the text of its exception, or nullopt if it has returned.
template <typename F>
[[nodiscard]] std::optional<std::string> ThrownBy(const F& callback) {
  try {
    callback();
    return std::nullopt;
  } catch (const std::exception& error) {
    return error.what();
  } catch (...) {
    return "something that is not a std::exception";
  }
}

// Logs the text that ThrownBy() has returned for the callback `name`.
inline void LogThrown(Logger& logger, std::string_view name, std::string_view thrown) {
  logger.Log(LogLevel::kError, "a callback has thrown; catch the exception there",
             {{"callback", name}, {"what", thrown}});
}

// Calls `callback`, and logs its exception.
template <typename F>
void GuardedCall(Logger& logger, std::string_view name, const F& callback) {
  if (const auto thrown = ThrownBy(callback)) LogThrown(logger, name, *thrown);
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_GUARDED_CALL_H_

// The logger of Context::logger(). It applies the level of the handler's kind or class, and adds the
// actor or grain and the trace id to each line.
//
// A system has one such object, which looks up the running turn for each line. So a program may keep
// the reference and use it in later handlers or on other threads, and a handler that logs nothing
// pays nothing. Thread-safe.

#ifndef QUERN_RUNTIME_SRC_ACTOR_CONTEXT_LOGGER_H_
#define QUERN_RUNTIME_SRC_ACTOR_CONTEXT_LOGGER_H_

#include <initializer_list>
#include <span>
#include <string_view>

#include "quern/runtime/internal/guarded_logger.h"
#include "quern/runtime/log_levels.h"
#include "quern/runtime/logger.h"

namespace quern::internal {

class ContextLogger final : public Logger {
 public:
  // `levels` must outlive this object.
  explicit ContextLogger(const LogLevels& levels) : levels_(levels), sink_(levels.sink()) {}

  bool IsOn(LogLevel level) const override { return Receiver(level).IsOn(level); }
  void Log(LogLevel level, std::string_view message,
           std::initializer_list<LogField> fields) override;
  void LogFields(LogLevel level, std::string_view message,
                 std::span<const LogField> fields) override;

 private:
  // Returns the logger for a line of the calling handler. That logger may still drop the line.
  Logger& Receiver(LogLevel level) const;

  const LogLevels& levels_;
  mutable GuardedLogger sink_;  // for kinds with a level of their own
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_ACTOR_CONTEXT_LOGGER_H_

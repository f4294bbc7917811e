// A GuardedLogger passes lines on to a program's Logger and catches its exceptions. Quern logs on
// workers, on I/O threads and in callbacks of C libraries, where an exception would end the process.
// So a class that takes a Logger from its options calls it only through a GuardedLogger.
//
// A call that throws loses its line. Standard error reports the 1st, 2nd, 4th, 8th .. such call.
//
// Thread-safe. Never suspends.

#ifndef QUERN_RUNTIME_INTERNAL_GUARDED_LOGGER_H_
#define QUERN_RUNTIME_INTERNAL_GUARDED_LOGGER_H_

#include <atomic>
#include <cstdint>
#include <initializer_list>
#include <span>
#include <string_view>

#include "quern/runtime/logger.h"

namespace quern::internal {

class GuardedLogger final : public Logger {
 public:
  // `next` must outlive this object.
  explicit GuardedLogger(Logger& next) : next_(next) {}

  // Returns false if the other logger throws.
  bool IsOn(LogLevel level) const override;
  void Log(LogLevel level, std::string_view message,
           std::initializer_list<LogField> fields = {}) override;
  void LogFields(LogLevel level, std::string_view message,
                 std::span<const LogField> fields) override;

 private:
  template <typename F>
  void Guard(const F& call) const;
  void Report(const char* what) const;

  Logger& next_;
  mutable std::atomic<uint64_t> failures_{0};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_GUARDED_LOGGER_H_

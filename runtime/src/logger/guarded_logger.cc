#include "quern/runtime/internal/guarded_logger.h"

#include <bit>
#include <cinttypes>
#include <cstdio>
#include <exception>

namespace quern::internal {

// A Logger never suspends, so no fiber is unwound through `catch (...)` (FIBERS.md, rule 2).
template <typename F>
void GuardedLogger::Guard(const F& call) const {
  try {
    call();
  } catch (const std::exception& error) {
    Report(error.what());
  } catch (...) {
    Report("not a std::exception");
  }
}

// Allocates nothing, because the exception may be std::bad_alloc.
void GuardedLogger::Report(const char* what) const {
  const uint64_t failures = failures_.fetch_add(1, std::memory_order_relaxed) + 1;
  if (!std::has_single_bit(failures)) return;
  (void)std::fprintf(
      stderr, "quern: the program's Logger threw, and a line is lost (%" PRIu64 " so far): %s\n",
      failures, what);
}

bool GuardedLogger::IsOn(LogLevel level) const {
  bool on = false;
  Guard([&] { on = next_.IsOn(level); });
  return on;
}

void GuardedLogger::Log(LogLevel level, std::string_view message,
                        std::initializer_list<LogField> fields) {
  Guard([&] { next_.Log(level, message, fields); });
}

void GuardedLogger::LogFields(LogLevel level, std::string_view message,
                              std::span<const LogField> fields) {
  Guard([&] { next_.LogFields(level, message, fields); });
}

}  // namespace quern::internal

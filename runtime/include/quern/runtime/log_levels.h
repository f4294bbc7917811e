// LogLevels decides which lines a System logs, and can be changed while it runs. The base level
// applies to all lines. A kind of grains or a class of actors may have a level of its own, for what
// its handlers write through Context::logger().
//
//   quern::LogLevels& levels = quern::LogLevelsOf(system);
//   quern::Status set = levels.SetBase(quern::LogLevel::kInfo);
//   set.Update(levels.Set("Cart", quern::LogLevel::kTrace));  // the class shop::Cart
//
// A Logger in SystemOptions::logger filters for itself: its base level cannot be changed, and the
// level of a kind can only silence lines. To make the levels of such a logger changeable, let it
// accept all levels, and give it to the System in this way instead:
//
//   auto levels = std::make_shared<quern::LogLevels>(my_logger, quern::LogLevel::kInfo);
//   quern::System system(quern::SystemOptions{.extensions = quern::Extensions().With(levels)});
//
// Thread-safe. Never suspends. A change applies to the next line.

#ifndef QUERN_RUNTIME_LOG_LEVELS_H_
#define QUERN_RUNTIME_LOG_LEVELS_H_

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "quern/runtime/logger.h"
#include "quern/runtime/status.h"

namespace quern {

class System;

class LogLevels {
 public:
  // Filters the lines for `sink`, which must outlive this object. Without a `base`, the sink's own
  // filter stands for the base level.
  LogLevels(Logger& sink, std::optional<LogLevel> base);
  ~LogLevels();
  LogLevels(const LogLevels&) = delete;
  LogLevels& operator=(const LogLevels&) = delete;

  // Returns the level of all lines that no level of a kind applies to.
  LogLevel base() const;
  // Changes that level.
  //   INVALID_ARGUMENT     The value is no level.
  //   FAILED_PRECONDITION  The program's own Logger decides the level, or would drop such lines.
  Status SetBase(LogLevel level);

  // Gives a kind of grains or a class of actors a level of its own, or removes it. The letter case
  // does not matter, and the namespaces of a class may be left out; of several names that match,
  // the longest applies. The kind need not exist yet.
  //   INVALID_ARGUMENT     The value is no level, or the name is empty, longer than
  //                        kLogKindBytesMax or no printable text.
  //   RESOURCE_EXHAUSTED   kLogKindsMax others have a level already.
  //   FAILED_PRECONDITION  The program's own Logger would drop lines of that level.
  Status Set(std::string_view kind, std::optional<LogLevel> level);
  // Returns the levels of kinds, by the names that Set() was given.
  std::map<std::string, LogLevel> All() const;
  // Returns the level that a kind, or a class with all its namespaces, has of its own.
  std::optional<LogLevel> Of(std::string_view kind) const;

  // Returns the logger that applies the base level and catches the exceptions of the sink. Valid as
  // long as this object.
  Logger& logger() const;
  Logger& sink() const;
  // Returns true if `other` is logger(), or is the sink and decides the base level.
  bool StandsFor(const Logger* other) const;

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

// Returns the levels of a system. Valid as long as the System.
LogLevels& LogLevelsOf(System& system);

// Reads the name of a level in any letter case. "warning" is accepted for "warn".
//   INVALID_ARGUMENT  The text is no such name; the message lists them.
StatusOr<LogLevel> ParseLogLevel(std::string_view text);

// Returns "trace", "debug", "info", "warn", "error" or "off".
std::string_view LogLevelName(LogLevel level);

}  // namespace quern

#endif  // QUERN_RUNTIME_LOG_LEVELS_H_

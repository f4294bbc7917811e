// A Logger writes log lines with a level and fields, as text or JSON. It is passed to constructors;
// there is no global one.
//
//   logger.Log(quern::LogLevel::kWarn, "lease not renewed", {{"node", id}, {"left_ms", left_ms}});
//
// Thread-safe. Never suspends. Lines are written whole. A System, a ClusterNode and a Gossip catch
// the exceptions of a program's logger; other classes need one that does not throw.

#ifndef QUERN_RUNTIME_LOGGER_H_
#define QUERN_RUNTIME_LOGGER_H_

#include <cstdint>
#include <initializer_list>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <variant>

#include "quern/runtime/clock.h"

namespace quern {

// kTrace is below zero, so that the other levels keep the numbers that they have always had.
enum class LogLevel : int8_t { kTrace = -1, kDebug, kInfo, kWarn, kError, kOff };
enum class LogFormat : uint8_t { kText, kJson };

// A named value of a log line. An unsigned number beyond the range of int64_t is kept as text.
struct LogField {
  using Value = std::variant<std::string, int64_t, double, bool>;

  template <typename T>
  LogField(std::string_view name_in, const T& value_in) : name(name_in), value(ToValue(value_in)) {}

  template <typename T>
  static Value ToValue(const T& v) {
    if constexpr (std::is_same_v<T, bool>)
      return v;
    else if constexpr (std::is_floating_point_v<T>)
      return static_cast<double>(v);
    else if constexpr (std::is_unsigned_v<T> && sizeof(T) == sizeof(int64_t))
      return v > INT64_MAX ? Value(std::to_string(v)) : Value(static_cast<int64_t>(v));
    else if constexpr (std::is_integral_v<T>)
      return static_cast<int64_t>(v);
    else if constexpr (std::is_convertible_v<T, std::string_view>)
      return std::string(std::string_view(v));
    else
      return v.ToString();
  }

  std::string name;
  Value value;
};

class Logger {
 public:
  virtual ~Logger() = default;

  virtual bool IsOn(LogLevel level) const = 0;
  virtual void Log(LogLevel level, std::string_view message,
                   std::initializer_list<LogField> fields = {}) = 0;

  // Logs a line whose number of fields is known only at run time. Unless it is overridden, it calls
  // Log() with the first 16.
  virtual void LogFields(LogLevel level, std::string_view message,
                         std::span<const LogField> fields);
};

// Returns a logger that writes to standard error, with `name` (a node's name, for example) in every
// line. `clock` must outlive it.
std::unique_ptr<Logger> StderrLogger(std::string name, LogLevel level, LogFormat format,
                                     const Clock& clock);

// Returns a logger that drops everything. It lives for the whole program.
Logger& NullLogger();

}  // namespace quern

#endif  // QUERN_RUNTIME_LOGGER_H_

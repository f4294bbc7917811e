#include "quern/runtime/logger.h"

#include <array>
#include <charconv>
#include <cmath>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/time/time.h>

#include "logger/line_writer.h"
#include "quern/runtime/internal/json_text.h"
#include "quern/runtime/log_levels.h"

namespace quern {
namespace {

using internal::AppendEscaped;
using internal::AppendQuoted;

// A log line, which is formatted as text for people or as JSON for machines:
//
//   2026-01-31T09:30:00.123Z WARN  [west-1] lease not renewed node=west-1 left_ms=3200
//   {"time":"2026-01-31T09:30:00.123Z","level":"warn","name":"west-1","message":"lease not
//   renewed","node":"west-1","left_ms":3200}
//
// For any input bytes the text is one line and the JSON parses: control characters are escaped, and
// bytes that are not UTF-8 become U+FFFD.
struct LogLine {
  WallTime time;
  LogLevel level;
  std::string_view name;
  std::string_view message;
  std::span<const LogField> fields;
};

// Returns the name in capitals, padded so that the messages of all levels align.
std::string LevelColumn(LogLevel level) {
  std::string column = absl::AsciiStrToUpper(std::string(LogLevelName(level)));
  column.resize(5, ' ');
  return column;
}

// Formats a time as in RFC 3339, in UTC, with milliseconds.
std::string Timestamp(WallTime time) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromChrono(time), absl::UTCTimeZone());
}

// Appends the shortest digits that read back as the same number.
template <typename N>
void AppendNumber(N number, std::string* out) {
  std::array<char, 32> text{};
  const auto end = std::to_chars(text.data(), text.data() + text.size(), number).ptr;
  out->append(text.data(), end);
}

// Returns whether `text` needs no quotes in a text line.
bool IsWord(std::string_view text) {
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte <= 0x20 || byte >= 0x7F || c == '"' || c == '=' || c == '\\') return false;
  }
  return !text.empty();
}

enum class StringForm { kWordOrQuoted, kQuoted };

void AppendValue(const LogField::Value& value, StringForm form, std::string* out) {
  if (const auto* text = std::get_if<std::string>(&value)) {
    if (form == StringForm::kWordOrQuoted && IsWord(*text)) {
      out->append(*text);
    } else {
      AppendQuoted(*text, out);
    }
  } else if (const auto* integer = std::get_if<int64_t>(&value)) {
    AppendNumber(*integer, out);
  } else if (const auto* real = std::get_if<double>(&value)) {
    // JSON has neither infinity nor not-a-number.
    if (std::isfinite(*real)) {
      AppendNumber(*real, out);
    } else {
      AppendQuoted(std::isnan(*real) ? "nan" : *real > 0 ? "inf" : "-inf", out);
    }
  } else {
    out->append(std::get<bool>(value) ? "true" : "false");
  }
}

bool IsReserved(std::string_view name) {
  return name == "time" || name == "level" || name == "name" || name == "message";
}

std::string TextLine(const LogLine& line) {
  std::string out = Timestamp(line.time);
  out.push_back(' ');
  out.append(LevelColumn(line.level));
  if (!line.name.empty()) {
    out.append(" [");
    AppendEscaped(line.name, &out);
    out.push_back(']');
  }
  out.push_back(' ');
  AppendEscaped(line.message, &out);
  for (const LogField& field : line.fields) {
    out.push_back(' ');
    AppendEscaped(field.name, &out);
    out.push_back('=');
    AppendValue(field.value, StringForm::kWordOrQuoted, &out);
  }
  out.push_back('\n');
  return out;
}

std::string JsonLine(const LogLine& line) {
  std::string out = "{\"time\":";
  AppendQuoted(Timestamp(line.time), &out);
  out.append(",\"level\":");
  AppendQuoted(LogLevelName(line.level), &out);
  out.append(",\"name\":");
  AppendQuoted(line.name, &out);
  out.append(",\"message\":");
  AppendQuoted(line.message, &out);
  for (const LogField& field : line.fields) {
    // A second member with a reserved name would hide the line's own one.
    out.push_back(',');
    AppendQuoted(IsReserved(field.name) ? field.name + "_" : field.name, &out);
    out.push_back(':');
    AppendValue(field.value, StringForm::kQuoted, &out);
  }
  out.append("}\n");
  return out;
}

class StderrLoggerImpl : public Logger {
 public:
  StderrLoggerImpl(std::string name, LogLevel level, LogFormat format, const Clock& clock)
      : name_(std::move(name)), level_(level), format_(format), clock_(clock) {}

  bool IsOn(LogLevel level) const override { return level >= level_ && level != LogLevel::kOff; }

  void Log(LogLevel level, std::string_view message,
           std::initializer_list<LogField> fields) override {
    LogFields(level, message, {fields.begin(), fields.size()});
  }

  void LogFields(LogLevel level, std::string_view message,
                 std::span<const LogField> fields) override {
    if (!IsOn(level)) return;
    internal::LineWriter::OfStderr().Write(Format(level, message, fields), [this](uint64_t lines) {
      return Format(LogLevel::kWarn, "standard error did not accept some lines of the log",
                    std::array{LogField("lost", lines)});
    });
  }

 private:
  std::string Format(LogLevel level, std::string_view message,
                     std::span<const LogField> fields) const {
    const LogLine line{clock_.WallNow(), level, name_, message, fields};
    return format_ == LogFormat::kJson ? JsonLine(line) : TextLine(line);
  }

  const std::string name_;
  const LogLevel level_;
  const LogFormat format_;
  const Clock& clock_;
};

class NullLoggerImpl : public Logger {
 public:
  bool IsOn(LogLevel) const override { return false; }
  void Log(LogLevel, std::string_view, std::initializer_list<LogField>) override {}
};

// Calls Log() with a list of the fields, because such a list cannot be made at run time.
template <size_t... i>
void LogAsList(Logger& logger, LogLevel level, std::string_view message,
               std::span<const LogField> fields) {
  constexpr size_t kFieldsMax = 16;
  if constexpr (sizeof...(i) < kFieldsMax) {
    if (fields.size() > sizeof...(i)) {
      return LogAsList<i..., sizeof...(i)>(logger, level, message, fields);
    }
  }
  logger.Log(level, message, std::initializer_list<LogField>{fields[i]...});
}

}  // namespace

void Logger::LogFields(LogLevel level, std::string_view message, std::span<const LogField> fields) {
  LogAsList(*this, level, message, fields);
}

std::unique_ptr<Logger> StderrLogger(std::string name, LogLevel level, LogFormat format,
                                     const Clock& clock) {
  internal::LineWriter::ReserveStandardDescriptors();  // a daemon may have closed them
  return std::make_unique<StderrLoggerImpl>(std::move(name), level, format, clock);
}

Logger& NullLogger() {
  static Logger& logger = *new NullLoggerImpl;  // never destroyed, like SystemClock()
  return logger;
}

}  // namespace quern

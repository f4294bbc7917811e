#include "quern/runtime/log_levels.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/internal/guarded_logger.h"
#include "quern/runtime/internal/utf8.h"
#include "quern/runtime/telemetry_limits.h"

namespace quern {
namespace {

constexpr LogLevel kLevels[] = {LogLevel::kTrace, LogLevel::kDebug, LogLevel::kInfo,
                                LogLevel::kWarn,  LogLevel::kError, LogLevel::kOff};
constexpr char kLevelNames[] = "trace, debug, info, warn, error or off";
constexpr size_t kQuotedBytesMax = 40;

absl::string_view Abseil(std::string_view text) { return {text.data(), text.size()}; }

bool IsLevel(LogLevel level) { return level >= LogLevel::kTrace && level <= LogLevel::kOff; }

// Returns the lowest level that `logger` writes.
LogLevel LevelOf(const Logger& logger) {
  for (const LogLevel level : kLevels) {
    if (level != LogLevel::kOff && logger.IsOn(level)) return level;
  }
  return LogLevel::kOff;
}

Status OwnFilterError(const Logger& sink) {
  return absl::FailedPreconditionError(
      absl::StrCat("the program's own Logger filters for itself, at the level ",
                   Abseil(LogLevelName(LevelOf(sink))),
                   "; quern/runtime/log_levels.h says how a program makes its levels changeable"));
}

Status CheckLevel(LogLevel level, const Logger& sink) {
  if (!IsLevel(level)) {
    return absl::InvalidArgumentError(absl::StrCat("a log level must be ", kLevelNames));
  }
  return level == LogLevel::kOff || sink.IsOn(level) ? absl::OkStatus() : OwnFilterError(sink);
}

Status CheckKind(const std::string& kind) {
  const bool printable = internal::IsUtf8(kind) && std::ranges::none_of(kind, absl::ascii_iscntrl);
  if (printable && !kind.empty() && kind.size() <= kLogKindBytesMax) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the name of a kind of grains or a class of actors must be 1 to ",
                   kLogKindBytesMax, " bytes of text without control characters"));
}

// Returns true if `typed` is `kind`, or `kind` without some of its namespaces.
bool Names(absl::string_view typed, absl::string_view kind) {
  if (!absl::EndsWithIgnoreCase(kind, typed)) return false;
  kind.remove_suffix(typed.size());
  return kind.empty() || absl::EndsWith(kind, "::");
}

// A logger with a level that can be changed.
class BaseLogger final : public Logger {
 public:
  BaseLogger(Logger& sink, LogLevel level) : sink_(sink), level_(level) {}

  // Relaxed: the level publishes no other data.
  LogLevel level() const { return level_.load(std::memory_order_relaxed); }
  void SetLevel(LogLevel level) { level_.store(level, std::memory_order_relaxed); }

  bool IsOn(LogLevel of_line) const override { return of_line >= level() && sink_.IsOn(of_line); }
  void Log(LogLevel of_line, std::string_view message,
           std::initializer_list<LogField> fields) override {
    if (IsOn(of_line)) sink_.Log(of_line, message, fields);
  }
  void LogFields(LogLevel of_line, std::string_view message,
                 std::span<const LogField> fields) override {
    if (IsOn(of_line)) sink_.LogFields(of_line, message, fields);
  }

 private:
  Logger& sink_;
  std::atomic<LogLevel> level_;
};

}  // namespace

class LogLevels::Impl {
 public:
  Impl(Logger& sink, std::optional<LogLevel> base)
      : sink_(sink),
        guarded_(sink),
        base_(base ? std::make_unique<BaseLogger>(guarded_, *base) : nullptr) {}

  Logger& sink() const { return sink_; }
  Logger& guarded() { return guarded_; }
  // Returns null if the sink decides the base level.
  BaseLogger* base() const { return base_.get(); }

  Status Set(const std::string& kind, std::optional<LogLevel> level) {
    const absl::MutexLock lock(&mutex_);
    std::erase_if(kinds_, [&](const auto& one) { return absl::EqualsIgnoreCase(one.first, kind); });
    if (level.has_value() && kinds_.size() >= kLogKindsMax) {
      return absl::ResourceExhaustedError(absl::StrCat(
          kLogKindsMax, " kinds have a log level of their own, the maximum; remove one first"));
    }
    if (level.has_value()) kinds_.emplace(kind, *level);
    has_kinds_.store(!kinds_.empty(), std::memory_order_relaxed);
    return absl::OkStatus();
  }

  std::map<std::string, LogLevel> All() const {
    const absl::ReaderMutexLock lock(&mutex_);
    return kinds_;
  }

  std::optional<LogLevel> Of(std::string_view kind) const {
    if (!has_kinds_.load(std::memory_order_relaxed)) return std::nullopt;
    std::optional<LogLevel> found;
    size_t longest = 0;
    const absl::ReaderMutexLock lock(&mutex_);
    for (const auto& [typed, level] : kinds_) {
      if (typed.size() <= longest || !Names(typed, Abseil(kind))) continue;
      longest = typed.size();
      found = level;
    }
    return found;
  }

 private:
  Logger& sink_;
  internal::GuardedLogger guarded_;  // all calls of the sink go through it
  const std::unique_ptr<BaseLogger> base_;
  std::atomic<bool> has_kinds_{false};  // spares the lock while no kind has a level
  mutable absl::Mutex mutex_;
  std::map<std::string, LogLevel> kinds_ ABSL_GUARDED_BY(mutex_);
};

LogLevels::LogLevels(Logger& sink, std::optional<LogLevel> base)
    : impl_(std::make_unique<Impl>(sink, base)) {}
LogLevels::~LogLevels() = default;

LogLevel LogLevels::base() const {
  return impl_->base() != nullptr ? impl_->base()->level() : LevelOf(impl_->guarded());
}

Status LogLevels::SetBase(LogLevel level) {
  if (Status valid = CheckLevel(level, impl_->guarded()); !valid.ok()) return valid;
  if (impl_->base() == nullptr)
    return level == base() ? absl::OkStatus() : OwnFilterError(impl_->guarded());
  impl_->base()->SetLevel(level);
  return absl::OkStatus();
}

Status LogLevels::Set(std::string_view kind, std::optional<LogLevel> level) {
  const std::string name(absl::StripAsciiWhitespace(Abseil(kind)));
  Status valid = CheckKind(name);
  if (level.has_value()) valid.Update(CheckLevel(*level, impl_->guarded()));
  return valid.ok() ? impl_->Set(name, level) : valid;
}

std::map<std::string, LogLevel> LogLevels::All() const { return impl_->All(); }
std::optional<LogLevel> LogLevels::Of(std::string_view kind) const { return impl_->Of(kind); }
Logger& LogLevels::logger() const {
  return impl_->base() != nullptr ? *impl_->base() : impl_->guarded();
}
Logger& LogLevels::sink() const { return impl_->sink(); }

bool LogLevels::StandsFor(const Logger* other) const {
  return other == &logger() || (other == &sink() && impl_->base() == nullptr);
}

StatusOr<LogLevel> ParseLogLevel(std::string_view text) {
  const absl::string_view name = absl::StripAsciiWhitespace(Abseil(text));
  if (absl::EqualsIgnoreCase(name, "warning")) return LogLevel::kWarn;
  for (const LogLevel level : kLevels) {
    if (absl::EqualsIgnoreCase(name, Abseil(LogLevelName(level)))) return level;
  }
  return absl::InvalidArgumentError(absl::StrCat("\"",
                                                 absl::CHexEscape(name.substr(0, kQuotedBytesMax)),
                                                 "\" is no log level; use ", kLevelNames));
}

std::string_view LogLevelName(LogLevel level) {
  static constexpr std::string_view kNames[] = {"trace", "debug", "info", "warn", "error", "off"};
  const LogLevel known = std::clamp(level, LogLevel::kTrace, LogLevel::kOff);
  return kNames[static_cast<int>(known) - static_cast<int>(LogLevel::kTrace)];
}

}  // namespace quern

#include "actor/context_logger.h"

#include <optional>
#include <utility>
#include <vector>

#include "actor/actor_cell.h"
#include "cell/turn.h"
#include "quern/runtime/field_logger.h"
#include "quern/runtime/header_scope.h"

namespace quern::internal {
namespace {

// The fields that the default of Logger::LogFields() passes on.
constexpr size_t kListedFieldsMax = 16;

// Returns the actor or grain for which the calling thread works, or null.
MailboxCell* CallingCell() {
  const Turn* turn = CurrentTurn();
  if (turn == nullptr) turn = OffloadingTurn();
  return turn == nullptr || turn->over ? nullptr : turn->cell;
}

void LogWithOrigin(Logger& logger, LogLevel level, std::string_view message,
                   std::span<const LogField> fields) {
  std::vector<LogField> origin;
  if (MailboxCell* cell = CallingCell(); cell != nullptr) {
    origin.emplace_back(AsActor(cell) != nullptr ? "actor" : "grain", cell->Path());
  }
  const Headers headers = CurrentHeaders();
  if (!headers.trace_id().empty()) origin.emplace_back("trace_id", headers.trace_id());
  FieldLogger(logger, std::move(origin)).LogFields(level, message, fields);
}

}  // namespace

Logger& ContextLogger::Receiver(LogLevel level) const {
  const MailboxCell* cell = CallingCell();
  const std::optional<LogLevel> own =
      cell == nullptr ? std::nullopt : levels_.Of(cell->ClassName());
  if (!own.has_value()) return levels_.logger();
  return level >= *own ? sink_ : NullLogger();
}

// A program's logger gets a line unchanged if it would lose fields otherwise, and if its IsOn() is
// false: some loggers keep such lines all the same.
void ContextLogger::Log(LogLevel level, std::string_view message,
                        std::initializer_list<LogField> fields) {
  Logger& logger = Receiver(level);
  if (!logger.IsOn(level) || fields.size() > kListedFieldsMax) {
    return logger.Log(level, message, fields);
  }
  LogWithOrigin(logger, level, message, {fields.begin(), fields.size()});
}

void ContextLogger::LogFields(LogLevel level, std::string_view message,
                              std::span<const LogField> fields) {
  Logger& logger = Receiver(level);
  if (logger.IsOn(level)) LogWithOrigin(logger, level, message, fields);
}

}  // namespace quern::internal

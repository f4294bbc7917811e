#include "session.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <optional>
#include <utility>

#include <absl/strings/str_cat.h>

#include "quern/runtime/internal/utf8.h"
#include "tables.h"

namespace quern::postgres {
namespace {

constexpr Duration kStopCheckEvery = std::chrono::milliseconds(100);

// The server times each statement by itself, so a long pipeline lowers that limit as it proceeds.
constexpr size_t kStatementsPerLimit = 16;
constexpr char kLimitToTimeLeft[] = R"(
SELECT set_config('statement_timeout', greatest(1, least($1::int,
  $1::int - 1000 * extract(epoch FROM clock_timestamp() - now())))::int::text, true))";

// A text of PostgreSQL can hold neither U+0000 nor invalid UTF-8, and libpq would cut it at the former.
Status CheckTexts(const SqlStatement& statement) {
  for (size_t i = 0; i < statement.values.size(); ++i) {
    const auto* const text = std::get_if<std::string>(&statement.values[i]);
    if (text == nullptr || (internal::IsUtf8(*text) && text->find('\0') == text->npos)) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "the value $", i + 1,
        " has a zero byte or is not UTF-8, which no text of PostgreSQL can hold: pass it in "
        "hexadecimal, or through Sql::ReplaceInvalid()"));
  }
  return absl::OkStatus();
}

std::optional<std::string> ParameterText(const SqlValue& value) {
  if (const auto* const text = std::get_if<std::string>(&value)) return *text;
  if (const auto* const integer = std::get_if<int64_t>(&value)) return absl::StrCat(*integer);
  const auto* const real = std::get_if<double>(&value);
  if (real == nullptr) return std::nullopt;
  char digits[32];
  return std::string(digits, std::to_chars(std::begin(digits), std::end(digits), *real).ptr);
}

}  // namespace

Duration Session::Left() const {
  if (stops_ != nullptr && *stops_) return Duration::zero();
  return std::min(deadline_ - SystemClock().Now(), kStopCheckEvery);
}

Status Session::ErrorOf(const Answer& answer) {
  if (answer.outcome == Answer::Outcome::kCommitted) return absl::OkStatus();
  const std::string text = address_.ToString() + ": " + answer.error;
  failed_with_ = answer.state;
  // read_only_sql_transaction: the server has become a standby.
  is_lost_ |= answer.outcome == Answer::Outcome::kUnknown || answer.state == "25006";
  // Classes 40, 53, 55 and 57 are conflicts, a lack of resources, locks and timeouts.
  const std::string_view type = std::string_view(answer.state).substr(0, 2);
  const bool passes = is_lost_ || type == "40" || type == "53" || type == "55" || type == "57";
  return passes ? WithReason(absl::UnavailableError(text), Reason::kStorageUnavailable)
                : absl::FailedPreconditionError(text);
}

StatusOr<Rows> Session::Run(const std::string& sql, const std::vector<std::string>& parameters) {
  Answer answer = Try(sql, parameters);
  if (Status failed = ErrorOf(answer); !failed.ok()) return failed;
  return std::move(answer.rows);
}

Status Session::Stream(const std::string& sql, const std::vector<std::string>& parameters,
                       absl::FunctionRef<Status(const Rows&)> visit) {
  Status visited;
  const auto handle = [&](const Rows& row) {
    visited = visit(row);
    RenewTimeout();
    return visited.ok();
  };
  const Status read = ErrorOf(connection_.Stream(
      InSchema(sql, address_.schema), parameters, [this] { return Left(); }, handle));
  return visited.ok() ? read : visited;
}

Status Session::RunScript(const std::string& sql) {
  return ErrorOf(connection_.RunScript(sql, [this] { return Left(); }));
}

Answer Session::Try(const std::string& sql, const std::vector<std::string>& parameters) {
  Answer answer = connection_.Run(InSchema(sql, schema()), parameters, [this] { return Left(); });
  is_lost_ |= answer.outcome == Answer::Outcome::kUnknown;
  return answer;
}

Answer Session::TryScript(const std::string& sql, absl::FunctionRef<void()> meanwhile) {
  Answer answer = connection_.RunScript(InSchema(sql, schema()), [&] {
    meanwhile();
    return Left();
  });
  is_lost_ |= answer.outcome == Answer::Outcome::kUnknown;
  return answer;
}

int64_t Session::TimeoutMillis() const {
  return std::clamp<int64_t>(timeout_ / std::chrono::milliseconds(1), 1, INT32_MAX);
}

// Only the last limit ends a send to a host that is lost.
std::string Session::Limits() const {
  return absl::StrCat(
      "SELECT set_config('jit', 'off', true), set_config('statement_timeout', ms, true), "
      "set_config('idle_in_transaction_session_timeout', ms, true), "
      "set_config('tcp_user_timeout', '10000', true) FROM CAST(",
      TimeoutMillis(), " AS text) ms");
}

Status Session::Begin(const char* isolation) {
  return RunScript(absl::StrCat("BEGIN ISOLATION LEVEL ", isolation, "; ", Limits()));
}

StatusOr<Rows> Session::RunAll(const std::vector<Command>& commands) {
  Answer answer = connection_.RunAll(commands, [this] { return Left(); });
  if (const Status failed = ErrorOf(answer); !failed.ok()) return End(failed);
  return std::move(answer.rows);
}

StatusOr<Rows> Session::Transact(std::vector<Command> commands) {
  commands.insert(commands.begin(), Command{"SET LOCAL enable_sort = off"});
  commands.push_back({"COMMIT"});
  return BeginWith(std::move(commands));
}

StatusOr<Rows> Session::BeginWith(std::vector<Command> commands) {
  for (Command& command : commands) command.sql = InSchema(command.sql, schema());
  commands.insert(commands.begin(),
                  {Command{"BEGIN ISOLATION LEVEL READ COMMITTED"}, Command{Limits()}});
  return RunAll(commands);
}

Status Session::CommitWith(const std::vector<SqlStatement>& statements, Command last) {
  std::vector<Command> commands;
  for (size_t i = 0; i < statements.size(); ++i) {
    if (const Status fits = CheckTexts(statements[i]); !fits.ok()) return End(fits);
    Command& command = commands.emplace_back(Command{.sql = statements[i].text, .has_texts = true});
    for (const SqlValue& value : statements[i].values)
      command.parameters.push_back(ParameterText(value));
    if ((i + 1) % kStatementsPerLimit != 0) continue;
    commands.push_back({.sql = kLimitToTimeLeft,
                        .parameters = {absl::StrCat(TimeoutMillis())},
                        .has_texts = true,
                        .syncs = true});
  }
  last.sql = InSchema(last.sql, schema());
  commands.push_back(std::move(last));
  commands.push_back({"COMMIT"});
  const Answer answer = connection_.RunAll(commands, [this] { return Left(); });
  Status status = ErrorOf(answer);
  if (answer.state == "42501") {  // insufficient_privilege
    status = absl::FailedPreconditionError(
        absl::StrCat(status.message(),
                     "; a projection needs the rights on its tables, and to create one, for "
                     "example: GRANT CREATE ON SCHEMA public TO \"",
                     connection_.user(), "\""));
  }
  return status.ok() ? status : End(status);
}

StatusOr<Rows> Session::Select(const SqlStatement& statement, size_t rows_max) {
  if (Status fits = CheckTexts(statement); !fits.ok()) return fits;
  const std::string text =
      statement.text.substr(0, statement.text.find_last_not_of("; \t\r\n") + 1);
  Command query{.sql = absl::StrCat("SELECT * FROM (", text, "\n) AS query LIMIT ", rows_max),
                .has_texts = true,
                .gives_rows = true};
  for (const SqlValue& value : statement.values) query.parameters.push_back(ParameterText(value));
  return RunAll(
      {{"BEGIN READ ONLY"},
       {Limits()},
       {"SELECT set_config('DateStyle', 'ISO', true), set_config('extra_float_digits', '3', true)"},
       std::move(query),
       {"COMMIT"}});
}

Status Session::End(const Status& status) {
  if (status.ok()) return RunScript("COMMIT");
  if (!is_lost_ && connection_.in_transaction()) RunScript("ROLLBACK").IgnoreError();
  return status;
}

}  // namespace quern::postgres

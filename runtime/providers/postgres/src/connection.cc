#include "connection.h"

#include <poll.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>
#include <vector>

#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>

namespace quern::postgres {
namespace {

constexpr int kBinary = 1;

std::string OneLine(const char* text) {
  return absl::StrJoin(absl::StrSplit(text, absl::ByAnyChar(" \t\n"), absl::SkipEmpty()), " ");
}

std::string_view FieldOf(const PGresult* result, int field) {
  const char* const text = PQresultErrorField(result, field);
  return text == nullptr ? "" : text;
}

// An ERROR of the server has aborted the transaction. FATAL may follow a commit, class 08 is also what
// PgBouncer reports when it has lost its server, and an error of libpq has no severity.
void NoteError(const PGresult* result, Answer& answer) {
  answer.state = FieldOf(result, PG_DIAG_SQLSTATE);
  const std::string_view message = FieldOf(result, PG_DIAG_MESSAGE_PRIMARY);
  answer.error = message.empty() ? OneLine(PQresultErrorMessage(result)) : std::string(message);
  const bool is_aborted =
      FieldOf(result, PG_DIAG_SEVERITY_NONLOCALIZED) == "ERROR" && !answer.state.starts_with("08");
  answer.outcome = std::max(answer.outcome,
                            is_aborted ? Answer::Outcome::kRolledBack : Answer::Outcome::kUnknown);
}

// The codes are invalid_sql_statement_name and duplicate_prepared_statement.
bool ShowsAnotherSession(const Answer& answer) {
  return answer.outcome == Answer::Outcome::kRolledBack &&
         (answer.state == "26000" || answer.state == "42P05");
}

bool NoRow(const Rows& /*row*/) { return false; }

}  // namespace

std::string_view Rows::Bytes(int row, int column) const {
  return {PQgetvalue(result_.get(), row, column),
          static_cast<size_t>(PQgetlength(result_.get(), row, column))};
}

uint64_t Rows::Number(int row, int column) const {
  uint64_t number = 0;
  for (const char byte : Bytes(row, column)) number = number << 8 | static_cast<uint8_t>(byte);
  return number;
}

// libpq's asynchronous connect is not used, because it cannot pass over a silent host.
StatusOr<std::unique_ptr<Connection>> Connection::Open(const Address& address) {
  std::vector<const char*> names;
  std::vector<const char*> values;
  for (const auto& [name, value] : address.parameters) {
    names.push_back(name.c_str());
    values.push_back(value.c_str());
  }
  names.push_back(nullptr);
  values.push_back(nullptr);
  PGconn* const opened = PQconnectdbParams(names.data(), values.data(), /*expand_dbname=*/0);
  std::unique_ptr<Connection> connection(new Connection(opened));
  if (PQstatus(opened) != CONNECTION_OK || PQsetnonblocking(opened, 1) != 0) {
    return absl::UnavailableError(OneLine(PQerrorMessage(opened)));
  }
  PQsetNoticeReceiver(opened, &Connection::OnNotice, connection.get());
  return connection;
}

// A commit whose wait for a standby is cancelled succeeds with a warning, whose text depends on the
// server's language (src/backend/replication/syncrep.c).
void Connection::OnNotice(void* self, const PGresult* notice) {
  if (FieldOf(notice, PG_DIAG_SOURCE_FUNCTION) != "SyncRepWaitForLSN") return;
  static_cast<Connection*>(self)->is_unreplicated_ = true;
}

// The server sends an idle connection nothing but the reason why it closes it, or a changed setting.
bool Connection::IsOpen() {
  pollfd socket{.fd = PQsocket(connection_), .events = POLLIN, .revents = 0};
  return socket.fd >= 0 && poll(&socket, 1, 0) == 0;
}

bool Connection::Send(const std::string& sql, std::span<const std::string> parameters) {
  std::vector<const char*> values;
  std::vector<int> lengths;
  for (const std::string& parameter : parameters) {
    values.push_back(parameter.data());
    lengths.push_back(static_cast<int>(parameter.size()));
  }
  const std::vector<int> formats(parameters.size(), kBinary);
  return PQsendQueryParams(connection_, sql.c_str(), static_cast<int>(parameters.size()), nullptr,
                           values.data(), lengths.data(), formats.data(), kBinary) != 0;
}

Answer Connection::Run(const std::string& sql, std::span<const std::string> parameters,
                       Patience patience) {
  return Send(sql, parameters) ? Receive(patience, NoRow) : Lost();
}

Answer Connection::RunWithTexts(const std::string& sql,
                                std::span<const std::optional<std::string>> parameters,
                                Patience patience) {
  std::vector<const char*> values;
  for (const auto& text : parameters) values.push_back(text.has_value() ? text->c_str() : nullptr);
  const int sent = PQsendQueryParams(connection_, sql.c_str(), static_cast<int>(values.size()),
                                     nullptr, values.data(), nullptr, nullptr, kBinary);
  return sent != 0 ? Receive(patience, NoRow) : Lost();
}

// A pooler greets its client with a process id of its own invention.
Answer Connection::Prepare(const std::string& name, const std::string& sql, Patience patience) {
  if (!has_pooler_.has_value()) {
    Answer process = Run("SELECT pg_backend_pid()", {}, patience);
    if (process.outcome != Answer::Outcome::kCommitted) return process;
    has_pooler_ = std::cmp_not_equal(process.rows.Number(0, 0), PQbackendPID(connection_));
  }
  if (*has_pooler_ || prepared_.contains(name)) return {};
  if (PQsendPrepare(connection_, name.c_str(), sql.c_str(), 0, nullptr) == 0) return Lost();
  Answer answer = Receive(patience, NoRow);
  if (answer.outcome == Answer::Outcome::kCommitted) prepared_.insert(name);
  return answer;
}

// The name follows from the text, so it means the same in a session that another client has used.
Answer Connection::RunOften(const std::string& sql,
                            std::span<const std::optional<std::string>> parameters,
                            Patience patience) {
  std::vector<const char*> values;
  std::vector<int> lengths;
  for (const std::optional<std::string>& parameter : parameters) {
    values.push_back(parameter.has_value() ? parameter->data() : nullptr);
    lengths.push_back(parameter.has_value() ? static_cast<int>(parameter->size()) : 0);
  }
  const std::vector<int> formats(parameters.size(), kBinary);
  const int count = static_cast<int>(parameters.size());
  const std::string name = "quern_" + std::to_string(std::hash<std::string>()(sql));
  Answer answer = Prepare(name, sql, patience);
  if (has_pooler_ == false && answer.outcome == Answer::Outcome::kCommitted) {
    const int sent = PQsendQueryPrepared(connection_, name.c_str(), count, values.data(),
                                         lengths.data(), formats.data(), kBinary);
    answer = sent != 0 ? Receive(patience, NoRow) : Lost();
  }
  if (ShowsAnotherSession(answer)) has_pooler_ = true;
  if (has_pooler_ != true) return answer;
  const int sent = PQsendQueryParams(connection_, sql.c_str(), count, nullptr, values.data(),
                                     lengths.data(), formats.data(), kBinary);
  return sent != 0 ? Receive(patience, NoRow) : Lost();
}

Answer Connection::Stream(const std::string& sql, std::span<const std::string> parameters,
                          Patience patience, RowHandler handle) {
  const bool is_sent = Send(sql, parameters) && PQsetSingleRowMode(connection_) != 0;
  return is_sent ? Receive(patience, handle) : Lost();
}

Answer Connection::RunScript(const std::string& sql, Patience patience) {
  return PQsendQuery(connection_, sql.c_str()) != 0 ? Receive(patience, NoRow) : Lost();
}

// The commit follows the rows, so they count only once libpq has seen that the server is ready again.
Answer Connection::Receive(Patience patience, RowHandler handle) {
  Answer answer;
  is_unreplicated_ = false;
  while (AwaitResult(patience)) {
    PGresult* const result = PQgetResult(connection_);
    if (result == nullptr) {
      if (!is_unreplicated_) return answer;
      return {.outcome = Answer::Outcome::kUnknown, .error = "no standby has confirmed the commit"};
    }
    Rows rows(result);
    const ExecStatusType status = PQresultStatus(result);
    if (status == PGRES_SINGLE_TUPLE) {
      if (!handle(rows)) return {.outcome = Answer::Outcome::kUnknown};
    } else if (status == PGRES_TUPLES_OK || status == PGRES_COMMAND_OK) {
      answer.rows = std::move(rows);
    } else {
      NoteError(result, answer);
      if (status == PGRES_COPY_IN || status == PGRES_COPY_OUT)
        break;  // libpq would repeat it for ever
    }
  }
  if (answer.outcome == Answer::Outcome::kCommitted) return Lost();
  answer.outcome = Answer::Outcome::kUnknown;
  return answer;
}

bool Connection::AwaitResult(Patience patience) {
  while (PQisBusy(connection_) != 0) {
    const int unsent = PQflush(connection_);
    const Duration left = std::min<Duration>(patience(), std::chrono::minutes(1));
    if (unsent < 0 || left <= Duration::zero()) return false;
    pollfd socket{.fd = PQsocket(connection_), .events = POLLIN, .revents = 0};
    if (unsent != 0) socket.events |= POLLOUT;
    poll(&socket, 1, static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(left).count()));
    if (PQconsumeInput(connection_) == 0) return false;
  }
  return PQstatus(connection_) == CONNECTION_OK;
}

Answer Connection::Lost() const {
  const bool is_silent = PQstatus(connection_) == CONNECTION_OK;
  return {
      .outcome = Answer::Outcome::kUnknown,
      .error = is_silent ? "the server has not answered" : OneLine(PQerrorMessage(connection_))};
}

}  // namespace quern::postgres

#include "connection.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>
#include <vector>

#include "array.h"
#include "login.h"

namespace quern::postgres {
namespace {

constexpr int kBinary = 1;
constexpr int kRetransmitsOfUnreachable = 3;
constexpr int kRecoveryPollMillis = 10;

// A pooler greets its client with a process id of its own invention, and then this has no row and no effect.
// The settings end the session of a client that has vanished. An administrator's values stay.
constexpr char kSetUpSession[] = R"(
SELECT (SELECT pid || ' ' || extract(epoch FROM backend_start) FROM pg_stat_get_activity(pg_backend_pid())),
  (SELECT count(set_config(name, wanted, false)) FROM pg_settings JOIN (VALUES
     ('tcp_keepalives_idle', '10'), ('tcp_keepalives_interval', '2'), ('tcp_user_timeout', '15000'),
     ('client_connection_check_interval', '2000')) AS w (name, wanted) USING (name)
   WHERE source = 'default')
WHERE pg_backend_pid() = $1::bigint)";
constexpr char kEndProcesses[] = R"(
SELECT process, pg_terminate_backend(pid)
FROM (SELECT pid, pid || ' ' || extract(epoch FROM backend_start) AS process FROM pg_stat_get_activity(NULL)) a
WHERE process = ANY ($1::text[]))";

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

// The parameters of a statement as libpq takes them. They point into the given ones.
class ParameterArrays {
 public:
  // `format` is also that of the results.
  template <typename Strings>
  explicit ParameterArrays(const Strings& parameters, int format = kBinary)
      : count_(static_cast<int>(parameters.size())),
        format_(format),
        formats_(parameters.size(), format) {
    for (const auto& parameter : parameters) {
      const std::string* const value = ValueOf(parameter);
      values_.push_back(value != nullptr ? value->c_str() : nullptr);
      lengths_.push_back(value != nullptr ? static_cast<int>(value->size()) : 0);
    }
  }

  bool Send(PGconn* connection, const std::string& sql) const {
    return PQsendQueryParams(connection, sql.c_str(), count_, nullptr, values_.data(),
                             lengths_.data(), formats_.data(), format_) != 0;
  }
  bool SendPrepared(PGconn* connection, const std::string& name) const {
    return PQsendQueryPrepared(connection, name.c_str(), count_, values_.data(), lengths_.data(),
                               formats_.data(), format_) != 0;
  }

 private:
  static const std::string* ValueOf(const std::string& parameter) { return &parameter; }
  static const std::string* ValueOf(const std::optional<std::string>& parameter) {
    return parameter.has_value() ? &*parameter : nullptr;
  }

  const int count_;
  const int format_;
  const std::vector<int> formats_;
  std::vector<const char*> values_;
  std::vector<int> lengths_;
};

Answer Unreplicated() {
  return {.outcome = Answer::Outcome::kUnknown, .error = "no standby has confirmed the commit"};
}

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

StatusOr<std::unique_ptr<Connection>> Connection::Open(const Address& address, Patience patience) {
  std::unique_ptr<Connection> connection;
  const Status logged_in = LogIn(address, patience, [&](PGconn* opened) {
    connection.reset(new Connection(opened, address));
    return connection->Prepare(address, patience);
  });
  if (!logged_in.ok()) return logged_in;
  return connection;
}

Status Connection::Prepare(const Address& address, Patience patience) {
  if (PQsetnonblocking(connection_, 1) != 0)
    return absl::UnavailableError(OneLine(PQerrorMessage(connection_)));
  PQsetNoticeReceiver(connection_, &Connection::OnNotice, this);
  Time began = SystemClock().Now();
  const auto left = [&] { return std::min(patience(), began + kSilenceMin - SystemClock().Now()); };
  if (address.checks_writable) {
    if (Status checked = CheckWritable(left); !checked.ok()) return checked;
    began = SystemClock().Now();
  }
  if (Status set = SetUpSession(left); !set.ok()) return set;
  began = SystemClock().Now();
  // The margin is for replays, projections and queries, which may be given up at the same time.
  return EndAbandoned(address.connections + 3, left);
}

// libpq relies on in_hot_standby in the greeting, which PgBouncer still replays after a promotion.
Status Connection::CheckWritable(Patience patience) {
  const Answer answer = RunScript("SHOW transaction_read_only", patience);
  if (answer.outcome != Answer::Outcome::kCommitted) return absl::UnavailableError(answer.error);
  if (answer.rows.size() == 1 && answer.rows.Bytes(0, 0) == "off") return absl::OkStatus();
  return absl::UnavailableError(
      "session is read-only: the server is a standby, or default_transaction_read_only is on");
}

// A server that refuses the statement is used as a pooler is.
Status Connection::SetUpSession(Patience patience) {
  const std::string greeting = Bigint(static_cast<uint32_t>(PQbackendPID(connection_)));
  const Answer answer = Run(kSetUpSession, {&greeting, 1}, patience);
  if (answer.outcome == Answer::Outcome::kUnknown) return absl::UnavailableError(answer.error);
  has_pooler_ = answer.rows.size() == 0;
  if (!has_pooler_) process_ = answer.rows.Bytes(0, 0);
  return absl::OkStatus();
}

// Only processes of this server count, so those of a silent primary do not keep a node from its successor.
Status Connection::EndAbandoned(int remaining_max, Patience patience) {
  std::set<std::string> ended = shared_->abandoned.processes();
  if (ended.empty()) return absl::OkStatus();
  const std::string all = ArrayOf(kText, ended, [](std::string_view process) { return process; });
  const Answer found = Run(kEndProcesses, {&all, 1}, patience);
  if (found.outcome == Answer::Outcome::kUnknown) return absl::UnavailableError(found.error);
  for (int row = 0; row < found.rows.size(); ++row)
    ended.erase(std::string(found.rows.Bytes(row, 0)));
  shared_->abandoned.Forget(ended);
  if (found.rows.size() <= remaining_max) return absl::OkStatus();
  return absl::UnavailableError(std::to_string(found.rows.size()) +
                                " earlier sessions of this process hang in the server, so no "
                                "further one is used: see their wait_event in pg_stat_activity");
}

void Connection::OnNotice(void* self, const PGresult* notice) {
  if (IsUnreplicatedCommit(notice)) static_cast<Connection*>(self)->is_unreplicated_ = true;
}

bool Connection::IsUnreachable() const {
  tcp_info info{};
  socklen_t size = sizeof info;
  return getsockopt(PQsocket(connection_), IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
         info.tcpi_retransmits >= kRetransmitsOfUnreachable;
}

bool Connection::Recover(Patience patience) {
  if (PQtransactionStatus(connection_) != PQTRANS_ACTIVE) return false;
  while (!DiscardResults(connection_)) {
    if (patience() <= Duration::zero()) return false;
    pollfd socket{.fd = PQsocket(connection_), .events = POLLIN, .revents = 0};
    poll(&socket, 1, kRecoveryPollMillis);
  }
  if (PQexitPipelineMode(connection_) == 0) return false;
  return PQtransactionStatus(connection_) == PQTRANS_IDLE ||
         RunScript("ROLLBACK", patience).outcome == Answer::Outcome::kCommitted;
}

// The server sends an idle connection nothing but the reason why it closes it, or a changed setting.
bool Connection::IsOpen() {
  pollfd socket{.fd = PQsocket(connection_), .events = POLLIN, .revents = 0};
  return socket.fd >= 0 && poll(&socket, 1, 0) == 0;
}

bool Connection::Send(const std::string& sql, std::span<const std::string> parameters) {
  return ParameterArrays(parameters).Send(connection_, sql);
}

Answer Connection::Run(const std::string& sql, std::span<const std::string> parameters,
                       Patience patience) {
  return Send(sql, parameters) ? Receive(patience, NoRow) : Lost();
}

Answer Connection::RunAll(std::span<const Command> commands, Patience patience) {
  if (PQenterPipelineMode(connection_) == 0) return Lost();
  is_unreplicated_ = false;
  size_t syncs = 0;
  for (const Command& command : commands) {
    const ParameterArrays values(command.parameters, command.has_texts ? 0 : kBinary);
    if (!values.Send(connection_, command.sql)) return Lost();
    if (!command.syncs && &command != &commands.back()) continue;
    if (PQpipelineSync(connection_) == 0) return Lost();
    ++syncs;
  }
  return ReceiveAll(commands, syncs, patience);
}

// A null follows the result of each command, but not that of a sync point (libpq's manual, "Pipeline Mode").
Answer Connection::ReceiveAll(std::span<const Command> commands, size_t syncs, Patience patience) {
  Answer answer;
  size_t done = 0;
  while (syncs != 0 && done <= commands.size() && AwaitResult(patience)) {
    PGresult* const result = PQgetResult(connection_);
    Rows rows(result);
    const ExecStatusType status = PQresultStatus(result);
    if (result == nullptr) {
      ++done;
    } else if (status == PGRES_PIPELINE_SYNC) {
      --syncs;
    } else if (status == PGRES_TUPLES_OK || status == PGRES_COMMAND_OK) {
      if (done < commands.size() && commands[done].gives_rows) answer.rows = std::move(rows);
    } else if (answer.outcome == Answer::Outcome::kCommitted) {
      NoteError(result, answer);
    }
    if (status == PGRES_COPY_IN || status == PGRES_COPY_OUT) break;
  }
  if (is_unreplicated_) return Unreplicated();
  if (syncs == 0 && PQexitPipelineMode(connection_) != 0) return answer;
  if (answer.outcome == Answer::Outcome::kCommitted) return Lost();
  answer.outcome = Answer::Outcome::kUnknown;
  return answer;
}

// The name follows from the text, so it means the same in a session that another client has used.
Answer Connection::RunOften(const std::string& sql,
                            std::span<const std::optional<std::string>> parameters,
                            Patience patience) {
  const ParameterArrays values(parameters);
  if (has_pooler_) return values.Send(connection_, sql) ? Receive(patience, NoRow) : Lost();
  const std::string name = "quern_" + std::to_string(std::hash<std::string>()(sql));
  Answer answer;
  if (prepared_.contains(name)) {
    answer = values.SendPrepared(connection_, name) ? Receive(patience, NoRow) : Lost();
  } else {
    const bool is_sent = PQenterPipelineMode(connection_) != 0 &&
                         PQsendPrepare(connection_, name.c_str(), sql.c_str(), 0, nullptr) != 0 &&
                         values.SendPrepared(connection_, name);
    int succeeded = 0;
    answer = is_sent ? Sync(patience, succeeded) : Lost();
    if (succeeded > 0) prepared_.insert(name);
  }
  if (!ShowsAnotherSession(answer)) return answer;
  has_pooler_ = true;
  return RunOften(sql, parameters, patience);
}

Answer Connection::RunAfter(const std::string& first, const std::string& sql,
                            std::span<const std::optional<std::string>> parameters,
                            Patience patience) {
  const bool is_sent = PQenterPipelineMode(connection_) != 0 && Send(first, {}) &&
                       ParameterArrays(parameters).Send(connection_, sql);
  int succeeded = 0;
  return is_sent ? Sync(patience, succeeded) : Lost();
}

// The query of a cursor WITH HOLD runs within the COMMIT. BEGIN comes late, so that an error before it leaves
// no transaction open. The first CLOSE is for a pooled session in which a FETCH was cancelled. A pooler does not
// divide the statements, because they share one Sync message.
Answer Connection::CommitThenRead(const std::string& sql,
                                  std::span<const std::optional<std::string>> parameters,
                                  Patience patience) {
  if (PQtransactionStatus(connection_) != PQTRANS_IDLE) return RunOften(sql, parameters, patience);
  constexpr int kStatementsToCommit = 4;
  const bool is_sent =
      PQenterPipelineMode(connection_) != 0 && Send("CLOSE ALL", {}) &&
      ParameterArrays(parameters)
          .Send(connection_, "DECLARE quern NO SCROLL CURSOR WITH HOLD FOR " + sql) &&
      Send("BEGIN", {}) && Send("COMMIT", {}) && Send("FETCH ALL FROM quern", {}) &&
      Send("CLOSE quern", {});
  int succeeded = 0;
  Answer answer = is_sent ? Sync(patience, succeeded) : Lost();
  if (answer.outcome == Answer::Outcome::kRolledBack &&
      (succeeded >= kStatementsToCommit || PQtransactionStatus(connection_) != PQTRANS_IDLE)) {
    answer.outcome = Answer::Outcome::kUnknown;
  }
  return answer;
}

// A null follows the result of each statement. Two in a row mean that libpq expects nothing more.
Answer Connection::Sync(Patience patience, int& succeeded) {
  if (PQpipelineSync(connection_) == 0) return Lost();
  Answer answer;
  is_unreplicated_ = false;
  for (int nulls = 0; nulls < 2 && AwaitResult(patience);) {
    PGresult* const result = PQgetResult(connection_);
    nulls = result == nullptr ? nulls + 1 : 0;
    if (result == nullptr) continue;
    Rows rows(result);
    const ExecStatusType status = PQresultStatus(result);
    if (status == PGRES_PIPELINE_SYNC) {
      if (PQexitPipelineMode(connection_) == 0) break;
      return is_unreplicated_ ? Unreplicated() : std::move(answer);
    }
    if (status == PGRES_TUPLES_OK || status == PGRES_COMMAND_OK) {
      ++succeeded;
      if (status == PGRES_TUPLES_OK) answer.rows = std::move(rows);
    } else if (status != PGRES_PIPELINE_ABORTED) {
      NoteError(result, answer);
      if (status == PGRES_COPY_IN || status == PGRES_COPY_OUT) break;
    }
  }
  if (answer.outcome == Answer::Outcome::kCommitted) return Lost();
  answer.outcome = Answer::Outcome::kUnknown;
  return answer;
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
      return Unreplicated();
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

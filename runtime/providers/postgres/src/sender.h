// A Sender owns one connection. It sends batches from the queue, one at a time, and answers their calls or
// queues them again. It runs on a thread of its own.
//
// After an error of the server nothing was written, so the batch is halved until the call that
// causes it is alone. After a broken connection the calls are repeated, and a write then ends only
// with OK or DEADLINE_EXCEEDED. A slow server keeps its connection beyond the deadlines of the
// calls.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_SENDER_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_SENDER_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "batch_runner.h"
#include "call_queue.h"
#include "connection.h"
#include "quern/runtime/logger.h"
#include "quern/support/backoff.h"

namespace quern::postgres {

// Returns the error with the name of its database.
inline Status At(const std::string& name, const Status& error) {
  return {error.code(), name + ": " + std::string(error.message())};
}

// The senders of one store share this. Thread-safe.
struct Database {
  // Gives the call its nonce and deadline, and queues it.
  void Add(Call call, Duration timeout);
  // Runs `work` on this thread, with a new connection.
  Status Alone(Duration timeout, const std::function<Status(Session&)>& work) const;

  const Address address;
  const std::string name;
  const std::string cluster;
  Logger& logger;
  BatchRunner batches;
  CallQueue queue = {};
  LockedRecords locks = {};
  std::atomic<uint64_t> refused_writes = 0;
  // The number of connections that were lost. Older ones probably lead to the same silent server.
  std::atomic<uint64_t> losses = 0;
  // The server may be another one after a new connection of a sender, and at any time behind a pooler.
  std::atomic<uint64_t> connections_opened = 0;
  std::atomic<bool> has_pooler = false;
};

class Sender {
 public:
  // `connection` may be null.
  Sender(Database& database, int number, std::unique_ptr<Connection> connection)
      : database_(database), number_(number), connection_(std::move(connection)) {}

  // Returns after the queue is closed.
  void Run();

 private:
  bool Connect();
  void Send(Calls calls);
  // Sends the calls that no lock holds up, and defers or fails the others.
  void SendAroundLocks(Calls calls, Time began);
  void RunBatch(Calls calls, Time began, bool has_looked);
  void RunJob(Calls calls);
  // Fails the calls whose deadline has passed, and returns for how long to wait for their statement.
  Duration PatienceFor(const Calls& calls, Time began, bool are_sent) const;
  // Returns for how long to wait for a statement that no call needs any more.
  Duration Overtime(Time began) const;
  // Returns the cause of the server's silence as the end of a message, or "".
  const char* SilenceHint() const;
  void OnLost();
  void OnCommitted(const Calls& calls, std::vector<StatusOr<Row>> results);
  void OnRolledBack(Calls calls, const Answer& answer);
  void OnLockTimeout(Calls calls, bool has_looked);
  // Queues the calls again, and pauses.
  void Retry(Calls calls, const std::string& why);

  Database& database_;
  const int number_;
  std::unique_ptr<Connection> connection_;
  uint64_t losses_before_ = 0;  // when it was opened
  Duration latency_ = {};       // of its last commit
  bool gathers_ = false;        // other calls have waited during its last commit
  support::Backoff backoff_{std::chrono::milliseconds(5), std::chrono::milliseconds(250)};
};

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_SENDER_H_

// A LocalPostgres is a PostgreSQL server that this process runs on loopback, for development and tests. It
// has a random password, because its user may run programs. If this process is root, the server runs as "nobody", because it refuses root.
//
//   auto server = LocalPostgres::Start({.folder = folder + "/postgres"}).value();
//   auto store = PostgresStateStore::Open({.url = server->url()}).value();
//
// For a single thread. The server ends with the thread that has started it. All functions block.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_LOCAL_POSTGRES_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_LOCAL_POSTGRES_H_

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "quern/runtime/status.h"
#include "quern/support/subprocess.h"

namespace quern::postgres {

class LocalPostgres;

struct LocalPostgresOptions {
  // Holds the data and the log. It is created if it is missing; with root, all users must be able to reach it.
  std::string folder;
  uint16_t port = 0;                       // 0: a free one
  std::vector<std::string> settings = {};  // NAME=VALUE
  const LocalPostgres* primary = nullptr;  // if set, a new folder becomes its standby
};

class LocalPostgres {
 public:
  // Returns when the server accepts connections.
  //   NOT_FOUND    The server's programs are not installed.
  //   UNAVAILABLE  One of them has failed; the message has its last words.
  static StatusOr<std::unique_ptr<LocalPostgres>> Start(LocalPostgresOptions options);

  // Returns the path of one of the server's programs, or "". QUERN_POSTGRES_BIN may name their folder.
  static std::string FindProgram(const std::string& name);

  // Returns the command, with what it needs to run as the server's user.
  static std::vector<std::string> AsServerUser(std::vector<std::string> command);

  // Returns a port of loopback that is free at this moment, or 0.
  static uint16_t FreePort();

  ~LocalPostgres() { Stop(); }
  LocalPostgres(const LocalPostgres&) = delete;
  LocalPostgres& operator=(const LocalPostgres&) = delete;

  // End the server: with a checkpoint, or by SIGKILL to each of its processes.
  void Stop();
  void Kill();
  // Starts the ended server again, on the same port. Fails as Start().
  Status Restart();

  uint16_t port() const { return options_.port; }
  const std::string& password() const { return password_; }
  // Returns the URL of the database "postgres" for the user "quern". `hosts` replaces its own address.
  std::string url(const std::string& hosts = "") const;

 private:
  explicit LocalPostgres(LocalPostgresOptions options) : options_(std::move(options)) {}

  Status PreparePassword();
  Status CreateData() const;
  std::unique_ptr<support::Subprocess> Launch(std::vector<std::string> command) const;
  Status Failure(const std::string& what) const;
  std::string data() const { return options_.folder + "/data"; }
  std::string password_file() const { return options_.folder + "/password"; }
  std::string log() const { return options_.folder + "/postgres.log"; }

  const LocalPostgresOptions options_;
  std::string password_;
  std::unique_ptr<support::Subprocess> server_;
};

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_LOCAL_POSTGRES_H_

#include <sys/stat.h>
#include <unistd.h>

#include <chrono>
#include <fstream>
#include <utility>

#include "local_postgres.h"
#include "quern/support/watched_process.h"
#include "tools/dev/database.h"

namespace quern::tools::dev {
namespace {

class Postgres : public Database {
 public:
  explicit Postgres(std::unique_ptr<postgres::LocalPostgres> server) : server_(std::move(server)) {}

  std::string address() const override { return "127.0.0.1:" + std::to_string(server_->port()); }
  std::string UrlAt(const std::string& address) const override { return server_->url(address); }

 private:
  const std::unique_ptr<postgres::LocalPostgres> server_;
};

// The server of a killed run may still be ending. Until it is reaped, PostgreSQL takes it for alive, because
// CreateLockFile() in miscinit.c only tries kill(pid, 0).
void RemoveStaleLock(const std::string& file) {
  pid_t server = 0;
  if (!(std::ifstream(file) >> server)) return;
  if (support::WatchedProcess(server).AwaitEnd(std::chrono::seconds(10))) unlink(file.c_str());
}

}  // namespace

StatusOr<std::unique_ptr<Database>> Database::Start(const std::string& folder) {
  if (geteuid() == 0) chmod(folder.c_str(), 0711);  // the server runs as another user
  RemoveStaleLock(folder + "/postgres/data/postmaster.pid");
  auto server = postgres::LocalPostgres::Start(
      {.folder = folder + "/postgres", .settings = {"max_connections=300"}});
  if (!server.ok()) return server.status();
  return std::make_unique<Postgres>(*std::move(server));
}

}  // namespace quern::tools::dev

// A PgBouncer in transaction mode, in front of the server of a test.

#ifndef QUERN_TESTS_POSTGRES_POOLER_H_
#define QUERN_TESTS_POSTGRES_POOLER_H_

#include <fstream>
#include <memory>
#include <string>

#include "server.h"

namespace quern::postgres {

class Pooler {
 public:
  // The pooler may not listen yet when this returns.
  explicit Pooler(Server& server) {
    const std::string path = server.folder() + "/pgbouncer";
    std::ofstream(path + ".users") << R"("quern" ")" << server->password() << "\"\n";
    std::ofstream(path + ".ini")
        << "[databases]\npostgres = host=127.0.0.1 port=" << server->port()
        << "\n[pgbouncer]\nlisten_addr = 127.0.0.1\nunix_socket_dir =\nlisten_port = " << port_
        << "\npool_mode = transaction\ndefault_pool_size = 2\nserver_round_robin = 1\n"
        << "auth_type = scram-sha-256\nauth_file = " << path << ".users\n";
    process_ = support::Subprocess::Start(
        {.command = LocalPostgres::AsServerUser({"/usr/sbin/pgbouncer", "--quiet", path + ".ini"}),
         .search_path = true});
  }

  uint16_t port() const { return port_; }

 private:
  const uint16_t port_ = LocalPostgres::FreePort();
  std::unique_ptr<support::Subprocess> process_;
};

}  // namespace quern::postgres

#endif  // QUERN_TESTS_POSTGRES_POOLER_H_

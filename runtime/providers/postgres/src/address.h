// The address of a store in PostgreSQL: the parameters of libpq, and those that Quern adds to a URL.
// Its copies share what their connections have in common.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_ADDRESS_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_ADDRESS_H_

#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "abandoned_sessions.h"
#include "quern/runtime/postgres_state_store.h"

namespace quern::postgres {

// Thread-safe.
struct SharedByConnections {
  AbandonedSessions abandoned;
  std::atomic<bool> has_slow_login = false;  // a thread is in the second attempt of LogIn()
};

struct Address {
  using Parameters = std::map<std::string, std::string>;

  // Returns INVALID_ARGUMENT, without any part of the password, if an option is malformed.
  static StatusOr<Address> Parse(const PostgresStateStoreOptions& options);

  // Returns the database, hosts and schema.
  std::string ToString() const;

  // Returns the parameters of each login to try: one per host if `checks_writable`, and otherwise one for all.
  std::vector<Parameters> Attempts() const;

  Parameters parameters;
  std::string schema;
  int connections = 0;
  bool has_default_connect_timeout = false;
  bool checks_writable = false;  // Connection::Open() refuses a read-only server in place of libpq
  bool has_default_tls = false;  // sslmode is `verify-full` because a host is beyond loopback
  bool demands_fsync = false;    // both as in PostgresStateStoreOptions
  bool demands_synchronous_standby = false;
  // A connection may outlive its address.
  std::shared_ptr<SharedByConnections> shared = std::make_shared<SharedByConnections>();
};

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_ADDRESS_H_

// The address of a store in PostgreSQL: the parameters of libpq, and those that Quern adds to a URL.
// A plain value.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_ADDRESS_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_ADDRESS_H_

#include <map>
#include <string>

#include "quern/runtime/postgres_state_store.h"

namespace quern::postgres {

struct Address {
  // Returns INVALID_ARGUMENT, without any part of the password, if an option is malformed.
  static StatusOr<Address> Parse(const PostgresStateStoreOptions& options);

  // Returns the database, hosts and schema.
  std::string ToString() const;

  std::map<std::string, std::string> parameters;
  std::string schema;
  int connections = 0;
};

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_ADDRESS_H_

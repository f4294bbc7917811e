// The database that a URL names as the state store of a node.

#ifndef QUERN_NODE_SRC_STATE_STORE_DATABASE_H_
#define QUERN_NODE_SRC_STATE_STORE_DATABASE_H_

#include <cstddef>
#include <memory>
#include <string>

#include "quern/runtime/logger.h"
#include "quern/runtime/state_catalog.h"

namespace quern::internal {

struct StateDatabase {
  struct Options {
    std::string url;
    std::string place;  // the cluster, with its datacenter
    Duration timeout;
    Logger* logger;
    bool creates = true;  // what is missing
    bool only_reads = false;
    bool demands_fsync = false;
    bool demands_synchronous_standby = false;
  };

  // Calls PostgresStateStore::Open(). FAILED_PRECONDITION in a build without PostgreSQL.
  static StatusOr<StateDatabase> Open(const Options& options);

  std::unique_ptr<StateCatalog> catalog = nullptr;
  std::string name = {};
  size_t state_bytes_max = 0;
  bool syncs = true;
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_STATE_STORE_DATABASE_H_

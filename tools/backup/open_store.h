// Opens the Store at an address. Blocks the thread. No message has a password.

#ifndef QUERN_TOOLS_BACKUP_OPEN_STORE_H_
#define QUERN_TOOLS_BACKUP_OPEN_STORE_H_

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "quern/runtime/logger.h"
#include "tools/backup/store.h"
#include "tools/backup/store_address.h"

namespace quern::tools {

enum class StoreUse : uint8_t {
  kRead,      // beside running nodes
  kExisting,  // it may be written, and nodes are kept out where that is possible
  kCreate,    // the same, and what is missing is created
};

struct StoreAccess {
  StoreOwner owner;
  // As for a node's control plane.
  std::string ca_file = {};
  std::string certificate_file = {};
  std::string private_key_file = {};
  std::string credentials_file = {};
  Duration lease = std::chrono::seconds(20);
  int replicas = 0;
  Logger* logger = &NullLogger();
  // As for a node of members://.
  std::string key_file = {};
  bool insecure = false;
  bool allow_clear_text = false;  // for the credentials of NATS and etcd
};

// The settings of a node of members:// that concern its server.
struct MemberServer {
  std::string node;
  std::string data;
  std::string listen;
};

using OpenedStore = StatusOr<std::unique_ptr<Store>>;

//   NOT_FOUND      The store has nothing of the owner, and `use` is not kCreate. Nothing was created.
//   UNIMPLEMENTED  This build lacks the kind of store.
//   other codes    Those of the provider.
OpenedStore OpenStore(const StoreAddress& address, const StoreAccess& access, StoreUse use);

// Runs the server of a node of members:// without that node, until SIGINT or SIGTERM. Call it while the
// process has one thread. Fails as NatsMembers::Start().
Status ServeMember(const StoreAddress& address, const StoreAccess& access, const MemberServer& own);

// Open each kind, if the build has it.
OpenedStore OpenEtcdStore(const StoreAddress& address, const StoreAccess& access, StoreUse use);
OpenedStore OpenNatsStore(const StoreAddress& address, const StoreAccess& access, StoreUse use);
OpenedStore OpenPostgresStore(const StoreAddress& address, const StoreAccess& access, StoreUse use);
OpenedStore OpenSqliteStore(const StoreAddress& address, const StoreAccess& access, StoreUse use);

}  // namespace quern::tools

#endif  // QUERN_TOOLS_BACKUP_OPEN_STORE_H_

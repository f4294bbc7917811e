#include "tools/backup/open_store.h"

namespace quern::tools {

OpenedStore OpenStore(const StoreAddress& address, [[maybe_unused]] const StoreAccess& access,
                      [[maybe_unused]] StoreUse use) {
#ifdef QUERN_TOOL_HAS_ETCD
  if (address.kind == StoreAddress::Kind::kEtcd) return OpenEtcdStore(address, access, use);
#endif
#ifdef QUERN_TOOL_HAS_NATS
  if (address.holds_jobs()) return OpenNatsStore(address, access, use);
#endif
#ifdef QUERN_TOOL_HAS_POSTGRES
  if (address.kind == StoreAddress::Kind::kPostgres) return OpenPostgresStore(address, access, use);
#endif
#ifdef QUERN_TOOL_HAS_SQLITE
  if (address.kind == StoreAddress::Kind::kSqlite) return OpenSqliteStore(address, access, use);
#endif
  return absl::UnimplementedError("this program was built without the library for " +
                                  address.ToString() + " (docs/install.md)");
}

#ifndef QUERN_TOOL_HAS_NATS
Status ServeMember(const StoreAddress& address, const StoreAccess& access,
                   const MemberServer& /*own*/) {
  return OpenStore(address, access, StoreUse::kRead).status();
}
#endif

}  // namespace quern::tools

// The Store in etcd, which keeps earlier revisions, so that all pages can show one moment.

#include <utility>

#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/etcd_control_plane.h"
#include "quern/cluster/internal/etcd_snapshot.h"
#include "tools/backup/open_store.h"
#include "tools/backup/plane_store.h"

namespace quern::tools {

OpenedStore OpenEtcdStore(const StoreAddress& address, const StoreAccess& access, StoreUse use) {
  auto plane = cluster::EtcdControlPlane::Connect(
      {.url = address.text,
       .cluster = access.owner.Place(),
       .lease_ttl = cluster::kLeaseLengthMax,  // so that this process sweeps no lease
       .logger = access.logger,
       .security = {.ca_file = access.ca_file,
                    .certificate_file = access.certificate_file,
                    .private_key_file = access.private_key_file,
                    .credentials_file = address.takes_credentials() ? access.credentials_file : "",
                    .allow_clear_text = access.allow_clear_text}});
  if (!plane.ok()) return plane.status();
  auto store = std::make_unique<PlaneStore>(address.ToString(), access.owner,
                                            std::string(cluster::kEtcdSnapshotCursor));
  const Status started = store->Start(*std::move(plane), use != StoreUse::kCreate);
  if (!started.ok()) return started;
  return store;
}

}  // namespace quern::tools

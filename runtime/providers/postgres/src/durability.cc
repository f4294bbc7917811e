#include "durability.h"

namespace quern::postgres {
namespace {

// An ordinary role sees that a standby is connected, but not its sync_state. A logical subscriber has a database.
constexpr char kReadDurability[] = R"(
SELECT current_setting('fsync') = 'on',
  (current_setting('synchronous_standby_names') = '' OR current_setting('synchronous_commit') = 'local')
  AND EXISTS (SELECT FROM pg_stat_get_wal_senders() w, pg_stat_get_activity(w.pid) a
              WHERE a.datid IS NULL AND a.application_name !~ 'basebackup|receive_?wal|barman'))";
// For a server that denies a look at its standbys.
constexpr char kReadOnlyFsync[] = "SELECT current_setting('fsync') = 'on', false";

}  // namespace

StatusOr<Durability> Durability::Read(Session& session) {
  StatusOr<Rows> rows = session.Run(kReadDurability, {});
  if (absl::IsFailedPrecondition(rows.status())) rows = session.Run(kReadOnlyFsync, {});
  if (!rows.ok()) return rows.status();
  return Durability{.syncs = rows->Number(0, 0) != 0,
                    .has_only_async_standbys = rows->Number(0, 1) != 0};
}

Status Durability::Check(const Address& address) const {
  if (address.demands_fsync && !syncs) {
    return absl::FailedPreconditionError(
        "a power failure can lose acknowledged saves: set fsync = on in postgresql.conf, or accept "
        "that with QUERN_ALLOW_UNSYNCED_DATABASE=yes");
  }
  if (address.demands_synchronous_standby && has_only_async_standbys) {
    return absl::FailedPreconditionError(
        "none of its standbys is synchronous, so a failover can lose acknowledged saves: set "
        "synchronous_standby_names, and synchronous_commit above local, or accept that with "
        "QUERN_ALLOW_ASYNCHRONOUS_STANDBYS=yes");
  }
  return absl::OkStatus();
}

Status CheckDurability(Connection& connection, const Address& address) {
  if (!address.demands_fsync && !address.demands_synchronous_standby) return absl::OkStatus();
  Session session(connection, address, kSilenceMin);
  const StatusOr<Durability> durability = Durability::Read(session);
  return durability.ok() ? durability->Check(address) : durability.status();
}

}  // namespace quern::postgres

// A ControlPlane on etcd 3.4 or later (docs/operate/etcd.md; docs/internals/cluster.md).
//
//   auto plane = EtcdControlPlane::Connect({.url = "etcds://a:2379,b:2379", .cluster = "flights"});
//   if (!plane.ok()) return plane.status();
//   (*plane)->Create(Table::kLease, key, bytes, 1s, [](CasResult r) { Report(r); });
//
// A record is the key /quern/<cluster>/<control|lease|state>/<key>, and its revision is etcd's
// mod_revision. Each write is one transaction. Reads are linearizable. etcd has to compact its
// history by itself (--auto-compaction-retention), or it fills up.
//
// The plane talks to one endpoint at a time. It moves to the next one when that refuses
// connections, has no leader or is silent for endpoint_timeout. Meanwhile calls wait, each within
// its timeout. A write whose timeout ends before it was sent returns kUnsent and is never applied
// later. Watches resume where they were interrupted. They list again and report kGap if etcd is far
// beyond that revision, has compacted it or has gone back.
//
// Each object has one connection and one thread, on which it calls back. Thread-safe. Must not be
// destroyed from inside one of its callbacks.

#ifndef QUERN_CLUSTER_ETCD_CONTROL_PLANE_H_
#define QUERN_CLUSTER_ETCD_CONTROL_PLANE_H_

#include <chrono>
#include <memory>
#include <string>
#include <string_view>

#include "quern/cluster/control_plane.h"
#include "quern/cluster/internal/interruptions.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/logger.h"

namespace quern::cluster {

// The files that secure the connections to etcd. They are read again for each new connection, so
// they can be replaced while the program runs. A ca_file or a certificate_file turns TLS on, as
// etcds:// does. A server has to show a certificate for its host in the url.
struct EtcdSecurity {
  std::string ca_file = {};  // PEM: authorities to trust besides those of the system
  // PEM: the certificate of this client with its chain, and its key without a passphrase.
  std::string certificate_file = {};
  std::string private_key_file = {};
  std::string credentials_file = {};  // one line, USER:PASSWORD, if the url has none
  // Reaches servers beyond loopback without TLS. Otherwise Connect() refuses that.
  bool allow_clear_text = false;
};

struct EtcdControlPlaneOptions {
  // etcd://[USER:PASSWORD@]HOST[:PORT][,HOST[:PORT]..][/PREFIX][?max_request_bytes=N], or etcds://
  // for TLS. The port is 2379, the prefix of all keys /quern, and N is the servers'
  // --max-request-bytes, 1.5 MiB by default. Credentials may be percent-encoded; logs and statuses
  // never show them.
  std::string url;
  std::string cluster = {};  // part of the keys; required
  // Records of Table::kLease that have not changed for ten times this are deleted.
  Duration lease_ttl = std::chrono::seconds(20);
  Duration connect_timeout = std::chrono::seconds(10);
  // An endpoint that owes answers and gives none for this long is left.
  Duration endpoint_timeout = std::chrono::seconds(2);
  Logger* logger = nullptr;  // null: warnings and errors to standard error
  EtcdSecurity security = {};
  // Connect() fails with FAILED_PRECONDITION if an endpoint is older than 3.4.21 or 3.5.5, because a crash of such a
  // server can lose acknowledged writes.
  bool refuses_old_servers = false;
};

class EtcdControlPlane : public ControlPlane, public internal::Interruptions::Source {
 public:
  // Connects to the first endpoint that has a leader. Retries while etcd starts. Blocks the thread.
  //   INVALID_ARGUMENT     An option or a file that it names is invalid; the message names both.
  //   PERMISSION_DENIED    etcd refuses the credentials or the client's certificate, or its own
  //                        certificate is not trusted. Returned once each endpoint has been tried.
  //   UNAVAILABLE          No endpoint answered within connect_timeout; the message has the reason
  //                        of each.
  //   FAILED_PRECONDITION  The endpoints belong to different clusters of etcd; the records
  //                        would cross a network in clear text; or TLS is needed, and Quern was
  //                        built without it.
  static StatusOr<std::unique_ptr<EtcdControlPlane>> Connect(EtcdControlPlaneOptions options);

  // Returns `url` without credentials and with all ports, for logs. INVALID_ARGUMENT as Connect().
  static StatusOr<std::string> Endpoints(const std::string& url);

  // In a forked child it does nothing, because the connection belongs to the parent.
  ~EtcdControlPlane() override;
  EtcdControlPlane(const EtcdControlPlane&) = delete;
  EtcdControlPlane& operator=(const EtcdControlPlane&) = delete;

  void Get(Table table, std::string_view key, Duration timeout, GetCallback done) override;
  void Create(Table table, std::string_view key, std::string value, Duration timeout,
              CasCallback done) override;
  void Update(Table table, std::string_view key, std::string value, uint64_t expected,
              Duration timeout, CasCallback done) override;
  void Delete(Table table, std::string_view key, uint64_t expected, Duration timeout,
              CasCallback done) override;
  void List(Table table, std::string_view prefix, Duration timeout, ListCallback done) override;
  std::unique_ptr<WatchHandle> Watch(Table table, std::string_view prefix,
                                     WatchCallback on_event) override;
  Status CheckUpdateAll() override { return {}; }
  void UpdateAll(std::vector<Record> records, Duration timeout, UpdateAllCallback done) override;
  void CountRecords(Table table, Duration timeout, CountCallback done) override;
  void Scan(Table table, std::string_view cursor, Duration timeout, ScanCallback done) override;

  // Returns max_request_bytes minus room for the key, or less once etcd has refused a smaller
  // value for its size.
  size_t value_bytes_max() const override;

  // Returns true once etcd was found to be another cluster than at Connect(), or to have lost a
  // revision that it had shown, as after the restore of a backup. This is checked before a new
  // connection is used, and logged as an error.
  bool store_recreated() const override;
  void ForgetLostWrites() override;

 private:
  class Session;

  explicit EtcdControlPlane(std::unique_ptr<Session> session);

  internal::Interruptions& interruptions() override;

  std::unique_ptr<Session> session_;
  const int process_;  // the process that connected
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_ETCD_CONTROL_PLANE_H_

// A ControlPlane on NATS JetStream, the reference provider (docs/internals/cluster.md).
//
//   auto plane = NatsControlPlane::Connect({.url = "nats://127.0.0.1:4222", .cluster = "flights"});
//   if (!plane.ok()) return plane.status();
//   (*plane)->Create(Table::kLease, key, bytes, 1s, [](CasResult r) { Report(r); });
//
// Each table is a key-value bucket (<bucket>-control, -lease and -state), created on first use. A
// bucket keeps one message per subject, has direct get disabled, so that reads are served by the
// stream's leader, and republishes committed messages. Watches receive those on a plain
// subscription. They read the bucket again after every reconnect and at intervals, and therefore
// survive a change of the leader.
//
// A connection that ends for any reason is replaced until the plane is destroyed; the reason is
// logged. While disconnected, nothing is buffered: a mutation returns kUnsent at once and is never
// applied later. A timeout starts when the request is sent to the server.
//
// kApplied means that the server has written the record to its file. The record survives the death
// of the server, but not necessarily a power failure of its machine, because a server syncs its
// files only every two minutes by default. From 2.10 on, `sync_interval` in the server's
// `jetstream` block changes that; "always" syncs each write, and is what NatsServer configures for
// its own child. Even then, a server before 2.15.2 can lose records (docs/operate/nats.md).
// Replicas on several machines also help. A bucket that has lost its newest records
// is detected at the next reconnect, or by the revision of a write: see store_recreated().
//
// Each object has one connection and two threads, and calls back on one of them. A node uses a
// second plane for its lease, so that nothing delays a renewal. Thread-safe. Must not be destroyed
// from inside one of its callbacks.

#ifndef QUERN_CLUSTER_NATS_CONTROL_PLANE_H_
#define QUERN_CLUSTER_NATS_CONTROL_PLANE_H_

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "quern/cluster/control_plane.h"
#include "quern/cluster/internal/interruptions.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/logger.h"

namespace quern::cluster {

// How the connections to NATS servers are secured. The files are read again for each new
// connection, so they can be replaced while the program runs.
//
// A server that requires TLS gets it with every url. It has to show a certificate for the host in
// the url.
struct NatsSecurity {
  // Refuses servers without TLS. The same holds with tls:// in the url, a ca_file, or a
  // certificate_file.
  bool tls = false;
  // PEM: authorities to trust besides those of the system. A server with a self-signed certificate
  // needs that certificate here.
  std::string ca_file = {};
  // PEM: the certificate of this client with its chain, and its key without a passphrase, for
  // servers that ask for one.
  std::string certificate_file = {};
  std::string private_key_file = {};
  // The credentials, if the url has none. Either a .creds file, which holds a JWT and its seed, or
  // one line with USER:PASSWORD or a token. Blanks around the line are ignored.
  std::string credentials_file = {};
  // Uses a server beyond loopback that has no TLS. Otherwise such a server is refused.
  bool allow_clear_text = false;
};

struct NatsControlPlaneOptions {
  // "nats://[user:password@|token@]host:port"; separate several servers with commas. With tls:// at
  // one of them, all have to offer TLS. Credentials may be percent-encoded. Logs and statuses show
  // only host and port.
  std::string url;
  std::string cluster = {};  // part of the buckets' names
  std::string bucket = {};   // their common prefix [A-Za-z0-9_-]+; empty: from `cluster`
  // Replicas of the buckets that this call creates. 0: three on a NATS cluster, two on one of two
  // servers, and one on a single server. More than one requires nats-server 2.9.21 or later on every
  // server of the cluster; older servers get one by default, and are refused for more.
  int replicas = 0;
  Duration lease_ttl = std::chrono::seconds(20);  // records expire after ten times this
  Duration connect_timeout = std::chrono::seconds(10);
  // How often watches compare their state with the bucket. This finds events that were lost with a
  // server, and leases that the bucket has silently expired, within twice this time.
  Duration watch_audit = std::chrono::seconds(5);
  Clock* clock = &SystemClock();
  Logger* logger = nullptr;  // null: warnings and errors to standard error
  NatsSecurity security = {};
  // Creates a bucket again when it is found to be gone. Otherwise its calls fail until it is back.
  bool recreates_buckets = false;
  // Called on the plane's thread each time it has read the replicas of a bucket, with the lowest
  // number of all buckets and with lacks_replicas().
  std::function<void(int replicas, bool too_few)> on_replicas = nullptr;
  // The servers stand at distant sites. It then connects to the nearest one instead of a random one, and
  // returns there after an outage.
  bool spans_sites = false;
};

class NatsControlPlane : public ControlPlane, public internal::Interruptions::Source {
 public:
  // Connects and creates missing buckets; several nodes may do so at once. Retries while the server
  // starts. Blocks the thread.
  //   INVALID_ARGUMENT     An option or a file that it names is invalid; the message names both.
  //   PERMISSION_DENIED    A server refuses the credentials or the client's certificate, asks for
  //                        them in vain, or has no TLS for them. Returned at once.
  //   UNAVAILABLE          No server with JetStream answered within connect_timeout.
  //   FAILED_PRECONDITION  A bucket exists with a configuration that would lose records, or the url
  //                        names single servers that have different data.
  //   RESOURCE_EXHAUSTED   The server's disk or the account has no space for the buckets.
  static StatusOr<std::unique_ptr<NatsControlPlane>> Connect(NatsControlPlaneOptions options);

  // Returns "host:port" of each server in `url`, without credentials, for logs. INVALID_ARGUMENT as
  // Connect().
  static StatusOr<std::string> Servers(const std::string& url);

  // In a forked child it does nothing, because the connection belongs to the parent.
  ~NatsControlPlane() override;
  NatsControlPlane(const NatsControlPlane&) = delete;
  NatsControlPlane& operator=(const NatsControlPlane&) = delete;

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
  Status CheckUpdateAll() override;  // it needs nats-server 2.12
  void UpdateAll(std::vector<Record> records, Duration timeout, UpdateAllCallback done) override;
  void CountRecords(Table table, Duration timeout, CountCallback done) override;
  void Scan(Table table, std::string_view cursor, Duration timeout, ScanCallback done) override;

  // Returns the server's max_payload (at most 32 MiB), or the stream's max_msg_size if that is lower, minus the
  // headers of a write.
  size_t value_bytes_max() const override;

  // Returns true once a bucket was found to be a different one than at Connect() (deleted or
  // rebuilt), or to have lost its newest records. This is logged as an error when it is noticed.
  bool store_recreated() const override;
  void ForgetLostWrites() override;

  // Returns true while a bucket on a NATS cluster has one replica, or two although `replicas` is not 2.
  bool lacks_replicas() const;

  // Moves the leaders of the buckets to the first of these servers whose replica is current, or else away from a
  // server whose name ends in "witness". It returns at once, and looks only once. Moves have a backoff.
  void PlaceLeaders(std::vector<std::string> servers);

  class Session;

 private:
  explicit NatsControlPlane(std::unique_ptr<Session> session);

  internal::Interruptions& interruptions() override;

  std::unique_ptr<Session> session_;
  const int process_;  // the process that connected
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_NATS_CONTROL_PLANE_H_

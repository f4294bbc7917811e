// A node of a cluster in one object. It owns the connections to the control plane, the state store,
// the System and the membership, and starts and stops them in the right order.
//
//   int main() {
//     auto node = quern::ClusterNode::Start({.cluster = "shop",
//                                            .control_plane = "nats://10.0.0.5:4222",
//                                            .kinds = {quern::KindOf<Cart>()}});
//     if (!node.ok()) {
//       std::cerr << node.status().message() << "\n";
//       return 1;
//     }
//     auto count = (*node)->Grain<CartApi>("alice").Ask(Add{"tea"});  // wherever it is active
//     return (*node)->RunUntilSignal().ok() ? 0 : 1;                  // until SIGTERM or Ctrl-C
//   }
//
// The control plane is given as a URL, so that the same program can grow from one process to a
// cluster:
//
//   embedded                 This process alone. Several nodes of one process that name the same
//                            cluster form one; tests use that.
//   local                    The processes of this user on this machine. The first one starts a
//                            nats-server, which ends with the last. local:FOLDER keeps its data in
//                            FOLDER (quern/cluster/local_nats_server.h).
//   members://A,B,C          The nodes named A, B and C each run one server of a JetStream cluster in
//                            their data folder, and further nodes connect to these
//                            (docs/operate/members.md).
//   nats://HOST:PORT         A nats-server with JetStream; separate several with commas. User and
//                            password, or a token, precede the host and an '@'. Logs never show
//                            them.
//   tls://HOST:PORT          The same, and refuses servers without TLS.
//   etcd://HOST:PORT         The members of an etcd cluster, separated by commas; etcds:// for TLS
//                            (docs/operate/etcd.md).
//
// Each option that is text or a number can also be set in a TOML file, and by an environment variable
// named QUERN_ and the option in capitals (docs/reference/configuration.md has the table). Both override the
// program, because the person who runs a program has the last word; the log names the options they have
// changed. Empty variables count as unset. A name that resembles one of the variables is refused,
// with a suggestion. quern/config.h adds flags. A program can also have the last word itself:
//
//   auto options = quern::ClusterNode::FromEnvironment({.cluster = "shop"});
//   if (options.ok() && !listen_flag.empty()) options->listen = listen_flag;
//
// An evicted node, which was paused or disconnected for longer than its lease, joins again as a new
// member. Its actors keep running; its grains have moved to other nodes.
//
// All methods are thread-safe. The parts (quern/cluster/node.h, quern/datacenter/node.h) can also
// be assembled by hand.

#ifndef QUERN_NODE_CLUSTER_NODE_H_
#define QUERN_NODE_CLUSTER_NODE_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "quern/admin/options.h"
#include "quern/app_setting.h"
#include "quern/cluster/events.h"
#include "quern/cluster/limits.h"
#include "quern/cluster/node_gossip_options.h"
#include "quern/cluster_member.h"
#include "quern/http/options.h"
#include "quern/remoting/streams.h"
#include "quern/remoting/wire_options.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/grain.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/status.h"
#include "quern/runtime/system.h"
#include "quern/runtime/system_options.h"

namespace quern {

class Datacenters;

namespace internal {
struct SettingOrigins;
}

// Hosts one class on a System. Any function that hosts something will do.
using HostedKind = std::function<Status(System&)>;

// Return a HostedKind: for a grain class with the arguments of System::Host, for an actor class
// that other nodes spawn by kind with those of System::HostActor.
template <typename A, typename... Args>
  requires std::is_base_of_v<GrainBase, A>
HostedKind KindOf(GrainOptions options = {}, Args... args) {
  return [options, args...](System& system) { return system.Host<A>(options, args...); };
}
template <typename A>
  requires(!std::is_base_of_v<GrainBase, A>)
HostedKind KindOf(HostedActorOptions options = {}) {
  return [options](System& system) { return system.HostActor<A>(options); };
}

enum class AfterEviction : uint8_t {
  kRejoin,  // "rejoin": at once; after another one soon, with a pause that doubles up to 30 s
  kExit,    // "exit": RunUntilSignal() stops the System and returns why. A program that does not
            // wait there ends with status 1 after 10 s, or stop_timeout if that is less.
};

struct ClusterNodeOptions {
  // Nodes with the same name form a cluster. Required, except for `embedded`.
  std::string cluster = {};
  std::string control_plane = "embedded";
  // A folder for persistent data, created if missing. `embedded` keeps grain state there, in
  // SQLite; without one see `allow_memory_store`. `local` and members:// store the data of their
  // nats-server there. With nats:// and etcd://, grain state is in those servers. In a cluster the folder
  // also has small files, by which a node notices an emptied or foreign store, and proves that its
  // predecessor in another container has ended.
  std::string data = {};
  std::vector<HostedKind> kinds = {};  // hosted before the node joins; no variable

  // Unique in the cluster. Empty: the host name and a random suffix, which stays the same while the
  // process runs. Grains are placed by node name, so a node that returns with the same name gets
  // about the same grains.
  std::string node = {};
  // The HOST:PORT or unix:/PATH where other nodes reach this one. 0.0.0.0:PORT listens on all
  // addresses of the machine, [::]:PORT on IPv6, too. Without a host it is 127.0.0.1, and without a
  // port any free one. Addresses beyond this machine need one of the options below.
  std::string listen = "127.0.0.1:0";
  // The HOST:PORT that other nodes dial, if it is another one: behind NAT, or in a container.
  // Without a port it is that of `listen`.
  std::string advertise = {};
  std::vector<std::string> roles = {};  // QUERN_ROLES=web,cron

  // Nodes of other users or machines need the cluster's key or certificates, or `insecure`
  // (quern/remoting/security.h). All are paths of files.
  std::string key_file = {};          // as `quern keys` writes it
  std::string certificate_file = {};  // PEM, as `quern certificates` writes them
  std::string private_key_file = {};
  std::string ca_file = {};
  bool insecure = false;  // QUERN_INSECURE=yes
  // Allows operations to clients, if there are keys or certificates: "ROLE OPERATION KIND", such as
  // "web ask cart". QUERN_CLIENT_RULES="web ask cart, admin * *"
  std::vector<std::string> client_rules = {};

  // Files for the connections to NATS or etcd (NatsSecurity in
  // quern/cluster/nats_control_plane.h, EtcdSecurity). They are read again for each new connection.
  std::string control_plane_ca_file = {};           // PEM: authorities besides the system's
  std::string control_plane_certificate_file = {};  // PEM: for servers that ask for one
  std::string control_plane_private_key_file = {};
  std::string control_plane_credentials_file = {};  // .creds, or USER:PASSWORD, or a token

  // For a cluster that is one of several datacenters (quern/datacenter/node.h): the name of this
  // one, the control plane that they all share, and the function that returns a grain's datacenter.
  std::string datacenter = {};
  std::string global_control_plane = {};
  // The files for the global control plane, if they are not those of the other one.
  std::string global_control_plane_ca_file = {};
  std::string global_control_plane_certificate_file = {};
  std::string global_control_plane_private_key_file = {};
  std::string global_control_plane_credentials_file = {};
  int global_control_plane_replicas = 0;                      // 0: as `replicas`
  std::function<std::string(const GrainId&)> home = nullptr;  // no variable; null: claimed
  std::string region = {};
  std::string zone = {};

  AfterEviction after_eviction = AfterEviction::kRejoin;  // QUERN_AFTER_EVICTION=exit
  // A node that is silent for this long is evicted. It stops serving after four fifths of that
  // time, unless `outage_max` applies. It is also the lease of the datacenter; see `failover_after`.
  Duration lease = std::chrono::seconds(20);  // QUERN_LEASE=20s
  // How long Start() waits for the control plane, and then for admission to the cluster.
  Duration join_timeout = std::chrono::seconds(30);
  // Replicas of the streams that this node creates in JetStream. 0: three, if there are so many servers.
  int replicas = 0;

  // Log lines go to standard error, unless `system.logger` is set. QUERN_LOG=debug,
  // QUERN_LOG_FORMAT=json
  LogLevel log = LogLevel::kInfo;
  LogFormat log_format = LogFormat::kText;

  // All other options of the System. Only workers, offload_threads, stop_timeout and
  // eviction.memory_max are read from the environment. If state_store is set, it replaces the cluster's
  // and must be shared by all nodes; for global grains, by those of all datacenters.
  SystemOptions system = {};
  bool read_environment = true;

  // Compression, connections, sizes and flow control. The variables have the names of its fields:
  // QUERN_COMPRESSION=zstd, QUERN_MESSAGE_BYTES_MAX=16MiB, QUERN_SOCKETS_FAST_OPEN=yes
  remoting::WireOptions wire = {};

  // Handlers and timing of the gossip between the nodes. QUERN_GOSSIP_PROFILE=wan,
  // QUERN_GOSSIP_STREAMS_ONLY=yes
  cluster::NodeGossipOptions gossip = {};

  // "key=value", for GrainPlacement::labels. QUERN_LABELS=zone=a,gpu=yes
  std::vector<std::string> labels = {};
  // No grain of a new cluster is activated until so many nodes have joined; calls wait for that. After
  // the timeout the node logs a warning and places grains on the nodes that there are.
  int min_members = 1;
  Duration min_members_timeout = std::chrono::minutes(1);
  // How many grains this node gives up per second when another one has joined, or while it is drained.
  int moves_per_second = cluster::kMovesPerSecondDefault;
  // Sets GrainPlacement::disable_relocation for all kinds on this node.
  bool disable_relocation = false;
  // After the control plane has lost acknowledged writes, such as by the restore of a backup, all
  // activations end, and one lease later the cluster continues with the state that is left. False: nodes
  // claim nothing new until all of them are restarted. Either way, grains answer DATA_LOSS until the loss is
  // accepted (`accept_loss`).
  bool recover_control_plane = true;
  // The usual size of the cluster, of which a majority is a quorum (quern/quorum.h). 0: any size is.
  int expected_members = 0;
  // While the control plane is away, a node continues to serve as long as a majority of the nodes is in
  // touch with it, but at most this long. Zero switches that off. QUERN_OUTAGE_MAX=10min
  Duration outage_max = cluster::kOutageMaxDefault;
  // Replaces a node at once when its exit is proved: by its goodbye, or by a node on the same kernel, such
  // as its successor. False: the others wait for its lease. QUERN_PROOF_OF_EXIT=no
  bool proof_of_exit = true;

  // Metrics, health checks, the dashboard and the API for the program `quern`. The variables have the
  // names of its fields: QUERN_ADMIN_LISTEN=127.0.0.1:7070, QUERN_ADMIN_WRITABLE=yes
  admin::Options admin = {};

  // "KIND=LEVEL" replaces the level `log` for one kind of grains or one class of actors.
  // QUERN_LOG_LEVELS=cart=debug,Greeter=trace
  std::vector<std::string> log_levels = {};
  // The URL of a collector that takes traces by OTLP/HTTP; empty: none are exported.
  std::string otlp_endpoint = {};
  std::string otlp_headers_file = {};  // HTTP headers for the collector, such as its credentials
  // The share of the traces beginning here that are recorded, from 0 to 1. QUERN_TRACE_SAMPLE=1%
  double trace_sample = 0;

  // A stop begins with this pause, in which the node serves but is not ready, so that load balancers
  // notice (docs/operate/stopping.md). At most half of system.stop_timeout, of which it is a part.
  Duration stop_pause = Duration::zero();
  // If no grain has ended for this long while the node hands them over, the stop cancels the asks and
  // sleeps of their handlers. Before that, running jobs of channels get this time, or 5 s if that is more.
  // The stop also gives up mailboxes, producers, pools and channels that make no progress for this long.
  Duration stop_handler_timeout = std::chrono::seconds(5);
  // Reports to systemd if NOTIFY_SOCKET is set. False is for a program that does so itself.
  bool notify_systemd = true;

  // A TOML file that overrides these options; empty: none. QUERN_CONFIG=/etc/shop/quern.toml
  std::string config_file = {};
  // FromEnvironment() and Configure() note here where the values came from. Copies share the notes.
  std::shared_ptr<const internal::SettingOrigins> origins = nullptr;

  // "key=value", for DatacenterChoice::labels. QUERN_DATACENTER_LABELS=gpu=yes,shift=day
  std::vector<std::string> datacenter_labels = {};
  // The share of the requests from other datacenters that this node takes as a gateway. The nodes with
  // the highest weights are the gateways; 0: only if no other node can be.
  int gateway_weight = 1;
  // The datacenters that take over the homes of this one, the first choice first. Empty: any other.
  std::vector<std::string> successors = {};
  // How long the successors wait after this datacenter has been silent for `lease`. Duration::max():
  // until an operator drains it. QUERN_FAILOVER_AFTER=never
  Duration failover_after = Duration::zero();
  // The longest time for which a save of a kind with HomeState::kMirrored waits for its copy to begin.
  Duration mirror_every = std::chrono::milliseconds(100);

  // Also replaces a node at once when its connections are reset and its address refuses new ones. Set it on
  // all nodes or none. If a firewall or a sidecar fakes that, grains and locks have two owners for the rest
  // of the lease. QUERN_TRUST_CONNECTION_RESETS=yes
  bool trust_connection_resets = false;

  // Starts on a nats-server before 2.15.2, which can lose acknowledged writes in a power failure. `local` does
  // so without this, with a warning. It also accepts a newer server that does not sync.
  bool allow_old_nats_server = false;

  // The ids that the stores must have, as a node logs them; empty: any. An empty or foreign store then
  // counts as a loss of state, also without a data folder (docs/operate/backup.md).
  std::string control_plane_id = {};
  std::string global_control_plane_id = {};

  // The protocol level below which this cluster will not be rolled back. Once all datacenters have set it,
  // they store what older versions cannot read (docs/operate/upgrade.md). A new cluster needs none.
  int final_level = 0;

  // The PostgreSQL database for the state of grains: postgres://USER@HOST/DATABASE. Empty: the control
  // plane keeps it (docs/operate/postgres.md).
  std::string state_store = {};
  // The same for global grains, which all datacenters share. Empty: the global control plane.
  std::string global_state_store = {};

  // The port on which browsers and other languages call grains (quern/http.h). The variables have the
  // names of its fields: QUERN_HTTP_LISTEN=8080
  HttpOptions http = {};

  // The version of the program, which `quern members` and the dashboard show. QUERN_APP_VERSION=2.4.1
  std::string app_version = {};
  std::vector<AppSetting> app_settings = {};  // the program's own (quern/app_setting.h)

  // Names the rule `home`. A node with another name is refused, even if no existing grain would move
  // (docs/operate/changing-datacenters.md). QUERN_HOME_VERSION=2
  std::string home_version = {};
  // Accepts one change of the home rule or of scopes, whose state was moved. Its refusal names the id.
  std::string accept_new_homes = {};
  // Start() compares the program with its stores, prints what they would refuse, and ends the process: with
  // the status 1 if there is anything, or 2 if it could not check all data. It changes nothing
  // (docs/operate/releases.md). --check-release
  bool check_release = false;

  // Takes the place of the global store for the homes of all datacenters with this `region`, which then fail over
  // only among those: nats://, tls:// or postgres://. It needs a rule `home` (docs/operate/regions.md).
  std::string region_state_store = {};
  // The NATS servers that should lead the global control plane and the region's store, the first choice first. A
  // save from any other site takes a further round trip. Empty: any whose name does not end in "witness".
  std::vector<std::string> global_leaders = {};
  std::vector<std::string> region_leaders = {};

  // Lets a service keep state and durable queues in memory, where `embedded` has no `data`. Otherwise its saves
  // fail. A service has Configure(), a file of settings, systemd, an HTTP port other than 127.0.0.1:0, or
  // a port or control plane beyond loopback.
  bool allow_memory_store = false;
  // Starts on a PostgreSQL with fsync off, a nats-server without `sync_interval: always`, or an old etcd. All can lose
  // acknowledged saves in a power failure.
  bool allow_unsynced_database = false;
  // Accepts one new global control plane, or one recovery of it without some datacenters. The refusal or the log
  // names the id (docs/operate/changing-datacenters.md).
  std::string accept_global_store = {};
  // The ids of losses of state with which the cluster may continue, as the refusal names them. An id fits no later
  // loss (docs/operate/backup.md). QUERN_ACCEPT_LOSS=3f2a9c1d5e7b
  std::vector<std::string> accept_loss = {};
  // Accepts each loss at once, so that grains continue with old state or with none.
  bool serve_after_any_loss = false;
  // The ids of silent nodes that have exited, as the log names them. Without that, the loss of most nodes at once
  // may stop the cluster for `outage_max`. If they do run, grains are active twice.
  std::vector<std::string> gone_members = {};
  // Serves from a store of the program's own that rejects the records by which a loss would show.
  bool allow_unaudited_store = false;
  // Sets SubscriptionOptions::local for all durable subscriptions of this node.
  bool local_subscriptions = false;

  // Uses NATS and etcd, and sends the tokens of ws:// and OTLP, beyond loopback without TLS. `insecure`
  // implies it. For PostgreSQL, name an `sslmode` in its URL.
  bool allow_clear_text_credentials = false;
  // Uses a PostgreSQL that has standbys of which none is synchronous, so that a failover can lose
  // acknowledged saves.
  bool allow_asynchronous_standbys = false;
  // States that each server behind nats:// and tls:// has `sync_interval: always`, which a client cannot see. A
  // service needs this, or `allow_unsynced_database`.
  bool nats_syncs_always = false;
};

class ClusterNode {
 public:
  // Connects, hosts the kinds, joins, and returns when the node serves. Blocks the thread. The
  // error message names the option, its variable and how to fix the problem.
  //   INVALID_ARGUMENT     An option is invalid, or a variable does not exist.
  //   NOT_FOUND            `local`: there is no nats-server program to start.
  //   PERMISSION_DENIED    The control plane refuses the credentials or the certificate, or a
  //                        folder is not writable.
  //   UNAVAILABLE          The control plane does not answer, or the listen address is taken.
  //   ALREADY_EXISTS       A live node has that name, or another process uses the data folder.
  //   FAILED_PRECONDITION  An address beyond this machine needs a key, this node and another one
  //                        cannot reach each other, the data belong to another program, or a store
  //                        does not sync its writes.
  //   DEADLINE_EXCEEDED    join_timeout has passed.
  static StatusOr<std::unique_ptr<ClusterNode>> Start(ClusterNodeOptions options);

  // Returns the options as Start() would use them, for the program to change further. Start() then
  // ignores the environment and the file. INVALID_ARGUMENT as Start().
  static StatusOr<ClusterNodeOptions> FromEnvironment(ClusterNodeOptions defaults);

  // Stops like Stop(), but without a time limit.
  ~ClusterNode();
  ClusterNode(const ClusterNode&) = delete;
  ClusterNode& operator=(const ClusterNode&) = delete;

  // Waits for SIGTERM, Ctrl-C or System::RequestStop(), then stops like Stop(). A second signal
  // ends the process at once. Returns the error, if any; with AfterEviction::kExit, the reason of
  // the eviction. If this call, or the destructor after it, still blocks when stop_timeout is over, the
  // process ends with status 1. Blocks the thread.
  // Outside this call, a signal without a handler stops the node as well, and then ends the process.
  Status RunUntilSignal();

  // Finishes the accepted work, moves the grains to other nodes, stops the actors and leaves the cluster,
  // within the System's stop_timeout (docs/operate/stopping.md has the phases). The hooks of kBeforeStop
  // and kBeforeActorsStop, and OnStop(), can still call grains, unless they exceed their budgets.
  // The error counts accepted messages that were dropped, and grains that have not ended or whose save in
  // OnDeactivate has failed.
  // A hook that does not return blocks this call. Idempotent. Blocks the thread.
  Status Stop();

  // Stops placing grains and actors on this node, and waits until its grains have moved to other
  // nodes. It stays a member and answers. Grains stay if their relocation is disabled, or if no other
  // node hosts their kind. Blocks the thread.
  //   DEADLINE_EXCEEDED    Grains are left after `timeout`; they continue to move.
  //   UNAVAILABLE          The control plane did not answer.
  //   FAILED_PRECONDITION  The node has left, or was evicted.
  Status Drain(Duration timeout = std::chrono::minutes(1));

  // Ends a drain, so that the node gets its share of the grains again. An eviction ends it, too.
  Status Undrain();

  // Returns the System, which lives as long as this object, across evictions. Prefer Stop() above
  // to the System's own Stop(), which leaves the cluster later, so that calls that grains make in
  // OnDeactivate may be lost.
  System& system();

  // Shortcuts for the same methods of system().
  template <typename Api>
  Ref<Api> Grain(std::string_view key, std::string_view kind = {}) {
    return system().template Grain<Api>(key, kind);
  }
  template <typename A, typename... Args>
  auto Spawn(Args&&... args) {
    return system().template Spawn<A>(std::forward<Args>(args)...);
  }
  template <typename A, typename... Args>
  auto Spawn(const SpawnOptions& options, std::string_view name, Args&&... args) {
    return system().template Spawn<A>(options, name, std::forward<Args>(args)...);
  }
  template <typename Api>
  StatusOr<Ref<Api>> Find(std::string_view path) {
    return system().template Find<Api>(path);
  }
  Datacenter InDatacenter(std::string_view name) { return system().InDatacenter(name); }
  Datacenter OnNode(std::string_view name) { return system().OnNode(name); }
  Datacenter OnRole(std::string_view role) { return system().OnRole(role); }
  Datacenter In(std::string_view datacenter) { return InDatacenter(datacenter); }
  template <typename = void>  // so that `In({})` remains the own datacenter
  Datacenter In(const DatacenterChoice& choice) {
    return system().In(choice);
  }

  // Returns the object that lists, labels and drains datacenters (quern/datacenters.h). It lives as
  // long as this node.
  Datacenters& datacenters();

  const std::string& name() const;  // of the node

  // Returns the address on which the admin port listens, or "" if `admin.listen` is empty.
  std::string admin_address() const;
  // The same for `http.listen`; also "" if the program exposes nothing.
  std::string http_address() const;

  // Returns the active nodes in the order of joining; empty while this node is evicted.
  std::vector<ClusterMember> Members() const;

  // Returns when the cluster has at least `count` active nodes. Blocks the thread.
  // DEADLINE_EXCEEDED names the nodes that are active.
  Status WaitForMembers(size_t count, Duration timeout);

  // Returns this node's member of the cluster's gossip (quern/gossip/gossip.h); never null. After an
  // eviction that member has stopped, and this returns a new one once the node has joined again.
  std::shared_ptr<gossip::Gossip> gossip() const;

  // Opens a byte stream to a listener (docs/use/streams.md). `node` is the name of a member, or the address
  // of any node, such as one of another datacenter. Suspends a handler; blocks a plain thread. Fails as
  // remoting::Streams::Open(); NOT_FOUND also if there is no such member.
  StatusOr<remoting::ByteStream> OpenStream(std::string_view node, std::string_view name,
                                            const remoting::StreamOptions& options = {});

  // As remoting::Streams::Listen() and WrapSocket(). An eviction ends the streams of this node, but not
  // its listeners. Stop() ends both, after the kBeforeStop hooks.
  StatusOr<remoting::StreamListener> ListenForStreams(std::string_view name,
                                                      const remoting::StreamOptions& options = {});
  StatusOr<remoting::ByteStream> WrapSocket(int socket,
                                            const remoting::StreamOptions& options = {});

  // Returns the counters of the connections since the last join. Blocks the thread for a moment.
  remoting::NetworkStats network_stats() const;

 private:
  class Impl;

  explicit ClusterNode(std::unique_ptr<Impl> impl);

  const std::unique_ptr<Impl> impl_;
};

}  // namespace quern

#endif  // QUERN_NODE_CLUSTER_NODE_H_

// The one table from which the keys of the file, the variables, the flags, --help and --print-config
// follow. A new row also needs one in docs/reference/configuration.md, which a test compares with it.

#include "options/control_plane_url.h"
#include "options/setting.h"
#include "options/setting_types.h"

namespace quern::internal {
namespace {

using namespace setting_types;

using Node = ClusterNodeOptions;
using Admin = admin::Options;
using Gossip = cluster::NodeGossipOptions;
using Wire = remoting::WireOptions;
using Sockets = remoting::SocketOptions;
using WebSocket = remoting::WebSocketOptions;

template <typename Type>
concept IsList = requires { Type::Accepts(""); };

// `kPath` is the path of member pointers that leads to the option.
template <typename Type, auto... kPath>
bool Set(const SettingValue& value, Node& options) {
  auto& field = (options.*....*kPath);
  if constexpr (IsList<Type>) {
    std::vector<std::string> items = value.items ? *value.items : SplitList(value.text);
    if (!std::ranges::all_of(items, Type::Accepts)) return false;
    field = std::move(items);
    return true;
  } else {
    return !value.items && Type::Parse(value.text, field);
  }
}

template <typename Type, auto... kPath>
SettingValue Get(const Node& options) {
  const auto& field = (options.*....*kPath);
  if constexpr (IsList<Type>) {
    return {.items = field};
  } else {
    return {.text = Type::Format(field)};
  }
}

template <typename Type, auto... kPath>
constexpr SettingAccess kAs = {Type::kType, Set<Type, kPath...>, Get<Type, kPath...>};

constexpr Setting kSettings[] = {
    {kConfigKey, kAs<Path, &Node::config_file>, "A TOML file with settings", "Cluster"},
    {"cluster", kAs<Text, &Node::cluster>, "Nodes with the same name form a cluster"},
    {"control_plane", kAs<Url, &Node::control_plane>, kControlPlaneForms},
    {"state_store", kAs<Url, &Node::state_store>,
     "postgres://USER@HOST/DATABASE for the state of grains; empty: the control plane"},
    {"data", kAs<Path, &Node::data>, "Folder for persistent data"},
    {"node", kAs<Text, &Node::node>,
     "Unique name of this node; empty: the host's, with a random end"},
    {"listen", kAs<Address, &Node::listen>, "Where this node listens for other nodes"},
    {"advertise", kAs<Address, &Node::advertise>, "The address that they dial, if it is another"},
    {"app_version", kAs<Text, &Node::app_version>, "Version of the program, for quern members"},
    {"check_release", kAs<YesOrNo, &Node::check_release>,
     "Lists what the stores would refuse of this program, and exits; changes nothing"},

    {"admin.listen", kAs<Address, &Node::admin, &Admin::listen>,
     "Serves metrics, health checks, the dashboard and the API", "Admin port"},
    {"admin.local_socket", kAs<YesOrNo, &Node::admin, &Admin::local_socket>,
     "Lets the program quern find this node on this machine"},
    {"admin.writable", kAs<YesOrNo, &Node::admin, &Admin::writable>,
     "Allows requests that change something"},
    {"admin.token_file", kAs<Path, &Node::admin, &Admin::token_file>,
     "The token that requests must show"},
    {"admin.certificate_file", kAs<Path, &Node::admin, &Admin::certificate_file>,
     "Certificate for TLS"},
    {"admin.private_key_file", kAs<Path, &Node::admin, &Admin::private_key_file>,
     "Its private key"},
    {"admin.ca_file", kAs<Path, &Node::admin, &Admin::ca_file>,
     "Authorities of clients' certificates"},
    {"admin.proxies", kAs<List, &Node::admin, &Admin::proxies>,
     "Addresses or networks of the proxies that end TLS"},

    {"http.listen", kAs<Address, &Node::http, &HttpOptions::listen>,
     "Serves the grains and topics that the program exposes", "HTTP port"},
    {"http.token_file", kAs<Path, &Node::http, &HttpOptions::token_file>,
     "The tokens of which requests must show one"},
    {"http.certificate_file", kAs<Path, &Node::http, &HttpOptions::certificate_file>,
     "Certificate for TLS"},
    {"http.private_key_file", kAs<Path, &Node::http, &HttpOptions::private_key_file>,
     "Its private key"},
    {"http.ca_file", kAs<Path, &Node::http, &HttpOptions::ca_file>,
     "Authorities of clients' certificates"},
    {"http.proxies", kAs<List, &Node::http, &HttpOptions::proxies>,
     "Addresses or networks of the proxies that end TLS"},
    {"http.allow_anonymous", kAs<YesOrNo, &Node::http, &HttpOptions::allow_anonymous>,
     "Serves other users and machines without authentication"},
    {"http.cors_origins", kAs<List, &Node::http, &HttpOptions::cors_origins>,
     "Origins of the pages that may call, or *"},
    {"http.timeout", kAs<Span, &Node::http, &HttpOptions::timeout>,
     "How long a call waits for its reply, at most"},
    {"http.body_bytes_max", kAs<Size, &Node::http, &HttpOptions::body_bytes_max>,
     "The largest body of a request"},
    {"http.connections_max", kAs<Count, &Node::http, &HttpOptions::connections_max>,
     "Connections, with event streams"},
    {"http.calls_max", kAs<Count, &Node::http, &HttpOptions::calls_max>, "Calls in flight"},
    {"http.callers_by_certificate", kAs<YesOrNo, &Node::http, &HttpOptions::callers_by_certificate>,
     "The common name of a client's certificate names its caller"},
    {"http.idle_timeout", kAs<Span, &Node::http, &HttpOptions::idle_timeout>,
     "Time between two requests on a connection"},
    {"http.threads", kAs<CountOrZero, &Node::http, &HttpOptions::threads>,
     "Threads of the port; 0: one per worker"},

    {"log", kAs<Level, &Node::log>, "trace, debug, info, warn, error or off", "Logs and traces"},
    {"log_format", kAs<LineFormat, &Node::log_format>, "Format of the log lines"},
    {"log_levels", kAs<Levels, &Node::log_levels>,
     "Levels for single kinds of grains or classes of actors"},
    {"otlp_endpoint", kAs<Url, &Node::otlp_endpoint>, "Collector that takes traces by OTLP/HTTP"},
    {"otlp_headers_file", kAs<Path, &Node::otlp_headers_file>, "HTTP headers for the collector"},
    {"trace_sample", kAs<Share, &Node::trace_sample>, "Share of the traces that are recorded"},

    {"workers", kAs<CountOrZero, &Node::system, &SystemOptions::workers>,
     "Threads that run actors; 0: one per CPU", "Process"},
    {"offload_threads", kAs<Count, &Node::system, &SystemOptions::offload_threads>,
     "Threads for calls that block, at most"},
    {"memory_max", kAs<Size, &Node::system, &SystemOptions::eviction, &EvictionOptions::memory_max>,
     "Memory that the process may use; 0: its cgroup's or the machine's"},
    {"stop_timeout", kAs<Span, &Node::system, &SystemOptions::stop_timeout>,
     "Limit of the whole stop"},
    {"stop_pause", kAs<SpanOrZero, &Node::stop_pause>,
     "A stop first serves unready for this long, for load balancers"},
    {"stop_handler_timeout", kAs<Span, &Node::stop_handler_timeout>,
     "A stop cancels the waits of handlers if no grain ends for this long"},
    {"notify_systemd", kAs<YesOrNo, &Node::notify_systemd>,
     "Reports to systemd if NOTIFY_SOCKET is set"},

    {"key_file", kAs<Path, &Node::key_file>, "The cluster's keys", "Security"},
    {"certificate_file", kAs<Path, &Node::certificate_file>,
     "Certificate of this node, instead of keys"},
    {"private_key_file", kAs<Path, &Node::private_key_file>, "Its private key"},
    {"ca_file", kAs<Path, &Node::ca_file>, "Authorities of the other nodes' certificates"},
    {"client_rules", kAs<List, &Node::client_rules>,
     "Operations of clients, each as ROLE OPERATION KIND"},
    {"insecure", kAs<YesOrNo, &Node::insecure>,
     "Allows other users and machines without keys or certificates"},
    {"allow_clear_text_credentials", kAs<YesOrNo, &Node::allow_clear_text_credentials>,
     "Sends state and passwords to other machines without TLS"},
    {"control_plane_ca_file", kAs<Path, &Node::control_plane_ca_file>,
     "Authorities of the NATS or etcd servers"},
    {"control_plane_certificate_file", kAs<Path, &Node::control_plane_certificate_file>,
     "Certificate for these servers"},
    {"control_plane_private_key_file", kAs<Path, &Node::control_plane_private_key_file>,
     "Its private key"},
    {"control_plane_credentials_file", kAs<Path, &Node::control_plane_credentials_file>,
     "USER:PASSWORD, a token or a .creds file"},

    {"roles", kAs<List, &Node::roles>, "Roles of this node", "Placement"},
    {"labels", kAs<Labels, &Node::labels>, "Labels of this node"},
    {"min_members", kAs<Count, &Node::min_members>,
     "A new cluster activates no grain with fewer nodes"},
    {"min_members_timeout", kAs<Span, &Node::min_members_timeout>, "How long it waits for them"},
    {"moves_per_second", kAs<Count, &Node::moves_per_second>,
     "Grains that this node gives up per second"},
    {"disable_relocation", kAs<YesOrNo, &Node::disable_relocation>,
     "Keeps grains here until this node ends"},

    {"lease", kAs<Span, &Node::lease>, "A node that is silent for this long is evicted",
     "Membership"},
    {"after_eviction", kAs<Eviction, &Node::after_eviction>, "The reaction of an evicted node"},
    {"join_timeout", kAs<Span, &Node::join_timeout>, "How long a start waits for the cluster"},
    {"expected_members", kAs<CountOrZero, &Node::expected_members>,
     "Size of which a majority is a quorum; 0: any"},
    {"outage_max", kAs<SpanOrZero, &Node::outage_max>,
     "How long a node serves without the control plane"},
    {"gone_members", kAs<List, &Node::gone_members>,
     "Ids of silent nodes that have exited, as the log names them"},
    {"proof_of_exit", kAs<YesOrNo, &Node::proof_of_exit>,
     "A node whose exit is proved is replaced at once"},
    {"trust_connection_resets", kAs<YesOrNo, &Node::trust_connection_resets>,
     "Takes reset and refused connections for an exit; risks two owners"},
    {"recover_control_plane", kAs<YesOrNo, &Node::recover_control_plane>,
     "Forms the cluster again after the control plane has lost writes"},
    {"accept_loss", kAs<List, &Node::accept_loss>,
     "Ids of losses of state with which the cluster may continue"},
    {"serve_after_any_loss", kAs<YesOrNo, &Node::serve_after_any_loss>,
     "Accepts each loss of state; grains continue with old state or none"},
    {"allow_unaudited_store", kAs<YesOrNo, &Node::allow_unaudited_store>,
     "Serves from a store of the program that cannot show a loss"},
    {"control_plane_id", kAs<Text, &Node::control_plane_id>,
     "The id that its store must have, as a node logs it"},
    {"replicas", kAs<CountOrZero, &Node::replicas>,
     "Replicas of new streams in JetStream; 0: three on a NATS cluster"},
    {"nats_syncs_always", kAs<YesOrNo, &Node::nats_syncs_always>,
     "States that each nats-server has sync_interval: always"},
    {"allow_old_nats_server", kAs<YesOrNo, &Node::allow_old_nats_server>,
     "Starts on a nats-server that can lose writes in a power failure"},
    {"allow_unsynced_database", kAs<YesOrNo, &Node::allow_unsynced_database>,
     "Starts on a database that does not sync, or an old etcd"},
    {"allow_asynchronous_standbys", kAs<YesOrNo, &Node::allow_asynchronous_standbys>,
     "Uses a PostgreSQL whose failover can lose acknowledged saves"},
    {"allow_memory_store", kAs<YesOrNo, &Node::allow_memory_store>,
     "Without a data folder, embedded saves into memory"},
    {"gossip.profile", kAs<GossipProfile, &Node::gossip, &Gossip::timing>, "Timing of the gossip"},
    {"gossip.streams_only", kAs<YesOrNo, &Node::gossip, &Gossip::streams_only>,
     "Gossip uses no UDP"},

    {"datacenter", kAs<Text, &Node::datacenter>, "Name of this datacenter, if it is one of several",
     "Datacenters"},
    {"region", kAs<Text, &Node::region>, "Its region"},
    {"zone", kAs<Text, &Node::zone>, "Its zone"},
    {"datacenter_labels", kAs<Labels, &Node::datacenter_labels>, "Its labels"},
    {"gateway_weight", kAs<CountOrZero, &Node::gateway_weight>,
     "Share of the requests from other datacenters that this node takes"},
    {"successors", kAs<Successors, &Node::successors>,
     "Datacenters that take over its homes, in order; empty: any"},
    {"failover_after", kAs<SpanOrNever, &Node::failover_after>,
     "How long successors wait after its lease has ended; never: until it is drained"},
    {"local_subscriptions", kAs<YesOrNo, &Node::local_subscriptions>,
     "Accepts that durable subscriptions get only the messages of this datacenter"},
    {"final_level", kAs<CountOrZero, &Node::final_level>,
     "Protocol level below which it will not be rolled back"},
    {"mirror_every", kAs<Span, &Node::mirror_every>,
     "How long a save of a mirrored kind may wait for its copy"},
    {"home_version", kAs<Text, &Node::home_version>,
     "Version of the home rule; a node with another one is refused"},
    {"accept_new_homes", kAs<Id, &Node::accept_new_homes>,
     "Id of one change of the home rule or of scopes, whose state was moved"},
    {"accept_global_store", kAs<Id, &Node::accept_global_store>,
     "Id of one new global control plane, or of one recovery of it"},
    {"global_control_plane", kAs<Url, &Node::global_control_plane>,
     "The control plane that all datacenters share"},
    {"global_state_store", kAs<Url, &Node::global_state_store>,
     "As state_store, for global grains; all datacenters share it"},
    {"region_state_store", kAs<Url, &Node::region_state_store>,
     "NATS or PostgreSQL, in place of the global store for the datacenters of its region"},
    {"global_leaders", kAs<List, &Node::global_leaders>,
     "NATS servers that should lead the global control plane, in order"},
    {"region_leaders", kAs<List, &Node::region_leaders>, "The same for the store of the region"},
    {"global_control_plane_ca_file", kAs<Path, &Node::global_control_plane_ca_file>,
     "Authorities of its servers"},
    {"global_control_plane_certificate_file",
     kAs<Path, &Node::global_control_plane_certificate_file>, "Certificate for these servers"},
    {"global_control_plane_private_key_file",
     kAs<Path, &Node::global_control_plane_private_key_file>, "Its private key"},
    {"global_control_plane_credentials_file",
     kAs<Path, &Node::global_control_plane_credentials_file>,
     "USER:PASSWORD, a token or a .creds file"},
    {"global_control_plane_replicas", kAs<CountOrZero, &Node::global_control_plane_replicas>,
     "Replicas of its records; 0: as for the datacenter's own"},
    {"global_control_plane_id", kAs<Text, &Node::global_control_plane_id>,
     "The id that its store must have"},

    {"compression", kAs<Compression, &Node::wire, &Wire::compression>,
     "zstd, brotli, gzip, snappy, none or auto", "Wire"},
    {"compress_above_bytes", kAs<Size, &Node::wire, &Wire::compress_above_bytes>,
     "Smaller frames are not compressed"},
    {"user_lanes", kAs<Count, &Node::wire, &Wire::user_lanes>, "Connections per peer for messages"},
    {"batching", kAs<YesOrNo, &Node::wire, &Wire::batching>,
     "Messages of a busy worker may wait 1 ms for others"},
    {"io_threads", kAs<Count, &Node::wire, &Wire::io_threads>, "Threads that read and write"},
    {"message_bytes_max", kAs<Size, &Node::wire, &Wire::message_bytes_max>,
     "The largest message that this node sends"},
    {"large_above_bytes", kAs<Size, &Node::wire, &Wire::large_above_bytes>,
     "A larger message travels in chunks"},
    {"receiver_messages_max", kAs<Count, &Node::wire, &Wire::receiver_messages_max>,
     "Unhandled messages from this node per actor elsewhere"},
    {"receiver_bytes_max", kAs<Size, &Node::wire, &Wire::receiver_bytes_max>, "The same in bytes"},
    {"connection_bytes_max", kAs<Size, &Node::wire, &Wire::connection_bytes_max>,
     "Unhandled messages from one connection"},
    {"node_bytes_max", kAs<Size, &Node::wire, &Wire::node_bytes_max>,
     "Unhandled messages from all connections"},
    {"sockets.no_delay", kAs<YesOrNo, &Node::wire, &Wire::sockets, &Sockets::no_delay>,
     "TCP_NODELAY"},
    {"sockets.fast_open", kAs<YesOrNo, &Node::wire, &Wire::sockets, &Sockets::fast_open>,
     "TCP_FASTOPEN"},
    {"sockets.defer_accept", kAs<YesOrNo, &Node::wire, &Wire::sockets, &Sockets::defer_accept>,
     "TCP_DEFER_ACCEPT"},
    {"sockets.acceptors", kAs<Count, &Node::wire, &Wire::sockets, &Sockets::acceptors>,
     "Listening sockets on SO_REUSEPORT"},
    {"websocket.token_file", kAs<Path, &Node::wire, &Wire::websocket, &WebSocket::token_file>,
     "Bearer token for ws:// and wss://"},
    {"websocket.certificate_file",
     kAs<Path, &Node::wire, &Wire::websocket, &WebSocket::certificate_file>,
     "Certificate of a wss:// listener"},
    {"websocket.private_key_file",
     kAs<Path, &Node::wire, &Wire::websocket, &WebSocket::private_key_file>, "Its private key"},
    {"websocket.ca_file", kAs<Path, &Node::wire, &Wire::websocket, &WebSocket::ca_file>,
     "Authorities of wss:// listeners"},
};

}  // namespace

std::span<const Setting> AllSettings() { return kSettings; }

}  // namespace quern::internal

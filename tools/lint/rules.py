"""What the tree must look like: layers, fences, banned tokens, limits, and the few exceptions.

Everything that a person may want to change is a table here; tidy.py only applies them. README.md gives the reasons.
"""

from dataclasses import dataclass

# Arrows run one way: a module includes itself and those before it. The target runtime_base lies below all of them.
FOLDERS = ("runtime/support", "runtime", "remoting", "remoting/gossip", "cluster", "cluster/channel", "datacenter",
           "service/durable", "service/http", "service/admin", "service/node")
MODULES = tuple(folder.rpartition("/")[2] for folder in FOLDERS)


def module_of(path: str) -> str | None:
    """Returns "channel" for a file in cluster/channel, "cluster" for another one in cluster, and None outside the modules."""
    around = [folder for folder in FOLDERS if path.startswith(f"{folder}/")]
    return max(around, key=len).rpartition("/")[2] if around else None


# Sorts the public headers by their readers.
HEADER_LIST = "tools/lint/headers.toml"

# Generated code: who may include quern/<name>/v1/*.pb.h.
PROTO_USERS = {
    "wire": ("remoting", "gossip", "cluster", "datacenter"),
    "gossip": ("gossip",),
    "cluster": ("cluster", "datacenter"),
    "etcd": ("cluster",),
    "channel": ("channel",),
    "datacenter": ("datacenter",),
    "admin": ("admin",),
}


@dataclass(frozen=True)
class Fence:
    """Third-party headers that stay behind one door."""

    name: str
    include: str  # regular expression over the included path
    allowed: tuple  # path prefixes


FENCES = (
    Fence("Boost.Fiber and Boost.Context", r"^boost/(fiber|context)/", ("runtime/src/",)),
    Fence("Asio and Beast", r"^boost/(asio|beast)\b",
          ("remoting/src/asio/", "service/http/src/server/",
           "remoting/include/quern/remoting/asio_", "tests/remoting/asio_bridge_test.cc", "tests/remoting/stream/",
           "tests/remoting/transport/")),
    Fence("zstd", r"^zstd(_errors)?\.h$", ("remoting/src/compression/",)),
    Fence("brotli", r"^brotli/", ("remoting/src/compression/",)),
    Fence("snappy", r"^snappy", ("remoting/src/compression/",)),
    Fence("OpenSSL", r"^openssl/",
          ("remoting/src/security/", "remoting/src/asio/websocket/", "tools/secrets/", "cluster/providers/nats/src/", "tests/remoting/security/",
           "service/http/src/server/tls_stream.cc", "remoting/gossip/src/seal/",
           "cluster/providers/etcd/src/tls_client.cc", "tests/cluster/nats/openssl_exit_test.cc", "runtime/support/src/nats/tls_watch.cc",
           "runtime/support/include/quern/support/openssl.h", "runtime/support/src/openssl.cc", "runtime/support/src/tls.cc", "runtime/support/src/x509.cc")),
    Fence("nghttp2", r"^nghttp2/", ("cluster/providers/etcd/src/grpc_connection.cc",)),
    Fence("c-ares", r"^ares(_\w+)?\.h$", ("remoting/gossip/src/discovery/",)),
    Fence("NATS", r"^nats/|^nats\.h$",
          ("cluster/providers/nats/", "remoting/gossip/providers/nats/", "cluster/channel/providers/nats/", "runtime/support/src/nats/",
           "runtime/support/include/quern/support/nats_connect.h")),
    Fence("toml++", r"^toml\+\+/", ("service/node/src/options/toml_reader.cc",)),
    Fence("libcurl", r"^curl/", ("runtime/providers/curl/", "runtime/support/include/quern/support/curl_handle.h")),
    Fence("libpq", r"^libpq-fe\.h$", ("runtime/providers/postgres/",)),
    Fence("SQLite", r"^sqlite3\.h$", ("runtime/providers/sqlite/",)),
)

# A program that links only quern::runtime needs neither OpenSSL nor protobuf, so the runtime uses only the target quern::support.
RUNTIME_FENCE = r"^openssl/|^google/protobuf/|\.pb\.h$|^quern/support/(?!(?:alarm|backoff|cause|curl_handle|fd|futex|ip_address|lifetime|little_endian|private_files|scoped_executor|steady_cond_var|url|whole_number)\.h$)"

# Types that no public header shows.
PUBLIC_FENCE = r"^boost/|^zstd|^nats/|^nats\.h$|^sqlite3\.h$|^openssl/|^google/protobuf/|\.pb\.h$"


@dataclass(frozen=True)
class Ban:
    """A token that has a better word in this code base."""

    name: str
    token: str  # regular expression over the code without comments and literals
    instead: str
    zones: tuple  # of: modules, samples, tests, bench, public (headers under include/), headers


CODE = ("modules", "samples", "tests", "bench")

BANS = (
    Ban("sleep", r"\bthis_thread::sleep_|(?<![\w.>])(?:::)?(?:u|nano)?sleep\s*\(|\babsl::SleepFor\b",
        "wait for an event, or use the clock's timers; tests advance a VirtualTime", CODE),
    Ban("clock", r"\b(?:steady|system|high_resolution)_clock::now\b|\bclock_gettime\b|\bgettimeofday\b|\babsl::Now\b|"
        r"(?<![\w.>])(?:std::|::)time\s*\(", "the Clock that was given to the constructor", ("modules", "samples", "tests")),
    Ban("sum of times", r"(?<!::)\b(?:\w*[Nn]ow_?|\w+_at_?|ReadClock)\b(?:\([^()]*\))?\s*\+(?![+=]|\s*(?:\w+::)*k[A-Z]|\s*\d)",
        "TimeAfter(now, duration): a bare sum with Duration::max() overflows and is over at once", ("modules", "samples")),
    Ban("timed wait", r"\b(?:WaitForNotification|Await|Wait)With(?:Timeout|Deadline)\b",
        "RunAndWait or a WakeEvent: absl's timed waits follow the wall clock", ("modules",)),
    Ban("thread", r"\bstd::j?thread\b(?!::)|\bpthread_create\b|\bstd::async\b",
        "a FiberGroup, the offload pool, or the Executor that was given", ("modules", "samples")),
    Ban("random", r"\brandom_device\b|\bgetrandom\b|\bgetentropy\b|(?<![\w.>])s?rand\s*\(|\babsl::\w*BitGen\b",
        "the Random that was given to the constructor", CODE),
    Ban("socket", r"(?<![\w.>])(?:::)?socket\s*\(", "the Transport that was given", ("modules", "samples")),
    Ban("mutex", r"\bstd::(?:recursive_|shared_|timed_)*mutex\b|\bstd::condition_variable",
        "FiberMutex in fibers, absl::Mutex for a few lines outside", ("modules", "samples")),
    Ban("hash", r"\babsl::Hash(?:Of)?\b|\bstd::hash\b", "GrainId's XXH3: the others are seeded a process or unspecified",
        ("placement",)),
    Ban("environment", r"\b(?:secure_)?getenv\b|\bsetenv\b|\bputenv\b", "an option that arrives by constructor",
        ("modules", "samples")),
    Ban("print", r"\bstd::(?:cout|cerr|clog)\b|(?<![\w.>])(?:std::|::)?v?f?printf\s*\(|(?<![\w.>])(?:std::)?f?puts\s*\(",
        "the Logger that was given: a library does not own the terminal", ("modules",)),
    Ban("throw", r"\bthrow\s+[^;\s]", "quern::Status (a bare throw passes a dropped fiber's unwinding on)", ("modules",)),
    Ban("detach", r"(?:\.|->)detach\s*\(", "an owner that joins", CODE),
    Ban("thread_local", r"\bthread_local\b", "the worker pointer; actors move between threads", ("modules", "samples")),
    Ban("assert", r"(?<![\w])assert\s*\(", "QUERN_CHECK, which is on in release", ("modules", "samples")),
    Ban("string_view", r"\babsl::string_view\b", "std::string_view: Debian's absl::string_view is a class of its own",
        ("public",)),
    Ban("using namespace", r"^\s*using\s+namespace\b", "qualified names", ("headers",)),
)

# In comments and build files alike: a plan belongs to the tracker, a decision to docs/internals/.
PLACEHOLDER = r"\b(?:TODO|FIXME|XXX)\b"

# Words that begin no sentence of a comment: the sentence would lack a subject, or treat code as a person.
COMMENT_STARTS = ("Who", "Whoever", "Whom", "Whose", "What", "Of", "Nobody", "Somebody", "Those")

# Paths that exist on one machine only.
MACHINE_PATH = r"(?<![\w.])/(?:work|root|home)/\w"

# Pages whose table rows end with the tests that show them, or with one of these words.
PAGES_WITH_PROOF = {
    "tests/capabilities.md": ("no test yet",),
    "tests/faults.md": ("no test yet",),
    "tests/delivery_faults.md": ("no test yet",),
    "tests/goakt_rows.md": ("Not wanted:", "Planned"),
}

# Pages whose tables give names of the API, with the first column that has them.
PAGES_WITH_NAMES = {
    "docs/from/akka.md": 1,
    "docs/from/caf.md": 1,
    "docs/from/erlang.md": 1,
    "docs/from/goakt.md": 1,
    "docs/from/orleans.md": 1,
    "docs/concepts/features.md": 0,
    "docs/reference/errors.md": 0,
    "tests/goakt_rows.md": 1,
}


@dataclass(frozen=True)
class ShownCode:
    """Where the C++ blocks of a page come from."""

    folders: tuple  # path prefixes of the samples
    whole: bool  # each block is a whole sample, from its first #include to its end


PAGES_WITH_CODE = {
    "docs/use/channels/durable.md": ShownCode(("samples/channels/", "tests/examples/"), whole=False),
    "docs/reference/configuration.md": ShownCode(("tests/examples/",), whole=False),
    "docs/operate/logging.md": ShownCode(("tests/examples/",), whole=False),
    "docs/operate/tracing.md": ShownCode(("tests/examples/",), whole=False),
    "docs/use/locks.md": ShownCode(("tests/examples/",), whole=False),
    "docs/use/schedules.md": ShownCode(("samples/schedules/", "tests/examples/"), whole=False),
    "docs/use/outbox.md": ShownCode(("samples/schedules/",), whole=False),
    "docs/use/named-actors.md": ShownCode(("tests/examples/",), whole=False),
    "docs/operate/copying-state.md": ShownCode(("tests/examples/",), whole=False),
    "docs/use/state-stores.md": ShownCode(("tests/examples/",), whole=False),
    "docs/use/channels/topics.md": ShownCode(("tests/examples/",), whole=False),
    "docs/use/channels/delivery.md": ShownCode(("samples/channels/",), whole=False),
    "docs/use/http.md": ShownCode(("tests/examples/", "tests/service/http/"), whole=False),
    "docs/use/routes.md": ShownCode(("tests/service/http/",), whole=False),
    "docs/use/live.md": ShownCode(("tests/service/http/",), whole=False),
    "docs/use/erasure.md": ShownCode(("tests/examples/",), whole=False),
    "docs/use/history.md": ShownCode(("tests/examples/",), whole=False),
    "README.md": ShownCode(("samples/hello/", "samples/cluster_hello/", "samples/shop/"), whole=True),
    "docs/use/channels/README.md": ShownCode(("samples/channels/",), whole=False),
    "docs/use/gossip/clusters.md": ShownCode(("tests/examples/",), whole=False),
    "docs/use/gossip/README.md": ShownCode(("samples/gossip/",), whole=False),
}

# The words of one page of the manual. Pages for look-up and designs have no limit.
PAGE_WORDS_MAX = 3000
MANUAL_PAGES = r"README\.md|deploy/README\.md|docs/(?!reference/|internals/).*\.md"

LINES_WARN = 500
LINES_MAX = 800
FUNCTION_LINES_MAX = 70
BANNER_LINES_MIN = 1


@dataclass(frozen=True)
class Exception_:
    rule: str
    path: str  # exact path, or a folder that ends in /
    reason: str


# One line each, with the reason. An exception that no longer excuses anything is itself a finding.
EXCEPTIONS = (
    Exception_("timed wait", "runtime/testing/src/probe_log.cc", "looks again after a moment, by the clock that it was given"),
    Exception_("mutex", "cluster/testing/include/quern/testing/control_plane_calls.h", "plain threads of a test wait for real servers"),
    Exception_("mutex", "cluster/testing/src/cas_workload.cc", "plain threads of a test wait for real servers"),
    Exception_("thread", "cluster/testing/src/cas_workload.cc", "its clients block, as those of a real store do"),
    Exception_("thread", "cluster/testing/include/quern/testing/control_plane_conformance.h", "it tests a destructor that waits"),
    Exception_("public", "remoting/include/quern/remoting/asio_bridge.h", "its users bring their own Asio objects"),
    Exception_("public", "remoting/include/quern/remoting/asio_byte_stream.h", "its users bring their own Asio objects"),
    Exception_("sleep", "bench/service/timed_run.cc", "its customers poll, as those of a shop do"),
    Exception_("clock", "runtime/src/base/clock.cc", "the production Clock"),
    Exception_("clock", "service/node/src/stop/signal_stop.cc", "a signal handler may call only async-signal-safe functions"),
    Exception_("clock", "runtime/src/system/signals.cc", "a signal handler may call only async-signal-safe functions"),
    Exception_("clock", "samples/flights/process.cc", "a signal handler may call only async-signal-safe functions"),
    Exception_("clock", "tests/integration/client.cc", "a script compares the time with its own, for two versions of Quern"),
    Exception_("random", "runtime/src/base/random.cc", "the production Random"),
    Exception_("thread", "runtime/src/scheduler/", "the workers"),
    Exception_("thread_local", "runtime/src/scheduler/", "the worker pointer"),
    Exception_("thread_local", "runtime/src/cell/dead_letters.cc", "a scope in which no fiber suspends"),
    Exception_("thread_local", "runtime/src/ask/reply_notice.h", "a scope in which no fiber suspends"),
    Exception_("thread_local", "runtime/src/mailbox/queue_faults.h", "a scope in which no fiber suspends"),
    Exception_("print", "runtime/src/logger/guarded_logger.cc", "the Logger that was given has failed"),
    Exception_("print", "runtime/testing/src/step_system.cc", "the seed belongs in the output of GoogleTest"),
    Exception_("print", "service/node/testing/src/test_cluster.cc", "the same"),
    Exception_("thread_local", "runtime/src/system/crash_reporter.cc", "a signal stack belongs to its thread"),
    Exception_("thread_local", "runtime/support/src/nats/tls_watch.cc", "OpenSSL does not say for which call it works"),
    Exception_("thread_local", "runtime/src/network/codec_scope.cc", "a scope in which no fiber suspends"),
    Exception_("thread_local", "runtime/src/upkeep/release_check.cc", "a scope in which no fiber suspends"),
    Exception_("thread_local", "remoting/src/security/tls_session.cc", "a buffer that is used up before the next call"),
    Exception_("thread_local", "runtime/include/quern/runtime/internal/reused_memory.h", "a scope in which no fiber suspends"),
    Exception_("thread_local", "runtime/include/quern/runtime/internal/wake_batch.h", "it belongs to the thread, not to an actor"),
    Exception_("thread_local", "runtime/src/base/wake_batch.cc", "it belongs to the thread, not to an actor"),
    Exception_("thread_local", "runtime/include/quern/runtime/internal/worker_io.h", "it belongs to the worker, not to an actor"),
    Exception_("thread_local", "runtime/src/base/worker_io.cc", "it belongs to the worker, not to an actor"),
    Exception_("thread", "remoting/src/lanes/lane_thread.h", "sockets must be read while the workers are held"),
    Exception_("thread_local", "runtime/src/memory/", "blocks and stacks of a thread, which no fiber keeps across a switch"),
    Exception_("detach", "runtime/src/scheduler/runner_pool.cc", "fibers of a worker; the pool counts them and waits for them"),
    Exception_("detach", "remoting/src/asio/name_lookups.cc", "getaddrinfo() cannot be interrupted, and a stop must not wait for it"),
    Exception_("detach", "remoting/src/asio/host_lookup.cc", "the same"),
    Exception_("detach", "runtime/providers/postgres/src/abandoned_sessions.cc", "PQcancel() cannot be interrupted either"),
    Exception_("clock", "runtime/src/scheduler/idle_loop.cc", "limits that Boost's own primitives set"),
    Exception_("throw", "runtime/src/memory/magazine.cc", "out of memory, as operator new says it"),
    Exception_("throw", "runtime/src/memory/fiber_stack.cc", "no memory for a stack, as Boost.Context wants it; caught in runner_pool.cc"),
    Exception_("thread", "service/http/src/server/", "requests block, and must be answered while the workers are held"),
    Exception_("thread", "service/http/src/port/topic_feed.h", "it reads a subscription of any type, without a worker"),
    Exception_("thread_local", "service/http/src/server/output_queue.cc", "the threads of a server run no fibers"),
    Exception_("environment", "service/node/src/options/data_folder.cc", "a configuration file names the variable"),
    Exception_("thread", "service/http/src/server/http_server.cc", "probes must be answered while every other thread is busy"),
    Exception_("clock", "service/admin/src/base/process_usage.cc", "it reads CPU time, which no Clock has"),
    Exception_("thread", "service/node/src/state_store/separate_guard.h", "an audit blocks, and activations wait for it"),
    Exception_("thread", "runtime/providers/postgres/", "blocking calls of the library"),
    Exception_("environment", "runtime/providers/postgres/src/address.cc", "libpq reads these variables, too"),
    Exception_("environment", "runtime/providers/postgres/src/local_postgres.cc", "where the server's programs are"),
    Exception_("socket", "runtime/providers/postgres/src/local_postgres.cc", "which port can be bound"),
    Exception_("random", "runtime/providers/postgres/src/local_postgres.cc", "a password must not be predictable"),
    Exception_("support", "runtime/providers/postgres/src/local_postgres.h", "a target of its own, for tools and tests"),
    Exception_("environment", "runtime/support/src/http_client.cc", "OpenSSL's variables name the authorities of the system"),
    Exception_("socket", "runtime/support/src/http_client.cc", "libcurl would open its socket without SOCK_CLOEXEC"),
    Exception_("thread", "runtime/providers/curl/", "libcurl needs a loop that waits for its sockets"),
    Exception_("throw", "service/durable/src/workflow/replay.cc", "a wait leaves the code of a workflow, to free its fiber"),
    Exception_("thread", "runtime/providers/sqlite/", "blocking calls of the library"),
    Exception_("thread", "cluster/providers/nats/", "blocking calls of the client, the server's supervisor"),
    Exception_("socket", "cluster/providers/nats/src/free_port.cc", "whether a port can be bound"),
    Exception_("socket", "cluster/providers/nats/src/nats_server_info.cc", "a server's version stands only in its greeting"),
    Exception_("socket", "cluster/providers/nats/src/nearest_servers.cc", "the client does not time a greeting"),
    Exception_("socket", "cluster/providers/nats/src/server_probe.cc", "the supervisor's thread must not block in the client"),
    Exception_("environment", "cluster/providers/nats/src/nats_server.cc", "where nats-server is"),
    Exception_("random", "cluster/providers/nats/src/nats_server.cc", "a token must not be predictable"),
    Exception_("environment", "samples/channels/durable_jobs.cc", "all users could read a token on the command line"),
    Exception_("layers", "remoting/fuzz/chunk_fuzz.cc", "a fuzz target is a test, and runs on the simulated network"),
    Exception_("layers", "cluster/channel/fuzz/wire_fuzz.cc", "a fuzz target is a test, and runs in virtual time"),
    Exception_("thread_local", "remoting/gossip/src/messaging/handler_queue.cc", "its own threads, which run no fibers"),
    Exception_("sleep", "bench/gossip_hosts/nodes_at_rest.cc", "it counts what happens in a span of real time"),
    Exception_("sleep", "bench/overload/main.cc", "it asks at a fixed rate"),
    Exception_("sleep", "bench/overload/slow_link.cc", "it limits a rate in real time"),
    Exception_("sleep", "bench/channels/main.cc", "it paces a sender and a slow receiver in real time"),
    Exception_("mutex", "samples/guide/handlers.cc", "it shows what goes wrong with one"),
    Exception_("thread_local", "samples/guide/handlers.cc", "it shows what goes wrong with one"),
    Exception_("socket", "samples/guide/chat_server.cc", "it shows how a program joins its own sockets and actors"),
    Exception_("thread", "samples/guide/chat_server.cc", "the same"),
    Exception_("environment", "samples/flights/dev_cluster.cc", "`quern dev exec` passes its own path in a variable"),
    Exception_("environment", "remoting/gossip/src/discovery/search_list.cc", "resolv.conf(5) defines two variables"),
    Exception_("environment", "tools/dev/janitor.cc", "the user's folder for temporary files"),
    Exception_("socket", "tools/dev/control.cc", "an abstract socket for packets, with the credentials of the peer"),
    Exception_("socket", "tools/dev/port.cc", "a port is reserved by a socket that does not listen"),
    Exception_("thread", "samples/channels/pipeline.cc", "it shows channels without actors"),
    Exception_("layers", "service/node/src/control_plane/", "picks the provider by url, in the program's place"),
    Exception_("layers", "cluster/channel/providers/nats/", "shares the connection, login and TLS of the control plane's provider"),
    Exception_("layers", "remoting/gossip/fuzz/membership_fuzz.cc", "a fuzz target is a test, and runs in virtual time"),
    Exception_("environment", "service/node/src/control_plane/nats.cc", "the user's folder"),
    Exception_("environment", "service/node/src/process/systemd_notifier.cc", "systemd's protocol names its socket there"),
    Exception_("environment", "service/node/src/control_plane/source_options.cc", "the same, which marks a service"),
    Exception_("socket", "service/node/src/process/systemd_notifier.cc", "one datagram per report, to systemd"),
    Exception_("guard", "service/node/include/quern/cluster_node.h", "quern/cluster/node.h has the guard of this name"),
    Exception_("guard", "service/node/include/quern/cluster_client.h", "quern/cluster/client.h has the guard of this name"),
    Exception_("thread", "remoting/gossip/src/messaging/handler_queue.h", "handlers may wait, and the module has no fibers"),
    Exception_("thread", "remoting/gossip/src/messaging/handler_queue.cc", "the same threads"),
    Exception_("thread", "runtime/include/quern/runtime/internal/start_thread.h", "starts the threads of providers"),
    Exception_("thread", "service/node/src/quarantine/crash_recorder.h", "a signal handler cannot post to an executor"),
    Exception_("thread", "service/node/src/stop/signal_stop.cc", "a signal handler cannot post to an executor"),
    Exception_("thread", "runtime/support/src/nats/login_watch.h", "interrupts a library that blocks"),
    Exception_("thread_local", "runtime/include/quern/runtime/internal/returned_messages.h", "its scope never suspends"),
    Exception_("thread", "remoting/src/asio/", "the I/O thread, and lookups that block"),
    Exception_("clock", "remoting/src/asio/", "Asio's timers run on the steady clock"),
    Exception_("socket", "remoting/src/asio/socket.cc", "close-on-exec and exclusive bind need the call itself"),
    Exception_("socket", "remoting/src/asio/asio_datagrams.cc", "close-on-exec needs the call itself"),
    Exception_("socket", "remoting/src/asio/address_loss.cc", "it asks the kernel for a route, and sends nothing"),
    Exception_("socket", "remoting/src/asio/peer_users.cc", "it asks the kernel for the user of a connection"),
    Exception_("thread", "remoting/gossip/src/discovery/dns_resolver.cc", "c-ares needs a loop that waits for its sockets"),
    Exception_("spread class", "service/node/src/state_store/without_postgres.cc", "it is built instead of postgres.cc"),
    Exception_("spread class", "remoting/gossip/src/seal/without_openssl.cc", "it is built instead of crypto.cc"),
    Exception_("thread", "service/admin/src/otlp/", "the exporter's thread"),
    Exception_("thread", "remoting/gossip/providers/nats/", "blocking calls of the client"),
    Exception_("random", "tests/remoting/asio_test.cc", "a forked process has a copy of SystemRandom's state"),
    Exception_("environment", "tools/backup/backup_file.cc", "the user's folder for temporary files"),
    Exception_("environment", "tools/backup/store_address.cc", "the user's folder, as a node finds it"),
    Exception_("environment", "tools/client/node_choice.cc", "the variables that name a node's admin port"),
    Exception_("environment", "tools/dev/dev.cc", "QUERN_CLUSTER names the cluster, as for the other commands"),
    Exception_("environment", "tools/output/terminal.cc", "TERM and NO_COLOR"),
    Exception_("clock", "tests/cluster/thread_executor.h", "timers of tests that run against real processes"),
    Exception_("clock", "runtime/support/src/watched_process.cc", "the benchmarks of other libraries compile it without the runtime"),
    Exception_("thread_local", "tools/command_line.cc", "a scope in which no fiber suspends"),
    Exception_("spread class", "runtime/src/system/prometheus_text.cc", "one output format of a public struct of plain data"),
    Exception_("dead header", "cmake/asan/absl/base/config.h", "the headers of Abseil include it"),
    Exception_("dead header", "cmake/tsan/google/protobuf/map_field.h", "the code that protoc generates includes it"),
    Exception_("launcher", "tools/dev/janitor.cc", "the child starts no program, and must outlive its parent"),
    Exception_("URL splitting", "service/node/src/options/excerpt.cc", "it masks what may be a piece of a URL in a malformed line"),
    Exception_("HTTP client", "remoting/src/asio/websocket/websocket_layer.cc", "the upgrade to a WebSocket, on a stream of the transport"),
    Exception_("HTTP client", "tools/dev/port.cc", "a probe that must not block its loop, and reads only the status"),
    Exception_("backoff", "remoting/gossip/testing/src/sim_fabric.cc", "it models the retransmissions of TCP"),
    Exception_("backoff", "runtime/src/scheduler/idle_loop.h", "it adapts to the load, and retries nothing"),
    Exception_("callback guard", "cluster/src/calls/caller_shards.cc", "the pointers count calls that are under way"),
    Exception_("callback guard", "remoting/gossip/src/messaging/callback_gate.h", "it schedules a handler, and a public header names the class"),
    Exception_("JSON escaping", "service/node/src/options/shown_text.cc", "escapes for a terminal and for TOML"),
    Exception_("JSON escaping", "tools/output/text.cc", "it escapes the characters that control a terminal"),
    Exception_("error text", "service/http/src/port/answers.cc", "a program's own error may quote a provider's, and then lacks its mark"),
    Exception_("error text", "service/http/src/json/protobuf_versions.h", "protobuf's texts enter here"),
    Exception_("error text", "cluster/providers/etcd/src/etcd_error.cc", "etcd's texts enter here"),
    Exception_("error text", "service/admin/src/cluster/peer_calls.cc", "it shortens the text for display"),
    Exception_("error text", "remoting/gossip/src/carrier/network_carrier.cc", "it respells the name of an option for display"),
    Exception_("error text", "service/node/src/options/option_errors.cc", "the same"),
    Exception_("error text", "tools/command_line.cc", "the same"),
    Exception_("error text", "service/node/src/options/origins.cc", "it hides a secret in the text, and adds where the option was set"),
)

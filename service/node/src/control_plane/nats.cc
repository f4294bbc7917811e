#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <string>
#include <utility>

#include "control_plane/control_plane_source.h"
#include "control_plane/node_guards.h"
#include "control_plane/server_source.h"
#include "options/environment.h"
#include "options/option_errors.h"
#include "quern/channel/jetstream_store.h"
#include "quern/cluster/internal/existing_plane.h"
#include "quern/cluster/internal/nats_servers.h"
#include "quern/cluster/internal/replica_choice.h"
#include "quern/cluster/local_nats_server.h"
#include "quern/cluster/nats_control_plane.h"
#include "quern/runtime/internal/cause.h"

namespace quern::internal {
namespace {

using cluster::LocalNatsServer;
using cluster::NatsControlPlane;
using cluster::ReplicaChoice;

// After this time a warning says what is missing, and the program continues to wait.
constexpr Duration kFirstTry = std::chrono::seconds(1);
// A first connection takes about twenty round trips.
constexpr Duration kFirstDistantTry = std::chrono::seconds(6);
// A local server is known to run, so only a much longer silence deserves a warning.
constexpr Duration kFirstLocalTry = std::chrono::seconds(10);

std::string OldServerAmong(const cluster::NatsServers& servers) {
  for (const auto& server : servers.running) {
    if (server.MayLoseWrites()) return "nats-server " + server.version + " at " + server.address;
  }
  return {};
}

class NatsSource : public ControlPlaneSource {
 public:
  // `shown` is `url` without credentials. `server` is the local server that it refers to, or
  // nullptr.
  NatsSource(Options options, std::string url, std::string shown,
             std::unique_ptr<LocalNatsServer> server)
      : options_(std::move(options)),
        url_(std::move(url)),
        shown_(std::move(shown)),
        server_(std::move(server)) {}

  StatusOr<std::unique_ptr<cluster::ControlPlane>> Connect() override {
    const Duration first_try = server_ != nullptr ? kFirstLocalTry
                               : spans_sites()    ? kFirstDistantTry
                                                  : kFirstTry;
    auto plane = TryToConnect(std::min(first_try, options_.timeout));
    if (absl::IsUnavailable(plane.status()) && options_.timeout > first_try) {
      // On a busy machine, the first attempt to connect may not have ended yet.
      const bool slow = server_ == nullptr && HasCause(plane.status(), ErrorCause::kNoServer, "");
      const std::string warning =
          slow ? OptionName(options_.option) + ": still connecting to " + shown_
               : std::string(Explain(plane.status()).message());
      options_.logger->Log(
          LogLevel::kWarn, warning,
          {{"gives_up_in_s", (options_.timeout - first_try) / std::chrono::seconds(1)}});
      plane = TryToConnect(options_.timeout - first_try);
    }
    if (!plane.ok()) return Explain(plane.status());
    if (Status current = CheckVersions(); !current.ok()) return current;
    if (Status syncs = CheckSync(); !syncs.ok()) return syncs;
    return *std::move(plane);
  }

  bool LacksReplicas() const override { return lacks_replicas_; }

  bool HasLeaders() const override { return replicas_ > 1 || lacks_replicas_; }
  void PlaceLeaders(cluster::ControlPlane& connection,
                    const std::vector<std::string>& servers) override {
    static_cast<NatsControlPlane&>(connection).PlaceLeaders(servers);
  }

  std::string ReplicasArguments() const override {
    return "--control-plane " + shown_ + " --cluster " + options_.cluster +
           (options_.datacenter.empty() ? "" : " --datacenter " + options_.datacenter);
  }

  std::string FindOldServer() const override {
    return server_ == nullptr ? "" : OldServerAmong(cluster::NatsServers::Survey(url_));
  }

  StatusOr<std::unique_ptr<cluster::ControlPlane>> Visit(const std::string& place) override {
    return cluster::ConnectToExistingPlane({.url = url_,
                                            .cluster = place,
                                            .lease_ttl = options_.lease,
                                            .connect_timeout = options_.timeout,
                                            .logger = &NullLogger(),
                                            .security = Security()});
  }

  StatusOr<StateStore*> States() override { return states_.Open(*this, options_); }
  cluster::ControlPlane* StatesPlane() const override { return states_.plane(); }

  StatusOr<std::shared_ptr<DurableStore>> Queues() override {
    // Buckets with three replicas prove a third server, even if that is down and the URL lacks it.
    const bool has_three = options_.replicas == 0 && replicas_ >= ReplicaChoice::kUsual;
    const auto witness = options_.guards != nullptr ? options_.guards->GuardStreams()
                                                    : std::shared_ptr<durable::StreamWitness>();
    if (!witness.ok()) return witness.status();
    return JetStreamStore({.url = url_,
                           .cluster = options_.Place(),
                           .replicas = has_three ? ReplicaChoice::kUsual : options_.replicas,
                           .logger = options_.logger,
                           .security = Security(),
                           .witness = *witness,
                           .may_roll_back = options_.may_roll_back});
  }

  std::string ToString() const override { return shown_; }

 private:
  bool spans_sites() const { return options_.option != "control_plane"; }

  // `local` names the risk by itself. The greetings of distant or busy servers need a second, longer look.
  Status CheckVersions() {
    if (server_ != nullptr || options_.allows_old_server || has_current_servers_) return {};
    cluster::NatsServers servers = cluster::NatsServers::Survey(url_);
    if (servers.running.empty()) servers = cluster::NatsServers::Survey(url_, kFirstDistantTry);
    if (servers.running.empty()) {
      return absl::UnavailableError(OptionName(options_.option) + ": no server at " + shown_ +
                                    " has told its version in time: start this node again");
    }
    const std::string old = OldServerAmong(servers);
    has_current_servers_ = old.empty();
    if (has_current_servers_) return {};
    return absl::FailedPreconditionError(
        OptionName(options_.option) + ": " + old +
        " can lose acknowledged writes in a power failure: run 2.15.2 or later with "
        "sync_interval: always, or accept that with QUERN_ALLOW_OLD_NATS_SERVER=yes");
  }

  // A server shows this setting only to its system account and on its monitoring port (nats-server 2.15.2,
  // server/events.go, registerSystemImports).
  Status CheckSync() const {
    if (server_ != nullptr || options_.trusts_nats_sync) return {};
    return absl::FailedPreconditionError(
        OptionName(options_.option) + ": a power failure at " + shown_ +
        " loses acknowledged saves unless each server has sync_interval: always, which a client "
        "cannot see: set that in its jetstream block and state it with "
        "QUERN_NATS_SYNCS_ALWAYS=yes, "
        "or accept the risk with QUERN_ALLOW_UNSYNCED_DATABASE=yes");
  }

  StatusOr<std::unique_ptr<NatsControlPlane>> TryToConnect(Duration timeout) {
    const auto on_replicas = [this](int replicas, bool too_few) {
      replicas_ = replicas;
      lacks_replicas_ = too_few;
    };
    return NatsControlPlane::Connect({.url = url_,
                                      .cluster = options_.Place(),
                                      .replicas = options_.replicas,
                                      .lease_ttl = options_.lease,
                                      .connect_timeout = timeout,
                                      .logger = options_.logger,
                                      .security = Security(),
                                      .recreates_buckets = options_.recovers,
                                      .on_replicas = on_replicas,
                                      .spans_sites = spans_sites()});
  }

  Status Explain(const Status& why) const {
    if (absl::IsUnavailable(why) && HasCause(why, ErrorCause::kNoServer)) {
      return absl::UnavailableError(OptionName(options_.option) + ": no server answers at " +
                                    shown_ + ": " + AdviceOnSilence());
    }
    return WithOptionNames(why, options_.option);
  }

  // A server that runs may be silent as well, if this machine or its own is overloaded.
  const char* AdviceOnSilence() const {
    if (server_ == nullptr) return "if none runs there, start one with `nats-server -js`";
    return "the local server was started, but is slow or hangs; check the load of this machine and "
           "its disk, and that its loopback interface is up";
  }

  cluster::NatsSecurity Security() const {
    return {.ca_file = options_.files.ca,
            .certificate_file = options_.files.certificate,
            .private_key_file = options_.files.private_key,
            .credentials_file = options_.files.credentials,
            .allow_clear_text = options_.allows_clear_text};
  }

  const Options options_;
  const std::string url_;
  const std::string shown_;
  const std::unique_ptr<LocalNatsServer> server_;
  bool has_current_servers_ = false;
  std::atomic<int> replicas_{0};  // as a connection has last read them
  std::atomic<bool> lacks_replicas_{false};
  // It is destroyed before the server.
  ServerStates states_;
};

// Returns the user's folder for persistent state, as defined in
// https://specifications.freedesktop.org/basedir-spec/latest/.
StatusOr<std::string> DefaultFolder(const ControlPlaneSource::Options& options) {
  const char* const state = std::getenv("XDG_STATE_HOME");
  const char* const home = std::getenv("HOME");
  std::string folder;
  if (state != nullptr && *state == '/') {
    folder = state;
  } else if (home != nullptr && *home == '/') {
    folder = std::string(home) + "/.local/state";
  } else {
    return absl::InvalidArgumentError(OptionName(options.option) +
                                      ": there is no home folder for its data: write local:FOLDER");
  }
  return folder + "/quern/" + cluster::EscapeKeyToken(options.cluster);
}

}  // namespace

StatusOr<std::unique_ptr<ControlPlaneSource>> OpenLocal(std::string folder,
                                                        ControlPlaneSource::Options options) {
  if (folder.empty()) folder = options.data;
  if (folder.empty()) {
    StatusOr<std::string> chosen = DefaultFolder(options);
    if (!chosen.ok()) return chosen.status();
    folder = *std::move(chosen);
  }
  // A server with much data needs long to start, and is killed if it is not ready in time.
  const Duration patience =
      std::max(options.timeout, cluster::LocalNatsServerOptions{}.start_timeout);
  auto server = LocalNatsServer::Start(
      {.data_folder = folder, .start_timeout = patience, .logger = options.logger});
  if (!server.ok()) {
    return Status(server.status().code(),
                  OptionName(options.option) + ": " + std::string(server.status().message()));
  }
  options.files = {};  // they are for other servers
  const std::string url = (*server)->url();
  const std::string shown = "nats://127.0.0.1:" + std::to_string((*server)->port());
  return std::make_unique<NatsSource>(std::move(options), url, shown, *std::move(server));
}

StatusOr<std::unique_ptr<ControlPlaneSource>> OpenNats(const std::string& url,
                                                       ControlPlaneSource::Options options) {
  StatusOr<std::string> shown = NatsControlPlane::Servers(url);
  if (!shown.ok()) {
    return absl::InvalidArgumentError(OptionName(options.option) + ": " +
                                      std::string(shown.status().message()));
  }
  const std::string scheme = url.find("tls://") == std::string::npos ? "nats://" : "tls://";
  return std::make_unique<NatsSource>(std::move(options), url, scheme + *shown, nullptr);
}

}  // namespace quern::internal

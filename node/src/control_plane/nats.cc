#include <algorithm>
#include <cstdlib>
#include <string>
#include <string_view>
#include <utility>

#include "control_plane/control_plane_source.h"
#include "options/environment.h"
#include "quern/channel/jetstream_store.h"
#include "quern/cluster/control_plane_state_store.h"
#include "quern/cluster/local_nats_server.h"
#include "quern/cluster/nats_control_plane.h"
#include "quern/remoting/asio_io.h"

namespace quern::internal {
namespace {

using cluster::LocalNatsServer;
using cluster::NatsControlPlane;

// After this time a warning says what is missing, and the program continues to wait.
constexpr Duration kFirstTry = std::chrono::seconds(1);

constexpr std::string_view kProvidersOption = "the control plane's ";

// The provider calls its options "the control plane's ca_file". This returns `text` with their
// names here, such as "control_plane_ca_file (QUERN_CONTROL_PLANE_CA_FILE)".
std::string WithOptionNames(std::string text, const std::string& option) {
  for (size_t at = 0; (at = text.find(kProvidersOption, at)) != std::string::npos;) {
    const size_t name = at + kProvidersOption.size();
    const size_t end =
        std::min(text.find_first_not_of("abcdefghijklmnopqrstuvwxyz_", name), text.size());
    const std::string here = OptionName(option + "_" + text.substr(name, end - name));
    text.replace(at, end - at, here);
    at += here.size();
  }
  return text;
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
    auto plane = TryToConnect(std::min(kFirstTry, options_.timeout));
    if (absl::IsUnavailable(plane.status()) && options_.timeout > kFirstTry) {
      options_.logger->Log(LogLevel::kWarn, std::string(plane.status().message()),
                           {{"waiting_s", options_.timeout / std::chrono::seconds(1)}});
      plane = TryToConnect(options_.timeout - kFirstTry);
    }
    if (!plane.ok()) return plane.status();
    return *std::move(plane);
  }

  StatusOr<StateStore*> States() override {
    if (states_ != nullptr) return states_.get();
    auto plane = Connect();
    if (!plane.ok()) return plane.status();
    auto io = remoting::AsioIo::Start({.name = "quern-state"});
    if (!io.ok()) return io.status();
    state_plane_ = *std::move(plane);
    io_ = *std::move(io);
    states_ = std::make_unique<cluster::ControlPlaneStateStore>(
        *state_plane_, *io_,
        cluster::ControlPlaneStateStoreOptions{.cluster = options_.cluster,
                                               .writer = options_.node});
    return states_.get();
  }

  StatusOr<std::shared_ptr<DurableStore>> Queues() override {
    return JetStreamStore({.url = url_,
                           .cluster = options_.Place(),
                           .replicas = options_.replicas,
                           .logger = options_.logger,
                           .security = Security()});
  }

  std::string ToString() const override { return shown_; }

 private:
  StatusOr<std::unique_ptr<NatsControlPlane>> TryToConnect(Duration timeout) const {
    auto plane = NatsControlPlane::Connect({.url = url_,
                                            .cluster = options_.Place(),
                                            .replicas = options_.replicas,
                                            .lease_ttl = options_.lease,
                                            .connect_timeout = timeout,
                                            .logger = options_.logger,
                                            .security = Security()});
    if (plane.ok()) return plane;
    const Status& why = plane.status();
    std::string text(why.message());
    const bool names_an_option = text.starts_with(kProvidersOption);
    text = WithOptionNames(std::move(text), options_.option);
    if (names_an_option) return Status(why.code(), text);
    if (absl::IsUnavailable(why) && text.find("no server answers") != std::string::npos) {
      text = "no server answers at " + shown_ + ": start one with `nats-server -js`";
    }
    return Status(why.code(), OptionName(options_.option) + ": " + text);
  }

  cluster::NatsSecurity Security() const {
    return {.ca_file = options_.files.ca,
            .certificate_file = options_.files.certificate,
            .private_key_file = options_.files.private_key,
            .credentials_file = options_.files.credentials};
  }

  const Options options_;
  const std::string url_;
  const std::string shown_;
  const std::unique_ptr<LocalNatsServer> server_;
  std::unique_ptr<cluster::ControlPlane> state_plane_;
  std::unique_ptr<remoting::AsioIo> io_;  // for the pauses of the state store
  std::unique_ptr<StateStore> states_;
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
  auto server = LocalNatsServer::Start({.data_folder = folder, .logger = options.logger});
  if (!server.ok()) {
    return Status(server.status().code(),
                  OptionName(options.option) + ": " + std::string(server.status().message()));
  }
  options.files = {};  // they are for other servers
  const std::string url = (*server)->url();
  return std::make_unique<NatsSource>(std::move(options), url, url, *std::move(server));
}

StatusOr<std::unique_ptr<ControlPlaneSource>> OpenNats(const std::string& url,
                                                       ControlPlaneSource::Options options) {
  StatusOr<std::string> shown = NatsControlPlane::Servers(url);
  if (!shown.ok()) {
    return absl::InvalidArgumentError(OptionName(options.option) + ": " +
                                      std::string(shown.status().message()));
  }
  if (!options.data.empty()) {
    options.logger->Log(LogLevel::kInfo,
                        "the data folder is not used, because grain state is stored in JetStream",
                        {{"option", OptionName("data")}});
  }
  const std::string scheme = url.find("tls://") == std::string::npos ? "nats://" : "tls://";
  return std::make_unique<NatsSource>(std::move(options), url, scheme + *shown, nullptr);
}

}  // namespace quern::internal

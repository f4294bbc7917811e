#include <algorithm>
#include <atomic>
#include <string>
#include <utility>

#include "control_plane/control_plane_source.h"
#include "control_plane/server_source.h"
#include "options/option_errors.h"
#include "quern/cluster/etcd_control_plane.h"

namespace quern::internal {
namespace {

using cluster::EtcdControlPlane;

// A silent endpoint is left after a tenth of the lease, within these bounds, so that the lease
// outlasts the change to another one.
constexpr Duration kEndpointTimeoutMin = std::chrono::milliseconds(500);
constexpr Duration kEndpointTimeoutMax = std::chrono::seconds(2);

class EtcdSource : public ControlPlaneSource {
 public:
  // `shown` is `url` without credentials.
  EtcdSource(Options options, std::string url, std::string shown)
      : options_(std::move(options)), url_(std::move(url)), shown_(std::move(shown)) {}

  StatusOr<std::unique_ptr<cluster::ControlPlane>> Connect() override {
    return ConnectTo(options_.Place());
  }

  StatusOr<std::unique_ptr<cluster::ControlPlane>> Visit(const std::string& place) override {
    auto plane = ConnectTo(place);
    if (absl::IsPermissionDenied(plane.status())) return nullptr;
    return plane;
  }

  StatusOr<StateStore*> States() override { return states_.Open(*this, options_); }
  cluster::ControlPlane* StatesPlane() const override { return states_.plane(); }

  // etcd is not made for the volume of queues.
  StatusOr<std::shared_ptr<DurableStore>> Queues() override {
    return std::shared_ptr<DurableStore>();
  }

  std::string ToString() const override { return shown_; }

 private:
  StatusOr<std::unique_ptr<cluster::ControlPlane>> ConnectTo(const std::string& place) {
    const ControlPlaneFiles& files = options_.files;
    auto plane = EtcdControlPlane::Connect(
        {.url = url_,
         .cluster = place,
         .lease_ttl = options_.lease,
         .connect_timeout = options_.timeout,
         .endpoint_timeout =
             std::clamp(options_.lease / 10, kEndpointTimeoutMin, kEndpointTimeoutMax),
         .logger = options_.logger,
         .security = {.ca_file = files.ca,
                      .certificate_file = files.certificate,
                      .private_key_file = files.private_key,
                      .credentials_file = files.credentials,
                      .allow_clear_text = options_.allows_clear_text},
         .refuses_old_servers = !options_.allows_old_etcd && !has_connected_});
    if (!plane.ok()) return WithOptionNames(plane.status(), options_.option);
    has_connected_ = true;
    return *std::move(plane);
  }

  const Options options_;
  const std::string url_;
  const std::string shown_;
  std::atomic<bool> has_connected_{false};
  ServerStates states_;
};

}  // namespace

StatusOr<std::unique_ptr<ControlPlaneSource>> OpenEtcd(const std::string& url,
                                                       ControlPlaneSource::Options options) {
  StatusOr<std::string> shown = EtcdControlPlane::Endpoints(url);
  if (!shown.ok()) return WithOptionNames(shown.status(), options.option);
  return std::make_unique<EtcdSource>(std::move(options), url, *std::move(shown));
}

}  // namespace quern::internal

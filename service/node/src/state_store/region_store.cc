#include "state_store/region_store.h"

#include <chrono>
#include <utility>

#include "control_plane/consent.h"
#include "control_plane/region_notes.h"
#include "options/environment.h"
#include "quern/cluster/control_plane_state_catalog.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/cluster/keys.h"
#include "quern/datacenter/internal/plane_epochs.h"

namespace quern::internal {
namespace {

constexpr Duration kRegionCallTimeout = std::chrono::seconds(5);
constexpr Duration kRegionRetryPause = std::chrono::milliseconds(100);

template <typename Step>
Status RepeatRegionStep(Duration timeout, const Step& step) {
  const Time deadline = TimeAfter(SystemClock().Now(), timeout);
  for (;; PauseThread(kRegionRetryPause)) {
    Status status = step();
    if (status.ok() || absl::IsFailedPrecondition(status) || absl::IsDataLoss(status))
      return status;
    if (SystemClock().Now() < deadline) continue;
    return absl::UnavailableError(
        OptionName("global_control_plane") +
        ": cannot check which store this datacenter uses: " + std::string(status.message()));
  }
}

}  // namespace

// The last answers of the plane are posted to the thread.
RegionStore::~RegionStore() {
  if (thread_ != nullptr) thread_->Stop();
}

Status RegionStore::Open(cluster::ControlPlane& global,
                         const ControlPlaneSource::Options& source_options) {
  const std::string& url = options_.region_state_store;
  Status same = RepeatRegionStep(options_.join_timeout, [&] { return Compare(global); });
  return !same.ok() || url.empty() || IsDatabaseUrl(url) ? same : Connect(source_options);
}

// The first node of a datacenter writes the note before it joins, so the note is read last.
Status RegionStore::Compare(cluster::ControlPlane& global) {
  const std::string region = StoreRegionOf(options_);
  const StatusOr<bool> has_run = region.empty() ? false : HasRun(global);
  if (!has_run.ok()) return has_run.status();
  auto notes = RegionNotes{global, options_.cluster, kRegionCallTimeout}.Read();
  if (!notes.ok()) return notes.status();
  regions_ = *std::move(notes);
  const auto note = regions_.find(options_.datacenter);
  const std::string before = note != regions_.end() ? note->second : *has_run ? "" : region;
  if (before == region) return absl::OkStatus();
  const std::string way_out = before.empty()
                                  ? "the global store, which this setting would hide. Stop all "
                                    "nodes, and run: quern migrate --cluster " +
                                        options_.cluster + " --into-region " + region + "=" +
                                        options_.datacenter + ",.. --to STORE"
                                  : "the store of the region " + before + ". Set it and " +
                                        OptionName("region") + " as before";
  return RefuseUnlessAccepted(
      options_,
      OptionName("region_state_store") + ": the global grains of " + options_.datacenter +
          " have their state in " + way_out +
          " (docs/operate/regions.md); to start without that state once all nodes have stopped",
      {options_.cluster, options_.datacenter, before, region});
}

StatusOr<bool> RegionStore::HasRun(cluster::ControlPlane& global) const {
  const auto sight = PlaneEpochs::Read({global, options_.cluster, /*is_global=*/true,
                                        options_.lease, kRegionCallTimeout, NullLogger()});
  if (!sight.ok()) return sight.status();
  if (sight->mark.id == 0) return false;
  const std::string key =
      cluster::KeySpace(options_.cluster, sight->mark.id).Key("datacenter", options_.datacenter);
  const StatusOr<cluster::Record> record = ReadControl(global, key, kRegionCallTimeout);
  if (!record.ok()) return record.status();
  return record->revision != 0;
}

Status RegionStore::Connect(const ControlPlaneSource::Options& source_options) {
  auto thread = remoting::AsioIo::Start({.name = "quern-region", .spin = Duration::zero()});
  if (!thread.ok()) return thread.status();
  thread_ = *std::move(thread);
  auto source =
      OpenControlPlane(*ParseControlPlaneUrl("", options_.region_state_store), source_options);
  if (!source.ok()) return source.status();
  source_ = *std::move(source);
  auto plane = source_->Connect();
  if (!plane.ok()) return plane.status();
  plane_ = *std::move(plane);
  catalog_ = std::make_unique<cluster::ControlPlaneStateCatalog>(
      *plane_, *thread_,
      cluster::ControlPlaneStateStoreOptions{.cluster = options_.cluster, .writer = options_.node});
  return absl::OkStatus();
}

Status RegionStore::Record(cluster::ControlPlane& global) {
  const std::string region = StoreRegionOf(options_);
  const auto note = regions_.find(options_.datacenter);
  if ((note == regions_.end() ? "" : note->second) == region) return absl::OkStatus();
  return RepeatRegionStep(options_.join_timeout, [&] {
    return RegionNotes{global, options_.cluster, kRegionCallTimeout}.Write(options_.datacenter,
                                                                           region);
  });
}

}  // namespace quern::internal

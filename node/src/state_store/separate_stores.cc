#include "state_store/separate_stores.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <filesystem>
#include <utility>

#include "options/environment.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/system_service.h"
#include "quern/support/url.h"

namespace quern::internal {
namespace {

constexpr Duration kCallTimeout = std::chrono::seconds(2);
constexpr Duration kRetryPause = std::chrono::milliseconds(100);

Status ConfirmControlPlane(const StoreChoice& choice, Duration timeout) {
  const Time deadline = TimeAfter(SystemClock().Now(), timeout);
  for (;; PauseThread(kRetryPause)) {
    Status confirmed = choice.ConfirmControlPlane();
    if (confirmed.ok() || absl::IsFailedPrecondition(confirmed)) return confirmed;
    if (SystemClock().Now() < deadline) continue;
    return absl::UnavailableError("the control plane " + choice.own_store +
                                  " does not answer: " + std::string(confirmed.message()));
  }
}

}  // namespace

// Ends the renewals, which may refer to the System, and reports databases that do not sync.
class SeparateStores::Service : public SystemService {
 public:
  explicit Service(System& /*system*/) {}
  void Use(SeparateStores& stores) { stores_ = &stores; }

  void Stop() override {
    const SeparateStores* const stores = stores_;
    if (stores == nullptr) return;
    for (const auto& lease : stores->leases_) lease->StopRenewing();
  }
  void AddMetrics(MetricsSnapshot& snapshot) const override {
    const SeparateStores* const stores = stores_;
    if (stores == nullptr) return;
    snapshot.metrics.push_back(
        {.name = "quern_state_stores_without_sync",
         .kind = MetricKind::kGauge,
         .value = (stores->own_.syncs ? 0.0 : 1.0) + (stores->global_.syncs ? 0.0 : 1.0),
         .help = "State stores in PostgreSQL that had fsync off when this node started."});
  }

 private:
  std::atomic<SeparateStores*> stores_ = nullptr;
};

Status SeparateStores::Open(const Plane& own, const Plane& global, bool accepts_loss) {
  const bool has_datacenters = global.connection != nullptr;
  if (StateStore* const programs = options_.system.state_store) {
    if (!programs->seen_by_other_processes()) return absl::OkStatus();
    return AddLease({.store = *programs,
                     .name = "the program's state store",
                     .node = options_.node,
                     .plane = EpochsOf(has_datacenters ? global : own, has_datacenters)});
  }
  if (has_datacenters) {
    if (Status opened = OpenFor(global, /*is_global=*/true, accepts_loss); !opened.ok())
      return opened;
  }
  return OpenFor(own, /*is_global=*/false, accepts_loss);
}

Status SeparateStores::OpenFor(const Plane& plane, bool is_global, bool accepts_loss) {
  const std::string& url = is_global ? options_.global_state_store : options_.state_store;
  StoreChoice choice = ChoiceFor(plane, is_global);
  choice.accepts_loss = accepts_loss;
  if (url.empty())
    return plane.is_embedded ? Status() : ConfirmControlPlane(choice, options_.join_timeout);
  const bool is_whole = is_global || options_.datacenter.empty();
  StatusOr<StateDatabase> opened =
      StateDatabase::Open({url, options_.cluster + (is_whole ? "" : "." + options_.datacenter),
                           options_.join_timeout, &logger_});
  if (!opened.ok()) {
    return {opened.status().code(), choice.option + ": " + std::string(opened.status().message())};
  }
  const StateDatabase& database = (is_global ? global_ : own_) = *std::move(opened);
  choice.database_name = database.name;
  logger_.Log(LogLevel::kInfo,
              is_global ? "global grains keep their state in a database"
                        : "grains keep their state in a database",
              {{"store", database.name}});
  if (!database.syncs) {
    logger_.Log(LogLevel::kWarn, database.name + " can lose acknowledged saves in a power failure",
                {{"advice", "Set fsync = on in postgresql.conf."}});
  }
  const auto confirm = [choice, &database](uint64_t store_id, bool may_have_members) {
    return choice.ConfirmDatabase(*database.catalog, store_id, may_have_members);
  };
  return AddLease(
      {database.catalog->store(), database.name, options_.node, EpochsOf(plane, is_global), confirm,
       is_global ? cluster::internal::kGlobalDatabase : cluster::internal::kOwnDatabase});
}

StoreChoice SeparateStores::ChoiceFor(const Plane& plane, bool is_global) const {
  const std::string part = is_global                     ? " --global"
                           : options_.datacenter.empty() ? ""
                                                         : " --datacenter " + options_.datacenter;
  const std::string file = options_.data + "/state.db";
  std::error_code ignored;
  const bool has_file = plane.is_embedded && !is_global && !options_.data.empty() &&
                        std::filesystem::exists(file, ignored);
  return {.plane = *plane.connection,
          .cluster = options_.cluster,
          .timeout = kCallTimeout,
          .option = OptionName(is_global ? "global_state_store" : "state_store"),
          .database_name = {},
          .migrate = "quern migrate --cluster " + options_.cluster + part,
          .own_store = has_file ? file
                                : support::HideSecrets(is_global ? options_.global_control_plane
                                                                 : options_.control_plane),
          .has_state_file = has_file,
          .plane_is_durable = !plane.is_embedded,
          .members_are_gone = options_.silent_members_are_gone};
}

PlaneEpochs::Options SeparateStores::EpochsOf(const Plane& plane, bool is_global) const {
  return {*plane.connection, options_.cluster, is_global, options_.lease, kCallTimeout, logger_};
}

Status SeparateStores::AddLease(StoreLease::Options options) {
  StatusOr<std::unique_ptr<StoreLease>> lease =
      StoreLease::Acquire(std::move(options), options_.join_timeout);
  if (!lease.ok()) return lease.status();
  leases_.push_back(*std::move(lease));
  return absl::OkStatus();
}

void SeparateStores::Attach(System& system) {
  if (leases_.empty()) return;
  system.Service<Service>().Use(*this);
  const auto on_lost = [this, &system](const Status& why) {
    logger_.Log(LogLevel::kError, "this node stops, because it has lost its state store",
                {{"why", why}});
    {
      const absl::MutexLock lock(&mutex_);
      loss_.Update(why);
    }
    system.RequestStop();
  };
  auto& guards = system.Service<cluster::internal::StoreGuards>();
  for (const auto& lease : leases_) lease->Renew(guards, on_lost);
}

Status SeparateStores::loss() const {
  const absl::MutexLock lock(&mutex_);
  return loss_;
}

}  // namespace quern::internal

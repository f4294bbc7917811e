#include "state_store/separate_stores.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <filesystem>
#include <utility>

#include "options/environment.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/runtime/internal/store_front.h"
#include "quern/runtime/internal/table_guards.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/offload.h"
#include "quern/runtime/system_service.h"
#include "quern/support/url.h"
#include "state_store/guarded_store.h"
#include "state_store/used_folder.h"

namespace quern::internal {
namespace {

constexpr Duration kCallTimeout = std::chrono::seconds(2);
constexpr Duration kRetryPause = std::chrono::milliseconds(100);
constexpr Duration kIdleAuditPauseMin = std::chrono::milliseconds(250);
constexpr Duration kIdleAuditPauseMax = std::chrono::seconds(5);

// SQLite is the only store of a single process that is known to outlive it.
bool IsStateFile(StateStore& store) {
  return !store.seen_by_other_processes() && store.row_store() != nullptr &&
         dynamic_cast<StateCatalog*>(&store) != nullptr;
}

// The join recovers a control plane that needs it, and reports a damaged view.
Status SettleOnControlPlane(const StoreChoice& choice, const StatusOr<PlaneEpochs::Sight>& sight) {
  if (absl::IsAborted(sight.status()) || absl::IsDataLoss(sight.status())) return absl::OkStatus();
  return sight.ok() ? choice.first->Settle(0, "the control plane", *sight) : sight.status();
}

Status ConfirmControlPlane(const StoreChoice& choice, const PlaneEpochs::Options& epochs,
                           Duration timeout) {
  const Time deadline = TimeAfter(SystemClock().Now(), timeout);
  for (;; PauseThread(kRetryPause)) {
    const StatusOr<PlaneEpochs::Sight> sight =
        choice.first == nullptr ? PlaneEpochs::Sight() : PlaneEpochs::Read(epochs);
    Status confirmed = choice.ConfirmControlPlane();
    if (confirmed.ok() && !choice.is_global) {
      confirmed = CheckFolderShowsNoOtherState(choice.options, ChosenStore::kControlPlane, [&] {
        return HasStates(choice.plane, choice.cluster, timeout);
      });
    }
    if (confirmed.ok() && choice.first != nullptr) confirmed = SettleOnControlPlane(choice, sight);
    if (confirmed.ok() || absl::IsFailedPrecondition(confirmed)) return confirmed;
    if (SystemClock().Now() < deadline) continue;
    return absl::UnavailableError("the control plane " + choice.own_store +
                                  " does not answer: " + std::string(confirmed.message()));
  }
}

}  // namespace

// Ends the renewals and audits with the System, and reports databases that can lose saves.
class SeparateStores::Service : public SystemService {
 public:
  explicit Service(System& /*system*/) {}
  void Use(SeparateStores& stores) { stores_ = &stores; }

  void Stop() override {
    SeparateStores* const stores = stores_;
    if (stores == nullptr) return;
    const absl::MutexLock lock(&stores->admission_);
    stores->StopGuards();
    for (const auto& lease : stores->leases_) lease->StopRenewing();
  }
  void AddMetrics(MetricsSnapshot& snapshot) const override {
    const SeparateStores* const stores = stores_;
    if (stores == nullptr) return;
    if (stores->Guards().empty()) return;
    snapshot.metrics.push_back(
        {.name = "quern_state_stores_without_sync",
         .kind = MetricKind::kGauge,
         .value = (stores->own_.syncs ? 0.0 : 1.0) + (stores->global_.syncs ? 0.0 : 1.0),
         .help = "State stores in PostgreSQL that had fsync off when this node started."});
    const auto at_risk =
        std::ranges::count_if(stores->Guards(), &SeparateGuard::has_only_async_standbys);
    snapshot.metrics.push_back(
        {.name = "quern_state_stores_with_async_standbys",
         .kind = MetricKind::kGauge,
         .value = static_cast<double>(at_risk),
         .help = "State stores in PostgreSQL that have standbys, of which none is synchronous."});
  }

 private:
  std::atomic<SeparateStores*> stores_ = nullptr;
};

SeparateStores::~SeparateStores() {
  StopGuards();
  if (first_choice_ != nullptr && !is_serving_) first_choice_->Withdraw();
}

Status SeparateStores::Open(const Plane& own, const Plane& global) {
  own_plane_ = own;
  global_plane_ = global;
  if (!own.is_embedded)
    first_choice_ = std::make_unique<FirstChoice>(options_, *own.connection, kCallTimeout);
  if (StateStore* const programs = options_.system.state_store)
    return AddProgramsStore("", *programs);
  if (global.connection != nullptr) {
    const bool is_on_nats = global.region != nullptr && global.region->catalog() != nullptr;
    if (Status opened =
            is_on_nats ? LeaseRegionOnNats(global) : OpenFor(global, /*is_global=*/true);
        !opened.ok())
      return opened;
  }
  return OpenFor(own, /*is_global=*/false);
}

// NodeGuards guards it, like a control plane. The lease gives it an id, and reports its outages.
Status SeparateStores::LeaseRegionOnNats(const Plane& global) {
  StateCatalog& catalog = *global.region->catalog();
  StoreChoice choice = ChoiceFor(global, /*is_global=*/true);
  choice.database_name = global.region->source()->ToString();
  const auto confirm = [choice, &catalog](uint64_t store_id, const PlaneEpochs::Sight& sight) {
    return choice.ConfirmDatabase(catalog, store_id, sight);
  };
  return AddLease({catalog.store(), choice.database_name, options_.node,
                   EpochsOf(global, /*is_global=*/true), confirm,
                   cluster::internal::kGlobalDatabase});
}

std::string SeparateStores::PlaceOf(bool is_global) const {
  if (is_global && !options_.region_state_store.empty())
    return PlaceOfRegion(options_.cluster, options_.region);
  return options_.cluster +
         (is_global || options_.datacenter.empty() ? "" : "." + options_.datacenter);
}

// A refused start must not create the state file, which would then be taken for state.
Status SeparateStores::ConfirmNoDatabase(const StoreChoice& choice) const {
  if (choice.plane_is_durable)
    return ConfirmControlPlane(choice, EpochsOf(own_plane_, /*is_global=*/false),
                               options_.join_timeout);
  if (choice.has_state_file || choice.is_global) return absl::OkStatus();
  const auto is_not_so = []() -> StatusOr<bool> { return false; };
  const Status noted = NoteFor(choice, /*is_global=*/false).Confirm(is_not_so);
  return noted.ok() ? CheckFolderShowsNoOtherState(options_, ChosenStore::kStateFile, is_not_so)
                    : noted;
}

Status SeparateStores::OpenFor(const Plane& plane, bool is_global) {
  StoreChoice choice = ChoiceFor(plane, is_global);
  const bool is_of_region = !choice.region.empty();
  const std::string& url = is_of_region ? options_.region_state_store
                           : is_global  ? options_.global_state_store
                                        : options_.state_store;
  if (url.empty()) return ConfirmNoDatabase(choice);
  StatusOr<StateDatabase> opened =
      StateDatabase::Open({.url = url,
                           .place = PlaceOf(is_global),
                           .timeout = options_.join_timeout,
                           .logger = &logger_,
                           .demands_fsync = !options_.allow_unsynced_database,
                           .demands_synchronous_standby = !options_.allow_asynchronous_standbys});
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
  StateStore& store = database.catalog->store();
  const char* const name =
      is_global ? cluster::internal::kGlobalDatabase : cluster::internal::kOwnDatabase;
  const StatusOr<std::shared_ptr<SeparateGuard>> guard =
      NewGuard(store, is_of_region ? cluster::internal::kRegionStore : name, /*is_programs=*/false);
  if (!guard.ok()) return guard.status();
  // The confirmation removes the note of an import. A store that it refuses must get no report of a loss.
  const FolderNote note = NoteFor(choice, is_global);
  const auto confirm = [note, &database, guard](uint64_t store_id,
                                                const PlaneEpochs::Sight& sight) {
    Status status = note.Confirm([&] { return (*guard)->IsNewlyRestored(); });
    if (status.ok() && !note.choice.is_global && !note.choice.has_state_file) {
      status = CheckFolderShowsNoOtherState(note.choice.options, ChosenStore::kDatabase, [&] {
        return HasStates(*database.catalog, note.choice.options.join_timeout);
      });
    }
    if (status.ok()) status = (*guard)->NoticeRestore();
    if (status.ok()) status = note.choice.ConfirmDatabase(*database.catalog, store_id, sight);
    if (status.ok()) note.Write();
    return status;
  };
  const Status leased = AddLease({store, database.name, options_.node, EpochsOf(plane, is_global),
                                  confirm, name, plane.is_embedded});
  return leased.ok() ? AddGuard(store, *guard) : leased;
}

Status SeparateStores::AddStateFile(StateStore& store) {
  if (!IsStateFile(store)) return absl::OkStatus();
  const auto guard = NewGuard(store, cluster::internal::kOwnDatabase, /*is_programs=*/false);
  if (!guard.ok()) return guard.status();
  const Status confirmed =
      NoteFor(ChoiceFor(own_plane_, /*is_global=*/false), /*is_global=*/false).Confirm([&] {
        return (*guard)->IsNewlyRestored();
      });
  return confirmed.ok() ? AddGuard(store, *guard) : confirmed;
}

// Each kind has a lease of its own, so that clusters with different kinds may share a store.
Status SeparateStores::AddProgramsStore(const std::string& kind, StateStore& store) {
  const StoreLease* held = nullptr;
  if (store.seen_by_other_processes()) {
    const bool is_global = global_plane_.connection != nullptr;
    StoreLease::Options lease{.store = store,
                              .name = "the program's state store",
                              .node = options_.node,
                              .plane = EpochsOf(is_global ? global_plane_ : own_plane_, is_global)};
    if (!kind.empty()) {
      lease.name = "the state store of the kind " + kind;
      lease.key = kImpossibleKeyPrefix + (lease.key + "." + kind);
    }
    if (Status leased = AddLease(std::move(lease)); !leased.ok()) return leased;
    held = leases_.back().get();
  } else if (!IsStateFile(store)) {
    return absl::OkStatus();
  }
  if (FrontOf(&store) != &store) return absl::OkStatus();
  const std::string name = kind.empty() ? cluster::internal::kOwnDatabase
                                        : std::string(cluster::internal::kKindStorePrefix) + kind;
  const auto guard = NewGuard(store, name, /*is_programs=*/true, held);
  return guard.ok() ? AddGuard(store, *guard) : guard.status();
}

StatusOr<StateStore*> SeparateStores::AdmitKindStore(const std::string& kind, StateStore& store) {
  if (&store == options_.system.state_store) return FrontOf(&store);
  const Status added = Offload([&] {
    const absl::MutexLock lock(&admission_);
    return AddProgramsStore(kind, store);
  });
  if (!added.ok()) return added;
  return FrontOf(&store);
}

StatusOr<std::shared_ptr<SeparateGuard>> SeparateStores::NewGuard(StateStore& store,
                                                                  const std::string& name,
                                                                  bool is_programs,
                                                                  const StoreLease* lease) const {
  const bool is_of_region = name == cluster::internal::kRegionStore;
  const bool is_global = is_of_region || name == cluster::internal::kGlobalDatabase;
  const std::string region = is_of_region ? "." + cluster::EscapeKeyToken(options_.region) : "";
  const Plane& plane = is_global ? global_plane_ : own_plane_;
  const std::string prefix = cluster::EscapeKeyToken(options_.cluster);
  const bool is_whole = is_global || options_.datacenter.empty();
  const std::string place =
      is_whole ? prefix + region : prefix + "." + cluster::EscapeKeyToken(options_.datacenter);
  const Duration every = std::clamp(options_.lease / 4, kIdleAuditPauseMin, kIdleAuditPauseMax);
  const auto file = [&](const char* ending) {
    return options_.data.empty() ? "" : options_.data + "/" + name + "." + place + ending;
  };
  auto witnesses = StoreWitnesses::Open(
      {.path = file(".mark"),
       .plane = plane.is_embedded || IsStateFile(store) ? nullptr : plane.connection,
       .key = prefix + ".store_marks." + cluster::EscapeKeyToken(name) + region,
       .timeout = options_.join_timeout,
       .read_every = every,
       .logger = logger_});
  if (!witnesses.ok()) return witnesses.status();
  StatusOr<std::unique_ptr<LastSave>> last_save = nullptr;
  if (IsStateFile(store) && !options_.data.empty()) last_save = LastSave::Open(file(".saved"));
  if (!last_save.ok()) return last_save.status();
  return std::make_shared<SeparateGuard>(
      SeparateGuard::Options{.store = store,
                             .name = name,
                             .is_programs = is_programs,
                             .lease = lease,
                             .may_be_unaudited = options_.allow_unaudited_store,
                             .accepts_losses = options_.serve_after_any_loss,
                             .accepted_losses = options_.accept_loss,
                             .audit_every = every,
                             .lost_values = lost_values_,
                             .logger = logger_},
      *std::move(witnesses), *std::move(last_save));
}

Status SeparateStores::AddGuard(StateStore& store, const std::shared_ptr<SeparateGuard>& guard) {
  if (Status begun = guard->Begin(options_.join_timeout); !begun.ok()) return begun;
  if (system_ != nullptr) ShowGuard(guard);
  const absl::MutexLock lock(&mutex_);
  guarded_[&store] = {guard, GuardStore(store, guard)};
  return absl::OkStatus();
}

void SeparateStores::ShowGuard(const std::shared_ptr<SeparateGuard>& guard) const {
  system_->Service<cluster::internal::StoreGuards>().Add(guard);
  system_->Service<TableGuards>().Add(guard->store(), [guard] { return guard->LastVerdict(); });
}

StateStore* SeparateStores::FrontOf(StateStore* store) const {
  const absl::MutexLock lock(&mutex_);
  const auto found = guarded_.find(store);
  return found == guarded_.end() ? store : found->second.front.get();
}

StateCatalog* SeparateStores::FrontOf(StateCatalog* catalog) const {
  if (catalog == nullptr) return nullptr;
  StateStore* const front = FrontOf(&catalog->store());
  return front == &catalog->store() ? catalog : dynamic_cast<StateCatalog*>(front);
}

std::shared_ptr<cluster::StoreGuard> SeparateStores::global_guard() const {
  const absl::MutexLock lock(&mutex_);
  return global_.catalog == nullptr ? nullptr : guarded_.at(&global_.catalog->store()).guard;
}

std::vector<std::shared_ptr<SeparateGuard>> SeparateStores::Guards() const {
  std::vector<std::shared_ptr<SeparateGuard>> guards;
  const absl::MutexLock lock(&mutex_);
  for (const auto& [store, guarded] : guarded_) guards.push_back(guarded.guard);
  return guards;
}

void SeparateStores::StopGuards() const {
  for (const auto& guard : Guards()) guard->Stop();
}

StoreChoice SeparateStores::ChoiceFor(const Plane& plane, bool is_global) const {
  const std::string region = is_global ? StoreRegionOf(options_) : "";
  const std::string part = !region.empty()               ? " --region " + region
                           : is_global                   ? " --global"
                           : options_.datacenter.empty() ? ""
                                                         : " --datacenter " + options_.datacenter;
  const std::string file = options_.data + "/state.db";
  std::error_code ignored;
  const bool has_file = plane.is_embedded && !is_global && !options_.data.empty() &&
                        std::filesystem::exists(file, ignored);
  return {.options = options_,
          .plane = *plane.connection,
          .cluster = options_.cluster,
          .timeout = kCallTimeout,
          .option = OptionName(!region.empty() ? "region_state_store"
                               : is_global     ? "global_state_store"
                                               : "state_store"),
          .database_name = {},
          .migrate = "quern migrate --cluster " + options_.cluster + part,
          .own_store = has_file ? file
                                : support::HideSecrets(is_global ? options_.global_control_plane
                                                                 : options_.control_plane),
          .has_state_file = has_file,
          .plane_is_durable = !plane.is_embedded,
          .region = region,
          .is_global = is_global,
          .first = is_global ? nullptr : first_choice_.get()};
}

FolderNote SeparateStores::NoteFor(const StoreChoice& choice, bool is_global) const {
  const bool has_note = !is_global && !choice.plane_is_durable && !options_.data.empty();
  const std::string name = "/state_store." + cluster::EscapeKeyToken(options_.cluster) + ".used";
  return {has_note ? options_.data + name : "", choice, logger_};
}

PlaneEpochs::Options SeparateStores::EpochsOf(const Plane& plane, bool is_global) const {
  return {*plane.connection, options_.cluster, is_global, options_.lease, kCallTimeout, logger_};
}

Status SeparateStores::AddLease(StoreLease::Options options) {
  options.raises_epochs = !is_serving_;
  if (options.raises_epochs) options.silent_planes = &silent_planes_;
  StatusOr<std::unique_ptr<StoreLease>> lease =
      StoreLease::Acquire(std::move(options), options_.join_timeout);
  if (!lease.ok()) return lease.status();
  leases_.push_back(*std::move(lease));
  if (system_ != nullptr) Renew(*leases_.back());
  return absl::OkStatus();
}

void SeparateStores::Attach(System& system) {
  system_ = &system;
  system.Service<Service>().Use(*this);
  for (const auto& guard : Guards()) ShowGuard(guard);
  for (const auto& lease : leases_) Renew(*lease);
  SetKindStoreHook(system, std::bind_front(&SeparateStores::AdmitKindStore, this));
}

void SeparateStores::Renew(StoreLease& lease) {
  const auto on_lost = [this](const Status& why) {
    logger_.Log(LogLevel::kError, "this node stops, because it has lost its state store",
                {{"why", why}});
    {
      const absl::MutexLock lock(&mutex_);
      loss_.Update(why);
    }
    system_->RequestStop();
  };
  lease.Renew(system_->Service<cluster::internal::StoreGuards>(), on_lost);
}

Status SeparateStores::loss() const {
  const absl::MutexLock lock(&mutex_);
  return loss_;
}

}  // namespace quern::internal

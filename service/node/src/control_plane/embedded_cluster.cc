#include "control_plane/embedded_cluster.h"

#include <functional>
#include <map>
#include <utility>

#include <absl/synchronization/notification.h>

#include "options/environment.h"
#include "quern/channel/memory_durable_store.h"
#include "quern/cluster/embedded_control_plane.h"
#include "quern/cluster/store_incarnation.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/internal/state_row.h"
#include "quern/runtime/internal/store_audit.h"
#include "quern/runtime/memory_state_catalog.h"
#include "quern/runtime/random.h"

namespace quern::internal {
namespace {

constexpr Duration kTimeout = std::chrono::seconds(10);

struct Places {
  absl::Mutex mutex;
  std::map<std::string, std::weak_ptr<EmbeddedCluster>> clusters ABSL_GUARDED_BY(mutex);
};
Places& AllPlaces() {
  static Places* const places = new Places;  // never destroyed, for nodes in static objects
  return *places;
}

// Calls `start` and blocks until its callback has run.
template <typename T>
StatusOr<T> Await(const std::function<void(std::function<void(StatusOr<T>)>)>& start) {
  absl::Notification done;
  StatusOr<T> answer = absl::UnknownError("");
  start([&](StatusOr<T> given) {
    answer = std::move(given);
    done.Notify();
  });
  done.WaitForNotification();
  return answer;
}

// Quern's notes about kinds, named actors and eager grains promise nothing beyond this process.
Status RefuseSaveInMemory(const GrainId& id) {
  const bool is_note = id.kind == kStoreKind || id.key.starts_with(kImpossibleKeyPrefix) ||
                       id.kind.starts_with(kNamedKindPrefix) ||
                       id.kind.starts_with(kEagerNotePrefix);
  if (is_note) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "this service would keep the state only in memory: name a folder in " + OptionName("data") +
      ", or accept its loss at each exit with " + OptionName("allow_memory_store"));
}

class EmbeddedSource : public ControlPlaneSource {
 public:
  EmbeddedSource(Options options, std::shared_ptr<EmbeddedCluster> cluster)
      : options_(std::move(options)), cluster_(std::move(cluster)) {}

  StatusOr<std::unique_ptr<cluster::ControlPlane>> Connect() override {
    return cluster_->Connect(options_.node);
  }
  StatusOr<StateStore*> States() override { return cluster_->States(options_); }
  StateCatalog* Catalog() const override { return cluster_->Catalog(); }
  bool IsDurable() const override { return cluster_->Queues() == nullptr; }
  StatusOr<std::shared_ptr<DurableStore>> Queues() override {
    DurableStore* const store = options_.allows_memory ? cluster_->Queues() : nullptr;
    return store == nullptr ? nullptr : std::shared_ptr<DurableStore>(cluster_, store);
  }
  std::string ToString() const override { return "embedded"; }

 private:
  const Options options_;
  const std::shared_ptr<EmbeddedCluster> cluster_;
};

}  // namespace

StatusOr<std::shared_ptr<EmbeddedCluster>> EmbeddedCluster::Find(const std::string& place) {
  Places& places = AllPlaces();
  absl::MutexLock lock(&places.mutex);
  std::erase_if(places.clusters, [](const auto& entry) { return entry.second.expired(); });
  std::weak_ptr<EmbeddedCluster>& known = places.clusters[place];
  if (std::shared_ptr<EmbeddedCluster> there = known.lock()) return there;
  auto io = remoting::AsioIo::Start({.name = "quern-embedded"});
  if (!io.ok()) return io.status();
  auto made = std::make_shared<EmbeddedCluster>(*std::move(io));
  known = made;
  return made;
}

EmbeddedCluster::EmbeddedCluster(std::unique_ptr<remoting::AsioIo> io)
    : io_(std::move(io)),
      store_(*io_, SeededRandom(SystemRandom().Next())),
      queues_(MemoryDurableStore({.executor = io_.get()})) {}

EmbeddedCluster::~EmbeddedCluster() {
  io_->Run([this] { queues_.reset(); });
}

StateCatalog* EmbeddedCluster::Catalog() {
  absl::MutexLock lock(&mutex_);
  return states_.get();
}

DurableStore* EmbeddedCluster::Queues() {
  absl::MutexLock lock(&mutex_);
  return data_.empty() ? queues_.get() : nullptr;
}

std::unique_ptr<cluster::ControlPlane> EmbeddedCluster::Connect(const std::string& node) {
  return store_.Connect(node, *io_);
}

StatusOr<StateStore*> EmbeddedCluster::States(const ControlPlaneSource::Options& options) {
  absl::MutexLock lock(&mutex_);
  if (states_ != nullptr) {
    if (options.data.empty() || options.data == data_) return &states_->store();
    return absl::FailedPreconditionError(OptionName("data") + ": the cluster " + options.cluster +
                                         " of this process keeps its state " +
                                         (data_.empty() ? "in memory" : "in " + data_) +
                                         " already: give all its nodes one folder");
  }
  if (options.data.empty() && !options.allows_memory) {
    options.logger->Log(LogLevel::kInfo, "this service has no data folder, so it refuses saves",
                        {{"option", OptionName("data")}});
    states_ = std::make_unique<MemoryStateCatalog>(RefuseSaveInMemory);
    return &states_->store();
  }
  if (options.data.empty()) {
    options.logger->Log(LogLevel::kInfo,
                        "grain state is kept in memory; name a data folder to keep it on disk",
                        {{"option", OptionName("data")}});
    states_ = std::make_unique<MemoryStateCatalog>();
    return &states_->store();
  }
  auto opened = OpenSqlite(options.data + "/state.db", *options.logger);
  if (!opened.ok()) {
    return Status(opened.status().code(),
                  OptionName("data") + ": " + std::string(opened.status().message()));
  }
  states_ = *std::move(opened);
  data_ = options.data;
  if (Status numbered = NumberEpochs(options.cluster); !numbered.ok()) return numbered;
  return &states_->store();
}

Status EmbeddedCluster::NumberEpochs(const std::string& cluster) {
  StateStore& states = states_->store();
  const StatusOr<uint64_t> run =
      Await<uint64_t>([&states](auto done) { states.BeginRun(kTimeout, std::move(done)); });
  if (!run.ok()) return run.status();
  const auto plane = store_.Connect("", *io_);
  return Await<cluster::StoreIdentity>([&](auto done) {
           cluster::OpenStoreIncarnation(*plane, *io_,
                                         {.cluster = cluster, .timeout = kTimeout, .number = *run},
                                         std::move(done));
         })
      .status();
}

StatusOr<std::unique_ptr<ControlPlaneSource>> OpenEmbedded(ControlPlaneSource::Options options) {
  StatusOr<std::shared_ptr<EmbeddedCluster>> cluster = EmbeddedCluster::Find(options.Place());
  if (!cluster.ok()) return cluster.status();
  return std::make_unique<EmbeddedSource>(std::move(options), *std::move(cluster));
}

}  // namespace quern::internal

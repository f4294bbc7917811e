#include "quern/testing/sim_cluster.h"

#include <algorithm>
#include <utility>

#include <absl/synchronization/mutex.h>

#include "quern/cluster/keys.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/runtime/check.h"

namespace quern::testing {
namespace {

constexpr cluster::Table kTables[] = {cluster::Table::kControl, cluster::Table::kLease,
                                      cluster::Table::kState};

}  // namespace

SimCluster::SimCluster(uint64_t seed, SimOptions options)
    : seed_(seed),
      options_(options),
      oracles_(time_,
               [this](const remoting::ProcessId& process) {
                 const SimNode* node = FindProcess(process);
                 return node != nullptr && node->MayServe();
               }),
      store_executor_(time_.NewExecutor()),
      random_(SeededRandom(seed)),
      net_(time_, random_->Fork("net"), options_.net),
      store_(*store_executor_, random_->Fork("store"),
             {.latency_min = std::chrono::microseconds(200),
              .latency_max = options_.store_delay_max,
              .late_by = std::chrono::seconds(1)}) {
  // Debian's Abseil checks the order of locks, which one thread does not need.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
}

SimCluster::~SimCluster() { nodes_.clear(); }

SimNode* SimCluster::FindProcess(const remoting::ProcessId& process) const {
  for (const auto& [name, node] : nodes_) {
    if (node->process() == process) return node.get();
  }
  return nullptr;
}

SimNode& SimCluster::Boot(const std::string& name) { return BootLike(name, nullptr); }

SimNode& SimCluster::BootTwin(const std::string& name, const std::string& twin_of) {
  return BootLike(name, &node(twin_of));
}

SimNode& SimCluster::BootLike(const std::string& name, const SimNode* twin_of) {
  Kill(name);
  const auto lives = [this](const remoting::ProcessId& p) { return FindProcess(p) != nullptr; };
  const SimWorld world{time_, net_, store_, store_log_, oracles_, counts_, options_, lives};
  auto& node = nodes_[name];
  node = std::make_unique<SimNode>(world, name, random_->Next() ^ seed_, twin_of);
  node->Join();
  return *node;
}

bool SimCluster::Start(const std::vector<std::string>& names) {
  for (const std::string& name : names) Boot(name);
  return AwaitQuiet(std::chrono::seconds(30));
}

// Looks once per point in time, because a look costs far more than a step.
bool SimCluster::AwaitQuiet(Duration limit) {
  return RunUntil([this] { return time_.NextDue() > time_.Now() && WhyNotQuiet().empty(); }, limit);
}

Status SimCluster::AskFrom(const std::string& name, const GrainId& id, Duration timeout) {
  // Shared, because the answer may arrive after this function has returned.
  const auto answer = std::make_shared<std::optional<Status>>();
  node(name).Ask(id, timeout, [answer](const Status& status) { *answer = status; });
  RunUntil([&] { return answer->has_value(); }, timeout + std::chrono::seconds(1));
  return answer->value_or(absl::DeadlineExceededError("never answered"));
}

std::string SimCluster::Where(const GrainId& id) const {
  for (const auto& [name, node] : nodes_) {
    const std::vector<GrainId> active = node->host().active();
    if (node->MayServe() && std::ranges::count(active, id) > 0) return name;
  }
  return "";
}

std::string SimCluster::OwnerOf(const GrainId& id) {
  cluster::ViewPtr newest;
  for (const auto& [name, node] : nodes_) {
    const cluster::ViewPtr view = node->membership().view();
    if (view != nullptr && (newest == nullptr || view->version > newest->version)) newest = view;
  }
  if (newest == nullptr) return "";
  const cluster::Member* owner = cluster::OwnerOf(cluster::PartitionOf(id, *newest), *newest);
  return owner == nullptr ? "" : owner->node_id;
}

GrainId SimCluster::GrainOwnedBy(const std::string& name) {
  for (int i = 0;; ++i) {
    GrainId id("sim", "of-" + name + "-" + std::to_string(i));
    if (OwnerOf(id) == name) return id;
  }
}

void SimCluster::CutBoth(const std::string& a, const std::string& b) {
  net_.Cut(a, b);
  net_.Cut(b, a);
}

void SimCluster::HealAll() {
  net_.HealAll();
  SimNet::Options options = net_.options();
  options.loss = options.repeat = 0;
  net_.set_options(options);
  for (const auto& [name, node] : nodes_) {
    if (node->frozen()) node->Thaw();
    for (const std::string& link : {name, name + ".lease", name + ".state"}) {
      Stall(link, false);
      store_.CutOff(link, false);
      store_.ServeStaleReads(link, false);
      store_.Deafen(link, false);
      store_.SetFaultShares(link, {});
    }
    net_.Refuse(node->peer().address, false);
  }
}

void SimCluster::Stall(const std::string& link, bool on) {
  if (on) store_log_.stalled.insert(link);
  if (!on) store_log_.stalled.erase(link);
  store_.Stall(link, on);
}

void SimCluster::BackUpStore() {
  for (const cluster::Table table : kTables) store_.Flush(table);
}

void SimCluster::RestoreStore() {
  QUERN_CHECK(options_.opens_store);
  for (const std::string& link : std::set(store_log_.stalled)) Stall(link, false);
  for (const cluster::Table table : kTables) store_.LoseUnflushed(table);
  ++store_log_.losses;
  oracles_.StoreLostWrites(options_.lease.length);
  for (const auto& [name, node] : nodes_) {
    for (const std::string& link : {name, name + ".lease", name + ".state"}) {
      store_.ServeStaleReads(link, false);
      store_.CutOff(link, true);
      store_.CutOff(link, false);
    }
  }
}

std::string SimCluster::WhyNotQuiet() const {
  cluster::ViewPtr view;
  for (const auto& [name, node] : nodes_) {
    if (!node->IsServing()) return name + " does not serve: " + node->Describe();
    const cluster::ViewPtr seen = node->membership().view();
    if (view != nullptr && seen->version != view->version) return name + " has another view";
    view = seen;
  }
  if (view == nullptr || view->members.size() != nodes_.size()) return "the view has ghosts";
  for (const auto& [name, node] : nodes_) {
    const cluster::DirectoryStats stats = node->directory().stats();
    if (stats.partitions_rebuilding > 0) return name + " rebuilds";
    if (stats.locates_waiting > 0) return name + " has locates waiting";
    for (const cluster::DirectoryEntry& entry : node->directory().entries()) {
      SimNode* host = FindProcess(entry.host);
      if (host == nullptr) return name + " has an entry of a dead node: " + entry.id.ToString();
      const std::vector<ActivationInfo> hosted = host->directory().hosted();
      const bool there = std::ranges::any_of(hosted, [&](const ActivationInfo& info) {
        return info.id == entry.id && info.epoch == entry.epoch;
      });
      if (!there) return name + " has an entry without activation: " + entry.id.ToString();
    }
  }
  return "";
}

bool SimCluster::RunUntilQuiet(Duration limit) {
  const bool quiet = AwaitQuiet(limit);
  if (!quiet) {
    oracles_.Fail("no convergence: " + WhyNotQuiet());
    return false;
  }
  for (const auto& [name, node] : nodes_) AskAllFrom(*node);
  CheckStored();
  return oracles_.violations().empty();
}

void SimCluster::AskAllFrom(SimNode& node) {
  constexpr Duration kTimeout = std::chrono::seconds(10);
  const auto open = std::make_shared<size_t>(0);  // an answer may arrive after this function
  for (const auto& [id, highest] : oracles_.acknowledged()) {
    ++*open;
    node.Ask(id, kTimeout, [this, open, grain = id](const Status& status) {
      --*open;
      if (!status.ok()) oracles_.Fail("after all: " + grain.ToString() + ": " + status.ToString());
    });
  }
  if (RunUntil([&] { return *open == 0; }, 2 * kTimeout)) return;
  oracles_.Fail("after all: an ask of " + node.name() + " is never answered");
}

void SimCluster::CheckStored() {
  const std::unique_ptr<cluster::EmbeddedControlPlane> plane =
      store_.Connect("oracle", *store_executor_);
  std::vector<cluster::Record> records;
  const std::map<GrainId, uint64_t> acknowledged = oracles_.acknowledged();
  plane->List(cluster::Table::kState, "sim.state", std::chrono::seconds(1),
              [&](const StatusOr<std::vector<cluster::Record>>& list) { records = list.value(); });
  RunFor(std::chrono::seconds(1));
  std::map<std::string, uint64_t> stored;
  for (const cluster::Record& record : records) {
    cluster::v1::GrainState state;
    static_cast<void>(state.ParseFromString(record.value));
    uint64_t& applied = stored[record.key];
    for (const cluster::v1::SourceMark& mark : state.marks()) {
      if (mark.source() == "events") applied = mark.sequence();
    }
  }
  for (const auto& [id, count] : acknowledged) {
    oracles_.CheckStored(id, count, stored[cluster::StateKey("sim", id)]);
  }
}

}  // namespace quern::testing

#include "service.h"

#include "quern/runtime/dead_letter.h"

namespace quern::storm {
namespace {

constexpr Millis kPollPeriod = 250;
constexpr int kStepsPerPollMax = 1'000'000;
constexpr Millis kWarmUp = 3000;  // until all nodes know the subscriptions

}  // namespace

Service::Service(Stage& stage, bool logs)
    : stage_(stage), logs_(logs), seats_(stage.ledger.callers.size()), routes_(NewRoutes(stage)) {
  const Plan& plan = stage.ledger.plan;
  datacenters_ = {"eu", "us", "asia"};
  datacenters_.resize(plan.world.datacenters);
  cluster_.emplace(testing::TestClusterOptions{
      .seed = static_cast<uint64_t>(plan.world.seed),
      .nodes = plan.world.nodes,
      .configure = [this](int node, ClusterNodeOptions& options) { Configure(node, options); },
      .datacenters = datacenters_,
      .round_trip = FromMillis(plan.world.round_trip_ms),
      .wall_start = std::chrono::sys_days(std::chrono::year(2030) / 1 / 1)});
  stage.clock = &cluster_->clock();
  OpenNewProcesses();
  int start_ms = 0;
  for (const Stream& stream : plan.streams) start_ms = std::max(start_ms, stream.start_ms);
  cluster_->RunFor(FromMillis(kWarmUp + start_ms));
  stage.start = stage.clock->Now();
  SeatCallers();
}

void Service::Configure(int node, ClusterNodeOptions& options) {
  const Plan& plan = stage_.ledger.plan;
  const Process& process = *(latest_[node] = &processes_.emplace_back(Process{node, release_}));
  stage_.ledger.datacenter_of[node] = options.datacenter;
  options.lease = std::chrono::seconds(plan.world.lease_s);
  options.log = logs_ ? LogLevel::kInfo : LogLevel::kOff;
  if (plan.world.database != 0) options.state_store = "postgres://";
  if (plan.world.database != 0 && !datacenters_.empty()) options.global_state_store = "postgres://";
  if (!datacenters_.empty()) options.home = [this](const GrainId& id) { return HomeOf(id); };
  options.kinds = KindsOf(routes_, process);
}

std::string Service::HomeOf(const GrainId& grain) const {
  for (const Stream& stream : stage_.ledger.plan.streams) {
    if (stream.scope != kGlobalByRule && stream.scope != kFixedHome) continue;
    if (!grain.kind.starts_with(NameOf(stream.feature) + ".") || grain.key.empty()) continue;
    return datacenters_[grain.key.back() % datacenters_.size()];
  }
  return "";
}

std::vector<int> Service::RunningNodes(const std::optional<std::string>& datacenter) const {
  std::vector<int> nodes;
  for (int node = 0; node < cluster_->size(); ++node) {
    if (datacenter && cluster_->DatacenterOf(node) != *datacenter) continue;
    if (cluster_->IsRunning(node)) nodes.push_back(node);
  }
  return nodes;
}

int Service::Add(const std::string& datacenter) { return cluster_->Add(datacenter); }

void Service::Restart(int node) {
  Crash(node);
  cluster_->Restart(node);
}

Status Service::Stop(int node) {
  paused_.erase(node);
  serving_.erase(node);
  SeatCallers();
  Status stopped = cluster_->Stop(node);
  UpdatePeers();
  return stopped;
}

void Service::Crash(int node) {
  paused_.erase(node);
  serving_.erase(node);
  cluster_->Crash(node);
  UpdatePeers();
  SeatCallers();
}

void Service::SetPaused(int node, bool paused) {
  paused ? cluster_->Pause(node) : cluster_->Resume(node);
  if (paused) paused_.insert(node);
  if (!paused) paused_.erase(node);
  SeatCallers();
}

void Service::OpenNewProcesses() {
  std::vector<Process*> opened;
  for (const int node : RunningNodes()) {
    Process& process = *latest_.at(node);
    if (process.system != nullptr || paused_.contains(node) || !cluster_->gossip(node)) continue;
    process.system = &cluster_->system(node);
    if (stage_.trace != nullptr) {
      const auto trace = [&stage = stage_, node](const DeadLetter& letter) {
        stage.Trace(node, "dead letter for " + letter.target + ": " +
                              std::string(DeadLetterReasonName(letter.reason)) + " " + letter.why);
      };
      dead_letters_.push_back(process.system->events().Subscribe<DeadLetter>(trace).value());
    }
    Status result;
    for (const auto& route : routes_) result.Update(route->Open(process));
    if (result.ok()) opened.push_back(&process);
    // During a fault a program may fail to start. Such a process hosts grains, but gets no callers.
    if (!result.ok() && stage_.start == kNever)
      stage_.ledger.mishaps.push_back({{}, "start", result});
  }
  if (opened.empty()) return;
  for (Process* process : opened) serving_[process->node] = process;
  UpdatePeers();
  for (const Process* process : opened) {
    for (const auto& route : routes_) route->Connect(*process);
  }
  SeatCallers();
}

void Service::UpdatePeers() {
  for (const auto& [node, process] : serving_) {
    process->peers.clear();
    for (const auto& [other, unused] : serving_) {
      if (other == node) continue;
      const std::string& datacenter = cluster_->DatacenterOf(other);
      process->peers.push_back("//" + (datacenter.empty() ? "" : datacenter + "/") +
                               testing::TestCluster::NameOf(other));
    }
  }
}

void Service::SeatCallers() {
  if (stage_.start == kNever) return;
  const World& world = stage_.ledger.plan.world;
  const int first_nodes = world.nodes * std::max(world.datacenters, 1);
  for (size_t i = 0; i < seats_.size(); ++i) {
    const Caller& caller = stage_.ledger.callers[i];
    Seat& seat = seats_[i];
    auto place = serving_.find(caller.node % first_nodes);
    if (place == serving_.end() && seat.process != nullptr)
      place = serving_.find(seat.process->node);
    if (place == serving_.end() && !serving_.empty()) {
      place = std::next(serving_.begin(), caller.node % std::ssize(serving_));
    }
    const Process* const process = place == serving_.end() ? nullptr : place->second;
    if (process == seat.process) continue;
    ++seat.turn;
    seat.process = process != nullptr && !paused_.contains(process->node) ? process : nullptr;
    if (seat.process == nullptr || seat.next == caller.pieces.size()) continue;
    StartCaller(stage_, routes_, i, seat);
  }
}

void Service::RunUntil(Millis time) {
  while (stage_.Now() < time && !spins_) {
    int steps = 0;
    const auto spins = [&] { return ++steps > kStepsPerPollMax; };
    spins_ = cluster_->RunUntil(spins, FromMillis(std::min(kPollPeriod, time - stage_.Now())));
    OpenNewProcesses();
  }
}

bool Service::AwaitServing(int node, Millis limit) {
  const Millis until = stage_.Now() + limit;
  while (!serving_.contains(node) && stage_.Now() < until && !spins_) {
    RunUntil(stage_.Now() + kPollPeriod);
  }
  return serving_.contains(node);
}

void Service::Act(const Event& event, bool begins) {
  for (const auto& [node, process] : serving_) {
    // Only the end of a stash needs no answer from the process.
    if (paused_.contains(node) && event.kind != EventKind::kStash) continue;
    RouteOf(routes_, event.stream).Act(*process, event.kind, begins);
  }
}

std::vector<const Process*> Service::OnePerDatacenter() const {
  std::set<std::string> seen;
  std::vector<const Process*> processes;
  for (const auto& [node, process] : serving_) {
    if (seen.insert(cluster_->DatacenterOf(node)).second) processes.push_back(process);
  }
  return processes;
}

void Service::FindSetAside() {
  for (const auto& route : routes_) {
    for (const Process* process : OnePerDatacenter()) {
      const Status found = route->FindSetAside(*process);
      if (!found.ok()) stage_.ledger.mishaps.push_back({route->stream().feature, "audit", found});
    }
  }
}

void Service::Audit() {
  for (const auto& route : routes_) {
    if (StoredCopies(route->stream()) == 0) continue;
    for (const Process* process : OnePerDatacenter()) {
      const Status read = route->Audit(*process);
      if (!read.ok()) stage_.ledger.mishaps.push_back({route->stream().feature, "audit", read});
      if (route->stream().scope != kPerDatacenter) break;
    }
  }
}

}  // namespace quern::storm

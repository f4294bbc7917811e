#include "quern/testing/test_cluster.h"

#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <deque>
#include <exception>
#include <utility>

#include "quern/runtime/check.h"
#include "quern/runtime/network_port.h"
#include "shifted_clock.h"
#include "test_links.h"
#include "test_process.h"
#include "test_world.h"
#include "unsettled.h"

namespace quern::testing {

using internal::Processes;
using internal::TestProcess;

struct TestCluster::Parts {
  explicit Parts(const TestClusterOptions& given);

  int size() const { return static_cast<int>(nodes.size()); }

  TestProcess& process(int node) const {
    QUERN_CHECK(node >= 0 && node < size());
    return *nodes[static_cast<size_t>(node)];
  }

  TestProcess* Boot(int node);
  // Returns true for a node that should be a member.
  bool Counts(int node) const {
    return process(node).running() && !process(node).paused() && !links.IsIsolated(node);
  }
  // Return the processes of these nodes that should be members, and of all that should also know
  // the other datacenters.
  Processes Members(const std::vector<int>& among) const;
  Processes ConnectedMembers() const;
  // Returns the first process that should be a member and lacks the view of exactly those.
  const TestProcess* FirstUnsettled() const;
  Status SetDrained(std::string_view name, bool drained, std::string_view to);

  const TestClusterOptions options;
  internal::TestWorld world;
  internal::TestLinks links;
  std::deque<internal::ShiftedClock> clocks;            // one per node
  std::vector<std::unique_ptr<TestProcess>> processes;  // all that were ever started
  std::vector<TestProcess*> nodes;                      // the latest process of each
};

TestCluster::Parts::Parts(const TestClusterOptions& given)
    : options(given), world(given.seed), links(world, options) {
  world.clock().SetWallTime(options.wall_start);
}

TestProcess* TestCluster::Parts::Boot(int node) {
  ClusterNodeOptions own{.kinds = options.kinds, .log = LogLevel::kError};
  const std::string& datacenter = links.DatacenterOf(node);
  own.datacenter = datacenter;
  if (options.configure) options.configure(node, own);
  own.cluster = "test";
  own.node = NameOf(node);
  own.datacenter = datacenter;
  const internal::TestStores stores = {.own = &links.store(datacenter),
                                       .global = datacenter.empty() ? nullptr : &links.global()};
  Clock& clock = clocks[static_cast<size_t>(node)];
  processes.push_back(std::make_unique<TestProcess>(world, stores, clock, std::move(own)));
  processes.back()->SetIsolated(links.IsIsolated(node));
  return processes.back().get();
}

Processes TestCluster::Parts::Members(const std::vector<int>& among) const {
  Processes members;
  for (const int node : among) {
    if (Counts(node)) members.push_back(&process(node));
  }
  return members;
}

Processes TestCluster::Parts::ConnectedMembers() const {
  Processes members;
  for (int node = 0; node < size(); ++node) {
    if (Counts(node) && links.ReachesGlobalStore(node)) members.push_back(&process(node));
  }
  return members;
}

const TestProcess* TestCluster::Parts::FirstUnsettled() const {
  for (const std::string& datacenter : links.datacenters()) {
    const TestProcess* first = internal::FirstWithOtherView(Members(links.NodesIn(datacenter)));
    if (first != nullptr) return first;
  }
  return nullptr;
}

Status TestCluster::Parts::SetDrained(std::string_view name, bool drained, std::string_view to) {
  QUERN_CHECK(!links.NodesIn(name).empty());
  for (const TestProcess* member : ConnectedMembers()) {
    if (member->datacenter_node() == nullptr) continue;
    const auto result = std::make_shared<std::optional<Status>>();
    member->datacenter_node()->registry()->SetDrained(
        name, drained, to, [result](const Status& status) { *result = status; });
    world.RunUntil([&] { return result->has_value(); }, kPatience);
    return result->value_or(absl::DeadlineExceededError("the global control plane is silent"));
  }
  return absl::UnavailableError("no member reaches the global control plane");
}

void TestCluster::PartsDeleter::operator()(Parts* parts) const {
  // GoogleTest reports an exception only when the trace with the seed has ended.
  if (std::uncaught_exceptions() > 0) {
    std::printf("An exception has ended the TestCluster of seed %" PRIu64 "\n",
                parts->options.seed);
  }
  for (TestProcess* process : parts->nodes) process->Crash();
  for (const auto& process : parts->processes) process->CleanUp();
  delete parts;
}

Status TestCluster::Start(const TestClusterOptions& options) {
  QUERN_CHECK(options.nodes >= 1);
  parts_.reset(new Parts(options));
  for (const std::string& datacenter : parts_->links.datacenters()) {
    for (int node = 0; node < options.nodes; ++node) Add(datacenter);
  }
  return Settle();
}

int TestCluster::size() const { return parts_->size(); }
System& TestCluster::system(int node) { return parts_->process(node).system(); }
std::shared_ptr<gossip::Gossip> TestCluster::gossip(int node) const {
  return parts_->process(node).gossip();
}
bool TestCluster::IsRunning(int node) const { return parts_->process(node).running(); }
cluster::EmbeddedStore& TestCluster::store() { return store(DatacenterOf(0)); }
cluster::EmbeddedStore& TestCluster::store(std::string_view datacenter) {
  return parts_->links.store(datacenter);
}
Clock& TestCluster::clock() { return parts_->world.clock(); }

std::optional<int> TestCluster::NodeOf(const GrainId& grain) const {
  std::optional<int> found;
  Epoch newest;
  for (int node = 0; node < size(); ++node) {
    if (!IsRunning(node)) continue;
    for (const ActivationInfo& info : parts_->process(node).system().network_port().Activations()) {
      if (info.id != grain || (found && info.epoch < newest)) continue;
      found = node;
      newest = info.epoch;
    }
  }
  return found;
}

int TestCluster::Add() { return Add(DatacenterOf(0)); }

int TestCluster::Add(std::string_view datacenter) {
  const int node = parts_->links.Add(datacenter);
  parts_->clocks.emplace_back(clock());
  parts_->nodes.push_back(parts_->Boot(node));
  return node;
}

void TestCluster::Restart(int node) {
  Crash(node);
  parts_->nodes[static_cast<size_t>(node)] = parts_->Boot(node);
}

Status TestCluster::Stop(int node) { return parts_->process(node).Stop(); }

Status TestCluster::Drain(int node, Duration timeout) {
  return parts_->process(node).WithNode([&](cluster::Node& it) { return it.Drain(timeout); });
}

Status TestCluster::Undrain(int node) {
  return parts_->process(node).WithNode([](cluster::Node& it) { return it.Undrain(); });
}

void TestCluster::Crash(int node) { parts_->process(node).Crash(); }
void TestCluster::Pause(int node) { parts_->process(node).SetPaused(true); }
void TestCluster::Resume(int node) { parts_->process(node).SetPaused(false); }

void TestCluster::Partition(const std::vector<int>& nodes) {
  for (const int node : nodes) {
    QUERN_CHECK(node >= 0 && node < size());
    for (int other = 0; other < size(); ++other) {
      if (std::ranges::count(nodes, other) > 0) continue;
      parts_->world.network().CutBoth(NameOf(node), NameOf(other));
    }
  }
}

void TestCluster::Isolate(int node) {
  Partition({node});
  parts_->links.Isolate(node);
  parts_->process(node).SetIsolated(true);
}

void TestCluster::Heal() {
  parts_->links.Heal();
  for (TestProcess* process : parts_->nodes) process->SetIsolated(false);
}

void TestCluster::ShiftWallClock(int node, Duration ahead) {
  QUERN_CHECK(node >= 0 && node < size());
  parts_->clocks[static_cast<size_t>(node)].SetAhead(ahead);
}

// ---- Datacenters

std::vector<int> TestCluster::NodesIn(std::string_view datacenter) const {
  return parts_->links.NodesIn(datacenter);
}

const std::string& TestCluster::DatacenterOf(int node) const {
  return parts_->links.DatacenterOf(node);
}

datacenter::Node* TestCluster::datacenter_node(int node) {
  return parts_->process(node).datacenter_node();
}

std::vector<datacenter::DatacenterInfo> TestCluster::Datacenters(int node) const {
  const datacenter::Node* member = parts_->process(node).datacenter_node();
  return member != nullptr ? member->Datacenters() : std::vector<datacenter::DatacenterInfo>();
}

std::vector<datacenter::HomeInfo> TestCluster::Homes(int node) const {
  const datacenter::Node* member = parts_->process(node).datacenter_node();
  return member != nullptr ? member->Homes() : std::vector<datacenter::HomeInfo>();
}

std::optional<datacenter::HomeInfo> TestCluster::FindHome(std::string_view home) const {
  std::optional<datacenter::HomeInfo> newest;
  const auto age = [](const auto& tenure) { return std::pair(tenure.generation, tenure.moving); };
  for (int node = 0; node < size(); ++node) {
    for (datacenter::HomeInfo& known : Homes(node)) {
      if (known.name == home && (!newest || age(known) > age(*newest))) newest = std::move(known);
    }
  }
  return newest;
}

void TestCluster::SetRoundTrip(std::string_view one, std::string_view other, Duration round_trip) {
  parts_->links.SetRoundTrip(one, other, round_trip);
}

Status TestCluster::DrainDatacenter(std::string_view datacenter, std::string_view to) {
  return parts_->SetDrained(datacenter, true, to);
}

Status TestCluster::UndrainDatacenter(std::string_view datacenter) {
  return parts_->SetDrained(datacenter, false, {});
}

void TestCluster::CutBetween(std::string_view one, std::string_view other) {
  CutOneWay(one, other);
  CutOneWay(other, one);
}

void TestCluster::CutOneWay(std::string_view from, std::string_view to) {
  parts_->links.Cut(from, to);
}

void TestCluster::CutFromGlobalStore(std::string_view datacenter) {
  parts_->links.CutFromGlobalStore(datacenter);
}

void TestCluster::IsolateDatacenter(std::string_view datacenter) {
  CutFromGlobalStore(datacenter);
  for (const std::string& other : parts_->links.datacenters()) {
    if (other != datacenter) CutBetween(datacenter, other);
  }
}

void TestCluster::CrashDatacenter(std::string_view datacenter) {
  for (const int node : NodesIn(datacenter)) Crash(node);
}

void TestCluster::RestartDatacenter(std::string_view datacenter) {
  CrashDatacenter(datacenter);
  for (const int node : NodesIn(datacenter)) Restart(node);
}

void TestCluster::RebuildDatacenter(std::string_view datacenter) {
  parts_->links.ReplaceStore(datacenter);
  RestartDatacenter(datacenter);
}

void TestCluster::StallGlobalStore() { parts_->links.StallGlobalStore(); }
void TestCluster::BackUpGlobalStore() { parts_->links.global().BackUp(); }
void TestCluster::RestoreGlobalStore() { parts_->links.global().Restore(); }
cluster::EmbeddedStore& TestCluster::global_store() { return parts_->links.global().store(); }
cluster::ControlPlane& TestCluster::global_plane() { return parts_->links.global().own_plane(); }

uint64_t TestCluster::GlobalWrites(std::string_view prefix) const {
  return parts_->links.global().Writes(prefix);
}

// ---- Time

void TestCluster::RunFor(Duration duration) {
  RunUntil([] { return false; }, duration);
}

bool TestCluster::RunUntil(const std::function<bool()>& done, Duration limit) {
  return parts_->world.RunUntil(done, limit);
}

Status TestCluster::Settle(Duration limit) {
  for (const TestProcess* process : parts_->nodes) {
    if (process->running() && !process->failure().ok()) return process->failure();
  }
  const Time deadline = TimeAfter(clock().Now(), limit);
  const auto agree = [this] { return parts_->FirstUnsettled() == nullptr; };
  while (RunUntil(agree, deadline - clock().Now())) {
    // This check copies all records, which is too slow to follow each step.
    const std::string unknown = internal::FirstUnknownDatacenter(parts_->ConnectedMembers());
    if (unknown.empty()) return absl::OkStatus();
    if (clock().Now() >= deadline)
      return absl::DeadlineExceededError("settle: timed out; " + unknown);
    RunFor(std::min<Duration>(std::chrono::milliseconds(20), deadline - clock().Now()));
  }
  const TestProcess* first = parts_->FirstUnsettled();
  return absl::DeadlineExceededError(
      "settle: timed out; " +
      internal::DescribeView(first != nullptr ? *first : parts_->process(0)));
}

}  // namespace quern::testing

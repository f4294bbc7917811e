#include "quern/testing/test_cluster.h"

#include <algorithm>
#include <set>
#include <utility>

#include "quern/runtime/check.h"
#include "quern/runtime/network_port.h"
#include "test_process.h"
#include "test_world.h"

namespace quern::testing {

using internal::TestProcess;

struct TestCluster::Parts {
  explicit Parts(const TestClusterOptions& given) : options(given), world(given.seed) {}

  int size() const { return static_cast<int>(nodes.size()); }

  TestProcess& process(int node) const {
    QUERN_CHECK(node >= 0 && node < size());
    return *nodes[static_cast<size_t>(node)];
  }

  TestProcess* Boot(int node);
  // Returns true for a node that should be a member.
  bool Counts(int node) const {
    return process(node).running() && !process(node).paused() && !isolated.contains(node);
  }
  // Returns the first node that should be a member and lacks the view of exactly those.
  std::optional<int> FirstUnsettled() const;

  const TestClusterOptions options;
  internal::TestWorld world;
  std::vector<std::unique_ptr<TestProcess>> processes;  // all that were ever started
  std::vector<TestProcess*> nodes;                      // the latest process of each
  std::set<int> isolated;
};

TestProcess* TestCluster::Parts::Boot(int node) {
  ClusterNodeOptions own{.kinds = options.kinds, .log = LogLevel::kError};
  if (options.configure) options.configure(node, own);
  own.cluster = "test";
  own.node = NameOf(node);
  return processes.emplace_back(std::make_unique<TestProcess>(world, std::move(own))).get();
}

std::optional<int> TestCluster::Parts::FirstUnsettled() const {
  size_t count = 0;
  for (int node = 0; node < size(); ++node) count += Counts(node) ? 1 : 0;
  const auto serves = [](const cluster::MemberInfo& member) {
    return member.active || member.drained;
  };
  const cluster::ViewInfo* first = nullptr;
  for (int node = 0; node < size(); ++node) {
    if (!Counts(node)) continue;
    const cluster::ViewInfo* view = process(node).view();
    if (first == nullptr) first = view;
    if (view == nullptr || view->version != first->version || view->members.size() != count ||
        view->control_plane_incarnation != first->control_plane_incarnation ||
        !std::ranges::all_of(view->members, serves)) {
      return node;
    }
  }
  for (int node = 0; node < size(); ++node) {
    if (!Counts(node)) continue;
    const std::string name = NameOf(node);
    if (std::ranges::count(first->members, name, &cluster::MemberInfo::node_id) == 0) return node;
  }
  return std::nullopt;
}

void TestCluster::PartsDeleter::operator()(Parts* parts) const {
  for (TestProcess* process : parts->nodes) process->Crash();
  for (const auto& process : parts->processes) process->CleanUp();
  delete parts;
}

Status TestCluster::Start(const TestClusterOptions& options) {
  QUERN_CHECK(options.nodes >= 1);
  parts_.reset(new Parts(options));
  for (int node = 0; node < options.nodes; ++node) Add();
  return Settle();
}

int TestCluster::size() const { return parts_->size(); }
System& TestCluster::system(int node) { return parts_->process(node).system(); }
bool TestCluster::IsRunning(int node) const { return parts_->process(node).running(); }
cluster::EmbeddedStore& TestCluster::store() { return parts_->world.store(); }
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

int TestCluster::Add() {
  parts_->nodes.push_back(parts_->Boot(size()));
  const int node = size() - 1;
  for (const int other : parts_->isolated) {
    parts_->world.network().CutBoth(NameOf(node), NameOf(other));
  }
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
  parts_->isolated.insert(node);
  store().CutOff(NameOf(node), true);
}

void TestCluster::Heal() {
  parts_->world.network().HealAll();
  for (const int node : std::exchange(parts_->isolated, {})) store().CutOff(NameOf(node), false);
}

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
  if (RunUntil([this] { return !parts_->FirstUnsettled(); }, limit)) return absl::OkStatus();
  const int node = parts_->FirstUnsettled().value_or(0);
  const TestProcess& process = parts_->process(node);
  std::string text = "settle: timed out; " + NameOf(node);
  if (process.view() == nullptr) {
    text += " is no member";
    if (!process.last_join().ok()) text += ": " + process.last_join().ToString();
    return absl::DeadlineExceededError(text);
  }
  text += " has view " + std::to_string(process.view()->version) + " with";
  for (const cluster::MemberInfo& member : process.view()->members) {
    text += " " + member.node_id + (member.active || member.drained ? "" : " (not active)");
  }
  return absl::DeadlineExceededError(text);
}

}  // namespace quern::testing

#include "faults.h"

#include <algorithm>
#include <chrono>
#include <numeric>
#include <utility>

#include "quern/runtime/check.h"

namespace quern::testing {
namespace {

using namespace std::chrono_literals;

enum class Reach : uint8_t { kNode, kCoordinator, kDeputy, kKeepers, kDatacenter, kAllNodes };

std::string NameOf(int node) { return TestCluster::NameOf(node); }

}  // namespace

// `set` runs for each node of the target, and `set_once` for the target. Their last argument is false
// when the fault is mended.
struct Faults::Kind {
  std::string_view name;
  Reach reach;
  void (*set)(Faults&, int node, bool on) = nullptr;
  void (*set_once)(Faults&, const Target&, bool on) = nullptr;
};

std::vector<Faults::Kind> Faults::OfProcesses() {
  constexpr auto kCrash = [](Faults& f, int node, bool on) {
    on ? f.cluster_.Crash(node) : f.Revive(node);
  };
  constexpr auto kStop = [](Faults& f, int node, bool on) {
    on ? f.cluster_.Stop(node).IgnoreError() : f.Revive(node);
  };
  constexpr auto kPause = [](Faults& f, int node, bool on) {
    on ? f.cluster_.Pause(node) : f.cluster_.Resume(node);
  };
  return {
      {"crash node", Reach::kNode, kCrash},
      {"crash coordinator", Reach::kCoordinator, kCrash},
      {"crash deputy", Reach::kDeputy, kCrash},
      {"crash keepers", Reach::kKeepers, kCrash},
      {"crash datacenter", Reach::kDatacenter, kCrash},
      {"stop coordinator", Reach::kCoordinator, kStop},
      {"stop datacenter", Reach::kDatacenter, kStop},
      {"pause node", Reach::kNode, kPause},
      {"pause coordinator", Reach::kCoordinator, kPause},
      {"pause deputy", Reach::kDeputy, kPause},
      {"pause keepers", Reach::kKeepers, kPause},
      {"pause datacenter", Reach::kDatacenter, kPause},
  };
}

std::vector<Faults::Kind> Faults::OfStores() {
  // Nodes reconnect one after the other, so that some datacenters are back while others are silent.
  constexpr auto kCutFromGlobal = [](Faults& f, int node, bool on) {
    if (!on) f.cluster_.RunFor(1ms * f.random_.Below(200));
    f.cluster_.global_store().CutOff(NameOf(node), on);
  };
  constexpr auto kStall = [](Faults& f, int node, bool on) {
    f.cluster_.global_store().Stall(NameOf(node), on);
  };
  return {
      {"cut coordinator from global", Reach::kCoordinator, kCutFromGlobal},
      {"cut datacenter from global", Reach::kDatacenter, kCutFromGlobal},
      {"outage of global", Reach::kAllNodes, kCutFromGlobal},
      {"stall datacenter at global", Reach::kDatacenter, kStall},
      {"stall global", Reach::kAllNodes, kStall},
      {"stale reads", Reach::kDatacenter,
       [](Faults& f, int node, bool on) {
         f.cluster_.global_store().ServeStaleReads(NameOf(node), on);
       }},
      {"deaf watches", Reach::kDatacenter,
       [](Faults& f, int node, bool on) { f.cluster_.global_store().Deafen(NameOf(node), on); }},
      {"lost answers", Reach::kDatacenter,
       [](Faults& f, int node, bool on) {
         using Shares = cluster::EmbeddedFaultShares;
         f.cluster_.global_store().SetFaultShares(NameOf(node),
                                                  on ? Shares{.1, .2, .1, .1} : Shares{});
       }},
      {"outage of own store", Reach::kDatacenter,
       [](Faults& f, int node, bool on) {
         f.cluster_.store(f.cluster_.DatacenterOf(node)).CutOff(NameOf(node), on);
       }},
  };
}

std::vector<Faults::Kind> Faults::OfOthers() {
  return {
      {"isolate coordinator", Reach::kCoordinator,
       [](Faults& f, int node, bool on) { on ? f.cluster_.Isolate(node) : f.cluster_.Heal(); }},
      {"partition node", Reach::kNode,
       [](Faults& f, int node, bool on) { on ? f.cluster_.Partition({node}) : f.cluster_.Heal(); }},
      {"drain coordinator", Reach::kCoordinator,
       [](Faults& f, int node, bool on) {
         (on ? f.cluster_.Drain(node, 100ms) : f.cluster_.Undrain(node)).IgnoreError();
       }},
      {"shift wall clocks", Reach::kDatacenter,
       [](Faults& f, int node, bool on) { f.cluster_.ShiftWallClock(node, on ? 24h : -24h); }},
      {"cut", Reach::kDatacenter, nullptr,
       [](Faults& f, const Target& at, bool on) {
         on ? f.cluster_.CutBetween(at.datacenter, at.other) : f.cluster_.Heal();
       }},
      {"cut one way", Reach::kDatacenter, nullptr,
       [](Faults& f, const Target& at, bool on) {
         on ? f.cluster_.CutOneWay(at.datacenter, at.other) : f.cluster_.Heal();
       }},
      {"isolate datacenter", Reach::kDatacenter, nullptr,
       [](Faults& f, const Target& at, bool on) {
         on ? f.cluster_.IsolateDatacenter(at.datacenter) : f.cluster_.Heal();
       }},
      {"drain datacenter", Reach::kDatacenter, nullptr, &Faults::SetDrained},
      {"rebuild datacenter", Reach::kDatacenter, nullptr, &Faults::Rebuild},
  };
}

const std::vector<Faults::Kind>& Faults::Kinds() {
  static const std::vector<Kind> kinds = [] {
    std::vector<Kind> all = OfProcesses();
    for (const auto& more : {OfStores(), OfOthers()})
      all.insert(all.end(), more.begin(), more.end());
    return all;
  }();
  return kinds;
}

Faults::Faults(TestCluster& cluster, std::vector<std::string> datacenters, Random& random,
               Journal& journal, std::function<void(int node)> restarted)
    : cluster_(cluster),
      datacenters_(std::move(datacenters)),
      random_(random),
      journal_(journal),
      restarted_(std::move(restarted)) {}

std::vector<std::string_view> Faults::All() {
  std::vector<std::string_view> names;
  for (const Kind& kind : Kinds()) names.push_back(kind.name);
  return names;
}

void Faults::SetDrained(Faults& faults, const Target& target, bool on) {
  if (!on) return faults.cluster_.UndrainDatacenter(target.datacenter).IgnoreError();
  const std::string to = faults.random_.Below(2) == 0 ? target.other : "";
  faults.cluster_.DrainDatacenter(target.datacenter, to).IgnoreError();
}

// The datacenter is gone while the fault lasts, and comes back without its control plane.
void Faults::Rebuild(Faults& faults, const Target& target, bool on) {
  faults.cluster_.CrashDatacenter(target.datacenter);
  if (on) return;
  faults.journal_.OnStoreLost(target.datacenter);
  faults.cluster_.RebuildDatacenter(target.datacenter);
  for (const int node : target.nodes) faults.restarted_(node);
}

void Faults::Revive(int node) {
  if (cluster_.IsRunning(node)) return;
  cluster_.Restart(node);
  restarted_(node);
}

// Returns the member with that rank in the view of a member, or else any node.
int Faults::MemberByAge(const std::string& datacenter, size_t rank) {
  const std::vector<int> nodes = cluster_.NodesIn(datacenter);
  for (const int node : nodes) {
    if (cluster_.datacenter_node(node) == nullptr) continue;
    const cluster::ViewInfo view = cluster_.datacenter_node(node)->cluster().view();
    for (const int member : nodes) {
      if (rank < view.members.size() && view.members[rank].node_id == NameOf(member)) return member;
    }
  }
  return nodes[rank % nodes.size()];
}

Faults::Target Faults::Choose(const Kind& kind) {
  const size_t count = datacenters_.size();
  const size_t index = random_.Below(count);
  Target target = {datacenters_[index],
                   datacenters_[(index + 1 + random_.Below(count - 1)) % count],
                   cluster_.NodesIn(datacenters_[index])};
  switch (kind.reach) {
    case Reach::kNode:
      target.nodes = {target.nodes[random_.Below(target.nodes.size())]};
      break;
    case Reach::kCoordinator:
    case Reach::kDeputy:
      target.nodes = {MemberByAge(target.datacenter, kind.reach == Reach::kDeputy ? 1 : 0)};
      break;
    case Reach::kKeepers:
      target.nodes = {MemberByAge(target.datacenter, 0), MemberByAge(target.datacenter, 1)};
      break;
    case Reach::kDatacenter:
      break;
    case Reach::kAllNodes:
      target.nodes.resize(static_cast<size_t>(cluster_.size()));
      std::iota(target.nodes.begin(), target.nodes.end(), 0);
      break;
  }
  return target;
}

void Faults::Set(const Active& fault, bool on) {
  history_ += std::to_string(cluster_.clock().Now().time_since_epoch() / 1ms) +
              (on ? " ms: " : " ms: mend ") + std::string(fault.kind->name) + ", " +
              fault.target.datacenter + " (other: " + fault.target.other + "), nodes";
  for (const int node : fault.target.nodes) history_ += " " + std::to_string(node);
  history_ += '\n';
  if (fault.kind->set_once != nullptr) return fault.kind->set_once(*this, fault.target, on);
  for (const int node : fault.target.nodes) fault.kind->set(*this, node, on);
}

void Faults::Inject(std::string_view name) {
  const auto kind = std::ranges::find(Kinds(), name, &Kind::name);
  QUERN_CHECK(kind != Kinds().end());
  journal_.Count("fault: " + std::string(name));
  Set(active_.emplace_back(Active{&*kind, Choose(*kind)}), true);
}

void Faults::LoseGlobalWrites() {
  history_ += std::to_string(cluster_.clock().Now().time_since_epoch() / 1ms) +
              " ms: the global control plane loses writes\n";
  journal_.OnGlobalWritesLost();
  cluster_.RestoreGlobalStore();
}

void Faults::MendOne() {
  if (active_.empty()) return;
  std::swap(active_[random_.Below(active_.size())], active_.back());
  Set(active_.back(), false);
  active_.pop_back();
}

void Faults::MendAll() {
  while (!active_.empty()) MendOne();
}

}  // namespace quern::testing

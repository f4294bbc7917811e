#include "test_links.h"

#include "quern/runtime/check.h"

namespace quern::testing::internal {
namespace {

std::string NameOf(int node) { return TestCluster::NameOf(node); }

}  // namespace

TestLinks::TestLinks(TestWorld& world, const TestClusterOptions& options)
    : world_(world),
      round_trip_(options.round_trip),
      node_round_trip_(options.node_round_trip),
      names_(options.datacenters.empty() ? std::vector<std::string>(1) : options.datacenters) {
  for (const std::string& name : names_) {
    const bool is_new_name = !sites_.contains(name) && name.empty() == options.datacenters.empty();
    QUERN_CHECK(is_new_name);
    cluster::EmbeddedStore* store = sites_.empty() ? &world.store() : &world.NewStore();
    sites_[name].store = store;
  }
  QUERN_CHECK(options.round_trip >= Duration::zero());
  QUERN_CHECK(options.node_round_trip >= Duration::zero());
  QUERN_CHECK(options.global_round_trip >= Duration::zero());
  if (!options.datacenters.empty()) global_.emplace(world, options.global_round_trip);
}

TestLinks::Site& TestLinks::Find(std::string_view datacenter) {
  const auto site = sites_.find(datacenter);
  const bool datacenter_exists = site != sites_.end();
  QUERN_CHECK(datacenter_exists);
  return site->second;
}

const std::vector<int>& TestLinks::NodesIn(std::string_view datacenter) const {
  const auto site = sites_.find(datacenter);
  const bool datacenter_exists = site != sites_.end();
  QUERN_CHECK(datacenter_exists);
  return site->second.nodes;
}

const std::string& TestLinks::DatacenterOf(int node) const {
  QUERN_CHECK(node >= 0 && node < size());
  return datacenter_of_[static_cast<size_t>(node)];
}

GlobalStore& TestLinks::global() {
  const bool has_datacenters = global_.has_value();
  QUERN_CHECK(has_datacenters);
  return *global_;
}

int TestLinks::Add(std::string_view datacenter) {
  const int node = size();
  Site& site = Find(datacenter);
  site.nodes.push_back(node);
  datacenter_of_.emplace_back(datacenter);
  for (int other = 0; other < node; ++other) {
    Link(node, other);
    Link(other, node);
    if (IsIsolated(other)) world_.network().CutBoth(NameOf(node), NameOf(other));
  }
  if (site.cut_from_global) global().store().CutOff(NameOf(node), true);
  if (stalled_) global().store().Stall(NameOf(node), true);
  return node;
}

void TestLinks::ReplaceStore(std::string_view datacenter) {
  Site& site = Find(datacenter);
  site.store = &world_.NewStore();
  for (const int node : site.nodes) site.store->CutOff(NameOf(node), IsIsolated(node));
}

void TestLinks::Link(int from, int to) {
  const Direction direction = {DatacenterOf(from), DatacenterOf(to)};
  const bool is_inside = direction.first == direction.second;
  if (is_inside && node_round_trip_ == Duration::zero()) return;
  const auto own = round_trips_.find(direction);
  const Duration usual = is_inside ? node_round_trip_ : round_trip_;
  const Duration round_trip = own != round_trips_.end() ? own->second : usual;
  world_.network().SetLink(NameOf(from), NameOf(to),
                           {.delay = round_trip / 2, .jitter = TestWorld::kLocalLink.jitter});
  if (cuts_.contains(direction)) world_.network().Cut(NameOf(from), NameOf(to));
}

void TestLinks::LinkAll(std::string_view from, std::string_view to) {
  QUERN_CHECK(from != to);
  for (const int sender : NodesIn(from)) {
    for (const int receiver : NodesIn(to)) Link(sender, receiver);
  }
}

void TestLinks::SetRoundTrip(std::string_view one, std::string_view other, Duration round_trip) {
  QUERN_CHECK(round_trip >= Duration::zero());
  round_trips_[Direction(one, other)] = round_trips_[Direction(other, one)] = round_trip;
  LinkAll(one, other);
  LinkAll(other, one);
}

void TestLinks::Isolate(int node) {
  isolated_.insert(node);
  store(DatacenterOf(node)).CutOff(NameOf(node), true);
  if (global_) global_->store().CutOff(NameOf(node), true);
}

void TestLinks::Cut(std::string_view from, std::string_view to) {
  cuts_.emplace(from, to);
  LinkAll(from, to);
}

void TestLinks::CutFromGlobalStore(std::string_view datacenter) {
  Site& site = Find(datacenter);
  site.cut_from_global = true;
  for (const int node : site.nodes) global().store().CutOff(NameOf(node), true);
}

void TestLinks::StallGlobalStore() {
  stalled_ = true;
  for (int node = 0; node < size(); ++node) global().store().Stall(NameOf(node), true);
}

bool TestLinks::ReachesGlobalStore(int node) const {
  return global_ && !stalled_ && !IsIsolated(node) &&
         !sites_.at(DatacenterOf(node)).cut_from_global;
}

// Faults that the test has set through the stores themselves remain.
void TestLinks::Heal() {
  world_.network().HealAll();
  cuts_.clear();
  for (int node = 0; node < size(); ++node) {
    const std::string& datacenter = DatacenterOf(node);
    if (IsIsolated(node)) store(datacenter).CutOff(NameOf(node), false);
    if (!global_) continue;
    if (IsIsolated(node) || Find(datacenter).cut_from_global) {
      global_->store().CutOff(NameOf(node), false);
    }
    if (stalled_) global_->store().Stall(NameOf(node), false);
  }
  for (auto& [name, site] : sites_) site.cut_from_global = false;
  isolated_.clear();
  stalled_ = false;
}

}  // namespace quern::testing::internal

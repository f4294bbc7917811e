#include "global_store.h"

#include <utility>

#include "quern/cluster/embedded_control_plane.h"

namespace quern::testing::internal {
namespace {

using cluster::Table;

// A control plane that counts its writes by key.
class CountingPlane final : public cluster::ControlPlane {
 public:
  CountingPlane(std::unique_ptr<ControlPlane> plane, std::map<std::string, uint64_t>& writes)
      : plane_(std::move(plane)), writes_(writes) {}

  void Get(Table table, std::string_view key, Duration timeout, GetCallback done) override {
    plane_->Get(table, key, timeout, std::move(done));
  }
  void Create(Table table, std::string_view key, std::string value, Duration timeout,
              CasCallback done) override {
    ++writes_[std::string(key)];
    plane_->Create(table, key, std::move(value), timeout, std::move(done));
  }
  void Update(Table table, std::string_view key, std::string value, uint64_t expected,
              Duration timeout, CasCallback done) override {
    ++writes_[std::string(key)];
    plane_->Update(table, key, std::move(value), expected, timeout, std::move(done));
  }
  void Delete(Table table, std::string_view key, uint64_t expected, Duration timeout,
              CasCallback done) override {
    ++writes_[std::string(key)];
    plane_->Delete(table, key, expected, timeout, std::move(done));
  }
  void List(Table table, std::string_view prefix, Duration timeout, ListCallback done) override {
    plane_->List(table, prefix, timeout, std::move(done));
  }
  std::unique_ptr<cluster::WatchHandle> Watch(Table table, std::string_view prefix,
                                              WatchCallback on_event) override {
    return plane_->Watch(table, prefix, std::move(on_event));
  }

 private:
  const std::unique_ptr<ControlPlane> plane_;
  std::map<std::string, uint64_t>& writes_;
};

}  // namespace

GlobalStore::GlobalStore(TestWorld& world, Duration round_trip)
    : store_(world.NewStore({.latency_min = round_trip / 2,
                             .latency_max = round_trip / 2 + TestWorld::kLocalLink.jitter})),
      executor_(world.time().NewExecutor()),
      own_plane_(store_.Connect("test", *executor_)) {}

std::unique_ptr<cluster::ControlPlane> GlobalStore::Connect(const std::string& node,
                                                            Executor& executor) {
  return std::make_unique<CountingPlane>(store_.Connect(node, executor), writes_);
}

uint64_t GlobalStore::Writes(std::string_view prefix) const {
  uint64_t sum = 0;
  for (auto it = writes_.lower_bound(std::string(prefix));
       it != writes_.end() && it->first.starts_with(prefix); ++it) {
    sum += it->second;
  }
  return sum;
}

}  // namespace quern::testing::internal

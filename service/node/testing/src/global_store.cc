#include "global_store.h"

#include <utility>

#include "quern/cluster/embedded_control_plane.h"

namespace quern::testing::internal {
namespace {

using cluster::Table;

// A control plane that counts its writes by key, and notices a loss with the first answer after it, as the
// providers for servers do.
class CountingPlane final : public cluster::ControlPlane {
 public:
  CountingPlane(std::unique_ptr<ControlPlane> plane, std::map<std::string, uint64_t>& writes,
                const uint64_t& losses)
      : plane_(std::move(plane)), writes_(writes), losses_(losses) {}

  void Get(Table table, std::string_view key, Duration timeout, GetCallback done) override {
    plane_->Get(table, key, timeout, Noticing(std::move(done)));
  }
  void Create(Table table, std::string_view key, std::string value, Duration timeout,
              CasCallback done) override {
    ++writes_[std::string(key)];
    plane_->Create(table, key, std::move(value), timeout, Noticing(std::move(done)));
  }
  void Update(Table table, std::string_view key, std::string value, uint64_t expected,
              Duration timeout, CasCallback done) override {
    ++writes_[std::string(key)];
    plane_->Update(table, key, std::move(value), expected, timeout, Noticing(std::move(done)));
  }
  void Delete(Table table, std::string_view key, uint64_t expected, Duration timeout,
              CasCallback done) override {
    ++writes_[std::string(key)];
    plane_->Delete(table, key, expected, timeout, std::move(done));
  }
  Status CheckUpdateAll() override { return plane_->CheckUpdateAll(); }
  void UpdateAll(std::vector<cluster::Record> records, Duration timeout,
                 UpdateAllCallback done) override {
    for (const cluster::Record& record : records) ++writes_[record.key];
    plane_->UpdateAll(std::move(records), timeout, std::move(done));
  }
  void List(Table table, std::string_view prefix, Duration timeout, ListCallback done) override {
    plane_->List(table, prefix, timeout, std::move(done));
  }
  std::unique_ptr<cluster::WatchHandle> Watch(Table table, std::string_view prefix,
                                              WatchCallback on_event) override {
    return plane_->Watch(table, prefix, std::move(on_event));
  }
  bool store_recreated() const override { return *noticed_ > forgotten_; }
  void ForgetLostWrites() override { forgotten_ = losses_; }

 private:
  static bool IsAnswer(const StatusOr<cluster::Record>& read) {
    return read.ok() || absl::IsNotFound(read.status());
  }
  static bool IsAnswer(const cluster::CasResult& result) {
    return result.outcome == cluster::CasOutcome::kApplied ||
           result.outcome == cluster::CasOutcome::kRefused;
  }

  template <typename Result>
  std::function<void(Result)> Noticing(std::function<void(Result)> done) {
    return [noticed = noticed_, &losses = losses_, done = std::move(done)](Result result) {
      if (IsAnswer(result)) *noticed = losses;
      done(std::move(result));
    };
  }

  const std::unique_ptr<ControlPlane> plane_;
  std::map<std::string, uint64_t>& writes_;
  const uint64_t& losses_;
  uint64_t forgotten_ = losses_;
  // Shared with the callbacks, which the destructor of `plane_` may run.
  const std::shared_ptr<uint64_t> noticed_ = std::make_shared<uint64_t>(losses_);
};

}  // namespace

GlobalStore::GlobalStore(TestWorld& world, Duration round_trip)
    : store_(world.NewStore({.latency_min = round_trip / 2,
                             .latency_max = round_trip / 2 + TestWorld::kLocalLink.jitter})),
      executor_(world.time().NewExecutor()),
      own_plane_(store_.Connect("test", *executor_)) {}

std::unique_ptr<cluster::ControlPlane> GlobalStore::Connect(const std::string& node,
                                                            Executor& executor) {
  return std::make_unique<CountingPlane>(store_.Connect(node, executor), writes_, losses_);
}

void GlobalStore::BackUp() {
  for (const Table table : {Table::kControl, Table::kLease, Table::kState}) store_.Flush(table);
}

void GlobalStore::Restore() {
  for (const Table table : {Table::kControl, Table::kLease, Table::kState}) {
    store_.LoseUnflushed(table);
  }
  ++losses_;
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

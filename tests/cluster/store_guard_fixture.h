// Processes with a guard and a state store on one embedded control plane, in virtual time.

#ifndef QUERN_TESTS_CLUSTER_STORE_GUARD_FIXTURE_H_
#define QUERN_TESTS_CLUSTER_STORE_GUARD_FIXTURE_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/control_plane_state_store.h"
#include "quern/cluster/embedded_control_plane.h"
#include "quern/cluster/internal/interruptions.h"
#include "quern/cluster/keys.h"
#include "quern/cluster/scoped_control_plane.h"
#include "quern/cluster/store_guard.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/runtime/internal/loss_id.h"
#include "quern/testing/virtual_time.h"

namespace quern::cluster::store_guard_test {

using std::chrono_literals::operator""ms;
using std::chrono_literals::operator""s;

// Counts its calls, and can behave like a replica that lags or like a provider that cannot count.
class WatchedPlane : public ScopedControlPlane, public internal::Interruptions::Source {
 public:
  using ScopedControlPlane::ScopedControlPlane;

  void Get(Table table, std::string_view key, Duration timeout, GetCallback done) override {
    ++calls;
    if (key == damaged) return done(absl::DataLossError("it cannot be read"));
    ScopedControlPlane::Get(table, key, timeout, std::move(done));
  }
  void Update(Table table, std::string_view key, std::string value, uint64_t expected,
              Duration timeout, CasCallback done) override {
    ++calls;
    if (holds_census && table == Table::kControl) return held.push_back(std::move(done));
    ScopedControlPlane::Update(table, key, std::move(value), expected, timeout, std::move(done));
  }
  void CountRecords(Table table, Duration timeout, CountCallback done) override {
    ++calls;
    ++counts;
    if (forced_count) return done(*forced_count);
    ScopedControlPlane::CountRecords(table, timeout, std::move(done));
  }
  bool store_recreated() const override { return lost_writes; }
  internal::Interruptions& interruptions() override { return reports; }

  internal::Interruptions reports;
  int calls = 0;
  int counts = 0;
  std::optional<StatusOr<RecordCount>> forced_count;
  std::string damaged;  // a key
  bool lost_writes = false;
  bool holds_census = false;  // its writes get no answer
  std::vector<CasCallback> held;
};

class StoreGuardTest : public ::testing::Test {
 protected:
  struct Process {
    Process(StoreGuardTest& test, const std::string& node, StoreGuardOptions options)
        : executor(test.time_.NewExecutor()),
          connection(test.store_.Connect(node, *executor)),
          plane(*connection) {
      options.cluster = "c";
      options.on_census = [this](const KnownCensus& census) { known = census; };
      options.on_acceptance = [this] { ++acceptances; };
      options.on_loss = [this] { ++losses; };
      options.clock = &test.time_;
      options.random = test.random_.get();
      guard = StoreGuard::Start(plane, *executor, std::move(options));
      store.emplace(
          plane, *executor,
          ControlPlaneStateStoreOptions{
              .cluster = "c", .clock = &test.time_, .random = test.random_.get(), .guard = guard});
    }
    ~Process() { guard->Stop(); }

    std::unique_ptr<testing::VirtualExecutor> executor;
    std::unique_ptr<EmbeddedControlPlane> connection;
    WatchedPlane plane;
    KnownCensus known;
    int acceptances = 0;
    int losses = 0;
    std::shared_ptr<StoreGuard> guard;
    std::optional<ControlPlaneStateStore> store;
  };

  std::unique_ptr<Process> Start(const std::string& node, StoreGuardOptions options = {}) {
    return std::make_unique<Process>(*this, node, std::move(options));
  }

  template <typename Result, typename Begin>
  Result Await(Begin begin) {
    std::optional<Result> result;
    begin([&](Result given) { result = std::move(given); });
    EXPECT_TRUE(time_.RunUntil([&] { return result.has_value(); }, 60s));
    return result.value();
  }

  StatusOr<ClaimedState> Claim(Process& process, const std::string& key) {
    return Await<StatusOr<ClaimedState>>([&](auto done) {
      process.store->Claim(GrainId("k", key), Epoch{0, 1, 1, ++epochs_}, 5s, done);
    });
  }
  absl::StatusCode CodeOfClaim(Process& process, const std::string& key) {
    return Claim(process, key).status().code();
  }
  StatusOr<StateClaim> Save(Process& process, const StateClaim& claim) {
    return Await<StatusOr<StateClaim>>(
        [&](auto done) { process.store->Save(claim, {.data = "x", .marks = {}}, 5s, done); });
  }
  std::string Accept(Process& process) {
    return Await<StatusOr<std::string>>([&](auto done) { process.guard->AcceptLoss(5s, done); })
        .value();
  }

  std::string Accept(Process& process, const std::string& id) {
    return Await<StatusOr<std::string>>(
               [&](auto done) { process.guard->AcceptLossById(id, 5s, done); })
        .value();
  }
  static std::string LossIdOn(Process& process) {
    return quern::internal::LossIdIn(process.guard->health().loss);
  }
  uint64_t RevisionOf(const std::string& key) {
    const std::string name = StateKey("c", GrainId("k", key));
    return Await<StatusOr<Record>>(
               [&](auto done) { operator_->Get(Table::kState, name, 1s, done); })
        .value()
        .revision;
  }

  // Saves the grains "0" to "4", and lets the census count them.
  void Fill(Process& process) {
    for (int key = 0; key < 5; ++key) {
      claims_.push_back(Save(process, Claim(process, std::to_string(key))->claim).value());
    }
    time_.RunFor(2 * kCensusLag);
  }
  void Overwrite(Table table, const std::string& key, const std::optional<std::string>& value) {
    const auto record =
        Await<StatusOr<Record>>([&](auto done) { operator_->Get(table, key, 1s, done); }).value();
    Await<CasResult>([&](auto done) {
      value ? operator_->Update(table, key, *value, record.revision, 1s, done)
            : operator_->Delete(table, key, record.revision, 1s, done);
    });
  }
  void Vanish(const std::string& key) {
    Overwrite(Table::kState, StateKey("c", GrainId("k", key)), std::nullopt);
  }
  void LoseUnflushed() {
    store_.LoseUnflushed(Table::kControl);
    store_.LoseUnflushed(Table::kState);
  }
  // Fills the store, and returns what a data folder would keep.
  KnownCensus FillAndStop() {
    const auto first = Start("first");
    Fill(*first);
    return first->known;
  }

  static constexpr auto kOk = absl::StatusCode::kOk;
  static constexpr auto kLost = absl::StatusCode::kDataLoss;

  testing::VirtualTime time_;
  std::unique_ptr<testing::VirtualExecutor> server_ = time_.NewExecutor();
  std::unique_ptr<Random> random_ = SeededRandom(11);
  EmbeddedStore store_{*server_, SeededRandom(5), {.latency_min = 1ms, .latency_max = 3ms}};
  std::unique_ptr<EmbeddedControlPlane> operator_ = store_.Connect("operator", *server_);
  uint64_t epochs_ = 0;
  std::vector<StateClaim> claims_;
};

}  // namespace quern::cluster::store_guard_test

#endif  // QUERN_TESTS_CLUSTER_STORE_GUARD_FIXTURE_H_

// A fixture with one process at a time, in virtual time, on a store that outlives it and can fail.

#ifndef QUERN_TESTS_CHANNEL_SCHEDULE_ONE_PROCESS_H_
#define QUERN_TESTS_CHANNEL_SCHEDULE_ONE_PROCESS_H_

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "grains.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/memory_state_store.h"
#include "quern/runtime/metrics.h"
#include "quern/testing/status_matchers.h"
#include "quern/testing/step_system.h"

namespace quern::schedule_test {

class FaultyStore : public MemoryStateStore {
 public:
  void Claim(const GrainId& id, const Epoch& epoch, Duration timeout,
             std::function<void(StatusOr<ClaimedState>)> done) override {
    if (IsAway(id)) return done(absl::UnavailableError("the store is away"));
    epochs[id.ToString()] = epoch;
    MemoryStateStore::Claim(id, epoch, timeout, std::move(done));
  }

  void Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
            std::function<void(StatusOr<StateClaim>)> done) override {
    if (!Admit(claim.id, done)) return;
    bytes += snapshot.data.size();
    records[claim.id.ToString()] = snapshot;
    MemoryStateStore::Save(claim, std::move(snapshot), timeout, std::move(done));
  }

  void Clear(const StateClaim& claim, Duration timeout,
             std::function<void(StatusOr<StateClaim>)> done) override {
    if (!Admit(claim.id, done)) return;
    records.erase(claim.id.ToString());
    MemoryStateStore::Clear(claim, timeout, std::move(done));
  }

  // Replaces a record while no system runs.
  void Put(const GrainId& id, const StateSnapshot& snapshot) {
    BeginRun({}, [&](const StatusOr<uint64_t>& run) {
      Claim(id, {.view_version = *run}, {}, [&](const StatusOr<ClaimedState>& claimed) {
        Save(claimed.value().claim, snapshot, {},
             [](const auto& saved) { ASSERT_TRUE(saved.ok()); });
      });
    });
  }

  std::optional<std::string> away;  // for kinds with this prefix
  // If above 0, it counts writes down. The last one is applied and not confirmed, and the store is away
  // from then on. For its system that is a crash.
  int writes_left = 0;

  std::map<std::string, int> writes;  // by kind
  size_t bytes = 0;
  std::map<std::string, StateSnapshot> records;
  std::map<std::string, Epoch> epochs;  // of the latest claim of each record

 private:
  bool IsAway(const GrainId& id) const { return away.has_value() && id.kind.starts_with(*away); }

  bool Admit(const GrainId& id, std::function<void(StatusOr<StateClaim>)>& done) {
    if (IsAway(id)) {
      done(absl::UnavailableError("the store is away"));
      return false;
    }
    ++writes[id.kind];
    if (writes_left > 0 && --writes_left == 0) {
      away = "";
      done = [done](const auto&) { done(absl::DeadlineExceededError("the store is silent")); };
    }
    return true;
  }
};

// 2030-01-01T00:00:00Z
inline constexpr WallTime kStart{std::chrono::seconds(1'893'456'000)};

class OneProcess : public ::testing::Test {
 protected:
  // Ends the system, if one runs, without a further write.
  void Crash() {
    store_->away = "";
    system_.reset();
    store_->away.reset();
    store_->writes_left = 0;
  }

  // Crashes, and starts a system whose wall clock shows `wall`.
  void Start(WallTime wall = kStart) {
    Crash();
    system_.emplace(testing::StepOptions{
        .seed = ++seed_, .system = {.logger = logger_, .state_store = store_.get()}});
    SetWall(wall);
    Host();
  }

  void StartOnAnEmptyStore() {
    Crash();
    store_ = std::make_unique<FaultyStore>();
    Start();
  }

  virtual void Host() = 0;

  void SetWall(WallTime wall) {
    static_cast<testing::FakeClock&>(system_->clock()).SetWallTime(wall);
  }
  double Metric(std::string_view name) { return system_->Metrics().Value(name); }

  uint64_t seed_ = 0;
  Logger* logger_ = &NullLogger();  // for the next Start()
  std::unique_ptr<FaultyStore> store_ = std::make_unique<FaultyStore>();
  std::optional<testing::StepSystem> system_;
};

}  // namespace quern::schedule_test

#endif  // QUERN_TESTS_CHANNEL_SCHEDULE_ONE_PROCESS_H_

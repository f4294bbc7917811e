// The connection of one process to a simulated database, which keeps what PostgreSQL does. Claims and writes
// pass through the executor of the process, so a crash or a pause can come before or after their commit.

#ifndef QUERN_NODE_TESTING_SRC_DATABASE_CONNECTION_H_
#define QUERN_NODE_TESTING_SRC_DATABASE_CONNECTION_H_

#include <chrono>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/runtime/executor.h"
#include "quern/runtime/state_catalog.h"

namespace quern::testing::internal {

class DatabaseConnection final : public StateStore, public StateCatalog {
 public:
  template <typename T>
  using Done = std::function<void(StatusOr<T>)>;

  DatabaseConnection(StateCatalog& database, Executor& executor)
      : database_(database), executor_(executor) {}

  void Claim(const GrainId& id, const Epoch& epoch, Duration timeout,
             Done<ClaimedState> done) override {
    executor_.PostAfter(kOneWay, [=, this] { states_.Claim(id, epoch, timeout, Delayed(done)); });
  }
  void Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
            Done<StateClaim> done) override {
    executor_.PostAfter(kOneWay,
                        [=, this] { states_.Save(claim, snapshot, timeout, Delayed(done)); });
  }
  void Clear(const StateClaim& claim, Duration timeout, Done<StateClaim> done) override {
    executor_.PostAfter(kOneWay, [=, this] { states_.Clear(claim, timeout, Delayed(done)); });
  }
  StatusOr<std::string> CommitScopeOf(const StateClaim&) override { return "the database"; }
  void SaveAll(std::vector<StateWrite> writes, Duration timeout,
               Done<std::vector<StateClaim>> done) override {
    executor_.PostAfter(kOneWay, [=, this] { states_.SaveAll(writes, timeout, Delayed(done)); });
  }
  void Retire(const StateClaim& claim) override { states_.Retire(claim); }
  uint64_t refused_writes() const override { return states_.refused_writes(); }
  HistoryStore* history() override { return states_.history(); }
  quern::internal::RowStore* row_store() override { return states_.row_store(); }

  StateStore& store() override { return *this; }
  void Find(const GrainId& id, Duration timeout, Done<StoredState> done) override {
    database_.Find(id, timeout, std::move(done));
  }
  Status ForEach(std::string_view kind, Duration timeout, const Visitor& visit) override {
    return database_.ForEach(kind, timeout, visit);
  }

  void List(const std::string& kind, Duration timeout, const Done<std::vector<StoredState>>& done) {
    std::vector<StoredState> states;
    const Status listed = ForEach(kind, timeout, [&states](const StoredState& state) {
      states.push_back(state);
      return absl::OkStatus();
    });
    listed.ok() ? done(std::move(states)) : done(listed);
  }

 private:
  static constexpr Duration kOneWay = std::chrono::microseconds(500);

  template <typename T>
  Done<T> Delayed(const Done<T>& done) {
    return [this, done](const StatusOr<T>& answer) {
      executor_.PostAfter(kOneWay, [done, answer] { done(answer); });
    };
  }

  StateCatalog& database_;
  StateStore& states_ = database_.store();
  Executor& executor_;
};

}  // namespace quern::testing::internal

#endif  // QUERN_NODE_TESTING_SRC_DATABASE_CONNECTION_H_

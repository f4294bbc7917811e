// A database in memory whose calls a test can make fail. For a single thread.

#ifndef QUERN_TESTS_RUNTIME_TEST_DATABASE_H_
#define QUERN_TESTS_RUNTIME_TEST_DATABASE_H_

#include <functional>
#include <utility>
#include <vector>

#include "quern/runtime/internal/row_store.h"
#include "quern/runtime/memory_state_catalog.h"

namespace quern::test {

class TestDatabase : public MemoryStateCatalog,
                     public StateStore,
                     public quern::internal::RowStore {
 public:
  template <typename T>
  using Done = std::function<void(StatusOr<T>)>;

  StateStore& store() override { return *this; }
  RowStore* row_store() override { return this; }

  void Claim(const GrainId& id, const Epoch& epoch, Duration timeout,
             Done<ClaimedState> done) override {
    inner().Claim(id, epoch, timeout, std::move(done));
  }
  void Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
            Done<StateClaim> done) override {
    if (!failure.ok()) return done(failure);
    inner().Save(claim, std::move(snapshot), timeout, std::move(done));
  }
  void Clear(const StateClaim& claim, Duration timeout, Done<StateClaim> done) override {
    inner().Clear(claim, timeout, std::move(done));
  }
  uint64_t refused_writes() const override { return 0; }

  void ReadRows(const StateClaim& claim, quern::internal::RowRange range, Duration timeout,
                Done<quern::internal::RowPage> done) override {
    range.count_max = 2;
    inner().row_store()->ReadRows(claim, std::move(range), timeout, std::move(done));
  }
  void ReadWakeUps(quern::internal::WakeUpRange range, Duration timeout,
                   Done<std::vector<quern::internal::WakeUp>> done) override {
    if (!failure.ok()) return done(failure);
    inner().row_store()->ReadWakeUps(std::move(range), timeout, std::move(done));
  }

  Status failure;  // of saves and of listings of wake-ups

 private:
  StateStore& inner() { return MemoryStateCatalog::store(); }
};

}  // namespace quern::test

#endif  // QUERN_TESTS_RUNTIME_TEST_DATABASE_H_

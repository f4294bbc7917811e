// A database in memory that may have the format of an older version, and whose calls a test can make fail.
// For a single thread.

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
    older_claims += is_older ? 1 : 0;
    inner().Claim(id, epoch, timeout, [&](StatusOr<ClaimedState> state) {
      if (state.ok()) state->keeps_rows = !is_older;
      done(std::move(state));
    });
  }
  void Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
            Done<StateClaim> done) override {
    if (!failure.ok()) return done(failure);
    if (is_older && (snapshot.rows || snapshot.wake_at))
      return done(absl::FailedPreconditionError("no rows"));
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
  void BeginRows(Duration /*timeout*/, std::function<void(Status)> done) override {
    finish_upgrade = [this, done] {
      is_older = !upgrade_failure.ok();
      done(upgrade_failure);
    };
    if (!holds_upgrade) finish_upgrade();
  }
  bool has_older_format() const override { return is_older; }

  bool is_older = false;
  int older_claims = 0;
  Status failure;  // of saves and of listings of wake-ups
  Status upgrade_failure;
  bool holds_upgrade = false;  // until the test calls `finish_upgrade`
  std::function<void()> finish_upgrade;

 private:
  StateStore& inner() { return MemoryStateCatalog::store(); }
};

}  // namespace quern::test

#endif  // QUERN_TESTS_RUNTIME_TEST_DATABASE_H_

// A store that passes its calls on, measures the writes of grains, and plays a crash at one of them.

#ifndef QUERN_TESTS_RECORD_WATCHED_STORE_H_
#define QUERN_TESTS_RECORD_WATCHED_STORE_H_

#include <cstddef>
#include <functional>
#include <utility>

#include "quern/runtime/internal/row_store.h"

namespace quern::record_test {

class WatchedStore final : public StateStore, public internal::RowStore {
 public:
  using Saved = std::function<void(StatusOr<StateClaim>)>;

  struct Counts {
    int writes = 0;
    size_t bytes = 0;
    int reads = 0;
  };

  explicit WatchedStore(StateStore& inner) : inner_(inner) {}

  // The write with this number, from 1, has an unknown outcome, and all later calls fail.
  void CrashAt(int write, bool is_applied) {
    writes_left_ = write;
    is_applied_ = is_applied;
  }
  void Crash() { has_crashed_ = true; }
  bool has_crashed() const { return has_crashed_; }
  void Recover() {
    has_crashed_ = false;
    writes_left_ = 0;
  }
  void set_offers_rows(bool offers) { offers_rows_ = offers; }

  // Returns the counts of the kind "subject" since the last call.
  Counts TakeCounts() { return std::exchange(counts_, {}); }

  void Claim(const GrainId& id, const Epoch& epoch, Duration timeout,
             std::function<void(StatusOr<ClaimedState>)> done) override {
    if (has_crashed_) return done(Crashed());
    inner_.Claim(id, epoch, timeout, std::move(done));
  }
  void Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
            Saved done) override {
    if (claim.id.kind == "subject") Count(snapshot);
    if (Passes(done)) inner_.Save(claim, std::move(snapshot), timeout, std::move(done));
  }
  void Clear(const StateClaim& claim, Duration timeout, Saved done) override {
    if (Passes(done)) inner_.Clear(claim, timeout, std::move(done));
  }
  void BeginRun(Duration timeout, std::function<void(StatusOr<uint64_t>)> done) override {
    inner_.BeginRun(timeout, std::move(done));
  }
  uint64_t refused_writes() const override { return inner_.refused_writes(); }
  HistoryStore* history() override { return inner_.history(); }
  RowStore* row_store() override {
    return offers_rows_ && inner_.row_store() != nullptr ? this : nullptr;
  }

  void ReadRows(const StateClaim& claim, internal::RowRange range, Duration timeout,
                std::function<void(StatusOr<internal::RowPage>)> done) override {
    if (has_crashed_) return done(Crashed());
    if (claim.id.kind == "subject") ++counts_.reads;
    inner_.row_store()->ReadRows(claim, std::move(range), timeout, std::move(done));
  }
  void ReadWakeUps(internal::WakeUpRange range, Duration timeout,
                   std::function<void(StatusOr<std::vector<internal::WakeUp>>)> done) override {
    if (has_crashed_) return done(Crashed());
    inner_.row_store()->ReadWakeUps(std::move(range), timeout, std::move(done));
  }

 private:
  static Status Crashed() { return absl::UnavailableError("the process has crashed"); }

  // Returns true if the write reaches the store. It may replace `done`.
  bool Passes(Saved& done) {
    if (has_crashed_) {
      done(Crashed());
      return false;
    }
    if (writes_left_ == 0 || --writes_left_ != 0) return true;
    has_crashed_ = true;
    done = [answer = std::move(done)](const StatusOr<StateClaim>&) {
      answer(absl::DeadlineExceededError("the process has crashed"));
    };
    if (!is_applied_) done(Crashed());
    return is_applied_;
  }

  void Count(const StateSnapshot& snapshot) {
    ++counts_.writes;
    counts_.bytes += snapshot.data.size() + snapshot.json.size();
    for (const auto& mark : snapshot.marks) counts_.bytes += mark.first.size() + sizeof mark.second;
    if (!snapshot.rows.has_value()) return;
    for (const internal::StoredRow& row : snapshot.rows->changes) {
      counts_.bytes += row.key.size() + row.data.value_or("").size();
    }
  }

  StateStore& inner_;
  bool offers_rows_ = true;
  bool has_crashed_ = false;
  bool is_applied_ = false;
  int writes_left_ = 0;
  Counts counts_;
};

}  // namespace quern::record_test

#endif  // QUERN_TESTS_RECORD_WATCHED_STORE_H_

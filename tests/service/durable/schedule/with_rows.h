// A OneProcess whose store can keep rows, and has a catalog.

#ifndef QUERN_TESTS_CHANNEL_SCHEDULE_WITH_ROWS_H_
#define QUERN_TESTS_CHANNEL_SCHEDULE_WITH_ROWS_H_

#include <set>

#include "one_process.h"
#include "quern/runtime/internal/row_store.h"
#include "quern/runtime/state_catalog.h"

namespace quern::schedule_test {

class StoreWithRows : public FaultyStore, public StateCatalog {
 public:
  void Claim(const GrainId& id, const Epoch& epoch, Duration timeout,
             std::function<void(StatusOr<ClaimedState>)> done) override {
    claimed.insert(id);
    FaultyStore::Claim(id, epoch, timeout, std::move(done));
  }
  internal::RowStore* row_store() override { return has_rows ? own_row_store() : nullptr; }

  StateStore& store() override { return *this; }
  void Find(const GrainId& id, Duration /*timeout*/,
            std::function<void(StatusOr<StoredState>)> done) override {
    const auto found = records.find(id.ToString());
    const bool exists = found != records.end();
    done(StoredState{id, epochs[id.ToString()], exists, exists ? found->second : StateSnapshot()});
  }
  Status ForEach(std::string_view /*kind*/, Duration /*timeout*/,
                 const Visitor& /*visit*/) override {
    return absl::UnimplementedError("it is only the target of imports");
  }

  bool has_rows = true;
  std::set<GrainId> claimed;
};

class WithRows : public OneProcess {
 protected:
  ~WithRows() override { Crash(); }

  void StartOnANewStore(bool has_rows = true) {
    Crash();
    store_ = std::make_unique<StoreWithRows>();
    store().has_rows = has_rows;
    Start();
  }
  StoreWithRows& store() { return static_cast<StoreWithRows&>(*store_); }
};

}  // namespace quern::schedule_test

#endif  // QUERN_TESTS_CHANNEL_SCHEDULE_WITH_ROWS_H_

#include "quern/runtime/memory_state_catalog.h"

#include <utility>

#include "state/memory_records.h"

namespace quern {

class MemoryStateCatalog::Store : public StateStore {
 public:
  explicit Store(std::function<Status(const GrainId&)> check_save)
      : check_save_(std::move(check_save)) {}

  void Claim(const GrainId& id, const Epoch& epoch, Duration,
             std::function<void(StatusOr<ClaimedState>)> done) override {
    done(records_.Claim(id, epoch, /*keeps_rows=*/true));
  }
  void Save(const StateClaim& claim, StateSnapshot snapshot, Duration,
            std::function<void(StatusOr<StateClaim>)> done) override {
    if (Status allowed = CheckSave(claim); !allowed.ok()) return done(allowed);
    done(records_.Write(claim, &snapshot));
  }
  void Clear(const StateClaim& claim, Duration,
             std::function<void(StatusOr<StateClaim>)> done) override {
    done(records_.Write(claim, nullptr));
  }
  StatusOr<std::string> CommitScopeOf(const StateClaim&) override { return "memory"; }
  void SaveAll(std::vector<StateWrite> writes, Duration,
               std::function<void(StatusOr<std::vector<StateClaim>>)> done) override {
    for (const StateWrite& write : writes) {
      if (Status allowed = CheckSave(write.claim); !allowed.ok()) return done(allowed);
    }
    done(records_.WriteAll(std::move(writes)));
  }
  void BeginRun(Duration, std::function<void(StatusOr<uint64_t>)> done) override {
    done(records_.NextRun());
  }
  void Retire(const StateClaim& claim) override { records_.Retire(claim); }
  uint64_t refused_writes() const override { return records_.refused(); }
  bool seen_by_other_processes() const override { return false; }
  HistoryStore* history() override { return &records_; }
  internal::RowStore* row_store() override { return &records_; }

  const internal::MemoryRecords& records() const { return records_; }

 private:
  Status CheckSave(const StateClaim& claim) const {
    return check_save_ == nullptr ? Status() : check_save_(claim.id);
  }

  const std::function<Status(const GrainId&)> check_save_;
  internal::MemoryRecords records_;
};

MemoryStateCatalog::MemoryStateCatalog() : MemoryStateCatalog(nullptr) {}
MemoryStateCatalog::MemoryStateCatalog(std::function<Status(const GrainId&)> check_save)
    : store_(std::make_unique<Store>(std::move(check_save))) {}
MemoryStateCatalog::~MemoryStateCatalog() = default;

StateStore& MemoryStateCatalog::store() { return *store_; }

void MemoryStateCatalog::Find(const GrainId& id, Duration /*timeout*/,
                              std::function<void(StatusOr<StoredState>)> done) {
  done(store_->records().Find(id));
}

Status MemoryStateCatalog::ForEach(std::string_view kind, Duration /*timeout*/,
                                   const Visitor& visit) {
  for (const GrainId& id : store_->records().Ids(kind)) {
    const StoredState state = store_->records().Find(id);
    if (!state.exists) continue;
    if (Status visited = visit(state); !visited.ok()) return visited;
  }
  return absl::OkStatus();
}

}  // namespace quern

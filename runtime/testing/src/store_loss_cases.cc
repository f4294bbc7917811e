#include "quern/testing/internal/store_loss_cases.h"

#include <map>
#include <set>
#include <utility>
#include <vector>

#include "quern/runtime/internal/store_audit.h"
#include "state/audit_calls.h"

namespace quern::internal {
namespace {

// A store in front of another one, which can undo its saves.
class RewindableStore final : public StateStore {
 public:
  using Saved = std::function<void(StatusOr<StateClaim>)>;
  using Saves = std::vector<std::pair<GrainId, StateSnapshot>>;

  RewindableStore(StateStore& first, StateStore& second)
      : first_(first), second_{.store = second, .timeout = StoreAudit::Request().timeout} {}

  void Claim(const GrainId& id, const Epoch& epoch, Duration timeout,
             std::function<void(StatusOr<ClaimedState>)> done) override {
    ids_.insert(id);
    first_.Claim(id, epoch, timeout, std::move(done));
  }
  void Save(const StateClaim& claim, StateSnapshot snapshot, Duration timeout,
            Saved done) override {
    saves_.emplace_back(claim.id, snapshot);
    first_.Save(claim, std::move(snapshot), timeout, std::move(done));
  }
  void Clear(const StateClaim& claim, Duration timeout, Saved done) override {
    first_.Clear(claim, timeout, std::move(done));
  }
  uint64_t refused_writes() const override { return first_.refused_writes(); }
  RowStore* row_store() override { return first_.row_store(); }

  const Saves& saves() const { return saves_; }

  // Gives all records the contents that they would have after only these saves.
  Status Replay(const Saves& saves) {
    const std::map<GrainId, StateSnapshot> contents(saves.rbegin(), saves.rend());
    Status status;
    for (const GrainId& id : ids_) {
      const StatusOr<ClaimedState> record = second_.Claim(id);
      if (!record.ok()) return record.status();
      const auto write = [&](auto done) {
        if (!contents.contains(id))
          return second_.store.Clear(record->claim, second_.timeout, done);
        second_.store.Save(record->claim, contents.at(id), second_.timeout, done);
      };
      status.Update(second_.Await<StateClaim>(write).status());
    }
    saves_ = saves;
    return status;
  }

 private:
  StateStore& first_;
  const AuditCalls second_;
  std::set<GrainId> ids_;
  Saves saves_;
};

}  // namespace

std::string VerdictsAfter(StoreMishap mishap, StateStore& first, StateStore& second) {
  RewindableStore store(first, second);
  Status status;
  const auto verdict = [&status](StoreAudit& audit, const StoreAudit::Request& request = {}) {
    status.Update(audit.Run(request).status());
    return std::string(audit.loss().empty() ? "intact" : "lost");
  };
  StoreAudit foreign(store), running(store), witnessed(store), follower(store);
  std::map<StoreMishap, RewindableStore::Saves> left;
  verdict(foreign);
  left[StoreMishap::kIsForeign] = store.saves();
  status.Update(store.Replay({}));
  verdict(running);
  left[StoreMishap::kGoesBack] = store.saves();
  verdict(running);
  left[StoreMishap::kLosesItsLastCommit] = store.saves();
  verdict(running);
  left[StoreMishap::kIsCopiedWhole] = store.saves();
  const StoreAudit::Request with_witness = {.witnessed = {running.mark()}};

  // The second replay removes the report, so that each process has to find the loss by itself.
  status.Update(store.Replay(left[mishap]));
  const std::string at_start = verdict(witnessed, with_witness);
  if (!witnessed.loss().empty()) status.Update(store.Replay(left[mishap]));
  std::string verdicts = verdict(running) + " " + at_start;
  verdicts += " " + verdict(follower);
  verdict(follower, {.accepts_loss = true});
  verdicts += ", then " + verdict(running);
  verdicts += " " + verdict(witnessed, with_witness);
  return status.ok() ? verdicts : status.ToString();
}

}  // namespace quern::internal

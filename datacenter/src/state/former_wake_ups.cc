#include "state/former_wake_ups.h"

#include <utility>

#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/row_store.h"
#include "state/home_record.h"

namespace quern::datacenter {

void FormerWakeUps::OnClaimed(const ClaimedState& state) {
  if (context_.options.own->row_store() == nullptr) return;
  if (!quern::internal::WakeUpOf(state.snapshot).has_value()) return;
  const absl::MutexLock lock(&mutex_);
  // A grain that ends without a write stays noted. Forgetting one costs at most needless wake-ups.
  if (noted_.size() >= kFormerWakeUpsMax) noted_.erase(noted_.begin());
  noted_.insert(state.claim.id);
}

bool FormerWakeUps::IsNoted(const GrainId& id) const {
  const absl::MutexLock lock(&mutex_);
  return noted_.contains(id);
}

void FormerWakeUps::Delete(const StateClaim& claim, Duration timeout, std::function<void()> done) {
  const auto end = [this, id = claim.id, done = std::move(done)](const StatusOr<StateClaim>& last) {
    if (last.ok()) {
      const absl::MutexLock lock(&mutex_);
      noted_.erase(id);
    }
    done();
  };
  const auto claimed =
      [this, end, deadline = TimeAfter(context_.Now(), timeout)](StatusOr<ClaimedState> former) {
        if (!former.ok()) return end(former.status());
        StateStore& own = *context_.options.own;
        if (!former->exists) own.Retire(former->claim);
        HomeRecord record = HomeRecord::Decode(former->exists, std::move(former->snapshot));
        if (!quern::internal::WakeUpOf(record.snapshot).has_value()) return end(former->claim);
        record.snapshot.rows.emplace();  // they stay
        own.Save(former->claim, std::move(record).Encode(), deadline - context_.Now(),
                 context_.executor->Wrap<StatusOr<StateClaim>>(end));
      };
  context_.options.own->Claim(claim.id, WithoutTerm(claim.epoch), timeout,
                              context_.executor->Wrap<StatusOr<ClaimedState>>(claimed));
}

}  // namespace quern::datacenter

#include "state/reconciliation.h"

#include "quern/cluster/control_plane_state_catalog.h"

namespace quern::datacenter {
namespace {

// The other half remains for the saves of running grains.
constexpr size_t kQueuedMax = kMirrorCopiesMax / 2;

}  // namespace

void Reconciliation::Start() {
  List(std::string(kMirrorKind),
       [this](const States& announced) { announced.empty() ? End(absl::OkStatus()) : Advance(); });
}

void Reconciliation::List(std::string kind, std::function<void(const States&)> next) {
  listing_ = true;
  auto take = context_.executor->Wrap<StatusOr<States>>(
      [self = shared_from_this(), next = std::move(next)](const StatusOr<States>& states) {
        self->listing_ = false;
        states.ok() ? next(*states) : self->End(states.status());
      });
  // A store that has lost state may list old working copies, or too few. One audit follows the first listing.
  auto listed = [guard = context_.own_guard, is_first = next_shard_ == 0,
                 take = std::move(take)](StatusOr<States> states) {
    const bool is_trusted =
        guard == nullptr ||
        (!is_first && guard->finding() == cluster::StoreGuard::Finding::kIntact);
    if (is_trusted || !states.ok()) return take(std::move(states));
    guard->Verify(kMirrorListTimeout, [take, states](const Status& verdict) {
      verdict.ok() ? take(states) : take(verdict);
    });
  };
  const HomeStateStoreOptions& options = context_.options;
  if (options.list_own) return options.list_own(kind, kMirrorListTimeout, std::move(listed));
  cluster::ListStoredStates(*options.own_plane, options.cluster, kind, kMirrorListTimeout,
                            std::move(listed));
}

// The copy takes the epoch of the last claim, not that of the last save. That claim's own copy may have
// claimed the global record and crashed before it wrote.
void Reconciliation::OnShard(const States& states) {
  for (const StoredState& state : states) {
    HomeRecord record = HomeRecord::Decode(state.exists, state.snapshot);
    if (state.epoch.home_term != term_ || !record.grain.Validate().ok()) continue;
    if (!record.version.has_value() || record.version->epoch.home_term != term_) continue;
    GrainId id = record.grain;
    listed_.push_back({std::move(id), state.epoch, std::move(record), /*found=*/true});
  }
  Advance();
}

void Reconciliation::Advance() {
  if (done_ == nullptr) return;
  for (; !listed_.empty() && queued_ < kQueuedMax; listed_.pop_back()) {
    ++queued_;
    queue_.Add(std::move(listed_.back()), [self = shared_from_this()](const Status& copied) {
      --self->queued_;
      copied.ok() ? self->Advance() : self->End(copied);
    });
  }
  if (!listed_.empty() || listing_) return;
  if (next_shard_ < kMirrorShards) {
    return List(ShardKind(next_shard_++), [this](const States& states) { OnShard(states); });
  }
  if (queued_ == 0) End(absl::OkStatus());
}

void Reconciliation::End(const Status& status) {
  if (done_ != nullptr) std::exchange(done_, nullptr)(status);
}

}  // namespace quern::datacenter

#include "directory/local_activations.h"

#include "directory/local_permit.h"

namespace quern::cluster::internal {
namespace {

constexpr size_t kLocalShards = 32;
// More activations than this start only through the executor, which has a limit of its own.
constexpr size_t kStartingPerShardMax = 256;

}  // namespace

LocalActivations::LocalActivations(Activate activate, std::shared_ptr<Executor> executor,
                                   Clock& clock)
    : activate_(std::move(activate)),
      executor_(std::move(executor)),
      clock_(&clock),
      shards_(kLocalShards) {}

// ---- Any thread

bool LocalActivations::TryActivate(const GrainId& id, Time deadline,
                                   GrainDirectory::LocateDone done) {
  if (!enabled()) return false;
  const size_t hash = GrainIdHash()(id);
  Shard& shard = shards_[IndexOf(hash)];
  const absl::MutexLock placing(&shard.placing);
  if (shard.permit == nullptr || !shard.permit->Covers(id) || shard.claims.contains(hash)) {
    return false;
  }
  const Time now = clock_->Now();
  if (now >= shard.serving_until || deadline < TimeAfter(now, kLocalDeadlineMin)) return false;
  Epoch epoch;
  {
    const absl::MutexLock lock(&shard.mutex);
    if (shard.starting.size() >= kStartingPerShardMax || shard.active.contains(id)) return false;
    const auto [start, is_new] = shard.starting.try_emplace(id);
    if (!is_new) return false;
    start->second = {shard.permit->LocationAt(NextCounter()), std::move(done), deadline};
    epoch = start->second.location.epoch;
    ++placements_;
  }
  WatchStarts();
  activate_(id, epoch,
            [self = shared_from_this(), id, epoch](const StatusOr<ActivationInfo>& info) {
              self->OnStarted(id, epoch, info);
            });
  return true;
}

void LocalActivations::OnStarted(const GrainId& id, const Epoch& epoch,
                                 const StatusOr<ActivationInfo>& info) {
  if (info.ok() && info->epoch == epoch) {
    Shard& shard = shards_[IndexOf(GrainIdHash()(id))];
    absl::ReleasableMutexLock lock(&shard.mutex);
    const auto found = shard.starting.find(id);
    if (found != shard.starting.end() && found->second.location.epoch == epoch) {
      const auto start = shard.starting.extract(found);
      shard.active.emplace(id, epoch);
      lock.Release();
      return start.mapped().caller(std::move(start.mapped().location));
    }
  }
  executor_->Post([self = shared_from_this(), id, epoch, info] {
    if (self->roles_ == nullptr) return;
    self->HandOver(id);
    self->roles_->OnStarted(id, epoch, info);
  });
}

// HandOverSlowOnes() clears the flag before it locks the shards, and TryActivate() reads it after it has
// added its grain under that lock. So either the timer sees the grain, or the thread sets a new timer.
void LocalActivations::WatchStarts() {
  if (watching_.load() || watching_.exchange(true)) return;
  executor_->PostAfter(kLocalStartPatience, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->HandOverSlowOnes();
  });
}

// ---- The executor

void LocalActivations::HandOverSlowOnes() {
  watching_.store(false);
  if (roles_ == nullptr) return;
  bool has_young = false;
  const std::vector<GrainId> slow = Starting([&has_young](Start& start) {
    has_young = has_young || !start.is_old;
    return std::exchange(start.is_old, true);
  });
  for (const GrainId& id : slow) HandOver(id);
  if (!slow.empty()) roles_->OnSlowOnesAdopted();
  if (has_young) WatchStarts();
}

std::vector<GrainId> LocalActivations::Starting(absl::FunctionRef<bool(Start&)> selects) {
  std::vector<GrainId> ids;
  for (Shard& shard : shards_) {
    const absl::MutexLock lock(&shard.mutex);
    for (auto& [id, start] : shard.starting) {
      if (selects(start)) ids.push_back(id);
    }
  }
  return ids;
}

void LocalActivations::SetPermit(const std::shared_ptr<const LocalPermit>& permit) {
  for (Shard& shard : shards_) {
    const absl::MutexLock placing(&shard.placing);
    shard.permit = permit;
  }
}

void LocalActivations::SetServingUntil(Time until) {
  for (Shard& shard : shards_) {
    const absl::MutexLock placing(&shard.placing);
    shard.serving_until = until;
  }
}

LocalActivations::Claim LocalActivations::Take(const GrainId& id) {
  if (!enabled()) return {};
  const size_t hash = GrainIdHash()(id);
  Shard& shard = shards_[IndexOf(hash)];
  {
    const absl::MutexLock placing(&shard.placing);
    shard.claims.insert(hash);
  }
  Claim claim(this, hash);
  if (std::optional<Grain> grain = Extract(shard, id)) {
    ++removed_;
    roles_->Adopt(id, *std::move(grain));
  }
  return claim;
}

void LocalActivations::Release(size_t hash) {
  Shard& shard = shards_[IndexOf(hash)];
  const absl::MutexLock placing(&shard.placing);
  shard.claims.erase(shard.claims.find(hash));
}

std::optional<LocalActivations::Grain> LocalActivations::Extract(Shard& shard, const GrainId& id) {
  const absl::MutexLock lock(&shard.mutex);
  if (const auto active = shard.active.extract(id)) return Grain{active.mapped()};
  const auto starting = shard.starting.extract(id);
  if (starting.empty()) return std::nullopt;
  Start& start = starting.mapped();
  return Grain{start.location.epoch, std::move(start.caller), start.deadline};
}

void LocalActivations::HandOverIf(absl::FunctionRef<bool(const GrainId&)> selects) {
  for (Shard& shard : shards_) {
    std::vector<GrainId> ids;
    {
      const absl::MutexLock lock(&shard.mutex);
      for (const auto& [id, start] : shard.starting) {
        if (selects(id)) ids.push_back(id);
      }
      for (const auto& [id, epoch] : shard.active) {
        if (selects(id)) ids.push_back(id);
      }
    }
    for (const GrainId& id : ids) HandOver(id);
  }
}

void LocalActivations::HandOverStarting() {
  for (const GrainId& id : Starting([](const Start&) { return true; })) HandOver(id);
}

bool LocalActivations::End(const GrainId& id, const Epoch& epoch) {
  if (!enabled()) return false;
  Shard& shard = shards_[IndexOf(GrainIdHash()(id))];
  const absl::MutexLock lock(&shard.mutex);
  const auto found = shard.active.find(id);
  if (found == shard.active.end() || found->second != epoch) return false;
  shard.active.erase(found);
  ++removed_;
  return true;
}

Epoch LocalActivations::EpochOf(const GrainId& id) const {
  if (!enabled()) return {};
  const Shard& shard = shards_[IndexOf(GrainIdHash()(id))];
  const absl::MutexLock lock(&shard.mutex);
  if (const auto found = shard.active.find(id); found != shard.active.end()) return found->second;
  const auto found = shard.starting.find(id);
  return found == shard.starting.end() ? Epoch() : found->second.location.epoch;
}

void LocalActivations::AppendTo(std::vector<ActivationInfo>* all) const {
  for (const Shard& shard : shards_) {
    const absl::MutexLock lock(&shard.mutex);
    for (const auto& [id, start] : shard.starting) {
      all->push_back({id, start.location.epoch, ActivationState::kActivating});
    }
    for (const auto& [id, epoch] : shard.active) {
      all->push_back({id, epoch, ActivationState::kActive});
    }
  }
}

void LocalActivations::RaiseCounter(uint64_t at_least) {
  for (uint64_t now = counter_.load(); now < at_least;) {
    if (counter_.compare_exchange_weak(now, at_least)) return;
  }
}

}  // namespace quern::cluster::internal

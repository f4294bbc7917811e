#include "directory/local_activations.h"

#include "directory/local_permit.h"

namespace quern::cluster::internal {
namespace {

constexpr size_t kLocalShards = 32;
// More activations than this start only through the executor, which has a limit of its own.
constexpr size_t kStartingPerShardMax = 256;

bool Repeats(const LocalActivations::Record& wanted, const LocalActivations::Record& known) {
  if (wanted.part != known.part || wanted.host != known.host) return false;
  return wanted.epoch.counter == 0 ? wanted.epoch.home_term == known.epoch.home_term
                                   : wanted.epoch == known.epoch;
}

}  // namespace

LocalActivations::LocalActivations(Activate activate, std::shared_ptr<Executor> executor,
                                   Clock& clock)
    : activate_(std::move(activate)),
      executor_(std::move(executor)),
      clock_(&clock),
      shards_(kLocalShards) {}

// ---- Any thread

LocalActivations::Start* LocalActivations::Shard::FindStarting(const GrainKey& key) {
  return starting.Find(key.table_id(), [&](const Start& one) { return key.Names(one.placed->id); });
}

std::unique_ptr<LocalActivations::Placed>* LocalActivations::Shard::FindActive(
    const GrainKey& key) {
  return active.Find(key.table_id(), [&](const auto& placed) { return key.Names(placed->id); });
}

LocalActivations::Shard& LocalActivations::ShardOf(size_t hash) const {
  return shards_[(hash >> 48) % kLocalShards];
}

std::shared_ptr<const LocalPermit> LocalActivations::PermitFor(const GrainId& id) {
  Shard& shard = ShardOf(GrainIdHash()(id));
  const absl::MutexLock placing(&shard.placing);
  return shard.permit;
}

void LocalActivations::TakeStep(const GrainId& id, const PlacementStep& step, bool only_new,
                                StepDone done) {
  if (const std::optional<StepResult> result = Begin(id, step, only_new, done)) done(*result);
}

std::optional<StepResult> LocalActivations::Begin(const GrainId& id, const PlacementStep& step,
                                                  bool only_new, StepDone& done) {
  const GrainKey key(id);
  Shard& shard = ShardOf(key.hash);
  ABSL_TS_UNCHECKED_READ(shard.active).Prefetch(key.table_id());
  const absl::MutexLock placing(&shard.placing);
  if (shard.permit == nullptr || shard.claims.contains(key.hash)) return StepResult();
  const std::optional<Part> part = shard.permit->PartIn(id, step);
  if (!part.has_value() || clock_->Now() >= shard.serving_until) return StepResult();
  if (part == Part::kOwner && step.epoch.counter != 0) {
    Settle(shard, key, step.epoch);
    return StepResult();
  }
  Record record{.epoch = step.epoch, .host = step.host, .part = *part};
  {
    const absl::MutexLock lock(&shard.mutex);
    if (const auto* const active = shard.FindActive(key)) {
      const Record& known = (*active)->record;
      return !only_new && Repeats(record, known) ? StepResult{known.epoch, true} : StepResult();
    }
    if (!shard.permit->IsOfThisView(step.epoch)) return StepResult();
    if (Start* const start = shard.FindStarting(key)) {
      const Record& known = start->placed->record;
      if (only_new || !Repeats(record, known)) return StepResult();
      if (part == Part::kOwner) return StepResult{known.epoch};
      start->callers.push_back(std::move(done));
      return std::nullopt;
    }
    if (shard.starting.size() >= kStartingPerShardMax) return StepResult();
    if (part != Part::kHost) {
      record.epoch.counter = NextCounter();
      ++placements_;
    } else if (step.epoch <= ended_.Below(id, step.epoch.home_term)) {
      return StepResult();
    }
    ++CountOf(*part);
    Start& start = shard.starting.Add(key.table_id()) = {std::make_unique<Placed>(id, record)};
    if (part != Part::kOwner) start.callers.push_back(std::move(done));
  }
  WatchStarts();
  if (part == Part::kOwner) return StepResult{record.epoch};
  activate_(
      id, record.epoch,
      [self = shared_from_this(), id, hash = key.hash, epoch = record.epoch](
          const StatusOr<ActivationInfo>& info) { self->OnStarted({id, hash}, epoch, info); });
  return std::nullopt;
}

std::optional<LocalActivations::Callers> LocalActivations::Settle(Shard& shard, const GrainKey& key,
                                                                  const Epoch& epoch) {
  const absl::MutexLock lock(&shard.mutex);
  Start* const found = shard.FindStarting(key);
  if (found == nullptr || found->placed->record.epoch != epoch) return std::nullopt;
  std::unique_ptr<Placed>& active = shard.active.Add(key.table_id());
  active = std::move(found->placed);
  active->record.is_active = true;
  Callers callers = std::move(found->callers);
  shard.starting.Erase(found);
  return callers;
}

void LocalActivations::OnStarted(const GrainKey& key, const Epoch& epoch,
                                 const StatusOr<ActivationInfo>& info) {
  if (info.ok() && info->epoch == epoch) {
    if (const auto callers = Settle(ShardOf(key.hash), key, epoch)) {
      for (const StepDone& caller : *callers) caller({epoch, true});
      return;
    }
  }
  executor_->Post([self = shared_from_this(), id = *key.id, epoch, info] {
    if (self->roles_ == nullptr) return;
    self->HandOver(id);
    self->roles_->OnStarted(id, epoch, info);
  });
}

// HandOverSlowOnes() clears the flag before it locks the shards, and Begin() reads it after it has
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
  const std::vector<GrainId> slow = Starting([&has_young](const Start& start) {
    has_young = has_young || !start.is_old;
    return std::exchange(start.is_old, true);
  });
  for (const GrainId& id : slow) HandOver(id);
  if (!slow.empty()) roles_->OnSlowOnesAdopted();
  if (has_young) WatchStarts();
}

std::vector<GrainId> LocalActivations::Starting(absl::FunctionRef<bool(const Start&)> selects) {
  std::vector<GrainId> ids;
  for (Shard& shard : shards_) {
    const absl::MutexLock lock(&shard.mutex);
    shard.starting.ForEach([&](uint64_t, const Start& start) {
      if (selects(start)) ids.push_back(start.placed->id);
    });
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
  const GrainKey key(id);
  Shard& shard = ShardOf(key.hash);
  {
    const absl::MutexLock placing(&shard.placing);
    shard.claims.insert(key.hash);
  }
  Claim claim(this, key.hash);
  if (const std::optional<Start> taken = Extract(shard, key)) {
    --CountOf(taken->placed->record.part);
    roles_->Adopt(id, taken->placed->record);
    for (const StepDone& caller : taken->callers) caller({});
  }
  return claim;
}

void LocalActivations::Release(size_t hash) {
  Shard& shard = ShardOf(hash);
  const absl::MutexLock placing(&shard.placing);
  shard.claims.erase(shard.claims.find(hash));
  quern::internal::ShrinkIfSparse(shard.claims);
}

std::optional<LocalActivations::Start> LocalActivations::Extract(Shard& shard,
                                                                 const GrainKey& key) {
  const absl::MutexLock lock(&shard.mutex);
  std::optional<Start> taken;
  if (auto* const active = shard.FindActive(key)) {
    taken = Start{std::move(*active)};
    shard.active.Erase(active);
    shard.active.ShrinkIfSparse();
  } else if (Start* const starting = shard.FindStarting(key)) {
    taken = std::move(*starting);
    shard.starting.Erase(starting);
  }
  return taken;
}

void LocalActivations::HandOverIf(absl::FunctionRef<bool(const GrainId&, const Record&)> selects) {
  std::vector<GrainId> ids;
  ForEach([&](const GrainId& id, const Record& record) {
    if (selects(id, record)) ids.push_back(id);
  });
  for (const GrainId& id : ids) HandOver(id);
}

void LocalActivations::HandOverStarting() {
  for (const GrainId& id : Starting([](const Start&) { return true; })) HandOver(id);
}

bool LocalActivations::End(const GrainId& id, const Epoch& epoch) {
  if (!enabled()) return false;
  const GrainKey key(id);
  Shard& shard = ShardOf(key.hash);
  const absl::MutexLock lock(&shard.mutex);
  const auto* const active = shard.FindActive(key);
  if (active == nullptr) return false;
  if (const Record& its = (*active)->record; its.epoch != epoch || its.part != Part::kBoth)
    return false;
  shard.active.Erase(active);
  shard.active.ShrinkIfSparse();
  --CountOf(Part::kBoth);
  return true;
}

Epoch LocalActivations::EpochOf(const GrainId& id) const {
  if (!enabled()) return {};
  const GrainKey key(id);
  Shard& shard = ShardOf(key.hash);
  const absl::MutexLock lock(&shard.mutex);
  const auto hosted = [](const Placed& its) {
    return its.record.part == Part::kOwner ? Epoch() : its.record.epoch;
  };
  if (const auto* const active = shard.FindActive(key)) return hosted(**active);
  const Start* const starting = shard.FindStarting(key);
  return starting == nullptr ? Epoch() : hosted(*starting->placed);
}

void LocalActivations::ForEach(absl::FunctionRef<void(const GrainId&, const Record&)> visit) const {
  const auto show = [&](const Placed& placed) { visit(placed.id, placed.record); };
  for (const Shard& shard : shards_) {
    const absl::MutexLock lock(&shard.mutex);
    shard.starting.ForEach([&](uint64_t, const Start& start) { show(*start.placed); });
    shard.active.ForEach([&](uint64_t, const auto& placed) { show(*placed); });
  }
}

void LocalActivations::RaiseCounter(uint64_t at_least) {
  for (uint64_t now = counter_.load(); now < at_least;) {
    if (counter_.compare_exchange_weak(now, at_least)) return;
  }
}

}  // namespace quern::cluster::internal

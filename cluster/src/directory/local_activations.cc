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

std::shared_ptr<const LocalPermit> LocalActivations::PermitFor(const GrainId& id) {
  Shard& shard = shards_[IndexOf(GrainIdHash()(id))];
  const absl::MutexLock placing(&shard.placing);
  return shard.permit;
}

void LocalActivations::TakeStep(const GrainId& id, const PlacementStep& step, bool only_new,
                                StepDone done) {
  if (const std::optional<StepResult> result = Begin(id, step, only_new, done)) done(*result);
}

std::optional<StepResult> LocalActivations::Begin(const GrainId& id, const PlacementStep& step,
                                                  bool only_new, StepDone& done) {
  const size_t hash = GrainIdHash()(id);
  Shard& shard = shards_[IndexOf(hash)];
  const absl::MutexLock placing(&shard.placing);
  if (shard.permit == nullptr || shard.claims.contains(hash)) return StepResult();
  const std::optional<Part> part = shard.permit->PartIn(id, step);
  if (!part.has_value() || clock_->Now() >= shard.serving_until) return StepResult();
  if (part == Part::kOwner && step.epoch.counter != 0) {
    Settle(shard, id, step.epoch);
    return StepResult();
  }
  Record record{.epoch = step.epoch, .host = step.host, .part = *part};
  {
    const absl::MutexLock lock(&shard.mutex);
    if (const auto known = shard.active.find(id); known != shard.active.end()) {
      return !only_new && Repeats(record, known->second) ? StepResult{known->second.epoch, true}
                                                         : StepResult();
    }
    if (!shard.permit->IsOfThisView(step.epoch)) return StepResult();
    if (shard.starting.size() >= kStartingPerShardMax || shard.starting.contains(id))
      return StepResult();
    if (part != Part::kHost) {
      record.epoch.counter = NextCounter();
      ++placements_;
    } else if (step.epoch <= ended_.Below(id, step.epoch.home_term)) {
      return StepResult();
    }
    ++CountOf(*part);
    shard.starting.emplace(id, Start{record, part == Part::kOwner ? nullptr : std::move(done)});
  }
  WatchStarts();
  if (part == Part::kOwner) return StepResult{record.epoch};
  activate_(id, record.epoch,
            [self = shared_from_this(), id, epoch = record.epoch](
                const StatusOr<ActivationInfo>& info) { self->OnStarted(id, epoch, info); });
  return std::nullopt;
}

std::optional<StepDone> LocalActivations::Settle(Shard& shard, const GrainId& id,
                                                 const Epoch& epoch) {
  const absl::MutexLock lock(&shard.mutex);
  const auto found = shard.starting.find(id);
  if (found == shard.starting.end() || found->second.record.epoch != epoch) return std::nullopt;
  const auto start = shard.starting.extract(found);
  start.mapped().record.is_active = true;
  shard.active.emplace(std::move(start.key()), start.mapped().record);
  return std::move(start.mapped().caller);
}

void LocalActivations::OnStarted(const GrainId& id, const Epoch& epoch,
                                 const StatusOr<ActivationInfo>& info) {
  if (info.ok() && info->epoch == epoch) {
    Shard& shard = shards_[IndexOf(GrainIdHash()(id))];
    if (const auto caller = Settle(shard, id, epoch)) return (*caller)({epoch, true});
  }
  executor_->Post([self = shared_from_this(), id, epoch, info] {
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
  if (const std::optional<Start> taken = Extract(shard, id)) {
    --CountOf(taken->record.part);
    roles_->Adopt(id, taken->record);
    if (taken->caller) taken->caller({});
  }
  return claim;
}

void LocalActivations::Release(size_t hash) {
  Shard& shard = shards_[IndexOf(hash)];
  const absl::MutexLock placing(&shard.placing);
  shard.claims.erase(shard.claims.find(hash));
  quern::internal::ShrinkIfSparse(shard.claims);
}

std::optional<LocalActivations::Start> LocalActivations::Extract(Shard& shard, const GrainId& id) {
  const absl::MutexLock lock(&shard.mutex);
  quern::internal::ShrinkIfSparse(shard.active);
  if (const auto active = shard.active.extract(id)) return Start{active.mapped()};
  const auto starting = shard.starting.extract(id);
  if (starting.empty()) return std::nullopt;
  return std::move(starting.mapped());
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
  Shard& shard = shards_[IndexOf(GrainIdHash()(id))];
  const absl::MutexLock lock(&shard.mutex);
  const auto found = shard.active.find(id);
  if (found == shard.active.end() || found->second.epoch != epoch) return false;
  if (found->second.part != Part::kBoth) return false;
  shard.active.erase(found);
  quern::internal::ShrinkIfSparse(shard.active);
  --CountOf(Part::kBoth);
  return true;
}

Epoch LocalActivations::EpochOf(const GrainId& id) const {
  if (!enabled()) return {};
  const Shard& shard = shards_[IndexOf(GrainIdHash()(id))];
  const absl::MutexLock lock(&shard.mutex);
  const auto hosted = [](const Record& its) {
    return its.part == Part::kOwner ? Epoch() : its.epoch;
  };
  if (const auto found = shard.active.find(id); found != shard.active.end())
    return hosted(found->second);
  const auto found = shard.starting.find(id);
  return found == shard.starting.end() ? Epoch() : hosted(found->second.record);
}

void LocalActivations::ForEach(absl::FunctionRef<void(const GrainId&, const Record&)> visit) const {
  for (const Shard& shard : shards_) {
    const absl::MutexLock lock(&shard.mutex);
    for (const auto& [id, start] : shard.starting) visit(id, start.record);
    for (const auto& [id, record] : shard.active) visit(id, record);
  }
}

void LocalActivations::RaiseCounter(uint64_t at_least) {
  for (uint64_t now = counter_.load(); now < at_least;) {
    if (counter_.compare_exchange_weak(now, at_least)) return;
  }
}

}  // namespace quern::cluster::internal

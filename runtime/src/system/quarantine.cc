#include "quern/runtime/internal/quarantine.h"

#include <utility>
#include <vector>

#include "grain/grain_host.h"
#include "grain/trial.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/metrics.h"
#include "quern/runtime/system.h"
#include "system/culprit.h"
#include "system/signals.h"
#include "system/system_core.h"

namespace quern::internal {

// The subscriptions of a grain are a named actor of Quern's own.
bool MayBeQuarantined(std::string_view kind) {
  const std::string_view own = ActorKindOf(kind);
  return IsProgramKind(own) && !(IsNamedKind(kind) && own.starts_with("topics-of."));
}

void RunAsTrial(std::string_view step, absl::FunctionRef<void()> work) {
  Turn* const turn = CurrentTurn();
  const auto [id, services] = turn == nullptr ? Culprit() : CulpritOf(*turn);
  const auto trial = id == nullptr ? nullptr : Trial::Begin(*services, *id, *turn, step);
  work();
  if (trial != nullptr) trial->End();
}

void Quarantine::Attach(std::shared_ptr<CrashKeeper> keeper) {
  kept_ = std::move(keeper);
  keeper_.store(kept_.get(), std::memory_order_release);
  system_.core()->SetQuarantine(this);
  NoteExitsOfHandlers();
}

// A name in quarantine has an activation without an actor, whose end lets the actor start again.
void Quarantine::Set(Grains grains) {
  std::vector<GrainId> changed;
  {
    const absl::MutexLock lock(&mutex_);
    for (const auto& [id, why] : grains) {
      if (!grains_.contains(id)) changed.push_back(id);
    }
    for (const auto& [id, why] : grains_) {
      if (!grains.contains(id) && IsNamedKind(id.kind)) changed.push_back(id);
    }
    grains_ = std::move(grains);
    is_empty_ = grains_.empty();
  }
  for (const GrainId& id : changed)
    system_.core()->grain_host().Deactivate(id, Check(id)).IgnoreError();
}

Quarantine::Grains Quarantine::grains() const {
  const absl::MutexLock lock(&mutex_);
  return grains_;
}

Status Quarantine::Check(const GrainId& id) const {
  if (is_empty_) return absl::OkStatus();
  const absl::MutexLock lock(&mutex_);
  const auto found = grains_.find(id);
  if (found == grains_.end()) return absl::OkStatus();
  return absl::UnavailableError("it is in quarantine, because " + found->second +
                                "; deploy a new release, or run: quern free " + id.ToString());
}

void Quarantine::AddMetrics(MetricsSnapshot& snapshot) const {
  if (keeper() == nullptr) return;
  const absl::MutexLock lock(&mutex_);
  snapshot.metrics.push_back(
      {.name = kGrainsQuarantined,
       .kind = MetricKind::kGauge,
       .value = static_cast<double>(grains_.size()),
       .help = "Grains and named actors that are not started, because they keep crashing."});
}

}  // namespace quern::internal

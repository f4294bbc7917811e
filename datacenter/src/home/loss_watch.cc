#include "home/loss_watch.h"

#include <algorithm>
#include <utility>

namespace quern::datacenter {

LossWatch::LossWatch(HomeContext& context, std::vector<cluster::ControlPlane*> planes,
                     std::shared_ptr<GlobalPlaneHealth> health)
    : context_(context), planes_(std::move(planes)), health_(std::move(health)) {
  std::erase(planes_, nullptr);
  context_.era.Observe([this](const Era&) { OnEra(); });
  if (context_.options.recovers) Tick();
}

void LossWatch::Tick() {
  if (context_.era.usable() &&
      std::ranges::any_of(planes_, &cluster::ControlPlane::store_recreated)) {
    context_.era.Merge(context_.era.get().Next());
  }
  context_.executor->PostAfter(context_.lease.renew_every / 2, [this] { Tick(); });
}

// A plane that cannot forget is not asked again, or it would close each era at once.
void LossWatch::OnEra() {
  const Era& era = context_.era.get();
  if (!era.open || era.number <= health_->recoveries()) return;
  health_->SetRecoveries(era.number);
  if (!context_.options.recovers) return;
  for (cluster::ControlPlane* const plane : planes_) plane->ForgetLostWrites();
  std::erase_if(planes_,
                [](const cluster::ControlPlane* plane) { return plane->store_recreated(); });
}

}  // namespace quern::datacenter

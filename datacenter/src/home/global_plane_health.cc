#include "quern/datacenter/global_plane_health.h"

#include "quern/runtime/system.h"
#include "quern/runtime/system_service.h"

namespace quern::datacenter {
namespace {

struct HealthService final : SystemService {
  explicit HealthService(System& /*system*/) {}

  void Stop() override {}

  const std::shared_ptr<GlobalPlaneHealth> health = std::make_shared<GlobalPlaneHealth>();
};

}  // namespace

std::shared_ptr<GlobalPlaneHealth> GlobalPlaneHealth::Of(System& system) {
  return system.Service<HealthService>().health;
}

}  // namespace quern::datacenter

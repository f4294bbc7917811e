#include "grain/services.h"

#include "grain/grain_host.h"
#include "grain/store_upgrade.h"

namespace quern::internal {

GrainServices::~GrainServices() = default;

void GrainServices::StartGrainHost() {
  store_upgrade_ = std::make_shared<StoreUpgrade>(*this);
  grain_host_ = std::make_unique<GrainHost>(*this);
}

}  // namespace quern::internal

#include "control_plane/lost_values.h"

#include "quern/runtime/network_port.h"
#include "quern/runtime/system_service.h"

namespace quern::internal {

class LostValues::Service : public SystemService {
 public:
  explicit Service(System& /*system*/) {}

  void Stop() override {
    const absl::MutexLock lock(&owner->mutex_);
    owner->system_ = nullptr;
  }

  LostValues* owner = nullptr;
};

void LostValues::Attach(System& system) {
  system.Service<Service>().owner = this;
  const absl::MutexLock lock(&mutex_);
  system_ = &system;
}

// Eager grains and named actors return, because the reason is an error.
void LostValues::Drop() {
  const absl::MutexLock lock(&mutex_);
  if (system_ == nullptr) return;
  NetworkPort& port = system_->network_port();
  const Status why = absl::AbortedError("the store has lost state, or was restored");
  for (const ActivationInfo& activation : port.Activations()) port.Deactivate(activation.id, why);
}

}  // namespace quern::internal

// Marks the errors of a start for which the global control plane is at fault. A pure function.

#ifndef QUERN_DATACENTER_SRC_BASE_GLOBAL_PLANE_ERROR_H_
#define QUERN_DATACENTER_SRC_BASE_GLOBAL_PLANE_ERROR_H_

#include "quern/runtime/internal/cause.h"

namespace quern::datacenter {

inline Status BlameGlobalPlane(const Status& error) {
  return quern::internal::WithCause(error, quern::internal::ErrorCause::kOption,
                                    "global_control_plane");
}

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_BASE_GLOBAL_PLANE_ERROR_H_

// The finding about grains in quarantine. Used by one thread.

#ifndef QUERN_ADMIN_SRC_METHODS_QUARANTINE_H_
#define QUERN_ADMIN_SRC_METHODS_QUARANTINE_H_

#include "methods/method.h"

namespace quern::admin {

void AddQuarantineProblems(LocalNode& node, v1::OverviewResponse& overview);

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_METHODS_QUARANTINE_H_

// A projector is the actor that runs one projection in one source (docs/internals/stores.md).

#ifndef QUERN_DURABLE_SRC_PROJECTION_PROJECTOR_H_
#define QUERN_DURABLE_SRC_PROJECTION_PROJECTOR_H_

#include <cstddef>
#include <memory>

#include "quern/projection.h"

namespace quern::projection {

// Starts one, for a projection that is on the Board. With `awaits_cluster` it calls no grain before the
// node has joined. Thread-safe.
Status SpawnProjector(System& system, const std::shared_ptr<const internal::ProjectionPlan>& plan,
                      size_t source, bool awaits_cluster);

}  // namespace quern::projection

#endif  // QUERN_DURABLE_SRC_PROJECTION_PROJECTOR_H_

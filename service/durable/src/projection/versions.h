// The rules by which several versions of a projection share its offset (docs/use/history.md). No function does I/O.

#ifndef QUERN_DURABLE_SRC_PROJECTION_VERSIONS_H_
#define QUERN_DURABLE_SRC_PROJECTION_VERSIONS_H_

#include <functional>
#include <string>

#include "quern/projection.h"
#include "quern/runtime/internal/kind_description.h"

namespace quern::projection {

// Returns the edit that notes this version. If it `rebuilds`, it becomes the newest one although it is known.
std::function<void(internal::KindDescription&)> NoteVersion(const internal::ProjectionPlan& plan,
                                                            bool rebuilds);

// Returns FAILED_PRECONDITION if a rebuild could stop at a type that some release has had.
Status CheckRebuild(const internal::ProjectionPlan& plan, internal::KindDescription kind);

// Returns FAILED_PRECONDITION unless the plan leaves this type, which it does not list, out on purpose.
Status CheckLeftOut(const internal::ProjectionPlan& plan, const internal::KindDescription& kind,
                    const std::string& type);

// Returns true if the tables of a projection without an offset may have rows, because it was removed or renamed.
bool MayHaveRows(const internal::KindDescription& kind, const std::string& name);

}  // namespace quern::projection

#endif  // QUERN_DURABLE_SRC_PROJECTION_VERSIONS_H_

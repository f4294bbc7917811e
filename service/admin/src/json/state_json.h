// Shows the stored record of a grain as JSON. It uses only what the store says about it, so the
// program need not have the struct that wrote it. A pure function.

#ifndef QUERN_ADMIN_SRC_JSON_STATE_JSON_H_
#define QUERN_ADMIN_SRC_JSON_STATE_JSON_H_

#include "quern/admin/v1/admin.pb.h"
#include "quern/runtime/internal/kind_description.h"
#include "quern/runtime/state_catalog.h"
#include "quern/runtime/status.h"

namespace quern::admin {

// Returns the fields of the response that describe the record. A value that cannot be shown by its layout
// becomes a string, with a note that says why. `as_http` chooses the JSON of the HTTP port in place of protobuf's.
// Only `kind` tells the type of a bare number.
//   NOT_FOUND           The grain has no state.
//   RESOURCE_EXHAUSTED  The value does not fit into an answer.
StatusOr<v1::StateResponse> ShowState(const StoredState& stored, bool as_http = false,
                                      const internal::KindDescription& kind = {});

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_JSON_STATE_JSON_H_

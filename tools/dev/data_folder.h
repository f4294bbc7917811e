// The folder of `quern dev --data`, in which the servers keep their data between runs.

#ifndef QUERN_TOOLS_DEV_DATA_FOLDER_H_
#define QUERN_TOOLS_DEV_DATA_FOLDER_H_

#include "quern/runtime/status.h"
#include "quern/support/fd.h"
#include "tools/dev/plan.h"

namespace quern::tools::dev {

// Creates `plan.data` if it is missing, and locks it for as long as the result is open.
//   FAILED_PRECONDITION  The folder is in use, has other files, or was made with other options, under which
//                        the grains would not find their state.
//   Others               The system's error.
StatusOr<support::Fd> OpenDataFolder(const Plan& plan);

}  // namespace quern::tools::dev

#endif  // QUERN_TOOLS_DEV_DATA_FOLDER_H_

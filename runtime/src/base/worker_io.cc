#include "quern/runtime/internal/worker_io.h"

namespace quern::internal {

constinit thread_local WorkerIo::Slot* WorkerIo::slot_ = nullptr;

}  // namespace quern::internal

#include "quern/runtime/internal/wake_batch.h"

namespace quern::internal {

constinit thread_local WakeBatch* WakeBatch::current_ = nullptr;

}  // namespace quern::internal

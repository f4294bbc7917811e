// OutboxStats describe the saved messages of one grain that are not confirmed yet. A value type.

#ifndef QUERN_OUTBOX_OUTBOX_STATS_H_
#define QUERN_OUTBOX_OUTBOX_STATS_H_

#include <cstddef>

#include "quern/runtime/status.h"

namespace quern {

struct OutboxStats {
  size_t unconfirmed = 0;
  size_t bytes = 0;        // counted against kDurableWindowBytesMax, with their addresses
  Status last_error = {};  // of a receiver that fails at present, which it names
};

}  // namespace quern

#endif  // QUERN_OUTBOX_OUTBOX_STATS_H_

// Tries out what a record holds beside its value, for a ReleaseCheck: the entries of its maps, the messages of its
// outbox and its stored replies. The record has all its rows. These functions change nothing in a store.

#ifndef QUERN_RUNTIME_SRC_UPKEEP_WAITING_WORK_H_
#define QUERN_RUNTIME_SRC_UPKEEP_WAITING_WORK_H_

#include <optional>

#include "quern/runtime/clock.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/internal/release_check.h"
#include "quern/runtime/internal/wire_table.h"

namespace quern::internal {

class GrainKinds;
class Record;

// `record` is that of a new grain outside a System, whose maps get the entries.
Status CheckStoredMaps(const RecordContent& content, Record& record);

// `listed` are the types of the grain's outbox, if it has one. A receiver that is not among `kinds` belongs to
// another program.
Status CheckOutboxMessages(const RecordContent& content, const std::optional<OutboxTypes>& listed,
                           const GrainKinds& kinds);

// `wire` has the messages of the grain.
Status CheckStoredReplies(const RecordContent& content, const WireTable& wire, WallTime now);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_UPKEEP_WAITING_WORK_H_

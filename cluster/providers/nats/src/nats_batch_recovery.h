// Brings the last batch of a slot to its end: it is rolled back unless it is committed, and its journal is emptied.
// Each write is a compare-and-set, so any number of processes may do that at once, and stop at any step. For the
// loop's thread.

#ifndef QUERN_CLUSTER_PROVIDERS_NATS_SRC_NATS_BATCH_RECOVERY_H_
#define QUERN_CLUSTER_PROVIDERS_NATS_SRC_NATS_BATCH_RECOVERY_H_

#include <cstdint>
#include <functional>
#include <string>

#include "nats_batch_format.h"
#include "nats_loop.h"

namespace quern::cluster {

// Gets the head as it is afterwards. It still has parts if those of a committed batch cannot be emptied.
//   UNAVAILABLE, DEADLINE_EXCEEDED  The server does not answer, or has no space for the rollback.
//   CANCELLED                       The plane was closed.
//   DATA_LOSS                       A former value is missing.
using OnSettled = std::function<void(const StatusOr<JournalHead>&)>;

struct RecoveryLink {
  NatsLoop& loop;
  NatsRequests& requests;
  const NatsBucket& bucket;
};

void SettleSlot(const RecoveryLink& link, const std::string& slot, Time deadline, OnSettled done);

// Acts as SettleSlot() for a batch that is known to be committed, with its head at `sequence`.
void EmptyJournal(const RecoveryLink& link, JournalHead head, uint64_t sequence, Time deadline,
                  OnSettled done);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_PROVIDERS_NATS_SRC_NATS_BATCH_RECOVERY_H_

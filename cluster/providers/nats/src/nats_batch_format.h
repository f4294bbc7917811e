// The undo journal of an atomic batch on a stream without replicas (docs/internals/stores.md). Such a batch has
// these messages in this order:
//
//   parts    The former values of its records. The first part is the head.
//   records  Each names the place of its former value.
//   end      The batch is committed if this message follows the head without a gap.
//
// The parts and the end have the keys of a slot, which serves one batch after the other. They are marked as
// deleted, so every reader of the bucket skips them. Pure functions.

#ifndef QUERN_CLUSTER_PROVIDERS_NATS_SRC_NATS_BATCH_FORMAT_H_
#define QUERN_CLUSTER_PROVIDERS_NATS_SRC_NATS_BATCH_FORMAT_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "jetstream_wire.h"
#include "nats_bucket.h"
#include "nats_requests.h"

namespace quern::cluster {

inline constexpr char kBatchIdHeader[] = "Nats-Batch-Id";
inline constexpr char kBatchSequenceHeader[] = "Nats-Batch-Sequence";
inline constexpr int kBatchIsIncomplete = 10176;  // nats-server, server/errors.json

// The header of the head and of the end.
struct JournalHead {
  std::string slot = {};
  std::string batch = {};  // the last one in this slot
  uint64_t parts = 0;      // 0: they are emptied, so that batch is committed or undone
  uint64_t messages = 0;
  uint64_t undone = 0;  // the number of batches in this slot that were rolled back
};

struct UndoPlace {
  std::string slot = {};
  uint64_t part = 0;
  uint64_t offset = 0;
  uint64_t length = 0;
};

std::string JournalPartKey(const std::string& slot, uint64_t part);
std::string JournalEndKey(const std::string& slot);

// Each returns nothing if the message lacks that header.
std::optional<JournalHead> JournalHeadOf(const StoredMessage& message);
std::optional<UndoPlace> UndoPlaceOf(const StoredMessage& message);

// Adds the journal to the writes of `records`, whose former values are `former`, and sets the counts of `head`.
void AddJournal(const NatsBucket& bucket, const std::vector<std::string>& former,
                size_t part_bytes_max, JournalHead& head, std::vector<NatsRequest>& records);

// Returns the write that empties the part at `sequence`.
NatsRequest EmptyJournalPart(const NatsBucket& bucket, JournalHead head, uint64_t part,
                             uint64_t sequence);

// Returns a message that is never stored. The server answers it after the commit, with kBatchIsIncomplete, and drops
// its copy of a batch that has failed. That copy would count against the limit on open batches, and the next start
// of the server would store more of it (nats-server 2.15.2, server/jetstream.go, "Restoring partial batch write").
NatsRequest BatchFence(const NatsBucket& bucket, const JournalHead& head);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_PROVIDERS_NATS_SRC_NATS_BATCH_FORMAT_H_

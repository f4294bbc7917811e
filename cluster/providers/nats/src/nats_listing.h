// Reads all records under a prefix from a bucket's leader: first the subjects, then the last message
// of each, several at a time. If one answer cannot name all subjects, a SequenceWalk reads the bucket. Only
// failed requests are repeated, after a pause that grows and differs between clients. For the loop's thread.

#ifndef QUERN_CLUSTER_SRC_NATS_LISTING_H_
#define QUERN_CLUSTER_SRC_NATS_LISTING_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "jetstream_wire.h"
#include "nats_bucket.h"
#include "nats_limits.h"
#include "nats_loop.h"
#include "nats_requests.h"

namespace quern::cluster {

struct NatsListing {
  std::string created;                  // the stream's
  uint64_t last_sequence = 0;           // of the stream, before the first read
  std::vector<StoredMessage> messages;  // includes tombstones; `subject` is the key
  std::vector<std::string> skipped;     // existing keys that were not to be read
};

struct NatsListingRequest {
  std::string prefix;
  // Limit of the whole listing. Duration::max(): none; only the end of the connection ends it.
  Duration timeout = Duration::max();
  std::function<bool()> wanted = nullptr;  // false: the result is no longer needed
  std::function<bool(const std::string& key)> skip = nullptr;  // true: do not read it
};

using OnNatsListing = std::function<void(StatusOr<NatsListing>)>;

// Starts a listing. `done` is called once. Error messages say how many records were read and how
// many are missing.
//   UNAVAILABLE        The connection ended, or the server reported an error.
//   DEADLINE_EXCEEDED  The listing took longer than its timeout.
//   DATA_LOSS          The server cannot read a record.
//   CANCELLED          The plane was closed, or the listing is no longer wanted.
void ListBucket(NatsLoop& loop, NatsRequests& requests, const NatsBucket& bucket,
                NatsListingRequest request, OnNatsListing done);

// Reads the stream's summary, without subjects. NOT_FOUND: there is no such stream.
void ReadSummary(NatsRequests& requests, const NatsBucket& bucket,
                 std::function<void(const StatusOr<StreamSummary>&)> done,
                 Duration timeout = kNatsReadTryTime);

// Reads the last message of `key`. NOT_FOUND: there is none, or it has expired.
void ReadLastMessage(NatsRequests& requests, const NatsBucket& bucket, const std::string& key,
                     Duration timeout, std::function<void(StatusOr<StoredMessage>)> done);

// Reads the first message from `sequence` on whose key matches `filter` (NATS wildcards).
// NOT_FOUND: there is none.
void ReadNextMessage(NatsRequests& requests, const NatsBucket& bucket, const std::string& filter,
                     uint64_t sequence, std::function<void(StatusOr<StoredMessage>)> done);

// Returns the error for a request that was not answered.
Status NoAnswer(const NatsAnswer& answer);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NATS_LISTING_H_

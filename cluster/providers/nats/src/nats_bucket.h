// A key-value bucket on JetStream: its names and its creation.

#ifndef QUERN_CLUSTER_SRC_NATS_BUCKET_H_
#define QUERN_CLUSTER_SRC_NATS_BUCKET_H_

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include <nats/nats.h>

#include "quern/cluster/internal/replica_choice.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::cluster {

struct NatsBucket {
  // `name` is the name of the bucket. If `max_age` is zero, records never expire.
  NatsBucket(const std::string& name, Duration max_age_in)
      : stream("KV_" + name), subjects("$KV." + name + "."), max_age(max_age_in) {}

  std::string Subject(std::string_view key) const { return subjects + std::string(key); }
  // Returns the subject on which committed messages of `key` are republished.
  std::string EventSubject(std::string_view key) const;
  // Returns the key of a message's subject, which may be a republished one. Empty if it belongs to
  // another bucket.
  std::string_view KeyOf(std::string_view subject) const;
  // Acts as CheckStreamSettings() for this bucket.
  Status CheckSettings(std::string_view config) const;

  const std::string stream;
  const std::string subjects;  // "$KV.<bucket>."
  const Duration max_age;

  // The known state of the stream.
  std::string created = {};      // as last seen; empty: unknown
  bool missing = false;          // as last seen
  bool doubted = false;          // a check is due
  std::string unsafe = {};       // why its settings would lose records; empty if they do not
  int era = 0;                   // changes with each loss, and when losses are forgotten
  int replicas = 1;              // as last seen
  int losses = 0;                // how often it has lost its newest records
  mutable uint64_t highest = 0;  // highest sequence seen since the last loss

  void Saw(uint64_t sequence) const { highest = std::max(highest, sequence); }
};

struct SetupLink {
  natsConnection* connection;
  int64_t timeout_ms;  // of each request
};

// Creates the bucket's stream, or adopts an existing one. A stream that had several replicas gets no
// fewer. Blocks the thread for a few attempts at most.
//   UNAVAILABLE          Try again.
//   RESOURCE_EXHAUSTED   The server's disk or the account has no space.
//   FAILED_PRECONDITION  The stream exists with a configuration that would lose records.
Status EnsureBucket(const SetupLink& link, const NatsBucket& bucket, ReplicaChoice& choice);

// Returns true if EnsureBucket() has failed because a request to `subject` got no answer.
bool IsUnanswered(const Status& failure, const std::string& subject);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NATS_BUCKET_H_

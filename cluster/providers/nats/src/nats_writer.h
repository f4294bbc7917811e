// Compare-and-set on the buckets. Follows a change from the first request until its outcome is
// known. If a server's answer leaves that open, the writer asks again; only a missing answer is
// reported as kUnknown. For the loop's thread.

#ifndef QUERN_CLUSTER_SRC_NATS_WRITER_H_
#define QUERN_CLUSTER_SRC_NATS_WRITER_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "jetstream_wire.h"
#include "nats_bucket.h"
#include "nats_loop.h"
#include "nats_requests.h"
#include "quern/cluster/control_plane.h"

namespace quern::cluster {

// A sequence that no stream reaches. A publish that expects it changes nothing, and its refusal
// contains the subject's current sequence.
inline constexpr uint64_t kNeverReached = uint64_t{1} << 62;

// Returns a write without a value, which the server refuses unless the key is at `expected`.
NatsRequest PublishRequest(const NatsBucket& bucket, const std::string& key, uint64_t expected);

// These give the result of a write that got no answer, that got one, and that NatsBucket::unsafe forbids.
CasResult NoCasAnswer(const NatsAnswer& answer);
PublishAnswer ParseWriteAnswer(const NatsBucket& bucket, std::string_view text);
CasResult RefusedAsUnsafe(const NatsBucket& bucket);

// A mutation in terms of JetStream: a publish that expects a last sequence (0: no message).
struct NatsMutation {
  std::string key;
  std::optional<std::string> value;  // absent: a tombstone
  uint64_t expected = 0;
};

class NatsWriter {
 public:
  using Done = ControlPlane::CasCallback;

  // `on_trouble` gets the server's text when it refuses a write for another reason than its
  // revision, and "" when it accepts one.
  NatsWriter(NatsLoop& loop, NatsRequests& requests,
             std::function<void(const std::string& words)> on_trouble)
      : loop_(loop), requests_(requests), on_trouble_(std::move(on_trouble)) {}

  // Applies a mutation. `bucket` must outlive the answer.
  void Write(const NatsBucket& bucket, NatsMutation mutation, Time deadline, Done done);

  // As Write(), for a record that must not exist or only as a tombstone.
  void Create(const NatsBucket& bucket, NatsMutation mutation, Time deadline, Done done);

 private:
  void Took(const NatsBucket& bucket, NatsMutation mutation, Time deadline, int retries, Done done,
            const NatsAnswer& answer);
  void Publish(const NatsBucket& bucket, NatsMutation mutation, Time deadline, int retries,
               Done done);
  // Calls `done` with the acknowledgement of another server if one follows, or else with `refusal`.
  void AwaitPresentLeader(const NatsBucket& bucket, const NatsAnswer& answer, Time deadline,
                          CasResult refusal, Done done);
  void Probe(const NatsBucket& bucket, const NatsMutation& mutation, Time deadline,
             CasResult refusal, Done done);
  void CreateOverTombstone(const NatsBucket& bucket, NatsMutation mutation, CasResult refusal,
                           Time deadline, Done done);
  Duration LeftUntil(Time deadline) const;

  NatsLoop& loop_;
  NatsRequests& requests_;
  const std::function<void(const std::string&)> on_trouble_;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NATS_WRITER_H_

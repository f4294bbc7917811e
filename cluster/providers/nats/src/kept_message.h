// A server answers "no message found" also for a message that it has but cannot read, such as one with a wrong
// checksum (nats-server 2.15.2, server/filestore.go, LoadLastMsg). It even admits a write that expects no message,
// after which the stream may refuse all writes. Only its list of subjects shows the difference. For the loop's thread.

#ifndef QUERN_CLUSTER_SRC_KEPT_MESSAGE_H_
#define QUERN_CLUSTER_SRC_KEPT_MESSAGE_H_

#include <algorithm>
#include <chrono>
#include <functional>
#include <string>
#include <utility>

#include "nats_listing.h"

namespace quern::cluster {

inline Status UnreadableRecords(const NatsBucket& bucket, const std::string& which) {
  return absl::DataLossError(
      "nats-server cannot read " + which + " of the stream " + bucket.stream +
      ", whose files are probably damaged: replace that replica, or restore a backup into an empty "
      "store; `quern backup NEW_FILE --allow-inconsistent` saves what is left "
      "(docs/operate/backup.md)");
}

// Answers with true if the stream has a message of the key, whether or not it can read that.
inline void AskIfListed(NatsRequests& requests, const NatsBucket& bucket, const std::string& key,
                        Duration timeout, std::function<void(const StatusOr<bool>&)> done) {
  auto took = [done = std::move(done)](const NatsAnswer& answer) {
    if (answer.kind != NatsAnswer::Kind::kAnswered) return done(NoAnswer(answer));
    const StatusOr<StreamSummary> summary = ParseStreamSummary(answer.text);
    if (!summary.ok()) return done(absl::UnavailableError(summary.status().message()));
    done(!summary->subjects.empty());
  };
  requests.Send({.subject = "$JS.API.STREAM.INFO." + bucket.stream,
                 .payload = StreamSummaryRequest(bucket.Subject(key))},
                timeout, std::move(took));
}

// Acts as ReadLastMessage(), but asks for the subject of a missing message. A writer may create or replace the
// message between the two requests, so they are repeated.
//   DATA_LOSS  The server lists the subject, and does not return its message.
inline void ReadKeptMessage(NatsLoop& loop, NatsRequests& requests, const NatsBucket& bucket,
                            const std::string& key, Duration timeout,
                            std::function<void(StatusOr<StoredMessage>)> done, int tries = 1) {
  constexpr int kTriesMax = 4;
  if (bucket.max_age > Duration::zero())
    return ReadLastMessage(requests, bucket, key, timeout, std::move(done));
  const auto left = [&loop, deadline = TimeAfter(loop.clock().Now(), timeout)] {
    return std::max<Duration>(deadline - loop.clock().Now(), std::chrono::milliseconds(1));
  };
  auto took = [=, &loop, &requests, &bucket, done = std::move(done)](StatusOr<StoredMessage> last) {
    if (!absl::IsNotFound(last.status())) return done(std::move(last));
    if (tries == kTriesMax) return done(UnreadableRecords(bucket, "the record " + key));
    const auto again = [=, &loop, &requests, &bucket](const NatsAnswer& waited) {
      if (waited.kind != NatsAnswer::Kind::kTimedOut) return done(NoAnswer(waited));
      ReadKeptMessage(loop, requests, bucket, key, left(), done, tries + 1);
    };
    AskIfListed(requests, bucket, key, left(), [=, &requests](const StatusOr<bool>& is_listed) {
      if (!is_listed.ok()) return done(is_listed.status());
      if (!*is_listed) return done(last);
      requests.Wait((tries - 1) * kNatsReadPauseMin, again);
    });
  };
  ReadLastMessage(requests, bucket, key, timeout, std::move(took));
}

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_KEPT_MESSAGE_H_

// The ways out of errors that a NATS server reports in words. Pure functions.

#ifndef QUERN_CLUSTER_SRC_NATS_ADVICE_H_
#define QUERN_CLUSTER_SRC_NATS_ADVICE_H_

#include <string>
#include <string_view>

#include "forbidden_subject.h"
#include "nats_bucket.h"

namespace quern::cluster {

// Returns true if an error of JetStream says that the server is at its own limit on storage.
inline bool IsAtStorageLimit(const std::string& words) {
  return words.find("(10023)") != std::string::npos || words.find("(10047)") != std::string::npos;
}

// Returns the final error for a setup that has failed because the server did not answer a request,
// if `words` say that this request is forbidden. Returns OK otherwise.
inline Status ForbiddenSetUp(const Status& failure, const std::string& words) {
  const std::string subject = ForbiddenSubject(words);
  if (!IsUnanswered(failure, subject)) return absl::OkStatus();
  return absl::PermissionDeniedError(std::string(failure.message()) +
                                     ": the user may not publish to this subject: allow it, or "
                                     "start one node with a user that may");
}

// The limit is set in dynJetStreamConfig (server/jetstream.go).
inline constexpr std::string_view kStorageLimitAdvice =
    "; free the disk of nats-server or raise its max_file_store, then restart it: without that "
    "setting, its storage limit is 75% of the space that was free when it started";

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NATS_ADVICE_H_

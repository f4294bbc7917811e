#include "nats_bucket.h"

#include <algorithm>
#include <optional>
#include <string_view>

#include <absl/strings/cord.h>
#include <absl/strings/str_cat.h>

#include "bucket_settings.h"
#include "jetstream_wire.h"
#include "nats_connection.h"
#include "nats_limits.h"
#include "quern/cluster/internal/stream_settings.h"
#include "quern/runtime/internal/start_thread.h"

namespace quern::cluster {
namespace {

constexpr std::string_view kEvents = "kvev.";

// The stream's configuration. It contains pointers to `bucket` and to its own members.
struct StreamSetup {
  StreamSetup(const NatsBucket& bucket, int replicas) : all(bucket.subjects + ">") {
    jsStreamConfig_Init(&config);
    jsRePublish_Init(&republish);
    republish.Source = ">";
    republish.Destination = kRepublishedSubjects;
    config.Name = bucket.stream.c_str();
    subjects[0] = all.c_str();
    config.Subjects = subjects;
    config.SubjectsLen = 1;
    config.MaxMsgsPerSubject = 1;
    config.MaxAge = bucket.max_age.count();
    config.Discard = js_DiscardNew;
    config.Replicas = replicas;
    config.DenyDelete = true;
    config.AllowRollup = true;   // as in buckets created by `nats kv`
    config.AllowDirect = false;  // reads are served by the leader
    config.RePublish = &republish;
  }
  StreamSetup(const StreamSetup&) = delete;
  StreamSetup& operator=(const StreamSetup&) = delete;

  const std::string all;
  const char* subjects[1] = {};
  jsRePublish republish;
  jsStreamConfig config;
};

// Returns true for errors that a retry cannot change: nats-server, server/errors.json.
bool IsFinal(int code) {
  return code == JSStreamInvalidConfig || code == JSStreamReplicasNotSupportedErr ||
         code == JSStreamSubjectOverlapErr || code == JSStreamMaxBytesRequiredErr ||
         code == JSNoLimitsErr;
}

Status Failed(const std::string& what, const std::string& why, int code = 0) {
  const std::string text = what + ": " + why + (code == 0 ? "" : " (" + std::to_string(code) + ")");
  if (code == JSNotEnabledErr || code == JSNotEnabledForAccountErr) {
    return absl::UnavailableError(
        text +
        ": start the server with JetStream (-js); the service that "
        "Debian's package starts on port 4222 has none, and a leaf node needs "
        "default_js_domain to reach that of its hub" +
        (code == JSNotEnabledErr
             ? ""
             : "; an account needs `jetstream: enabled`, and must not be the system account"));
  }
  if (code == JSStorageResourcesExceededErr || code == JSAccountResourcesExceededErr) {
    return absl::ResourceExhaustedError(text +
                                        ": free space on the server's disk, or raise the limits "
                                        "of its JetStream and the account");
  }
  if (code == JSMaximumStreamsLimitErr) {
    return absl::ResourceExhaustedError(
        text + ": raise the account's max_streams, or remove streams; a cluster needs three");
  }
  if (code == JSStreamReplicasNotSupportedErr) {
    return absl::FailedPreconditionError(
        text +
        ": leave QUERN_REPLICAS unset for a single server; a global control plane can have another "
        "number, QUERN_GLOBAL_CONTROL_PLANE_REPLICAS");
  }
  if (code == ReplicaChoice::kNoPeers) {
    return absl::UnavailableError(text + ": " + std::string(ReplicaChoice::kNoPeersAdvice));
  }
  if (code == JSNoLimitsErr) {
    return absl::FailedPreconditionError(
        text + ": choose a number of replicas for which the account has limits");
  }
  return IsFinal(code) ? absl::FailedPreconditionError(text) : absl::UnavailableError(text);
}

constexpr char kUnansweredPayload[] = "quern.nats.unanswered";

// Names the subject, because a server is also silent if the user may not publish to it.
Status Unanswered(const std::string& what, const std::string& subject) {
  Status failure = Failed(what, "timeout, no answer to " + subject);
  failure.SetPayload(kUnansweredPayload, absl::Cord(subject));
  return failure;
}

// Sends a request about a stream, and returns the configuration in the answer, or NOT_FOUND if there
// is no such stream. The functions of the client library for this drop all settings that it does not
// know (nats.c 3.4.1, jsm.c, js_marshalStreamConfig).
StatusOr<std::string> RequestConfig(const SetupLink& link, const std::string& subject,
                                    const std::string& payload, const std::string& what) {
  natsMsg* raw = nullptr;
  const natsStatus s = natsConnection_RequestString(&raw, link.connection, subject.c_str(),
                                                    payload.c_str(), link.timeout_ms);
  const support::NatsPtr<natsMsg> reply(raw);
  if (s == NATS_TIMEOUT) return Unanswered(what, subject);
  // The first request starts the thread that delivers replies.
  if (s == NATS_SYS_ERROR) return quern::internal::NoThreadFor("the client library of NATS");
  if (s != NATS_OK)
    return Failed(what, support::NatsWords(s), s == NATS_NO_RESPONDERS ? JSNotEnabledErr : 0);
  const StreamConfigAnswer answer =
      ParseStreamConfig({natsMsg_GetData(raw), static_cast<size_t>(natsMsg_GetDataLength(raw))});
  if (answer.error_code == JSStreamNotFoundErr)
    return absl::NotFoundError(what + ": " + answer.error);
  if (answer.config.empty()) return Failed(what, answer.error, answer.error_code);
  return answer.config;
}

// Corrects a bucket that exists, or refuses it. A bucket that is refused is not changed. Returns
// NOT_FOUND if there is none.
Status Adopt(const SetupLink& link, const NatsBucket& bucket) {
  const StatusOr<std::string> config =
      RequestConfig(link, "$JS.API.STREAM.INFO." + bucket.stream, "",
                    "read the setup of stream " + bucket.stream);
  if (!config.ok()) return config.status();
  const BucketCorrection correction = CorrectBucket(*config, bucket.max_age);
  if (Status safe = bucket.CheckSettings(correction.config); !safe.ok()) return safe;
  if (correction.changes.empty()) return absl::OkStatus();
  const StatusOr<std::string> updated = RequestConfig(
      link, "$JS.API.STREAM.UPDATE." + bucket.stream, correction.config,
      "stream " + bucket.stream + " exists, and a control plane needs it with " +
          correction.changes + " (keep it: it may hold records), but the update fails");
  return correction.required ? updated.status() : absl::OkStatus();
}

// Returns the advice for an account in which only an operator can choose the size of a stream.
std::string HowToCreate(const NatsBucket& bucket, int replicas) {
  return absl::StrCat(
      "create it with a max_bytes of your choice (nats stream add --config) and ", R"({"name":")",
      bucket.stream, R"(","subjects":[")", bucket.subjects, R"(>"],"num_replicas":)", replicas,
      R"(,"max_age":)", bucket.max_age.count(),
      R"(,"max_msgs_per_subject":1,"discard":"new","republish":{"src":">","dest":")",
      kRepublishedSubjects, R"("}})");
}

Status Create(const SetupLink& link, const NatsBucket& bucket, ReplicaChoice& choice) {
  jsOptions options;
  jsOptions_Init(&options);
  options.Wait = link.timeout_ms;
  jsCtx* raw = nullptr;
  if (const natsStatus s = natsConnection_JetStream(&raw, link.connection, &options);
      s != NATS_OK) {
    return Failed("reach JetStream", support::NatsWords(s));
  }
  const support::NatsPtr<jsCtx> context(raw);
  int replicas = std::max(choice.First(), bucket.replicas);
  jsErrCode code{};
  natsStatus s = NATS_OK;
  while (true) {
    StreamSetup setup(bucket, replicas);
    code = {};
    s = js_AddStream(nullptr, raw, &setup.config, nullptr, &code);
    if (s != NATS_OK && code == 0) break;  // there is no answer
    const std::optional<int> fewer = choice.After(bucket.stream, replicas, code);
    if (!fewer.has_value() || *fewer < bucket.replicas) break;
    replicas = *fewer;
  }
  if (s == NATS_OK) return absl::OkStatus();
  const std::string what = "create stream " + bucket.stream;
  if (s == NATS_TIMEOUT) return Unanswered(what, "$JS.API.STREAM.CREATE." + bucket.stream);
  const Status refused = Failed(what, support::NatsWords(s), code);
  // Another node may have created the stream since it was missing. The refusal can then be any: a
  // limit that this very stream has reached, or on nats-server 2.9.10 subjects that overlap.
  if (Status adopted = Adopt(link, bucket); !absl::IsNotFound(adopted)) return adopted;
  if (code != JSStreamMaxBytesRequiredErr) return refused;
  return {refused.code(), absl::StrCat(refused.message(), ": ", HowToCreate(bucket, replicas))};
}

}  // namespace

std::string NatsBucket::EventSubject(std::string_view key) const {
  return std::string(kEvents) + Subject(key);
}

std::string_view NatsBucket::KeyOf(std::string_view subject) const {
  if (subject.starts_with(kEvents)) subject.remove_prefix(kEvents.size());
  if (!subject.starts_with(subjects)) return {};
  return subject.substr(subjects.size());
}

Status NatsBucket::CheckSettings(std::string_view config) const {
  return CheckStreamSettings(
      stream, config,
      {.subject = subjects + ">", .keyed = true, .expires = max_age > Duration::zero()});
}

// It looks before it creates, because a server checks the user's permissions and the account's limits
// before it looks for the name (nats-server, server/jetstream_api.go, jsStreamCreateRequest).
Status EnsureBucket(const SetupLink& link, const NatsBucket& bucket, ReplicaChoice& choice) {
  const Status adopted = Adopt(link, bucket);
  return absl::IsNotFound(adopted) ? Create(link, bucket, choice) : adopted;
}

bool IsUnanswered(const Status& failure, const std::string& subject) {
  return failure.GetPayload(kUnansweredPayload) == absl::Cord(subject);
}

}  // namespace quern::cluster

// The names, records and requests that Quern stores in JetStream, and the answers of the server
// (docs/internals/formats.md). Pure functions. Answers and records may be malformed.

#ifndef QUERN_CHANNEL_SRC_JETSTREAM_FORMAT_H_
#define QUERN_CHANNEL_SRC_JETSTREAM_FORMAT_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/channel/durable_store.h"
#include "quern/cluster/internal/stream_settings.h"

namespace quern::jetstream {

// Returns `text` as one token of a subject, or as the value of a header.
std::string Token(std::string_view text);

// Returns the tokens of a topic or, with `wildcards`, of a pattern.
std::string Tokens(std::string_view levels, bool wildcards);

// The ids that `quern restore` gives to records begin with this. A token has no colon.
inline constexpr std::string_view kRestoredIdPrefix = "restored:";

// A stream or a consumer, and the request that creates it.
struct Resource {
  std::string name;
  std::string subject;
  std::string request;
  std::optional<QueueSpec> queue = {};         // the stream must have its type
  std::optional<cluster::StreamUse> use = {};  // of a stream; its settings must allow it
  std::string info = {};                       // the subject on which the server describes it
};

// The streams of one cluster. Each has the subjects that begin with its name (jetstream_subjects.h).
class Layout {
 public:
  Layout(std::string cluster, int replicas) : cluster_(std::move(cluster)), replicas_(replicas) {}

  Resource Jobs(const QueueSpec& queue) const;
  Resource Workers(const QueueSpec& queue) const;  // the consumer that all takers share
  Resource DeadLetters(const QueueSpec& queue) const;
  Resource Records(const LogSpec& log) const;
  Resource Positions(const LogSpec& log) const;

  // Returns the name of the stream of dead letters beside `stream`, if that looks like one of Jobs().
  std::optional<std::string> DeadLettersBeside(std::string_view stream) const;
  // Returns the name of the queue of such a stream, given the description of its dead letters. It returns
  // none if the hash does not confirm one, as for another cluster with a similar name.
  std::optional<std::string> QueueOf(std::string_view stream, std::string_view description) const;

 private:
  std::string Name(std::string_view kind, std::string_view name) const;

  const std::string cluster_;
  const int replicas_;
};

// Returns true if Layout::QueueOf() finds this name only in the description.
bool NeedsDescription(std::string_view queue);

// Returns the request that creates a stream, with another number of replicas.
std::string WithReplicas(const std::string& request, int replicas);

// Returns the type that the description of a queue's stream names.
std::optional<std::string> TypeOfQueue(std::string_view description);

// Return the requests that create the consumer of a log's reader.
std::string ReaderRequest(const std::string& stream, std::string_view pattern, uint64_t from);
std::string SeekRequest(const std::string& stream, WallTime time);

// Returns the payload of a record, with the tries and the reason of a dead letter.
std::string EncodeRecord(DurableRecord record, int tries = 0, std::string_view reason = {});

// Returns a record without its sequence and time. A payload of another format becomes the bytes of a
// record of the type kUnknownFormat, so that it ends among the dead letters and blocks nothing.
StoredRecord DecodeRecord(std::string_view payload);
inline constexpr std::string_view kUnknownFormat = "quern.UnknownFormat";

// The facts in the reply subject of a delivered message.
struct AckSubject {
  uint64_t tries = 0;
  uint64_t sequence = 0;
  uint64_t delivery = 0;  // counts the consumer's deliveries
  WallTime stored_at{};
};
std::optional<AckSubject> ParseAckSubject(std::string_view subject);

// The contents of StoredRecord::lease.
struct JobLease {
  std::string subject;  // takes the verdict
  AckSubject job;
  Time taken{};
};
std::string EncodeLease(std::string_view subject, Time taken);
std::optional<JobLease> ParseLease(std::string_view lease);

// Error codes of nats-server (server/errors.json) that callers branch on.
inline constexpr int kStoreFull = 10023;
inline constexpr int kNotStored = 10077;
inline constexpr int kNoMessageFound = 10037;
inline constexpr int kNoStreamFound = 10059;
inline constexpr int kOtherStreamExpected = 10060;
inline constexpr int kMaxBytesRequired = 10113;

// The fields that Quern reads in any answer of the server. Missing ones are 0 or empty.
struct Answer {
  // NOT_FOUND: the stream or the consumer is gone. UNAVAILABLE: a retry may help. DEADLINE_EXCEEDED:
  // the same, but a write may have been applied. Other codes are final.
  Status error;
  int error_code = 0;
  bool is_at_limit = false;  // the error says that the stream has max_msgs or max_bytes
  DurableWrite write;        // of a publish
  std::string domain;        // of JetStream; empty: it has no name
  std::string description;   // of a stream, as all up to `subjects`
  std::string config;        // JSON
  WallTime created{};
  uint64_t replicas = 0;
  bool clustered = false;  // the stream's server is one of several
  uint64_t messages = 0;
  uint64_t first_sequence = 0;
  uint64_t last_sequence = 0;
  WallTime first_stored_at{};
  WallTime last_stored_at{};
  uint64_t messages_max = 0;          // 0: no limit
  std::vector<std::string> subjects;  // that the subjects_filter of the request selects
  std::string consumer;               // its name, and what it has delivered or skipped
  uint64_t delivered_sequence = 0;
  uint64_t deliveries = 0;
  uint64_t acknowledged_sequence = 0;  // all messages up to this one
  uint64_t batch_max = 0;              // of one pull from it; 0: any
  std::string unfit_setting;           // one with which it cannot serve a queue; empty: none
  StoredRecord message;                // that was requested by its sequence or subject
  std::string headers;                 // of that
  std::vector<std::string> streams;    // a page of their sorted names
  uint64_t streams_total = 0;
};

// An empty text is a success: it confirms an acknowledgement.
Answer ParseAnswer(std::string_view text);

}  // namespace quern::jetstream

#endif  // QUERN_CHANNEL_SRC_JETSTREAM_FORMAT_H_

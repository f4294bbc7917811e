// Parses JetStream's JSON answers into plain structs and builds requests. Pure functions. Answers
// may be malformed.

#ifndef QUERN_CLUSTER_SRC_JETSTREAM_WIRE_H_
#define QUERN_CLUSTER_SRC_JETSTREAM_WIRE_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "quern/cluster/control_plane.h"
#include "quern/runtime/status.h"

namespace quern::cluster {

// The answer to a publish that expects a last sequence.
struct PublishAnswer {
  enum class Next : uint8_t {
    kNothing,  // final; `result` is the outcome
    kRepeat,   // not applied: another conditional write to the subject is in progress. Whether this
               // one would be refused is not known yet
    kProbe,    // refused, but the server may have dropped the subject's last message before
  };
  // kRefused: wrong last sequence. kUnsent: the server reports an error that occurs before it stores
  // anything. kUnknown: all other answers.
  CasResult result;
  Next next = Next::kNothing;
  uint64_t last_sequence = 0;            // of the subject, if kRefused and the server names it
  std::string_view remedy_if_full = {};  // a literal; empty unless the server lacks space
  int error_code = 0;
};

PublishAnswer ParsePublishAnswer(std::string_view json);

// The last message of a subject.
struct StoredMessage {
  // Returns the value of a header, or "".
  std::string Header(std::string_view name) const;

  std::string subject;
  std::string value;
  uint64_t sequence = 0;
  bool deleted = false;  // a tombstone
  std::string headers = {};
};

std::string LastMessageRequest(std::string_view subject);

// Requests the first message from `sequence` on whose subject matches `filter`.
std::string NextMessageRequest(std::string_view filter, uint64_t sequence);

// Parses the answer to either request.
//   NOT_FOUND    There is no such message.
//   UNAVAILABLE  The server reports another error, which the status contains.
//   DATA_LOSS    The text is not an answer of JetStream.
StatusOr<StoredMessage> ParseStoredMessage(std::string_view json);

// A stream and one page of its subjects.
struct StreamSummary {
  std::string created;  // as the server writes it; with the name, it identifies the stream
  bool has_older_record = false;  // than `created`, which the server has then changed
  uint64_t last_sequence = 0;
  uint64_t keys = 0;  // subjects that have a message, which may be a tombstone
  int replicas = 1;
  bool clustered = false;          // its server is one of several
  int64_t message_bytes_max = -1;  // -1: the stream has no limit
  std::vector<std::string> subjects;
  size_t subjects_total = 0;  // matching the filter, also beyond the page

  struct Follower {
    std::string name;
    bool is_current = false;
    Duration silent_for = {};
  };
  std::string leader;
  std::string leader_since;  // empty for a single replica, and on older servers
  std::vector<Follower> followers;
};

std::string StepDownRequest(std::string_view preferred);

std::string StreamSummaryRequest(std::string_view subjects_filter);

// Parses the answer. Codes as ParseStoredMessage().
StatusOr<StreamSummary> ParseStreamSummary(std::string_view json);

// The answer to a request that reads or updates a stream.
struct StreamConfigAnswer {
  std::string config = {};  // JSON; empty after an error
  std::string error = {};
  int error_code = 0;
};

StreamConfigAnswer ParseStreamConfig(std::string_view json);

// The greeting that a server sends to each new client.
struct ServerInfo {
  std::string version;
  std::vector<std::string> cluster_addresses;  // "host:port" of the servers open to clients
  std::string name = {};
  std::string cluster = {};  // empty for a single server
  bool tls_required = false;
  std::string id = {};  // differs for each run of a server
};

// `json` is the text after INFO. DATA_LOSS if it is not a greeting.
StatusOr<ServerInfo> ParseServerInfo(std::string_view json);

// Returns when a JSON Web Token expires, in seconds since 1970; 0: never.
//   DATA_LOSS  `token` is not a JSON Web Token.
StatusOr<int64_t> ParseTokenExpiry(std::string_view token);

// Decodes base64 (RFC 4648, with padding). INVALID_ARGUMENT if `text` is malformed.
StatusOr<std::string> DecodeBase64(std::string_view text);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_JETSTREAM_WIRE_H_

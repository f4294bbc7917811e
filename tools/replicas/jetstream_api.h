// The requests to JetStream with which `quern replicas` raises the replicas of streams, and backups copy
// queues.
//
// For a single thread, which each call blocks.

#ifndef QUERN_TOOLS_REPLICAS_JETSTREAM_API_H_
#define QUERN_TOOLS_REPLICAS_JETSTREAM_API_H_

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <boost/json/object.hpp>

#include "quern/cluster/internal/nats_client.h"

namespace quern::tools {

// The state of a stream's replicas.
struct StreamCopies {
  boost::json::object config;
  int replicas = 1;  // by its configuration
  bool clustered = false;
  uint64_t bytes = 0;
  std::string lack = {};  // why a replica is not complete, such as "nats-2 is offline"; or empty
};

// Each call repeats its request during an election, and fails with one of:
//   UNAVAILABLE          No server has answered for half a minute, or five seconds if none is reached.
//   PERMISSION_DENIED    The servers refuse the credentials or the request.
//   FAILED_PRECONDITION  JetStream refuses the request.
class JetStreamApi {
 public:
  // Does not connect yet. Errors as NatsClient::Create().
  static StatusOr<JetStreamApi> Create(const std::string& url, cluster::NatsSecurity security);

  StatusOr<std::vector<std::string>> StreamNames();

  // Describes a stream. Its durable consumers count for `lack`, because they have replicas too.
  StatusOr<StreamCopies> Describe(const std::string& stream);

  // Changes the number of replicas and no other setting. The servers then begin to copy.
  Status SetReplicas(const std::string& stream, const StreamCopies& present, int replicas);

  // Sends a request to $JS.API.`subject`. NOT_FOUND if it asks for a message that does not exist.
  StatusOr<boost::json::object> Ask(const std::string& subject, const boost::json::object& body);

  // Stores a message, and returns its sequence. A repeated request stores it only once, because of `id`.
  StatusOr<uint64_t> Publish(const std::string& subject, const std::string& id,
                             const std::string& payload);

 private:
  explicit JetStreamApi(std::unique_ptr<cluster::NatsClient> client) : client_(std::move(client)) {}

  using Headers = cluster::NatsClient::Headers;

  StatusOr<boost::json::object> Repeat(const std::string& subject, const Headers& headers,
                                       const std::string& payload);
  StatusOr<std::string> Send(const std::string& subject, const Headers& headers,
                             const std::string& payload, Duration delay);

  std::unique_ptr<cluster::NatsClient> client_;
};

}  // namespace quern::tools

#endif  // QUERN_TOOLS_REPLICAS_JETSTREAM_API_H_

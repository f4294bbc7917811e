// A connection to NATS servers for Quern's other providers, with the login, the TLS and the
// reconnecting of the control plane. Users never include this header.
//
// It has two threads. One of them is its loop, which runs all callbacks. Post() is thread-safe; the
// other methods are for the loop.

#ifndef QUERN_CLUSTER_INTERNAL_NATS_CLIENT_H_
#define QUERN_CLUSTER_INTERNAL_NATS_CLIENT_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/cluster/nats_control_plane.h"

namespace quern::cluster {

class NatsClient {
 public:
  struct Options {
    std::string url;  // as NatsControlPlaneOptions::url
    NatsSecurity security = {};
    const Clock* clock = &SystemClock();
    Logger* logger = nullptr;  // null: warnings and errors to standard error
    std::string role = {};     // begins its log lines
  };

  // A message of a subscription. The views are valid during the callback.
  struct Message {
    std::string_view reply;
    std::string_view payload;
    std::string_view status;  // such as "408", if the server sends no more than that
  };

  using Headers = std::vector<std::pair<const char*, std::string>>;

  // Checks the options, reads the files that they name and starts the loop. It does not connect.
  // `changed` is called when state() may have changed.
  //   INVALID_ARGUMENT    The url or a file is invalid.
  //   RESOURCE_EXHAUSTED  The process may not start a thread.
  static StatusOr<std::unique_ptr<NatsClient>> Create(Options options,
                                                      std::function<void()> changed);

  // Runs what has been posted, answers the requests in progress, and ends the threads. Blocks the
  // thread, which must not be the loop.
  virtual ~NatsClient() = default;

  // Runs `closure` on the loop. The first call connects.
  virtual void Post(std::function<void()> closure) = 0;

  // Sets a timer and returns its id, which is never 0.
  virtual uint64_t After(Duration delay, std::function<void()> closure) = 0;
  virtual void Cancel(uint64_t timer) = 0;

  // Returns OK while there is a connection, and else why there is none.
  //   PERMISSION_DENIED  The servers refuse the credentials.
  //   UNAVAILABLE        All other causes.
  virtual Status state() const = 0;

  // Returns the server's max_payload, or what its file store can hold if that is less. It needs a connection.
  virtual size_t payload_bytes_max() const = 0;

  // Sends a request. `done` gets the answer's payload, possibly inside this call, or:
  //   UNAVAILABLE        The request is guaranteed not to have been sent.
  //   NOT_FOUND          No server handles the subject.
  //   INVALID_ARGUMENT   The request is too large for the server.
  //   PERMISSION_DENIED  The user may not create or describe this stream or consumer.
  //   DEADLINE_EXCEEDED  The outcome is unknown.
  virtual void Request(std::string subject, Headers headers, std::string payload, Duration timeout,
                       std::function<void(StatusOr<std::string_view>)> done) = 0;

  // Acts as Request() with an empty payload, but `done` gets the answer that follows the first one within `timeout`.
  virtual void RequestSecondAnswer(std::string subject, Headers headers, Duration timeout,
                                   std::function<void(StatusOr<std::string_view>)> done) = 0;

  // Sends a message, which may be lost. `reply` may be empty.
  virtual void Publish(const std::string& subject, const std::string& reply,
                       std::string_view payload) = 0;

  // Subscribes to a new, unique subject, and returns that. The caller bounds what is sent there.
  virtual std::string OpenInbox(std::function<void(const Message&)> on_message) = 0;
  virtual void CloseInbox(const std::string& subject) = 0;

  // Subscribes to `subject` for the life of the client. `on_message` gets the header Nats-Msg-Id and the
  // payload. Messages are lost while there is no connection.
  using Listener = std::function<void(std::string_view id, std::string_view payload)>;
  virtual void Listen(std::string subject, Listener on_message) = 0;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_INTERNAL_NATS_CLIENT_H_

// One connection to a gRPC server, on nghttp2. Each call sends one message and receives any number
// (grpc/grpc, doc/PROTOCOL-HTTP2.md). It has no timeouts and does not reconnect.
//
// The gRPC library would add megabytes of code, threads and a resolver for four methods. etcd's
// JSON gateway can be switched off, and does not pass on the name in a client's certificate.
//
// I/O thread only. No callback runs inside Dial(), Start() or Cancel(), and callbacks may call every
// method.

#ifndef QUERN_CLUSTER_SRC_GRPC_CONNECTION_H_
#define QUERN_CLUSTER_SRC_GRPC_CONNECTION_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/remoting/asio_io.h"
#include "quern/runtime/status.h"
#include "tls_client.h"

struct nghttp2_session;

namespace quern::cluster {

struct GrpcEnd {
  Status status;
  bool from_server = false;  // `status` is its answer to this call
  bool unsent = false;       // the server is guaranteed not to have run the call
  bool oversized = false;    // a message had more than kEtcdMessageBytesMax bytes
};

struct GrpcCall {
  std::string_view method;  // "/package.Service/Method"
  std::string_view request;
  std::vector<std::pair<std::string_view, std::string_view>> metadata = {};
  bool keep_open = false;  // the server is not told that no further request follows
  std::function<void(std::string)> on_message;
  std::function<void(const GrpcEnd&)> on_end;
};

// It is shared with closures that are posted, and keeps itself alive while it calls back.
class GrpcConnection : public remoting::StreamEvents,
                       public std::enable_shared_from_this<GrpcConnection> {
 public:
  struct Options {
    std::string address;
    Duration timeout;  // for the TCP connection
    // Called when that is established. Null: no TLS.
    std::function<StatusOr<std::unique_ptr<TlsClient>>()> start_tls;
    // Called once when the connection fails, before its calls end.
    std::function<void(const Status& why, bool names_address)> on_failed;
  };

  // Calls may be started at once; they wait for the connection.
  static std::shared_ptr<GrpcConnection> Dial(remoting::AsioIo& io, Options options);

  GrpcConnection(remoting::AsioIo& io, Options options);
  ~GrpcConnection() override;
  GrpcConnection(const GrpcConnection&) = delete;
  GrpcConnection& operator=(const GrpcConnection&) = delete;

  // Starts a call and returns its id. Must not be called after Close() or on_failed.
  int32_t Start(GrpcCall call);

  // Ends a call without further callbacks. Returns true if the server never gets its request.
  bool Cancel(int32_t id);

  // Ends all calls with UNAVAILABLE and the message `why`. Idempotent.
  void Close(const std::string& why);

  // Returns the bytes of messages received so far. Errors do not count.
  uint64_t answered_bytes() const { return answered_bytes_; }

  // Returns the number of calls that the server takes at a time. Further ones wait.
  uint32_t streams_max() const;
  // Returns the number of calls with GrpcCall::keep_open.
  size_t kept_open() const;

 private:
  struct Callbacks;
  struct OpenCall;

  void OnConnected(StatusOr<std::unique_ptr<remoting::Stream>> stream);
  void OnBytes(std::string_view bytes) override;
  void OnWritable() override {}
  void OnEnd(remoting::StreamEnd end) override;

  void OnGoAway();
  void FlushSoon();
  void Flush();
  void Deliver(int32_t id);
  void Fail(const Status& why, bool names_address = false);

  remoting::AsioIo& io_;
  const Options options_;
  nghttp2_session* session_ = nullptr;
  std::unique_ptr<remoting::Stream> stream_;
  std::unique_ptr<TlsClient> tls_;
  std::map<int32_t, std::shared_ptr<OpenCall>> calls_;  // shared while one calls back
  // nghttp2 is not reentrant, so its callbacks only note here which calls have news.
  std::vector<int32_t> touched_;
  Status failure_;  // noticed inside nghttp2
  uint64_t answered_bytes_ = 0;
  bool going_away_ = false;  // the server takes no further calls
  bool greeted_ = false;     // a frame of HTTP/2 has arrived
  bool flush_posted_ = false;
  bool closed_ = false;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_GRPC_CONNECTION_H_

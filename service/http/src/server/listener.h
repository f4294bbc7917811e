// Accepts the connections of one socket on the first thread of a server, and gives them to all threads in turn.
// Used on that first thread only, except for connections().
//
// A socket per thread with SO_REUSEPORT would let a second process take the port unnoticed, and
// Unix sockets lack that option.

#ifndef QUERN_HTTP_SRC_SERVER_LISTENER_H_
#define QUERN_HTTP_SRC_SERVER_LISTENER_H_

#include <atomic>
#include <cstddef>
#include <memory>
#include <vector>

#include <boost/asio/steady_timer.hpp>

#include "quern/remoting/internal/peer_users.h"
#include "quern/remoting/internal/socket.h"
#include "server/connection_set.h"
#include "server/proxies.h"
#include "server/socket_stream.h"

namespace quern::http {

class Listener {
 public:
  // All references, and the contexts, must outlive it. A null `make_stream` makes plain streams.
  Listener(std::vector<boost::asio::io_context*> loops, remoting::Fd fd, HttpClient::Listener kind,
           StreamMaker make_stream, const HttpServerOptions& options, const HttpHandler& handler,
           Logger& logger, Proxies proxies = {});

  HttpClient::Listener kind() const { return kind_; }
  // The result is for the thread `loop` only.
  ConnectionSet& connections(size_t loop) const { return *connections_[loop]; }

  // Accepts what waits, and closes the socket.
  void Close();

 private:
  void AwaitConnection();
  remoting::Fd AcceptOne();
  void Accept();
  // `tries` counts the threads that may still make room.
  void Place(remoting::Fd fd, size_t tries);
  void HandOver(remoting::Fd fd, size_t loop, size_t tries);
  void Serve(remoting::Fd fd, size_t loop);
  void LogFailure(int error);
  HttpClient Describe(int fd);

  const std::vector<boost::asio::io_context*> loops_;
  const boost::asio::generic::stream_protocol protocol_;
  Socket socket_;
  boost::asio::steady_timer pause_;
  const HttpClient::Listener kind_;
  const StreamMaker make_stream_;
  std::vector<std::shared_ptr<ConnectionSet>> connections_;  // they outlive the listener
  Logger& logger_;
  const Proxies proxies_;
  remoting::PeerUsers users_;
  const size_t connections_max_;
  const std::shared_ptr<std::atomic<size_t>> open_ = std::make_shared<std::atomic<size_t>>(0);
  size_t accepted_ = 0;
  size_t placing_ = 0;           // accepted, but not yet served or dropped by a thread
  bool awaits_placing_ = false;  // nothing else will call Accept()
  Time next_log_ = Time::min();
};

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_SERVER_LISTENER_H_

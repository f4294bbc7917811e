// Connections follows the connections in libcurl's pools, and retires those that are dead. libcurl
// keeps a connection with HTTP/2 whose streams time out, and 7.88 takes a closed one for alive if it
// has unread bytes (lib/cf-socket.c, cf_socket_conn_is_alive).
//
// libcurl has no call that takes a connection out of a pool. So an idle one is shut down, which libcurl
// notices. While a retired one still has requests, new ones to its origin use another pool.
//
// Owner only. It must outlive all pools, whose connections call OnClose().

#ifndef QUERN_RUNTIME_PROVIDERS_CURL_SRC_CONNECTIONS_H_
#define QUERN_RUNTIME_PROVIDERS_CURL_SRC_CONNECTIONS_H_

#include <curl/curl.h>

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/support/curl_handle.h"
#include "stream_trace.h"

namespace quern::fetch {

struct PooledConnection {
  // Returns true if the peer has closed it, or has sent a response without a request, such as 408.
  bool IsStale() const;
  void NoteRequest();
  void NoteAnswer();

  int socket = -1;  // -1 after its close
  std::string ends = {};
  std::string origin = {};  // of its last request
  const CURLSH* pool = nullptr;
  int users = 0;
  bool is_http1 = false;  // known from the first response
  bool is_retired = false;
  Time answered_at = Time::min();
  Time owes_since = kNever;  // the first request since the last answer
  ConnectionTrace trace = {};
};

class Connections {
 public:
  // The attempts share a connection, because libcurl may close it before they end.
  using Shared = std::shared_ptr<PooledConnection>;

  Connections() = default;
  ~Connections() { detours_.clear(); }
  Connections(const Connections&) = delete;
  Connections& operator=(const Connections&) = delete;

  // Implements CURLOPT_CLOSESOCKETFUNCTION.
  static int OnClose(void* self, curl_socket_t socket);

  support::CurlPool PoolOf(const std::string& origin) const;

  // Notes a new connection, which has one of these sockets. Returns null unless that is one of TCP.
  Shared Add(const std::string& ends, int local_port, std::span<const int> sockets,
             const support::CurlPool& pool);
  // Returns null unless Add() has noted it.
  Shared Find(const std::string& ends) const;

  // Ends a use. If the connection is retired, the last one shuts it down.
  void Release(PooledConnection& connection);
  // Retires a connection that has been silent, after a request on it was given up.
  void RetireIfSilent(const Shared& connection);
  void Retire(const Shared& connection);

  // Drops the pools that are no longer needed. No callback of libcurl may call it.
  void Sweep();

 private:
  struct Detour {
    support::CurlPool pool;
    std::vector<Shared> retired;
  };

  std::unordered_map<std::string, Shared> by_ends_;
  std::unordered_map<int, Shared> by_socket_;
  std::unordered_map<std::string, Detour> detours_;  // by origin
};

}  // namespace quern::fetch

#endif  // QUERN_RUNTIME_PROVIDERS_CURL_SRC_CONNECTIONS_H_

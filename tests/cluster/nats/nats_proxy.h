// A TCP proxy on loopback in front of a nats-server. A test can make it close connections, stay
// silent or send text as if it were the server.
//
//   NatsProxy proxy(server.port());
//   proxy.Set(NatsProxy::Mode::kHangUp);   // for connections that arrive from now on
//   proxy.AwaitArrivals(3);
//
// Thread-safe.

#ifndef QUERN_TESTS_CLUSTER_NATS_NATS_PROXY_H_
#define QUERN_TESTS_CLUSTER_NATS_NATS_PROXY_H_

#include <condition_variable>
#include <cstdint>
#include <list>
#include <mutex>
#include <string>
#include <thread>

namespace quern::cluster {

class NatsProxy {
 public:
  enum class Mode : uint8_t { kForward, kHangUp, kSilent };

  explicit NatsProxy(uint16_t server_port);
  ~NatsProxy();
  NatsProxy(const NatsProxy&) = delete;
  NatsProxy& operator=(const NatsProxy&) = delete;

  // `credentials` is "" or "user:password@".
  std::string url(const std::string& credentials = "") const;

  uint16_t port() const { return port_; }

  void Set(Mode mode);
  void SetServer(uint16_t port);

  // Ends all connections.
  void Cut();

  // Sends `text` to every client as if the server had sent it.
  void Say(const std::string& text);

  // Returns the number of connections that arrived since the last Set().
  int arrivals() const;
  // Waits until arrivals() is at least `count`. Returns false after 30 seconds.
  bool AwaitArrivals(int count);

 private:
  struct Pair {
    int client = -1;
    int server = -1;  // -1: silent
  };

  void Run();
  void Accept();
  void Wake();

  int listener_ = -1;
  int wake_ = -1;
  uint16_t port_ = 0;
  mutable std::mutex mutex_;
  std::condition_variable arrived_;
  uint16_t server_port_;
  Mode mode_ = Mode::kForward;
  int arrivals_ = 0;
  bool stopping_ = false;
  bool cut_ = false;
  std::string words_;
  std::list<Pair> pairs_;  // used only by the thread
  std::thread thread_;
};

}  // namespace quern::cluster

#endif  // QUERN_TESTS_CLUSTER_NATS_NATS_PROXY_H_

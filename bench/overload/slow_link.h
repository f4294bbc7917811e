// A SlowLink is a TCP relay on loopback that limits the bytes per second to a server. Its connections share
// that rate in turns. Answers are not limited. Thread-safe.

#ifndef QUERN_BENCH_OVERLOAD_SLOW_LINK_H_
#define QUERN_BENCH_OVERLOAD_SLOW_LINK_H_

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string>
#include <thread>

namespace quern::bench {

class SlowLink {
 public:
  explicit SlowLink(uint16_t server_port);
  ~SlowLink();

  std::string address() const { return "127.0.0.1:" + std::to_string(port_); }
  // Until this call there is no limit.
  void Limit(int64_t bytes_per_second) { bytes_per_second_ = bytes_per_second; }

 private:
  void Accept(uint16_t server_port);
  void Copy(int from, int to, bool is_limited);
  void AwaitTurn(int64_t bytes);

  const int listener_;
  uint16_t port_ = 0;
  std::atomic<int64_t> bytes_per_second_{0};
  std::mutex mutex_;
  std::chrono::steady_clock::time_point free_at_;
  std::thread acceptor_;
};

}  // namespace quern::bench

#endif  // QUERN_BENCH_OVERLOAD_SLOW_LINK_H_

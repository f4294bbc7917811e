// A DelayLine forwards TCP connections on loopback, and holds their bytes back in each direction. It
// stands in for netem, which many kernels of virtual machines lack.

#ifndef QUERN_BENCH_CHANNELS_DELAY_LINE_H_
#define QUERN_BENCH_CHANNELS_DELAY_LINE_H_

#include <atomic>
#include <string>
#include <thread>

#include "quern/runtime/clock.h"

namespace quern::bench {

class DelayLine {
 public:
  // Listens on one free port, and forwards to another one.
  explicit DelayLine(Duration delay);
  ~DelayLine();

  std::string front() const { return "127.0.0.1:" + std::to_string(front_port_); }
  std::string back() const { return "127.0.0.1:" + std::to_string(back_port_); }

 private:
  void Run();

  const Duration delay_;
  int listener_ = -1;
  int front_port_ = 0;
  int back_port_ = 0;
  std::atomic<bool> stopped_ = false;
  std::thread thread_;
};

}  // namespace quern::bench

#endif  // QUERN_BENCH_CHANNELS_DELAY_LINE_H_

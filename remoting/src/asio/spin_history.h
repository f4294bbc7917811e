// The outcome of a thread's recent spins, which decides whether it polls before it sleeps. Each spin
// in vain halves how often it is tried, and each successful one doubles it. Used by one owner.

#ifndef QUERN_REMOTING_SRC_ASIO_SPIN_HISTORY_H_
#define QUERN_REMOTING_SRC_ASIO_SPIN_HISTORY_H_

#include <algorithm>
#include <cstdint>

namespace quern::remoting {

class SpinHistory {
 public:
  bool WorthIt() { return waits_++ % interval_ == 0; }
  void OnFound() { interval_ = std::max(interval_ / 2, 1u); }
  void OnInVain() { interval_ = std::min(interval_ * 2, kIntervalMax); }
  void OnCoreLost() { interval_ = std::min(interval_ * 16, kIntervalMax); }

 private:
  static constexpr uint32_t kIntervalMax = 256;
  uint32_t interval_ = 1;
  uint32_t waits_ = 0;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_ASIO_SPIN_HISTORY_H_

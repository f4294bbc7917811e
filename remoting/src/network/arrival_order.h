// Keeps the messages of one lane of a peer in order, although they may arrive on several connections.
// Once a connection has delivered, those of lower generations may not.
//
// Thread-safe. The connections of a lane have one reader.

#ifndef QUERN_REMOTING_SRC_NETWORK_ARRIVAL_ORDER_H_
#define QUERN_REMOTING_SRC_NETWORK_ARRIVAL_ORDER_H_

#include <atomic>
#include <cstdint>

namespace quern::remoting {

class ArrivalOrder {
 public:
  // Returns true if the connection may deliver, until End(). False if a newer one has delivered, or if
  // another thread is delivering.
  bool Begin(uint64_t generation) {
    // Acquire and release order the deliveries of two threads, and their use of `generation_`.
    if (delivering_.exchange(true, std::memory_order_acquire)) return false;
    if (generation < generation_) {
      End();
      return false;
    }
    generation_ = generation;
    return true;
  }

  void End() { delivering_.store(false, std::memory_order_release); }

 private:
  std::atomic<bool> delivering_ = false;
  uint64_t generation_ = 0;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_ARRIVAL_ORDER_H_

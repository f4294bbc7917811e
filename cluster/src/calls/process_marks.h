// A ProcessMarks is a set of processes that is read without a lock, and may forget one when another is added.
// Thread-safe.

#ifndef QUERN_CLUSTER_SRC_NODE_PROCESS_MARKS_H_
#define QUERN_CLUSTER_SRC_NODE_PROCESS_MARKS_H_

#include <array>
#include <atomic>
#include <cstdint>
#include <cstring>

#include "quern/remoting/network.h"

namespace quern::cluster {

// Returns half of the id, which is random.
inline uint64_t NumberOf(const remoting::ProcessId& process) {
  uint64_t number = 0;
  std::memcpy(&number, process.data(), sizeof number);
  return number;
}

class ProcessMarks {
 public:
  void Add(const remoting::ProcessId& process) {
    const uint64_t number = NumberOf(process);
    slots_[number % slots_.size()] = number;
  }
  bool Contains(const remoting::ProcessId& process) const {
    const uint64_t number = NumberOf(process);
    return slots_[number % slots_.size()] == number && number != 0;
  }

 private:
  std::array<std::atomic<uint64_t>, 1024> slots_{};
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_PROCESS_MARKS_H_

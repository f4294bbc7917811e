// Each receiver keeps a Tally, and reports it to the Board of its process when it has all its
// messages of a wave. So the end and the checksum of a wave need no further messages.

#ifndef QUERN_BENCH_SHAPES_BOARD_H_
#define QUERN_BENCH_SHAPES_BOARD_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <semaphore>
#include <string>

#include "plan.h"
#include "quern/bench/other_process.h"

namespace quern::bench::shapes {

inline constexpr std::chrono::minutes kWaveTimeout{4};

// Thread-safe, for one waiter at a time.
class Board {
 public:
  void Report(int64_t checksum) {
    checksum_ += checksum;
    if (--missing_ == 0) complete_.release();
  }

  // Returns the sum of the next `reports` checksums, which may have come already. Blocks the thread.
  int64_t Await(int64_t reports) {
    if ((missing_ += reports) > 0 && !complete_.try_acquire_for(kWaveTimeout)) {
      Die(std::to_string(missing_) + " receivers have not got all their messages");
    }
    return checksum_.exchange(0);
  }

 private:
  std::atomic<int64_t> checksum_ = 0;
  std::atomic<int64_t> missing_ = 0;  // negative while reports are ahead of Await()
  std::counting_semaphore<> complete_{0};
};

// Owner only.
class Tally {
 public:
  Tally(Board* board, int64_t receiver) : board_(board), receiver_(receiver) {}

  // Counts one of `total` messages. Returns true if more are to come.
  bool Add(int64_t value, int64_t total) {
    sum_ += value;
    if (++count_ < total) return true;
    const int64_t checksum = ChecksumOf(receiver_, count_, sum_);
    count_ = sum_ = 0;
    board_->Report(checksum);
    return false;
  }

  int64_t receiver() const { return receiver_; }

 private:
  Board* board_;
  int64_t receiver_;
  int64_t count_ = 0;
  int64_t sum_ = 0;
};

}  // namespace quern::bench::shapes

#endif  // QUERN_BENCH_SHAPES_BOARD_H_

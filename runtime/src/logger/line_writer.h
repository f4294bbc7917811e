// Writes whole lines to a descriptor that may accept them in pieces, late, or not at all.
//
// The caller waits while the reader makes progress. If the reader stalls or a write fails, the writer
// keeps the unwritten part of that line, and drops and counts further lines without waiting, until the
// part has been written. Only a stall that poll(2) does not show, as of a disk, blocks the caller.
//
// Thread-safe.

#ifndef QUERN_RUNTIME_SRC_LOGGER_LINE_WRITER_H_
#define QUERN_RUNTIME_SRC_LOGGER_LINE_WRITER_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <string>

#include <absl/base/thread_annotations.h>
#include <absl/functional/function_ref.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class LineWriter {
 public:
  // Check() fails once a write has been blocked for this time.
  static constexpr Duration kBlockedAfter = std::chrono::seconds(10);

  // `patience` is how long the reader may take to make room.
  LineWriter(int fd, std::chrono::milliseconds patience, const Clock& clock)
      : fd_(fd), patience_(patience), clock_(clock) {}

  // Returns the writer that all loggers of the process share for standard error.
  static LineWriter& OfStderr();

  // Opens /dev/null on those of the descriptors 0 to 2 that are closed. Otherwise the next socket or
  // file would get the number 2, and with it the log.
  static void ReserveStandardDescriptors();

  // Writes `line`, which ends with a line break. If lines were dropped before it, first writes the
  // line that `report` returns for their number. Blocks the thread.
  void Write(std::string line, absl::FunctionRef<std::string(uint64_t)> report)
      ABSL_LOCKS_EXCLUDED(mutex_);

  // Returns whether the descriptor accepts lines. Never blocks.
  //   UNAVAILABLE  A write has been blocked for kBlockedAfter.
  Status Check() const;

 private:
  static constexpr Time kIdle = Time::max();

  // Writes unwritten_. Returns false if some of it remains.
  bool Flush(std::chrono::milliseconds patience) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const int fd_;
  const std::chrono::milliseconds patience_;
  const Clock& clock_;
  std::atomic<Time> writing_since_{kIdle};
  absl::Mutex mutex_;
  std::string unwritten_ ABSL_GUARDED_BY(mutex_);
  uint64_t dropped_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_LOGGER_LINE_WRITER_H_

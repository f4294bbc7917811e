// The queues between a ThreadedStream on the executor and its StreamPump on another thread. They
// are the only state that the two share. A function that returns true has made work for the other
// side, which the caller then wakes. Thread-safe.

#ifndef QUERN_REMOTING_SRC_ASIO_STREAM_QUEUES_H_
#define QUERN_REMOTING_SRC_ASIO_STREAM_QUEUES_H_

#include <cstddef>
#include <optional>
#include <string>

#include <absl/base/thread_annotations.h>

#include "asio/byte_queue.h"
#include "base/short_lock.h"
#include "quern/remoting/transport.h"

namespace quern::remoting {

// Whole writes on their way to the socket.
class OutgoingQueue {
 public:
  explicit OutgoingQueue(TrimmedPool& pool) : writes_(pool) {}

  // ---- For the stream
  [[nodiscard]] bool Push(std::string write);
  // Returns the bytes that the kernel has not taken. If there are any, OnWritable() will be due.
  size_t WatchUnsent();
  // Returns whether OnWritable() is due, once.
  bool TakeWritable();
  // Keeps later writes from the pump until Release(), and returns the earlier ones. Calls nest.
  std::string Hold();

  // ---- For the pump
  void Release();
  // Moves the writes for one turn into `batch`.
  void Take(ByteQueue* batch);
  [[nodiscard]] bool NoteSent(size_t bytes);
  bool has_writes();

 private:
  ShortLock lock_;
  ByteQueue writes_ ABSL_GUARDED_BY(lock_);
  size_t unsent_ ABSL_GUARDED_BY(lock_) = 0;  // includes what the pump has taken
  bool watched_ ABSL_GUARDED_BY(lock_) = false;
  int holds_ ABSL_GUARDED_BY(lock_) = 0;
};

// Received bytes on their way to the executor, and the end of the stream.
class IncomingQueue {
 public:
  struct Next {
    std::string bytes{};
    std::optional<StreamEnd> end{};  // only without bytes
    bool more = false;               // another Take() would return something
    bool resume = false;             // the pump has paused, and can continue
  };

  explicit IncomingQueue(TrimmedPool& pool) : bytes_(pool) {}

  // ---- For the stream
  Next Take();
  // Makes Take() return nothing until Recall(). Calls nest.
  void Hold();

  // ---- For the pump
  void Push(std::string bytes);
  void PushEnd(StreamEnd end);
  // Returns the bytes that fit into the window. After 0, the pump pauses until it is resumed.
  size_t Room();
  // Ends a Hold(). Withdraws all that is queued, and returns the bytes.
  std::string Recall();

 private:
  ShortLock lock_;
  ByteQueue bytes_ ABSL_GUARDED_BY(lock_);
  std::optional<StreamEnd> end_ ABSL_GUARDED_BY(lock_);
  size_t window_ ABSL_GUARDED_BY(lock_) = limits::kReadAheadBytesMin;
  bool paused_ ABSL_GUARDED_BY(lock_) = false;
  int holds_ ABSL_GUARDED_BY(lock_) = 0;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_ASIO_STREAM_QUEUES_H_

// The buffers of one end of a stream, between the program (ByteStream) and the executor (StreamLink).
// A write takes its credit at once, so queued bytes can always be sent without help from the reader.
//
// The pipe never waits: a try has a result or none, and a callback says when to try again. So
// remoting needs no scheduler, and no other thread holds a buffer of the caller, which makes
// cancellation safe at any time. Sending from that buffer would save a copy, but each write would
// wait for the executor.
//
// Thread-safe, for one reader and one writer at a time. Whole frames are copied outside the lock.

#ifndef QUERN_REMOTING_SRC_STREAM_STREAM_PIPE_H_
#define QUERN_REMOTING_SRC_STREAM_STREAM_PIPE_H_

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/short_lock.h"
#include "quern/remoting/byte_stream.h"
#include "quern/remoting/stream_options.h"
#include "stream/chunk_queue.h"
#include "stream/stream_context.h"

namespace quern::remoting {

class StreamPipe {
 public:
  using Wake = StreamContext::Wake;
  enum Event : uint8_t { kOpened, kReadable, kWritable, kDrained, kEvents };

  // The frames that are due, in this order. `drained` and `fin` stay set.
  struct Work {
    size_t credit = 0;
    bool drained = false;
    std::string data;  // a pooled buffer
    bool fin = false;
    std::optional<Status> close;
  };

  // `label` begins each error message.
  StreamPipe(std::shared_ptr<StreamContext> context, std::string label, StreamOptions options);
  ~StreamPipe();

  const StreamOptions& options() const { return options_; }
  BufferPool& buffers() const { return context_->buffers; }
  Status Labelled(const Status& error) const;

  // ---- For the program; see ByteStream

  std::optional<StatusOr<size_t>> TryRead(std::span<char> buffer);
  std::optional<StatusOr<size_t>> TryWrite(std::string_view bytes);
  StatusOr<size_t> ReadSome(std::span<char> buffer);
  StatusOr<size_t> WriteSome(std::string_view bytes);
  Status Await(Event event);  // kOpened or kDrained
  void When(Event event, Wake wake);
  void SetDeadline(Event event, Duration from_now);
  Duration TimeLeft(Event event) const { return context_->TimeLeft(DeadlineOf(event)); }
  void SetCompression(bool on) { compress_.store(on, std::memory_order_relaxed); }
  std::optional<bool> compress() const { return compress_.load(std::memory_order_relaxed); }
  void CloseWrite();
  void Close(Status why);  // OK: without a reason
  StreamEnds ends() const;

  // ---- For the executor

  // Sets the function that schedules a call of TakeWork(). It runs under the lock, so it is not used
  // after it has been replaced.
  void SetDriver(Wake schedule);
  Work TakeWork(bool with_data);
  bool closed() const;

  void OnOpened(StreamEnds ends, size_t peer_window);
  void OnData(std::string_view data);
  void OnCredit(size_t bytes);
  void OnFin();
  void OnDrained();
  void OnClosed(std::string_view reason);
  void Fail(const Status& why);  // the first failure counts

 private:
  class Change;
  struct Waiting {
    Wake wake;
    Time deadline = kNever;
  };

  // Calls `attempt` until it has a result, and waits for `event` in between.
  template <typename Attempt>
  auto Repeat(Event event, Attempt attempt) -> typename decltype(attempt())::value_type;
  Time DeadlineOf(Event event) const;
  Status CheckDeadline(Event event) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(lock_);
  bool IsReady(Event event) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(lock_);
  bool CreditIsDue() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(lock_);
  void Schedule() ABSL_EXCLUSIVE_LOCKS_REQUIRED(lock_);

  const std::shared_ptr<StreamContext> context_;
  const std::string label_;
  const StreamOptions options_;
  std::atomic<std::optional<bool>> compress_{options_.compress};

  // The reader alone uses the chunk that it is copying.
  std::string reading_;
  size_t reading_at_ = 0;

  mutable ShortLock lock_;
  struct Incoming {
    ChunkQueue chunks;
    size_t unread = 0;      // in `chunks` and reading_
    size_t uncredited = 0;  // read, and not yet reported to the peer
    bool fin = false;
  } in_ ABSL_GUARDED_BY(lock_);
  struct Outgoing {
    ChunkQueue chunks;
    size_t window = 0;
    size_t uncredited = 0;  // written, and not yet reported as read
    bool fin = false;
    bool drained = false;
    bool refused = false;  // a write came after failure_, so `drained` does not cover all bytes
  } out_ ABSL_GUARDED_BY(lock_);
  std::optional<StreamEnds> ends_ ABSL_GUARDED_BY(lock_);  // set once the stream is open
  std::optional<Status> closed_ ABSL_GUARDED_BY(lock_);    // by the program
  Status failure_ ABSL_GUARDED_BY(lock_);
  std::array<Waiting, kEvents> waiting_ ABSL_GUARDED_BY(lock_);
  Wake schedule_ ABSL_GUARDED_BY(lock_);
  bool scheduled_ ABSL_GUARDED_BY(lock_) = false;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_STREAM_STREAM_PIPE_H_

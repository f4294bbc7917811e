// An event loop without a thread of its own: a group of sockets that workers write and read, and a
// LaneThread where they do not.
//
// lock() guards the sockets and the protocol above them. It is held for system calls, encryption and
// compression, but never for a callback of the user. One thread at a time reads (LaneWatch), and gives
// the lock up while it delivers a message. So the executor may take the lock, and a slow codec delays
// neither it nor the writes.
//
// Thread-safe, except where noted. Shared, because workers and repliers may outlive the Network.

#ifndef QUERN_REMOTING_SRC_LANES_LANE_LOOP_H_
#define QUERN_REMOTING_SRC_LANES_LANE_LOOP_H_

#include <sys/epoll.h>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "base/short_lock.h"
#include "lanes/lane_watch.h"
#include "lanes/socket_poller.h"

namespace quern::remoting {

class LaneStream;

// The descriptors by which loops reach their LaneThread.
struct LaneThreadPort {
  Fd epoll;  // reports the loops that want the thread
  Fd ready;  // always readable
  std::shared_ptr<SocketPoller> poller;
};

struct ReadySockets {
  std::array<epoll_event, 16> events{};  // epoll_wait(2) goes round the others in later calls
  size_t count = 0;
};

// An addition to the outbox of a loop.
enum class Queued : uint8_t {
  kTell,
  kAwaited,  // an ask or a reply
  kNotice,   // it comes from code that holds a lock of the loop
  kFull,     // any message that fills a write
};

class LaneLoop : public std::enable_shared_from_this<LaneLoop> {
 public:
  // `drain` runs under the lock, writes the outbox, and returns the number of its messages. With
  // `batching`, the messages of a worker wait for others while the loop is busy. Returns null if no
  // descriptor is available.
  static std::shared_ptr<LaneLoop> New(std::shared_ptr<LaneThreadPort> thread, bool batching,
                                       std::function<size_t()> drain);
  LaneLoop(Fd epoll, std::shared_ptr<LaneThreadPort> thread, bool batching,
           std::function<size_t()> drain);

  ShortLock& lock() { return lock_; }
  int descriptor() const { return epoll_.get(); }  // readable if a socket is ready
  bool busy() const { return busy_.load(); }

  // Has the outbox written: now, when the calling worker has no more to do, or by the LaneThread.
  void OnQueued(Queued what);
  // Has the calling worker watch the sockets, because it has handled one of their messages.
  void OnHandled();
  // Writes the outbox if it has news. If another thread is writing, that one does it.
  void Write();

  // These act as those of LaneWatch. After true, Read() must follow. `poller` is woken after kNext.
  LaneWatch::Wait BeginWait(const LaneWatch::Visit& visit,
                            const std::shared_ptr<SocketPoller>& poller);
  bool EndWait(const void* worker, bool readable, Time now);
  bool BeginReadBetweenTurns(const LaneWatch::Visit& visit);
  bool BeginReadOnThread();
  void Leave(const void* worker);

  // Asks the kernel which sockets are ready, and returns false if none is.
  bool Poll(ReadySockets* ready) const;
  // Serves each of them once.
  void Read(const ReadySockets& ready);

  // Called by the LaneThread: whenever it is awake, and every LaneWatch::kTick while needs_ticks().
  bool needs_ticks() const { return busy() || unwatched_.load(); }
  bool WriteIfWoken();
  void OnTick();

  // Waits for the present read. Afterwards nothing is read, and `drain` runs no more.
  void Stop();

  // ---- Under the lock

  // Sets the events that a socket waits for; 0 removes it. Returns false if the kernel refuses.
  bool Watch(LaneStream& socket, uint32_t events);
  // Returns true while a reader is inside the socket's callbacks.
  bool IsServing(const void* socket) const { return serving_ == socket; }

 private:
  template <typename Change>
  bool ChangeWatch(Change change);
  void Count(size_t events);
  void WakeThread();

  const Fd epoll_;
  const std::shared_ptr<LaneThreadPort> thread_;
  const bool batching_;
  const std::function<size_t()> drain_;
  std::atomic<bool> stopped_ = false;

  ShortLock lock_;
  absl::flat_hash_map<int, LaneStream*> sockets_;  // by descriptor
  const LaneStream* serving_ = nullptr;

  ShortLock read_lock_;       // only Stop() waits for it
  std::vector<char> buffer_;  // of the reader

  ShortLock watch_lock_;
  LaneWatch watch_;
  std::shared_ptr<SocketPoller> next_;  // of the worker that waits for the present read
  bool thread_waits_ = true;            // as the kernel knows it

  // A sender sets `dirty_` and then reads `busy_`; a tick clears `busy_` and then reads `dirty_`. A
  // writer sets `wanted_` and then tries `writing_`; its holder clears that and then reads `wanted_`.
  // All are seq_cst, so in each pair one side sees the other, and no message is left behind.
  alignas(64) std::atomic<bool> dirty_ = false;
  std::atomic<bool> busy_ = false;
  std::atomic<bool> wanted_ = false;
  std::atomic<bool> writing_ = false;
  std::atomic<bool> woken_ = false;      // the LaneThread is to write
  std::atomic<bool> unwatched_ = false;  // the kernel has refused its wait, so it is to poll
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_LANES_LANE_LOOP_H_

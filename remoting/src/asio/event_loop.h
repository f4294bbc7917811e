// One I/O thread: an Executor, and the Asio context of the sockets that the thread serves.
//
// A turn of the loop runs the closures that have been posted, then the handler of the next ready
// descriptor, or of all if more closures wait. A handler posts the start of its next wait. So a busy
// socket is served once per turn at most, and the system call of that wait comes after the work that
// the handler has posted.
//
// Thread-safe, except where noted.

#ifndef QUERN_REMOTING_SRC_ASIO_EVENT_LOOP_H_
#define QUERN_REMOTING_SRC_ASIO_EVENT_LOOP_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/basic_stream_descriptor.hpp>

#include "asio/spin_policy.h"
#include "asio/timer_queue.h"
#include "asio/trimmed_pool.h"
#include "asio/wait_memory.h"
#include "base/short_lock.h"
#include "quern/runtime/executor.h"

namespace quern::remoting {

using Descriptor =
    boost::asio::posix::basic_stream_descriptor<boost::asio::io_context::executor_type>;

class EventLoop final : public Executor {
 public:
  // Starts the thread; the arguments are those of AsioIo::Options. Asio and std::thread throw if no
  // descriptor or thread is available.
  EventLoop(const std::string& name, Duration spin);
  ~EventLoop() override;

  void Post(Closure closure) override { PostFor(nullptr, std::move(closure)); }
  TimerId PostAfter(Duration delay, Closure closure) override;
  bool Cancel(TimerId id) override;
  bool IsCallerSerialized() const override { return OnIoThread() || ended_.load(); }

  // Posts `closure`, and keeps `owner` until it has run. A closure that captured the shared_ptr
  // would be allocated.
  void PostFor(std::shared_ptr<void> owner, Closure closure);

  // These have the contracts of the same functions of AsioIo.
  bool Run(const std::function<void()>& closure);
  bool OnIoThread() const { return thread_id_.load() == std::this_thread::get_id(); }
  void Stop();

  boost::asio::io_context& io() { return io_; }
  TrimmedPool& pool() { return pool_; }

  // ---- The loop's thread only

  // Spares other threads the wake-up, if a handler calls it before its work.
  void NoteAwake() { asleep_.store(false, std::memory_order_relaxed); }
  uint64_t turn() const { return turn_; }
  std::span<char> read_buffer() { return read_buffer_; }  // shared by all sockets

 private:
  struct Posted {
    std::shared_ptr<void> owner;
    Closure closure;
  };

  void Loop();
  void RunPosted();
  void AwaitWork();
  void Sleep();
  void AwaitWakeUp();
  void AwaitTimer();
  void RunTimers();
  void SetTimer(Time due) ABSL_EXCLUSIVE_LOCKS_REQUIRED(lock_);

  // The lock is never held while a closure runs or is destroyed, because that may post.
  ShortLock lock_;
  std::vector<Posted> posted_ ABSL_GUARDED_BY(lock_);
  TimerQueue timers_ ABSL_GUARDED_BY(lock_);
  TimerId last_timer_ ABSL_GUARDED_BY(lock_) = 0;
  Time timer_set_for_ ABSL_GUARDED_BY(lock_) = Time::max();
  // These three become true only under the lock, which orders them with `posted_`.
  std::atomic<bool> has_posted_ = false;
  std::atomic<bool> asleep_ = false;
  std::atomic<bool> stopped_ = false;

  std::atomic<bool> ended_ = false;  // the thread has run its last closure
  std::atomic<int> wakers_ = 0;      // threads that are about to write to `wake_up_`
  std::atomic<std::thread::id> thread_id_{};
  TrimmedPool pool_{*this};

  SpinPolicy spin_;
  uint64_t turn_ = 0;
  std::vector<Posted> running_;
  std::vector<char> read_buffer_;
  WaitMemory wake_up_memory_;
  WaitMemory timer_memory_;

  // The context destroys the handlers that are left, and these may use the members above.
  boost::asio::io_context io_{1};
  Descriptor wake_up_;
  Descriptor timer_;
  std::thread thread_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_ASIO_EVENT_LOOP_H_

// The event loop of a NatsControlPlane: one thread that runs closures and handles messages posted
// by any thread, and timers set on the thread itself.
//
// Remoting's event loop cannot take its place. This one reads the Clock of the options, runs what was
// posted before Stop(), and holds its timers back after a pause of the process, until the threads of
// libnats have delivered the answers that were waiting.
//
// Post and PostMessage are thread-safe. All other methods are for the loop's own thread.

#ifndef QUERN_CLUSTER_SRC_NATS_LOOP_H_
#define QUERN_CLUSTER_SRC_NATS_LOOP_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/cluster/wake_event.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"

typedef struct __natsMsg natsMsg;

namespace quern::cluster {

class NatsLoop {
 public:
  using Closure = std::function<void()>;
  // Handles a message for `receiver`. The loop destroys the message afterwards.
  using OnMessage = std::function<void(uint64_t receiver, natsMsg* message)>;

  NatsLoop(const Clock& clock, OnMessage on_message);
  ~NatsLoop();  // call Stop() first
  NatsLoop(const NatsLoop&) = delete;
  NatsLoop& operator=(const NatsLoop&) = delete;

  // Starts the thread.
  //   RESOURCE_EXHAUSTED  The process may not start one for `purpose`.
  Status Start(std::string_view purpose);

  // Runs everything posted so far, then ends the thread. Later posts are dropped. Blocks the
  // thread.
  void Stop();

  void Post(Closure closure);

  // Posts a message and takes ownership of it.
  void PostMessage(uint64_t receiver, natsMsg* message);

  // Runs `closure` after `delay`. Returns the timer's id for Cancel(). Loop's thread only.
  uint64_t After(Duration delay, Closure closure);
  void Cancel(uint64_t timer);

  // Returns true on the loop's thread, and while that does not run. Thread-safe.
  bool IsCallerSerialized() const {
    const std::thread::id running = running_.load();
    return running == std::thread::id() || running == std::this_thread::get_id();
  }

  const Clock& clock() const { return clock_; }

 private:
  struct Inbound {
    uint64_t receiver = 0;
    natsMsg* message = nullptr;
  };

  void Run();
  // Waits for work or for the next timer. Returns false when the loop has to stop.
  bool Take(std::vector<Inbound>* messages, std::vector<Closure>* closures);
  void RunTimers();

  const Clock& clock_;
  const OnMessage on_message_;
  std::thread thread_;
  std::atomic<std::thread::id> running_{};

  // Loop's thread only.
  std::map<std::pair<Time, uint64_t>, Closure> timers_;
  std::map<uint64_t, Time> due_;
  uint64_t last_timer_ = 0;
  Time timers_not_before_{};
  Time last_ran_{};

  WakeEvent wake_;
  absl::Mutex mutex_;
  std::vector<Inbound> messages_ ABSL_GUARDED_BY(mutex_);
  std::vector<Closure> closures_ ABSL_GUARDED_BY(mutex_);
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NATS_LOOP_H_

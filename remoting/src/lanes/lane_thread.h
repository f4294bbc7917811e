// The thread that serves some LaneLoops where no worker does. It reads the sockets that no worker
// watches, writes for threads that are no workers, and checks on the workers while a loop is busy.
//
// Used by one owner.

#ifndef QUERN_REMOTING_SRC_LANES_LANE_THREAD_H_
#define QUERN_REMOTING_SRC_LANES_LANE_THREAD_H_

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "lanes/lane_loop.h"
#include "quern/runtime/status.h"

namespace quern::remoting {

class LaneThread {
 public:
  // Returns null if no descriptor is available.
  static std::unique_ptr<LaneThread> New();
  explicit LaneThread(std::shared_ptr<LaneThreadPort> port) : port_(std::move(port)) {}
  ~LaneThread() { Stop(); }
  LaneThread(const LaneThread&) = delete;
  LaneThread& operator=(const LaneThread&) = delete;

  // Acts as LaneLoop::New(). Call it before Start().
  std::shared_ptr<LaneLoop> NewLoop(bool batching, std::function<size_t()> drain);

  // The thread calls `on_start` first, and keeps the result. Fails as StartThread().
  Status Start(const std::string& name, std::function<std::shared_ptr<void>()> on_start);

  // Has the thread run `work`, before it ends. Returns false after Stop().
  bool Post(std::function<void()> work);

  // Stops the loops and the thread. Idempotent. Blocks the thread.
  void Stop();

 private:
  void Run();
  bool ReadLoops();
  void RunPosted();

  const std::shared_ptr<LaneThreadPort> port_;
  std::vector<std::shared_ptr<LaneLoop>> loops_;
  ShortLock lock_;  // of posted_
  std::vector<std::function<void()>> posted_;
  std::atomic<bool> stopped_ = false;
  std::thread thread_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_LANES_LANE_THREAD_H_

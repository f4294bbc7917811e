// The I/O thread of one cluster::Node in a TestCluster: an executor in virtual time, and a transport
// on the simulated network.

#ifndef QUERN_NODE_TESTING_SRC_TEST_IO_H_
#define QUERN_NODE_TESTING_SRC_TEST_IO_H_

#include <functional>
#include <memory>
#include <string>

#include "quern/cluster/simulated_node.h"
#include "test_world.h"

namespace quern::testing::internal {

class TestIo final : public cluster::SimulatedIo {
 public:
  TestIo(TestWorld& world, const std::string& node);
  ~TestIo() override { Stop(); }

  void SetPaused(bool paused) { paused ? executor_->Freeze() : executor_->Thaw(); }

  void Post(Closure closure) override { PostAfter(Duration::zero(), std::move(closure)); }
  TimerId PostAfter(Duration delay, Closure closure) override;
  bool Cancel(TimerId id) override { return executor_ != nullptr && executor_->Cancel(id); }
  // Runs the closure at once, because no other closure can be running.
  bool Run(const std::function<void()>& closure) override;
  bool OnIoThread() const override { return inside_; }
  void Stop() override { executor_.reset(); }
  remoting::Transport& transport() override { return *transport_; }
  bool RunUntil(const std::function<bool()>& done, Duration limit) override {
    return world_.RunUntil(done, limit);
  }

 private:
  TestWorld& world_;
  std::unique_ptr<VirtualExecutor> executor_;  // null once stopped
  const std::unique_ptr<SimTransport> transport_;
  bool inside_ = false;
};

}  // namespace quern::testing::internal

#endif  // QUERN_NODE_TESTING_SRC_TEST_IO_H_

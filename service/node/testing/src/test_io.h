// The I/O thread of one cluster::Node in a TestCluster: an executor in virtual time, and a transport
// on the simulated network.

#ifndef QUERN_NODE_TESTING_SRC_TEST_IO_H_
#define QUERN_NODE_TESTING_SRC_TEST_IO_H_

#include <deque>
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

  // The start and the destruction of a node wait for closures that they post. Between these two calls,
  // such a wait runs those closures itself, even if the node is paused, so nothing else moves.
  void BeginExclusive() { exclusive_ = true; }
  void EndExclusive();

  // Makes RunUntil() call `work` once, as soon as `is_due()`. That stands for a second thread of the process.
  void SetInterlude(std::function<bool()> is_due, std::function<void()> work);

  void Post(Closure closure) override;
  TimerId PostAfter(Duration delay, Closure closure) override;
  bool Cancel(TimerId id) override { return executor_ != nullptr && executor_->Cancel(id); }
  // Runs the closure at once, because no other closure can be running.
  bool Run(const std::function<void()>& closure) override;
  bool OnIoThread() const override { return inside_; }
  bool IsCallerSerialized() const override {
    return inside_ || executor_ == nullptr || executor_->IsCallerSerialized();
  }
  void Stop() override {
    executor_.reset();
    held_->clear();
  }
  remoting::Transport& transport() override { return *transport_; }
  bool RunUntil(const std::function<bool()>& done, Duration limit) override;
  remoting::Streams::Wait NewWait() override;
  bool HasExited(const cluster::Member& member) const override {
    return world_.CanProveExit(node_, member);
  }

 private:
  TestWorld& world_;
  const std::string node_;
  std::unique_ptr<VirtualExecutor> executor_;  // null once stopped
  const std::unique_ptr<SimTransport> transport_;
  // The closures since BeginExclusive(). Shared with the waits, which may outlive this object.
  const std::shared_ptr<std::deque<Closure>> held_ = std::make_shared<std::deque<Closure>>();
  std::function<bool()> interlude_is_due_;
  std::function<void()> interlude_;
  bool exclusive_ = false;
  bool inside_ = false;
};

}  // namespace quern::testing::internal

#endif  // QUERN_NODE_TESTING_SRC_TEST_IO_H_

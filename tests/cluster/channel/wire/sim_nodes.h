// Processes with a Gossip and a hub of channels each, in virtual time. A call that waits runs the
// simulation.

#ifndef QUERN_TESTS_CHANNEL_WIRE_SIM_NODES_H_
#define QUERN_TESTS_CHANNEL_WIRE_SIM_NODES_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "carrier/resolver.h"
#include "quern/channel/hub.h"
#include "quern/gossip/gossip.h"
#include "quern/testing/sim_carrier.h"

namespace quern::channel {

struct SimNode {
  std::string name;  // "a", "b" and so on
  std::string address;
  std::unique_ptr<testing::VirtualExecutor> executor;
  std::unique_ptr<testing::SimCarrier> carrier;
  std::unique_ptr<gossip::Gossip> gossip;
  std::unique_ptr<Channels> channels;
};

class SimNodes : private gossip::Resolver, private Logger {
 public:
  explicit SimNodes(uint64_t seed = 1, const gossip::Timing& timing = gossip::Timing::Local());
  ~SimNodes() override;

  // Starts a node that joins the running ones in the background. The hub is attached if `attach`.
  SimNode& Add(bool attach = true);
  // Adds nodes, and runs until all know each other.
  void Form(size_t count);
  // Ends a process without a word. If its host dies with it, no connection is reset.
  void Kill(SimNode& node, bool with_host = false);

  SimNode& at(size_t index) { return *nodes_.at(index); }
  testing::SimHost& host(const SimNode& node) { return fabric_.Host(node.address); }
  testing::SimFabric& fabric() { return fabric_; }
  testing::VirtualTime& time() { return time_; }
  Random& random() { return *random_; }
  void Run(Duration duration) { time_.RunFor(duration); }
  void After(Duration delay, std::function<void()> action) {
    timers_->PostAfter(delay, std::move(action));
  }
  // Makes the waits of channels behave as in an actor that was asked to stop.
  void CancelWaits(bool cancel = true) { cancels_ = cancel; }

 private:
  void Lookup(Query, const std::string&, Done) override {}
  bool IsOn(LogLevel) const override { return false; }
  void Log(LogLevel, std::string_view, std::initializer_list<LogField>) override {}
  bool Wait(Duration timeout, const std::function<void(std::function<void()>)>& arm);

  testing::VirtualTime time_;
  testing::SimFabric fabric_;
  const std::unique_ptr<Random> random_;
  const gossip::Timing timing_;
  const std::unique_ptr<testing::VirtualExecutor> timers_ = time_.NewExecutor();
  std::vector<std::unique_ptr<SimNode>> nodes_;
  bool cancels_ = false;
};

}  // namespace quern::channel

#endif  // QUERN_TESTS_CHANNEL_WIRE_SIM_NODES_H_

// One process of a node of a TestCluster, from its start to its crash or stop: a System, its
// connections to the control plane, and one cluster::Node after the other.

#ifndef QUERN_NODE_TESTING_SRC_TEST_PROCESS_H_
#define QUERN_NODE_TESTING_SRC_TEST_PROCESS_H_

#include <functional>
#include <initializer_list>
#include <memory>
#include <string_view>
#include <utility>

#include "database_connection.h"
#include "global_store.h"
#include "quern/cluster/control_plane_state_store.h"
#include "quern/cluster/embedded_control_plane.h"
#include "quern/cluster_node.h"
#include "quern/datacenter/home_state_store.h"
#include "quern/datacenter/node.h"
#include "queue_connection.h"
#include "stop/accepted_work.h"
#include "test_io.h"
#include "test_world.h"

namespace quern::testing::internal {

// The control planes of a process.
struct TestStores {
  cluster::EmbeddedStore* own = nullptr;
  GlobalStore* global = nullptr;  // null without datacenters
};

class TestProcess {
 public:
  // Hosts the kinds and begins to join. `clock` must outlive the process.
  TestProcess(TestWorld& world, const TestStores& stores, Clock& clock, ClusterNodeOptions options);
  TestProcess(const TestProcess&) = delete;
  TestProcess& operator=(const TestProcess&) = delete;

  void SetPaused(bool paused);
  void SetIsolated(bool isolated) {
    isolated_ = isolated;
    queues_->SetCutOff(isolated || !running_);
  }
  void Crash();
  Status Stop();

  // Ends whatever is left after Crash(). Must be called before the destructor.
  void CleanUp();

  // Calls a method of the node that waits.
  //   FAILED_PRECONDITION  The process is paused, or is no member at present.
  Status WithNode(const std::function<Status(cluster::Node&)>& call);

  const ClusterNodeOptions& options() const { return options_; }
  System& system() { return *system_; }
  // Returns null without datacenters, and while the process is no member.
  datacenter::Node* datacenter_node() const {
    return running_ && joined_ ? datacenter_node_.get() : nullptr;
  }
  std::shared_ptr<gossip::Gossip> gossip() const {
    return running_ && joined_ ? node_->gossip() : nullptr;
  }
  bool running() const { return running_; }
  bool paused() const { return paused_; }
  // Returns the latest view, or null while the process is no member.
  const cluster::ViewInfo* view() const { return joined_ ? &view_ : nullptr; }
  // Returns an error that another attempt to join would not mend.
  const Status& failure() const { return failure_; }
  const Status& last_join() const { return last_join_; }

 private:
  // A logger that can be silenced, for the code that runs in CleanUp().
  class MutableLogger final : public Logger {
   public:
    explicit MutableLogger(Logger& logger) : logger_(&logger) {}
    void Mute() { logger_ = &NullLogger(); }
    bool IsOn(LogLevel level) const override { return logger_->IsOn(level); }
    void Log(LogLevel level, std::string_view message,
             std::initializer_list<LogField> fields) override {
      logger_->Log(level, message, fields);
    }

   private:
    Logger* logger_;
  };

  std::unique_ptr<DatabaseConnection> Connect(const std::string& url,
                                              const cluster::EmbeddedStore* beside);
  std::unique_ptr<datacenter::HomeStateStore> NewHomeStates();
  SystemOptions OptionsOfSystem();
  datacenter::NodeOptions OptionsOfNode();
  void Join();
  Status StartNode(std::unique_ptr<TestIo> io);
  void OnJoined(const Status& status);
  void JoinAgain(Duration pause);
  void DestroyNode();
  void AddExit();
  Status Leave(quern::internal::AcceptedWork& work);
  void FlushMirror();
  void Freeze(bool frozen);

  TestWorld& world_;
  Clock& clock_;
  const ClusterNodeOptions options_;
  const std::unique_ptr<Random> random_;
  const std::unique_ptr<Logger> own_logger_;
  MutableLogger logger_;
  const std::unique_ptr<VirtualExecutor> executor_;
  const std::unique_ptr<cluster::EmbeddedControlPlane> records_;
  const std::unique_ptr<cluster::EmbeddedControlPlane> leases_;
  const std::shared_ptr<QueueConnection> queues_;  // shared with the channels and the topics
  cluster::ControlPlaneStateStore states_;
  const std::unique_ptr<cluster::ControlPlane> global_;  // null without datacenters
  // Null without datacenters, and if the options have a store.
  const std::unique_ptr<DatabaseConnection> database_;         // null without its option
  const std::unique_ptr<DatabaseConnection> global_database_;  // likewise
  const std::unique_ptr<datacenter::HomeStateStore> home_states_;
  const std::unique_ptr<System> system_;
  // One of these two owns node_, depending on whether there are datacenters.
  std::unique_ptr<cluster::Node> cluster_node_;
  std::unique_ptr<datacenter::Node> datacenter_node_;
  cluster::Node* node_ = nullptr;
  TestIo* io_ = nullptr;  // belongs to node_
  cluster::ViewInfo view_;
  bool joined_ = false;
  bool running_ = true;
  bool paused_ = false;
  bool isolated_ = false;
  bool in_call_ = false;  // the test waits inside a method of node_
  Status failure_;
  Status last_join_;
};

}  // namespace quern::testing::internal

#endif  // QUERN_NODE_TESTING_SRC_TEST_PROCESS_H_

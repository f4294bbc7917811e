// Two nodes with eight workers each, whose user lanes run on those workers. The grains and actors of
// these tests live on the second node.

#ifndef QUERN_TESTS_CLUSTER_LANES_LANES_TEST_KIT_H_
#define QUERN_TESTS_CLUSTER_LANES_LANES_TEST_KIT_H_

#include <fstream>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "../../runtime/temp_folder.h"
#include "../node_test_kit.h"
#include "quern/remoting/security.h"
#include "quern/testing/status_matchers.h"

namespace quern::cluster::lanes_test {

using quern::testing::IsOk, quern::testing::IsOkAndHolds;

constexpr int kWorkers = 8;

inline bool Happens(const absl::Notification& event) {
  return event.WaitForNotificationWithTimeout(absl::FromChrono(kPatience));
}

// An actor that runs the functions which it is told.
struct Job {
  std::function<void()> run;
};
struct RunnerApi : Protocol<void(Job)> {};
struct Runner : Actor<RunnerApi> {
  void On(const Job& job) const { job.run(); }
};

class LanesTest : public NodeTest {
 protected:
  // Starts both nodes. `host` gives the second one its kinds.
  void StartPair(const std::function<void(System&)>& host) {
    for (int i = 0; i < 2; ++i) {
      Peer& added = MakePeer();
      added.system->Stop();
      SystemOptions system;
      system.name = added.id;
      system.workers = kWorkers;
      system.state_store = &state_;
      system.logger = &NullLogger();  // the tests block workers on purpose
      added.system = std::make_unique<System>(system);
      if (i == 1) host(*added.system);
      NodeOptions options = OptionsFor(added);
      options.wire = wire_;
      options.security.key_file = key_file_;
      if (i == websocket_node_) options.listen_address = "ws://127.0.0.1:0/quern";
      ASSERT_THAT(Start(added, options), IsOk());
    }
    for (const auto& one : peers_) ASSERT_TRUE(one->AwaitMembers(2));
  }

  void UseTls() {
    key_file_ = folder_.path() + "/keys";
    std::ofstream(key_file_) << remoting::NewKey().value();
  }

  System& near() { return *peer(0).system; }
  System& far() { return *peer(1).system; }

  // Runs `job` in the handler of a new actor.
  void RunIn(System& system, std::function<void()> job) {
    system.Spawn<Runner>("runner-" + std::to_string(++runners_)).value().Tell(Job{std::move(job)});
  }

  remoting::WireOptions wire_;
  int websocket_node_ = -1;

 private:
  const TempFolder folder_;
  std::string key_file_;
  int runners_ = 0;
};

}  // namespace quern::cluster::lanes_test

#endif  // QUERN_TESTS_CLUSTER_LANES_LANES_TEST_KIT_H_

// Nodes of one process on an embedded control plane, as in a user's own test of a cluster, and
// their behaviour after faults. The tests run in real time, with short leases.

#include "quern/cluster_node.h"

#include <sched.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include <absl/synchronization/mutex.h>
#include <absl/time/time.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../runtime/temp_folder.h"
#include "control_plane/embedded_cluster.h"
#include "held_port.h"
#include "quern/quern.h"
#include "quern/runtime/function_actor.h"

namespace quern::cluster_node_test {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr Duration kPatience = 30s;

struct CounterApi : Protocol<int64_t(int64_t), std::string(std::string)> {
  static constexpr std::string_view kKind = "counter";
};
struct Counter : Grain<CounterApi> {
  explicit Counter(std::string node = {}) : node_(std::move(node)) {}
  StatusOr<int64_t> On(const int64_t& n) { return sum.SaveThen(*sum += n); }
  std::string On(const std::string&) { return node_ + " at " + epoch().ToString(); }
  const std::string node_;
  State<int64_t> sum{this};
};

struct EchoApi : Protocol<int(int)> {};

// A Logger that stores its lines, so that a test can wait for one.
class Lines : public Logger {
 public:
  bool IsOn(LogLevel) const override { return true; }
  void Log(LogLevel, std::string_view message, std::initializer_list<LogField>) override {
    absl::MutexLock lock(&mutex_);
    text_ += std::string(message) + "\n";
  }
  bool Await(const std::string& words) {
    absl::MutexLock lock(&mutex_);
    const auto said = [&]() ABSL_NO_THREAD_SAFETY_ANALYSIS {
      return text_.find(words) != std::string::npos;
    };
    return mutex_.AwaitWithTimeout(absl::Condition(&said), absl::FromChrono(kPatience));
  }

 private:
  absl::Mutex mutex_;
  std::string text_ ABSL_GUARDED_BY(mutex_);
};

class ClusterNodeTest : public ::testing::Test {
 protected:
  // Returns options for a node of a cluster that only this test uses.
  ClusterNodeOptions Options(const std::string& node) {
    ClusterNodeOptions options;
    options.cluster = ::testing::UnitTest::GetInstance()->current_test_info()->name();
    options.node = node;
    options.kinds = {KindOf<Counter>({}, node)};
    options.system.logger = &log_;
    return options;
  }
  static std::unique_ptr<ClusterNode> Start(ClusterNodeOptions options) {
    auto node = ClusterNode::Start(std::move(options));
    EXPECT_TRUE(node.ok()) << node.status();
    return node.ok() ? *std::move(node) : nullptr;
  }
  static StatusOr<int64_t> Add(ClusterNode& node, int64_t n) {
    return node.Grain<CounterApi>("home").Ask(n);
  }
  // Returns the node of the grain and its epoch, such as "a at 0.1.3.1".
  static StatusOr<std::string> Where(ClusterNode& node) {
    return node.Grain<CounterApi>("home").Ask(std::string());
  }
  static Status Refusal(ClusterNodeOptions options) {
    return ClusterNode::Start(std::move(options)).status();
  }

  // Cuts the node off until the others have evicted it.
  void Evict(const std::string& node, Lines& seen_by) {
    const auto cluster = *internal::EmbeddedCluster::Find(Options(node).cluster);
    cluster->store().CutOff(node, true);
    EXPECT_TRUE(seen_by.Await("member removed from the view"));
    cluster->store().CutOff(node, false);
  }

  Lines log_;
};

TEST_F(ClusterNodeTest, AGrainMovesWhenItsNodeLeaves) {
  auto a = Start(Options("a"));
  const auto b = Start(Options("b"));
  ASSERT_EQ(a->WaitForMembers(2, kPatience), absl::OkStatus());
  EXPECT_EQ(Add(*a, 1).value(), 1);
  EXPECT_EQ(Add(*b, 2).value(), 3);
  EXPECT_THAT(a->Members()[1].kinds, ElementsAre("counter"));

  EXPECT_EQ(a->Stop(), absl::OkStatus());
  a.reset();

  EXPECT_EQ(Add(*b, 4).value(), 7);
  EXPECT_THAT(Where(*b).value(), HasSubstr("b at "));
  EXPECT_EQ(b->Members().size(), 1u);
}

TEST_F(ClusterNodeTest, StateAndEpochsSurviveARestartWithADataFolder) {
  const TempFolder folder;
  ClusterNodeOptions options = Options("a");
  options.data = folder.path() + "/new";
  auto node = Start(options);
  EXPECT_EQ(Add(*node, 2).value(), 2);
  const std::string first = Where(*node).value();
  node.reset();

  node = Start(options);

  EXPECT_EQ(Add(*node, 3).value(), 5);
  EXPECT_GT(Where(*node).value(), first);
}

TEST_F(ClusterNodeTest, ShutdownHooksRunBeforeTheNodeLeaves) {
  const auto other = Start(Options("other"));
  const auto node = Start(Options("node"));
  Status answer;
  ASSERT_TRUE(node->system()
                  .shutdown()
                  .On(ShutdownPhase::kBeforeStop, "last requests",
                      [&] {
                        answer = Add(*node, 1).status();
                        return answer;
                      })
                  .ok());

  EXPECT_EQ(node->Stop(), absl::OkStatus());

  EXPECT_EQ(answer, absl::OkStatus());
  EXPECT_EQ(Add(*other, 1).value(), 2);
}

TEST_F(ClusterNodeTest, StoppingTheSystemLeavesTheCluster) {
  const auto other = Start(Options("other"));
  const auto node = Start(Options("node"));
  ASSERT_EQ(other->WaitForMembers(2, kPatience), absl::OkStatus());

  node->system().Stop();

  EXPECT_EQ(other->Members().size(), 1u);
}

TEST_F(ClusterNodeTest, AnEvictedNodeRejoinsAndKeepsItsActors) {
  Lines watching;
  ClusterNodeOptions options = Options("watching");
  options.lease = 2s;
  options.system.logger = &watching;
  const auto other = Start(options);
  options = Options("node");
  options.lease = 2s;
  const auto node = Start(options);
  const auto echo =
      SpawnFunction<EchoApi>(node->system(), "echo", [](const int& n) { return n; }).value();
  ASSERT_EQ(other->WaitForMembers(2, kPatience), absl::OkStatus());

  Evict("node", watching);

  EXPECT_TRUE(log_.Await("joining again as a new member"));
  EXPECT_TRUE(log_.Await("joined the cluster again"));
  EXPECT_EQ(node->Members().size(), 2u);
  EXPECT_EQ(Add(*node, 1).value(), 1);
  EXPECT_EQ(echo.Ask(7).value(), 7);
}

TEST_F(ClusterNodeTest, AnEvictionEndsStreamsButNotListeners) {
  Lines watching;
  ClusterNodeOptions options = Options("watching");
  options.lease = 2s;
  options.system.logger = &watching;
  const auto other = Start(options);
  options = Options("node");
  options.lease = 2s;
  const auto node = Start(options);
  auto listener = node->ListenForStreams("files").value();
  ASSERT_EQ(other->WaitForMembers(2, kPatience), absl::OkStatus());
  const auto before = other->OpenStream("node", "files").value();

  Evict("node", watching);
  ASSERT_TRUE(log_.Await("joined the cluster again"));
  ASSERT_EQ(other->WaitForMembers(2, kPatience), absl::OkStatus());

  EXPECT_TRUE(absl::IsAborted(listener.Accept().value().Receive<int>().status()));
  EXPECT_EQ(other->OpenStream("node", "files").value().Send(7), absl::OkStatus());
  EXPECT_EQ(listener.Accept().value().Receive<int>().value(), 7);
}

TEST_F(ClusterNodeTest, RunUntilSignalReturnsAfterAnEviction) {
  Lines watching;
  ClusterNodeOptions options = Options("watching");
  options.lease = 2s;
  options.system.logger = &watching;
  const auto other = Start(options);
  options = Options("node");
  options.lease = 2s;
  options.after_eviction = AfterEviction::kExit;
  const auto node = Start(options);
  ASSERT_EQ(other->WaitForMembers(2, kPatience), absl::OkStatus());
  Status ended;
  std::thread program([&] { ended = node->RunUntilSignal(); });

  Evict("node", watching);
  program.join();

  EXPECT_THAT(ended.ToString(), HasSubstr("evicted"));
}

TEST_F(ClusterNodeTest, AnEvictionEndsAProgramThatDoesNotStop) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  const auto lose_its_place = [this] {
    Lines watching;
    ClusterNodeOptions options = Options("watching");
    options.lease = 2s;
    options.system.logger = &watching;
    const auto other = Start(options);
    options = Options("node");
    options.lease = 2s;
    options.after_eviction = AfterEviction::kExit;
    options.system.logger = nullptr;
    options.system.stop_timeout = 100ms;
    const auto node = Start(options);
    if (other->WaitForMembers(2, kPatience).ok()) Evict("node", watching);
    pause();
  };

  EXPECT_EXIT(lose_its_place(), ::testing::ExitedWithCode(1),
              "the program has not stopped the system");
}

TEST_F(ClusterNodeTest, GrainsAreReachedInOtherDatacenters) {
  const auto options = [this](const std::string& datacenter) {
    ClusterNodeOptions one = Options("in-" + datacenter);
    one.datacenter = datacenter;
    one.global_control_plane = "embedded";
    one.home = [](const GrainId& id) { return id.key.substr(0, 4); };
    return one;
  };
  const auto west = Start(options("west"));
  const auto east = Start(options("east"));

  // Each datacenter finds the other through the global control plane, shortly after the join.
  const auto ask = [](ClusterNode& node, std::string_view key) {
    const Time deadline = TimeAfter(SystemClock().Now(), kPatience);
    StatusOr<std::string> answer;
    do {
      answer = node.Grain<CounterApi>(key).Ask(std::string(), kPatience);
    } while (absl::IsNotFound(answer.status()) && SystemClock().Now() < deadline);
    return answer;
  };
  const auto from_west = ask(*west, "east/1");
  const auto from_east = ask(*east, "west/1");

  ASSERT_TRUE(from_west.ok()) << from_west.status();
  ASSERT_TRUE(from_east.ok()) << from_east.status();
  EXPECT_THAT(*from_west, HasSubstr("in-east at "));
  EXPECT_THAT(*from_east, HasSubstr("in-west at "));
}

TEST_F(ClusterNodeTest, ASignalDuringConnectEndsAProcessWithPid1) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  constexpr int kNoRight = 77;
  // Signals the process when it logs that it waits for the server.
  struct Impatient : Logger {
    bool IsOn(LogLevel) const override { return true; }
    void Log(LogLevel level, std::string_view, std::initializer_list<LogField>) override {
      if (level == LogLevel::kWarn) kill(getpid(), SIGTERM);
    }
  };
  const HeldPort held;
  const auto run = [&] {
    if (unshare(CLONE_NEWPID) != 0) _exit(kNoRight);
    const pid_t init = fork();  // process 1 of the new namespace
    if (init == 0) {
      Impatient logger;
      ClusterNodeOptions options = Options("a");
      options.control_plane = "nats://" + held.address();
      options.join_timeout = 10s;
      options.system.logger = &logger;
      _exit(Refusal(options).ok() ? 0 : 1);
    }
    int status = 0;
    waitpid(init, &status, 0);
    _exit(WIFEXITED(status) ? WEXITSTATUS(status) : 2);
  };

  EXPECT_EXIT(
      run(),
      [](int status) {
        const int code = WIFEXITED(status) ? WEXITSTATUS(status) : 0;
        return code == 128 + SIGTERM || code == kNoRight;
      },
      "");
}

TEST_F(ClusterNodeTest, WaitForMembersTimesOutAndNamesTheActiveMembers) {
  const auto node = Start(Options("a"));

  const Status waited = node->WaitForMembers(2, 10ms);

  EXPECT_EQ(waited,
            absl::DeadlineExceededError("wait for 2 members: timed out; active members: a"));
}

// ---- Errors at the start, which name the option, its variable and the fix

TEST_F(ClusterNodeTest, TheErrorForASilentServerHidesThePassword) {
  const HeldPort held;
  const std::string server = held.address();
  ClusterNodeOptions options = Options("a");
  options.control_plane = "nats://user:secret@" + server;
  options.join_timeout = 100ms;

  const Status refused = Refusal(options);

  EXPECT_EQ(refused, absl::UnavailableError(
                         "control_plane (QUERN_CONTROL_PLANE): no server answers at nats://" +
                         server + ": if none runs there, start one with `nats-server -js`"));
}

TEST_F(ClusterNodeTest, AnInvalidFileForAControlPlaneIsNamedWithItsOption) {
  const std::string missing = ": cannot read /nowhere/ca.pem: No such file or directory";
  ClusterNodeOptions options = Options("a");
  options.control_plane = "nats://127.0.0.1";
  options.control_plane_ca_file = "/nowhere/ca.pem";
  const Status local = Refusal(options);
  options.control_plane = "embedded";
  options.datacenter = "west";
  options.global_control_plane = "nats://127.0.0.1";
  const Status shared = Refusal(options);
  options.global_control_plane_ca_file = "/nowhere/global.pem";
  const Status global = Refusal(options);

  EXPECT_EQ(local.message(), "control_plane_ca_file (QUERN_CONTROL_PLANE_CA_FILE)" + missing);
  EXPECT_EQ(shared.message(),
            "global_control_plane_ca_file (QUERN_GLOBAL_CONTROL_PLANE_CA_FILE)" + missing);
  EXPECT_THAT(global.ToString(), HasSubstr("/nowhere/global.pem"));
}

TEST_F(ClusterNodeTest, AMissingOptionIsReportedOrGetsADefault) {
  ClusterNodeOptions options;
  options.control_plane = "nats://127.0.0.1";
  EXPECT_EQ(Refusal(options).message(),
            "cluster (QUERN_CLUSTER) is missing: nodes that give the same name form a cluster");
  options = Options("a");
  options.datacenter = "west";
  EXPECT_EQ(Refusal(options).message(),
            "global_control_plane (QUERN_GLOBAL_CONTROL_PLANE) is missing: datacenters find each "
            "other there");

  ClusterNodeOptions none;
  none.system.logger = &log_;
  const auto a = Start(none);
  const auto b = Start(none);
  EXPECT_NE(a->name(), b->name());
  EXPECT_EQ(a->WaitForMembers(2, kPatience), absl::OkStatus());
}

TEST_F(ClusterNodeTest, TheErrorForAnUnusableAddressNamesTheOption) {
  ClusterNodeOptions options = Options("a");
  options.listen = "0.0.0.0:0";
  const Status open = Refusal(options);
  options.listen = "";
  const auto first = Start(options);
  options = Options("b");
  options.listen = first->Members()[0].address;

  const Status taken = Refusal(options);

  EXPECT_EQ(open, absl::FailedPreconditionError(
                      "listen (QUERN_LISTEN): cannot listen on 0.0.0.0:0: nodes beyond this "
                      "machine need the cluster's key; make one with \"quern keys " +
                      options.cluster + ".keys\" and set key_file (QUERN_KEY_FILE)"));
  EXPECT_TRUE(absl::IsUnavailable(taken)) << taken;
  EXPECT_THAT(taken.ToString(), HasSubstr("listen (QUERN_LISTEN): "));
}

TEST_F(ClusterNodeTest, OtherNodesLearnTheAdvertisedAddress) {
  ClusterNodeOptions options = Options("a");
  options.listen = "127.0.0.1";
  options.advertise = "localhost";
  const auto a = Start(options);
  const TempFolder folder;
  options = Options("b");
  options.listen = "unix:" + folder.path() + "/b.sock";

  const auto b = Start(options);

  ASSERT_EQ(b->WaitForMembers(2, kPatience), absl::OkStatus());
  EXPECT_THAT(b->Members()[0].address, ::testing::MatchesRegex("localhost:[1-9][0-9]*"));
  EXPECT_EQ(b->Members()[1].address, options.listen);
}

TEST_F(ClusterNodeTest, ANameThatALiveNodeHasIsRefused) {
  ClusterNodeOptions options = Options("a");
  options.lease = 2s;
  const auto first = Start(options);

  const Status second = Refusal(options);

  EXPECT_TRUE(absl::IsAlreadyExists(second)) << second;
  EXPECT_THAT(second.ToString(), HasSubstr("node (QUERN_NODE): "));
}

TEST_F(ClusterNodeTest, TheEnvironmentIsReadOnce) {
  setenv("QUERN_NODE", "from-outside", 1);
  auto options = ClusterNode::FromEnvironment(Options("a"));
  ASSERT_TRUE(options.ok()) << options.status();
  const auto outside = Start(Options("a"));

  options->node = "flag";
  const auto flag = Start(*options);
  unsetenv("QUERN_NODE");

  EXPECT_EQ(outside->name(), "from-outside");
  EXPECT_EQ(flag->name(), "flag");
}

}  // namespace
}  // namespace quern::cluster_node_test

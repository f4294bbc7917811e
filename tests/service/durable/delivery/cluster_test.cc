// Reliable delivery and work pulling between real nodes: in one process with an embedded control
// plane, and with a second process that is killed. The tests wait only for answers.

#include <netinet/in.h>
#include <signal.h>
#include <spawn.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <filesystem>
#include <future>
#include <numeric>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../../cluster/nats_test_server.h"
#include "quern/cluster_node.h"
#include "quern/delivery.h"
#include "quern/quern.h"
#include "quern/testing/status_matchers.h"

namespace quern::delivery_test {

using namespace std::chrono_literals;
using quern::testing::IsOk;
using Node = std::unique_ptr<ClusterNode>;

constexpr Duration kPatience = 40s;

struct Entry {
  int number = 0;
};
struct Read {};
struct Where {};
using Producer = ReliableProducer<Entry>;

struct LogApi : Protocol<Confirmation(Batch<Entry>), std::vector<int>(Read), std::string(Where)> {
  static constexpr std::string_view kKind = "log";
};
struct Entries {
  std::vector<int> numbers;
  Marks marks;
};

// Resets the TCP connections between the nodes of this process, and returns their number. Both ends
// of such a connection are descriptors of this process; other sockets are left alone.
int ResetConnections() {
  struct End {
    int descriptor;
    uint16_t port;
    uint16_t peer_port;
  };
  std::vector<int> descriptors;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
    descriptors.push_back(std::stoi(entry.path().filename()));
  }
  std::vector<End> ends;
  for (const int descriptor : descriptors) {
    const int copy = dup(descriptor);  // the node may close its own at any time
    sockaddr_in own{};
    sockaddr_in peer{};
    socklen_t size = sizeof own;
    if (getsockname(copy, reinterpret_cast<sockaddr*>(&own), &size) == 0 &&
        own.sin_family == AF_INET &&
        getpeername(copy, reinterpret_cast<sockaddr*>(&peer), &size) == 0) {
      ends.push_back({copy, own.sin_port, peer.sin_port});
    } else if (copy >= 0) {
      close(copy);
    }
  }
  int resets = 0;
  for (const End& end : ends) {
    const bool inner = std::ranges::any_of(ends, [&](const End& other) {
      return other.port == end.peer_port && other.peer_port == end.port;
    });
    const sockaddr none{.sa_family = AF_UNSPEC, .sa_data = {}};  // connect(2): it aborts with a RST
    if (inner && end.port < end.peer_port && connect(end.descriptor, &none, sizeof none) == 0)
      ++resets;
    close(end.descriptor);
  }
  return resets;
}

std::atomic<int> reset_every = 0;
std::atomic<int> resets = 0;

// A reset inside the handler is sure to lose the confirmation of messages that are applied.
Confirmation Append(const Batch<Entry>& batch, Entries& entries) {
  return entries.marks.Apply(batch, [&](const Entry& entry) {
    entries.numbers.push_back(entry.number);
    const int every = reset_every;
    if (every != 0 && entry.number % every == 0 && ResetConnections() > 0) ++resets;
  });
}

struct LogGrain : Grain<LogApi> {
  StatusOr<Confirmation> On(const Batch<Entry>& batch) {
    return state.SaveThen(Append(batch, *state));
  }
  std::vector<int> On(const Read&) { return state->numbers; }
  std::string On(const Where&, Context& context) { return context.system().name(); }
  State<Entries> state{this};
};

struct LogActor : Actor<LogApi> {
  Confirmation On(const Batch<Entry>& batch) { return Append(batch, entries); }
  std::vector<int> On(const Read&) { return entries.numbers; }
  std::string On(const Where&) { return ""; }
  Entries entries;
};

// Makes a Source send the numbers up to `last` that it has not sent yet.
struct SendUpTo {
  int last = 0;
};
struct Drain {};
struct SourceApi : Protocol<void(SendUpTo), void(Drain), std::string(Where)> {
  static constexpr std::string_view kKind = "source";
};
struct Source : Grain<SourceApi> {
  explicit Source(System* host) : system(host) {}
  // A node that leaves waits for the timeout of a batch whose grain has no host, so that is short.
  Status OnActivate() override {
    out = Producer::Open(*system, system->Grain<LogApi>("a"),
                         {.name = key(),
                          .durable = true,
                          .epoch = epoch(),
                          .window = 4096,
                          .confirm_timeout = 300ms});
    return out.status();
  }
  Status On(const SendUpTo& m) {
    while (*sent < m.last) {
      const Entry entry{++*sent};
      const auto accepted = *sent < m.last ? out->TrySend(entry) : out->Send(entry);
      EXPECT_THAT(accepted, IsOk());
    }
    return sent.Save();
  }
  Status On(const Drain&) { return out->Flush(kPatience); }
  std::string On(const Where&) { return system->name(); }
  System* system;
  State<int> sent{this};
  StatusOr<Producer> out;
};

struct SquareApi : Protocol<int(Entry)> {
  static constexpr std::string_view kKind = "square";
};
struct Squarer : Actor<SquareApi> {
  int On(const Entry& job) { return job.number * job.number; }
};
struct SquareGrain : Grain<SquareApi> {
  int On(const Entry& job) { return job.number * job.number; }
};

// Keeps its job for ever, and reports that it has one.
struct Hoarder : Actor<SquareApi> {
  explicit Hoarder(std::function<void()> report) : report_(std::move(report)) {}
  void On(const Entry&, Deferred<int> result) {
    held_.push_back(std::move(result));
    if (held_.size() == 1) report_();
  }
  std::function<void()> report_;
  std::vector<Deferred<int>> held_;
};

Node Start(const std::string& name, std::vector<HostedKind> kinds = {},
           const std::string& control_plane = "embedded") {
  return ClusterNode::Start({.cluster = "delivery",
                             .control_plane = control_plane,
                             .kinds = std::move(kinds),
                             .node = name,
                             .log = LogLevel::kError,
                             .system = {.name = name, .workers = 2},
                             .read_environment = false,
                             .allow_old_nats_server = true})
      .value();
}

std::vector<int> UpTo(int last) {
  std::vector<int> numbers(last);
  std::iota(numbers.begin(), numbers.end(), 1);
  return numbers;
}

// Repeats an ask that changes nothing if it runs twice.
template <typename Api, typename M>
auto Insist(const Ref<Api>& ref, const M& message) {
  auto answer = ref.Ask(message, kPatience);
  for (int i = 0; i < 100 && !answer.ok(); ++i) answer = ref.Ask(message, kPatience);
  return answer;
}

class DeliveryClusterTest : public ::testing::Test {
 protected:
  DeliveryClusterTest() {
    reset_every = 0;
    resets = 0;
  }

  WorkPool<Entry, int> OpenPool(System& system, size_t capacity = kPoolJobsDefault) {
    return WorkPool<Entry, int>::Open(
               system, {.name = "squares", .capacity = capacity, .job_timeout = 2 * kPatience},
               [this](const Entry& job, const StatusOr<int>& result) {
                 EXPECT_EQ(result.value_or(0), job.number * job.number);
                 done_.insert(job.number);
               })
        .value();
  }
  void ExpectDone(int last) { EXPECT_EQ(std::vector(done_.begin(), done_.end()), UpTo(last)); }

  std::multiset<int> done_;
};

TEST_F(DeliveryClusterTest, AnActorGetsEachMessageOnceAndInOrderAcrossManyResets) {
  const Node a = Start("a");
  const Node b = Start("b");
  ASSERT_THAT(a->WaitForMembers(2, kPatience), IsOk());
  const auto log = b->Spawn<LogActor>("log").value();
  const auto producer = Producer::Open(a->system(), a->Find<LogApi>("//b/log").value()).value();
  reset_every = 1000;

  for (const int number : UpTo(30'000)) ASSERT_THAT(producer.Send({number}, kPatience), IsOk());

  EXPECT_THAT(producer.Flush(kPatience), IsOk());
  EXPECT_EQ(log.Ask(Read{}).value(), UpTo(30'000));
  EXPECT_EQ(resets, 30);
  EXPECT_GT(producer.stats().duplicates, 0);
}

TEST_F(DeliveryClusterTest, GrainsOnBothSidesMoveWhileConnectionsAreReset) {
  const HostedKind source_kind = [](System& system) { return system.Host<Source>({}, &system); };
  const Node client = Start("client");
  Node source_host = Start("source-0", {source_kind});
  Node log_host = Start("log-0", {KindOf<LogGrain>()});
  const auto source = client->Grain<SourceApi>("s");
  const auto log = client->Grain<LogApi>("a");
  reset_every = 230;

  for (int round = 1; round <= 4; ++round) {
    const std::string suffix = "-" + std::to_string(round);
    ASSERT_THAT(Insist(source, SendUpTo{round * 600 - 300}), IsOk());
    log_host.reset();  // it leaves with a batch under way
    ASSERT_THAT(Insist(source, SendUpTo{round * 600}), IsOk());
    source_host = Start("source" + suffix, {source_kind});  // the former one has 300 unconfirmed
    log_host = Start("log" + suffix, {KindOf<LogGrain>()});
    EXPECT_EQ(Insist(source, Where{}).value(), "source" + suffix);
    EXPECT_EQ(Insist(log, Where{}).value(), "log" + suffix);
    if (round % 2 == 0) Insist(source, Drain{}).IgnoreError();
  }

  EXPECT_THAT(Insist(source, Drain{}), IsOk());
  EXPECT_THAT(Insist(log, Read{}).value(), ::testing::ContainerEq(UpTo(2400)));
  EXPECT_GT(resets, 0);
}

TEST_F(DeliveryClusterTest, WorkersOfOtherNodesJoinAndTheJobsOfALostNodeGoToTheOthers) {
  std::promise<void> hoarded;
  const Node boss = Start("boss");
  Node doomed = Start("doomed");
  const Node other = Start("other", {KindOf<SquareGrain>()});
  const auto pool = OpenPool(boss->system());
  const auto hoarder = doomed->Spawn<Hoarder>("worker", [&] { hoarded.set_value(); }).value();
  ASSERT_THAT(JoinWorkPool(doomed->Find<WorkPoolApi>("//boss/squares").value(), hoarder, 3),
              IsOk());
  for (const int number : UpTo(200)) ASSERT_THAT(pool.Submit({number}), IsOk());
  ASSERT_EQ(hoarded.get_future().wait_for(kPatience), std::future_status::ready);

  const auto from_other = other->Find<WorkPoolApi>("//boss/squares").value();
  ASSERT_THAT(JoinWorkPool(from_other, other->Spawn<Squarer>("worker").value()), IsOk());
  ASSERT_THAT(JoinWorkPool(from_other, other->Grain<SquareApi>("g")), IsOk());
  doomed.reset();

  EXPECT_THAT(pool.Flush(kPatience), IsOk());
  ExpectDone(200);
  EXPECT_GE(pool.stats().resent, 3);
}

TEST_F(DeliveryClusterTest, ThreadsShareAProducerAndAPoolWithLittleRoom) {
  constexpr int kThreads = 4;
  constexpr int kEach = 500;
  System system(SystemOptions{.workers = 3});
  const auto log = system.Spawn<LogActor>("log").value();
  const auto producer =
      Producer::Open(system, log, {.name = "p", .durable = true, .window = 3}).value();
  const auto pool = OpenPool(system, /*capacity=*/3);
  ASSERT_THAT(pool.AddWorker(system.Spawn<Squarer>("worker").value(), 2), IsOk());
  std::vector<int> by_sequence(kThreads * kEach);
  const auto send = [&](int first) {
    for (int number = first; number < first + kEach; ++number) {
      by_sequence.at(producer.Send({number}, kPatience).value() - 1) = number;
      EXPECT_THAT(pool.Submit({number}, kPatience), IsOk());
    }
  };

  std::vector<std::thread> threads;
  for (int i = 0; i < kThreads; ++i) threads.emplace_back(send, 1 + i * kEach);
  for (std::thread& thread : threads) thread.join();

  EXPECT_THAT(producer.Close(kPatience), IsOk());
  EXPECT_THAT(pool.Flush(kPatience), IsOk());
  EXPECT_EQ(log.Ask(Read{}).value(), by_sequence);
  ExpectDone(kThreads * kEach);
}

// The second process. It stores messages that it cannot deliver, takes a job, and waits to be killed.
int RunVictim(const std::string& url) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  const Node node = Start("victim", {}, url);
  const auto stopped = node->Spawn<LogActor>("log").value();
  if (!stopped.StopAndWait(kPatience).ok()) return 1;
  const auto producer =
      Producer::Open(node->system(), stopped, {.name = "p", .durable = true}).value();
  for (const int number : UpTo(50)) {
    if (!producer.Send({number}, kPatience).ok()) return 1;
  }
  const auto hoarder = node->Spawn<Hoarder>("worker", [] { (void)!write(STDOUT_FILENO, "!", 1); });
  if (!JoinWorkPool(node->Find<WorkPoolApi>("//boss/squares").value(), *hoarder).ok()) return 1;
  return node->RunUntilSignal().ok() ? 0 : 1;
}

// Starts that process, and returns when it holds a job. Returns 0 if it has failed.
pid_t StartVictim(std::string url) {
  int pipe_ends[2];
  if (pipe(pipe_ends) != 0) return 0;
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, pipe_ends[1], STDOUT_FILENO);
  std::string program = "/proc/self/exe";
  std::string flag = "--victim";
  char* const arguments[] = {program.data(), flag.data(), url.data(), nullptr};
  pid_t pid = 0;
  const int error = posix_spawn(&pid, program.c_str(), &actions, nullptr, arguments, environ);
  posix_spawn_file_actions_destroy(&actions);
  close(pipe_ends[1]);
  char sign = 0;
  const bool holds = error == 0 && read(pipe_ends[0], &sign, 1) == 1;
  close(pipe_ends[0]);
  return holds ? pid : 0;
}

TEST_F(DeliveryClusterTest, AKilledProcessLosesNeitherItsJobNorItsDurableMessages) {
  cluster::NatsTestServer nats;
  const Node boss = Start("boss", {KindOf<LogGrain>()}, nats.url());
  const auto pool = OpenPool(boss->system());
  for (const int number : UpTo(20)) ASSERT_THAT(pool.Submit({number}), IsOk());
  const pid_t victim = StartVictim(nats.url());
  ASSERT_GT(victim, 0);
  EXPECT_THAT(pool.AddWorker(boss->Spawn<Squarer>("worker").value()), IsOk());

  kill(victim, SIGKILL);
  waitpid(victim, nullptr, 0);

  EXPECT_THAT(pool.Flush(kPatience), IsOk());
  ExpectDone(20);
  EXPECT_EQ(pool.stats().resent, 1);
  const auto log = boss->Grain<LogApi>("a");
  const auto former = Producer::Open(boss->system(), log, {.name = "p", .durable = true}).value();
  const auto heir = Producer::Open(boss->system(), log, {.name = "p", .durable = true}).value();
  EXPECT_FALSE(former.Send({99}, kPatience).ok());  // this store fences it, too
  EXPECT_THAT(heir.Send({51}, kPatience), IsOk());
  EXPECT_THAT(heir.Close(kPatience), IsOk());
  EXPECT_EQ(log.Ask(Read{}, kPatience).value(), UpTo(51));
}

}  // namespace quern::delivery_test

int main(int argc, char** argv) {
  if (argc == 3 && argv[1] == std::string_view("--victim")) {
    return quern::delivery_test::RunVictim(argv[2]);
  }
  ::testing::InitGoogleTest(&argc, argv);
  return RUN_ALL_TESTS();
}

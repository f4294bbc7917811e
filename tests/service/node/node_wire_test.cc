// Streams and the options of the wire at nodes and clients: real connections in one process.

#include <fcntl.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <future>
#include <string>
#include <thread>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../runtime/temp_folder.h"
#include "../../runtime/test_size.h"
#include "quern/cluster_client.h"
#include "quern/cluster_node.h"
#include "quern/quern.h"
#include "quern/remoting/compressor.h"

namespace quern::node_wire {

using namespace std::literals;
using remoting::ByteStream;
using remoting::StreamListener;
using ::testing::HasSubstr;

struct EchoApi : Protocol<void(int), std::string(std::string)> {
  static constexpr std::string_view kKind = "wire.echo";
};

// Accepts a stream, returns its messages, and reports how that has ended.
template <typename Base>
struct Echo : Base {
  Echo(StreamListener* from, std::promise<Status>* to) : listener(from), ended(to) {}
  void On(const int& deadline_ms) {
    ByteStream stream = listener->Accept().value();
    if (deadline_ms > 0) stream.SetReadDeadline(deadline_ms * 1ms);
    auto number = stream.Receive<int>();
    while (number.ok() && stream.Send(number->value()).ok()) number = stream.Receive<int>();
    ended->set_value(number.status());
  }
  std::string On(const std::string& text) { return text; }

  StreamListener* listener;
  std::promise<Status>* ended;
};
using EchoActor = Echo<Actor<EchoApi>>;
using EchoGrain = Echo<Grain<EchoApi>>;

struct GetNumbers {};
struct LogApi : Protocol<void(int), std::vector<int>(GetNumbers)> {
  static constexpr std::string_view kKind = "wire.log";
};
struct Log : Actor<LogApi> {
  void On(const int& number) { numbers.push_back(number); }
  std::vector<int> On(const GetNumbers&) { return numbers; }
  std::vector<int> numbers;
};

// Stashes numbers, and says how many it has seen.
struct Hoard : Actor<LogApi> {
  Status On(const int& number, Context& context) {
    numbers.push_back(number);
    return context.Stash();
  }
  std::vector<int> On(const GetNumbers&) { return numbers; }
  std::vector<int> numbers;
};

// Breaks the connections that this process has dialled to `address`. Returns their number.
int BreakConnectionsTo(const std::string& address) {
  const int port = std::stoi(address.substr(address.rfind(':') + 1));
  int broken = 0;
  for (int socket = 3; socket < 256; ++socket) {
    sockaddr_in peer{};
    socklen_t size = sizeof peer;
    if (getpeername(socket, reinterpret_cast<sockaddr*>(&peer), &size) != 0) continue;
    if (peer.sin_family != AF_INET || ntohs(peer.sin_port) != port) continue;
    if (shutdown(socket, SHUT_RDWR) == 0) ++broken;
  }
  return broken;
}

class NodeWireTest : public ::testing::Test {
 protected:
  NodeWireTest() {
    options_.cluster = ::testing::UnitTest::GetInstance()->current_test_info()->name();
    options_.system.logger = &NullLogger();
    options_.system.workers = 1;
  }

  std::unique_ptr<ClusterNode> Start(const std::string& name) {
    options_.node = name;
    return ClusterNode::Start(options_).value();
  }

  std::unique_ptr<ClusterClient> Connect(const ClusterNode& node, ClusterClientOptions options) {
    options.cluster = options_.cluster;
    options.nodes = {node.Members().front().address};
    options.system = options_.system;
    return ClusterClient::Connect(std::move(options)).value();
  }

  // Sends several windows from one thread to another, and checks them.
  static void ExpectTransfer(ByteStream from, ByteStream to) {
    std::string text;
    while (text.size() < (8 << 20)) text += "the offset is " + std::to_string(text.size());
    const std::jthread writer([&] {
      EXPECT_EQ(from.Write(text), Status());
      EXPECT_EQ(from.Finish(), Status());
    });
    std::string read;
    std::string block(50'000, '\0');
    while (const size_t count = to.ReadSome(block).value()) read.append(block, 0, count);
    EXPECT_TRUE(read == text);
  }

  static ByteStream AwaitEcho(ClusterNode& node) {
    ByteStream stream = node.OpenStream("a", "echo").value();
    EXPECT_EQ(stream.Send(7), Status());
    EXPECT_EQ(stream.Receive<int>().value(), 7);
    return stream;
  }

  ClusterNodeOptions options_;
};

TEST_F(NodeWireTest, ANodeIsReachedByNameOrAddress) {
  const auto a = Start("a");
  options_.wire.io_threads = 2;
  const auto b = Start("b");
  StreamListener listener = a->ListenForStreams("files").value();
  const std::string address = a->Members().front().address;

  for (const std::string& node : {"a"s, address + "\n"}) {
    for (ClusterNode* opener : {a.get(), b.get()}) {
      ByteStream near = opener->OpenStream(node, "files").value();
      ByteStream far = listener.Accept().value();
      EXPECT_EQ(near.ends().peer + " " + near.ends().peer_address, "a " + address);
      EXPECT_EQ(near.ends().local_address, far.ends().peer_address);
      ExpectTransfer(std::move(near), std::move(far));
    }
  }

  EXPECT_THAT(b->OpenStream("c", "files").status().ToString(), HasSubstr("one of the nodes a, b"));
}

TEST_F(NodeWireTest, AStreamToAnotherDatacenterIsCompressed) {
  options_.global_control_plane = "embedded";
  options_.datacenter = "west";
  const auto a = Start("a");
  options_.datacenter = "east";
  const auto b = Start("b");
  StreamListener listener = a->ListenForStreams("files").value();

  ByteStream near = b->OpenStream(a->Members().front().address, "files").value();
  ExpectTransfer(std::move(near), listener.Accept().value());

  EXPECT_EQ(b->network_stats().bytes_saved > (4 << 20), !remoting::BuiltInCompressors().empty());
}

TEST_F(NodeWireTest, AClientOpensTheStreamsThatARuleAllows) {
  if (!remoting::NewKey().ok()) GTEST_SKIP() << "without OpenSSL";
  const TempFolder folder;
  const std::string web = remoting::NewKey("web").value();
  options_.key_file = folder.path() + "/node.keys";
  std::ofstream(options_.key_file) << remoting::NewKey().value() << "\n" << web;
  std::ofstream(folder.path() + "/web.keys") << web;
  options_.client_rules = {"web stream files", "web ask *"};
  const auto a = Start("a");
  StreamListener files = a->ListenForStreams("files").value();
  const StreamListener logs = a->ListenForStreams("logs").value();
  const auto client = Connect(*a, {.key_file = folder.path() + "/web.keys"});

  EXPECT_TRUE(absl::IsPermissionDenied(client->OpenStream("a", "logs").status()));
  ByteStream near = client->OpenStream("a", "files").value();
  ExpectTransfer(files.Accept().value(), std::move(near));
  EXPECT_GT(client->network_stats().bytes_received, 8u << 20);
}

TEST_F(NodeWireTest, EachTellOfAForbiddenRunIsRefusedAndReturnsItsCredit) {
  const TempFolder folder;
  const std::string web = remoting::NewKey("web").value();
  options_.key_file = folder.path() + "/node.keys";
  std::ofstream(options_.key_file) << remoting::NewKey().value() << "\n" << web;
  std::ofstream(folder.path() + "/web.keys") << web;
  options_.client_rules = {"web find *", "web ask *"};
  const auto a = Start("a");
  ASSERT_EQ(a->Spawn<Log>("log").status(), Status());
  const auto client =
      Connect(*a, {.key_file = folder.path() + "/web.keys", .wire = {.receiver_messages_max = 64}});
  const auto log = client->Find<LogApi>("//a/log").value();

  for (int number = 1; number <= 500; ++number) {
    while (log.Tell(number) == TellResult::kFull) std::this_thread::yield();
  }

  StatusOr<std::vector<int>> seen = absl::ResourceExhaustedError("");
  while (absl::IsResourceExhausted(seen.status())) seen = log.Ask(GetNumbers{}, 30s);
  EXPECT_EQ(seen.value().size(), 0u);
}

TEST_F(NodeWireTest, AWaitingHandlerFreesItsWorkerAndEndsByADeadlineOrAStop) {
  std::promise<Status> stopped;
  std::promise<Status> expired;
  const auto a = Start("a");
  StreamListener listener = a->ListenForStreams("echo").value();
  const auto patient = a->Spawn<EchoActor>("patient", &listener, &stopped).value();
  patient.Tell(0);
  const ByteStream first = AwaitEcho(*a);

  a->Spawn<EchoActor>("hasty", &listener, &expired).value().Tell(5);
  const ByteStream second = a->OpenStream("a", "echo").value();
  EXPECT_TRUE(absl::IsDeadlineExceeded(expired.get_future().get()));

  EXPECT_EQ(patient.StopAndWait(30s), Status());
  EXPECT_EQ(ReasonOf(stopped.get_future().get()), Reason::kCancelled);
}

TEST_F(NodeWireTest, AStopEndsTheWaitsOfGrainsAndThreads) {
  for (const bool by_system : {false, true}) {
    std::promise<Status> ended;
    StreamListener listener(nullptr);
    options_.kinds = {KindOf<EchoGrain>({}, &listener, &ended)};
    auto a = Start("a");
    listener = a->ListenForStreams("echo").value();
    a->Grain<EchoApi>("x").Tell(0);
    ByteStream stream = AwaitEcho(*a);
    const std::jthread thread([&] { EXPECT_TRUE(absl::IsCancelled(listener.Accept().status())); });

    EXPECT_EQ(by_system ? a->system().StopWithin(30s) : a->Stop(), Status());
    a.reset();

    EXPECT_TRUE(absl::IsAborted(ended.get_future().get()));
    EXPECT_TRUE(absl::IsAborted(stream.Send(1))) << "a stream may outlive its node";
  }
}

TEST_F(NodeWireTest, AStreamRunsOnASocketOfTheProgram) {
  const auto a = Start("a");
  for (const bool compress : {false, true}) {
    int ends[2];
    ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);

    ExpectTransfer(a->WrapSocket(ends[0], {.compress = compress}).value(),
                   a->WrapSocket(ends[1]).value());
  }
}

TEST_F(NodeWireTest, AClosedSocketIsNoCleanEndAndAFileIsNoSocket) {
  const auto a = Start("a");
  int ends[2];
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
  ByteStream stream = a->WrapSocket(ends[0]).value();

  close(ends[1]);

  EXPECT_THAT(stream.NextType().status().ToString(), HasSubstr("the connection was lost"));
  EXPECT_TRUE(absl::IsInvalidArgument(a->WrapSocket(open("/dev/null", O_RDONLY)).status()));
  EXPECT_TRUE(absl::IsInvalidArgument(a->WrapSocket(-1).status()));
}

TEST_F(NodeWireTest, TheOptionsReachTheNetworksOfNodesAndClients) {
  options_.wire.message_bytes_max = 8 << 20;
  options_.kinds = {KindOf<EchoGrain>({}, nullptr, nullptr)};
  const auto a = Start("a");
  const auto client = Connect(*a, {.wire = options_.wire});
  const std::string large(5 << 20, 'x');

  EXPECT_TRUE(client->Grain<EchoApi>("x").Ask(large, 30s).value() == large);
  EXPECT_GT(a->network_stats().chunks_sent, 0u);
}

TEST_F(NodeWireTest, EventsCoverEachTellThatAHundredBrokenConnectionsLose) {
  constexpr int kTells = Rounds(1'000'000, 50'000);
  const auto a = Start("a");
  const std::string address = a->Members().front().address;
  ASSERT_EQ(a->Spawn<Log>("log").status(), Status());
  const auto client = Connect(*a, {});
  const auto log = client->Find<LogApi>("//a/log").value();
  auto events = client->system().events().Subscribe<remoting::UnsureMessages>().value();

  for (int number = 1, breaks = 0; number <= kTells; ++number) {
    while (log.Tell(number) != TellResult::kAccepted) std::this_thread::yield();
    if (number > breaks * (kTells / 100) && BreakConnectionsTo(address) > 0) ++breaks;
  }
  StatusOr<std::vector<int>> arrived;
  while (!arrived.ok()) arrived = log.Ask(GetNumbers{}, 30s);

  EXPECT_EQ(std::ranges::adjacent_find(*arrived, std::greater_equal<>()), arrived->end());
  std::vector<bool> covered(kTells + 1);
  for (const int number : *arrived) covered.at(number) = true;
  EXPECT_GT(arrived->size(), 0u);
  while (std::count(covered.begin(), covered.end(), true) < kTells) {
    const remoting::UnsureMessages event = events.Next(10s).value();
    EXPECT_EQ(event.node, "a");
    for (uint64_t number = event.first; number <= std::min<uint64_t>(event.last, kTells); ++number)
      covered[number] = true;
  }
}

TEST_F(NodeWireTest, StashedMessagesReturnTheirCredit) {
  const auto a = Start("a");
  ASSERT_EQ(a->system().Spawn<Hoard>({.stash_capacity = 100}, "hoard").status(), Status());
  const auto client = Connect(*a, {.wire = {.receiver_messages_max = 16}});
  const auto hoard = client->Find<LogApi>("//a/hoard").value();

  for (int number = 0; number < 100; ++number) {
    while (hoard.Tell(number) == TellResult::kFull) std::this_thread::yield();
  }
  StatusOr<std::vector<int>> seen = absl::ResourceExhaustedError("");
  while (absl::IsResourceExhausted(seen.status())) seen = hoard.Ask(GetNumbers{}, 30s);

  EXPECT_EQ(seen.value().size(), 100u);
}

TEST_F(NodeWireTest, AnInvalidOptionIsRefusedWithItsVariable) {
  options_.wire.user_lanes = 17;

  EXPECT_THAT(ClusterNode::Start(options_).status().ToString(),
              HasSubstr("INVALID_ARGUMENT: wire.user_lanes (QUERN_USER_LANES)"));
}

}  // namespace quern::node_wire

// The gossip of the nodes of a cluster: real connections in one process.

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <future>
#include <mutex>
#include <sstream>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../runtime/collecting_logger.h"
#include "../../runtime/temp_folder.h"
#include "control_plane/embedded_cluster.h"
#include "quern/cluster_node.h"
#include "quern/gossip/gossip.h"

namespace quern {
namespace {

using namespace std::literals;
using gossip::Event;
using gossip::Gossip;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::UnorderedElementsAre;

constexpr Duration kPatience = 30s;

// Returns the changes of the member `name`, up to the first of the kind `last`.
std::string ChangesUntil(gossip::Subscription& events, const std::string& name, Event::Kind last) {
  std::ostringstream seen;
  for (;;) {
    const StatusOr<Event> event = events.Next(kPatience);
    if (!event.ok()) return seen.str() + event.status().ToString();
    if (event->member.name != name || event->kind == Event::kSnapshot) continue;
    seen << event->kind << " ";
    if (event->kind == last) return seen.str();
  }
}

class NodeGossipTest : public ::testing::Test {
 protected:
  NodeGossipTest() {
    options_.cluster = ::testing::UnitTest::GetInstance()->current_test_info()->name();
    options_.system.logger = &log_;
    options_.system.workers = 1;
    options_.gossip.on_start = [](Gossip& gossip) {
      gossip.On<int>([&gossip](int number) { return gossip.self().name + std::to_string(number); });
    };
  }

  std::unique_ptr<ClusterNode> Start(const std::string& name) {
    options_.node = name;
    return ClusterNode::Start(options_).value();
  }

  // Waits for `count` members, and returns the answers of all peers.
  static std::vector<std::string> AskAll(const ClusterNode& node, size_t count) {
    EXPECT_EQ(node.gossip()->WaitForMembers(count, kPatience), Status());
    std::vector<std::string> answers;
    const auto replies = node.gossip()->RequestMany<std::string>(gossip::kAllPeers, 1).value();
    answers.reserve(replies.size());
    for (const auto& [peer, reply] : replies) {
      answers.push_back(reply.ok() ? *reply : reply.status().ToString());
    }
    return answers;
  }

  // Returns when `to` sees a change of the metadata of `from`.
  static Status Spread(const ClusterNode& from, const ClusterNode& to) {
    Status set = from.gossip()->SetMetadata("seen by", to.name());
    if (!set.ok()) return set;
    return to.gossip()->WaitForMembers(1, kPatience, gossip::Where("seen by").Equals(to.name()));
  }

  CollectingLogger log_;
  ClusterNodeOptions options_;
};

TEST_F(NodeGossipTest, NodesShareMetadataGroupsBroadcastsRequestsAndStreams) {
  std::promise<std::string> heard;
  const auto a = Start("a");
  options_.roles = {"web"};
  const auto b = Start("b");
  const auto c = Start("c");
  c->gossip()->On<std::string>([&](const std::string& text) { heard.set_value(text); });
  b->gossip()->On<std::string>([](const std::string&) {});
  auto listener = b->ListenForStreams("files").value();

  EXPECT_THAT(AskAll(*a, 3), UnorderedElementsAre("b1", "c1"));
  EXPECT_EQ(Spread(*a, *c), Status());
  EXPECT_EQ(a->gossip()->MakeGroup(gossip::Tagged("web")).size(), 2u);
  EXPECT_EQ(a->gossip()->Broadcast("hello"s), Status());
  EXPECT_EQ(heard.get_future().get(), "hello");
  auto stream = a->gossip()->OpenStream(b->gossip()->self().id, "files").value();
  EXPECT_EQ(stream.Send(7), Status());
  EXPECT_EQ(listener.Accept().value().Receive<int>().value(), 7);
  EXPECT_EQ(b->gossip()->address(), "tcp://" + a->Members()[1].address)
      << "there is no second port";
  EXPECT_THAT(a->gossip()->Stats().value().problems, IsEmpty());
}

TEST_F(NodeGossipTest, AStartedNodeKnowsItsPeers) {
  const auto a = Start("a");
  const auto b = Start("b");

  EXPECT_EQ(b->gossip()->WaitForMembers(2, 0s), Status());
}

TEST_F(NodeGossipTest, ANodeThatStopsHasLeftAndItsGossipOutlivesIt) {
  const auto a = Start("a");
  auto events = a->gossip()->Subscribe();
  auto b = Start("b");
  ASSERT_THAT(AskAll(*b, 2), ElementsAre("a1"));
  const std::shared_ptr<Gossip> kept = b->gossip();

  b.reset();

  EXPECT_EQ(ChangesUntil(events, "b", Event::kRemoved), "joined left removed ");
  EXPECT_EQ(kept->Broadcast(1), absl::UnavailableError("the node of this member has left"));
  EXPECT_TRUE(absl::IsUnavailable(kept->SetMetadata("key", 1)));
  EXPECT_TRUE(absl::IsUnavailable(kept->ListenForStreams("late").status()));
}

TEST_F(NodeGossipTest, OnlyTheNodeCanStopItsGossip) {
  const auto a = Start("a");
  const auto b = Start("b");

  EXPECT_TRUE(absl::IsFailedPrecondition(a->gossip()->Leave()));
  a->gossip()->Halt();

  EXPECT_THAT(AskAll(*b, 2), ElementsAre("a1"));
}

TEST_F(NodeGossipTest, AHandlerMayStopItsNode) {
  const auto a = Start("a");
  const auto b = Start("b");
  std::promise<Status> stopped;
  b->gossip()->On<std::string>([&](const std::string&) { stopped.set_value(b->Stop()); });
  ASSERT_THAT(AskAll(*a, 2), ElementsAre("b1"));

  ASSERT_EQ(a->gossip()->Broadcast("stop"s), Status());

  EXPECT_EQ(stopped.get_future().get(), Status());
}

TEST_F(NodeGossipTest, AnEvictedNodeFailsInGossipAndReturnsAsANewMember) {
  options_.lease = 2s;
  const auto a = Start("a");
  auto events = a->gossip()->Subscribe();
  const auto b = Start("b");
  const std::shared_ptr<Gossip> before = b->gossip();
  const auto cluster = *internal::EmbeddedCluster::Find(options_.cluster);

  cluster->store().CutOff("b", true);  // it still answers all probes
  EXPECT_EQ(ChangesUntil(events, "b", Event::kRemoved), "joined suspect failed removed ");
  cluster->store().CutOff("b", false);

  EXPECT_EQ(ChangesUntil(events, "b", Event::kJoined), "joined ");
  EXPECT_THAT(AskAll(*a, 2), ElementsAre("b1")) << "on_start has run again";
  EXPECT_THAT(before->Broadcast(1).ToString(), HasSubstr("evicted"));
}

TEST_F(NodeGossipTest, NodesWithAndWithoutUdpGossipWithEachOther) {
  options_.insecure = true;  // for UDP without a key
  options_.gossip.timing = gossip::Timing::Local();
  options_.gossip.timing.reliable_probes = false;  // they would hide lost datagrams
  const auto a = Start("a");
  options_.gossip.streams_only = true;
  const auto b = Start("b");

  EXPECT_THAT(AskAll(*a, 2), ElementsAre("b1"));
  EXPECT_EQ(Spread(*a, *b), Status());
  EXPECT_EQ(Spread(*b, *a), Status());
  std::promise<void> probed;
  std::once_flag once;
  const gossip::Registration watching = b->gossip()->OnTick(10ms, [&] {
    if (b->gossip()->Stats().value().probes >= 3) std::call_once(once, [&] { probed.set_value(); });
  });
  probed.get_future().wait();
  EXPECT_EQ(a->gossip()->Stats().value().transport.datagrams_sent, 0u) << "b cannot receive them";
}

TEST_F(NodeGossipTest, ANodeStartsAlthoughItsPortIsTakenForUdp) {
  options_.insecure = true;  // for UDP without a key
  const auto a = Start("a");
  const int taken = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK + 77);  // no other test has TCP ports there
  socklen_t size = sizeof address;
  ASSERT_EQ(bind(taken, reinterpret_cast<sockaddr*>(&address), size), 0);
  ASSERT_EQ(getsockname(taken, reinterpret_cast<sockaddr*>(&address), &size), 0);
  options_.listen = "127.0.0.78:" + std::to_string(ntohs(address.sin_port));

  const auto b = Start("b");

  EXPECT_THAT(AskAll(*a, 2), ElementsAre("b1"));
  EXPECT_EQ(log_.Count("gossip cannot use UDP"), 1u);
  close(taken);
}

TEST_F(NodeGossipTest, NodesGossipOnUnixSocketsAndWithAKey) {
  const TempFolder folder;
  if (const auto key = remoting::NewKey(); key.ok()) {
    options_.key_file = folder.path() + "/node.keys";
    std::ofstream(options_.key_file) << *key << "\n";
  }
  const auto a = Start("a");
  const auto b = Start("b");
  options_.listen = "unix:" + folder.path() + "/c";
  const auto c = Start("c");

  EXPECT_THAT(AskAll(*c, 3), UnorderedElementsAre("a1", "b1"));
  EXPECT_EQ(Spread(*a, *b), Status());
  EXPECT_EQ(Spread(*b, *c), Status());
  EXPECT_EQ(a->gossip()->secure(), !options_.key_file.empty());
}

TEST_F(NodeGossipTest, ALongNameAndManyRolesDoNotKeepANodeOut) {
  for (int i = 0; i < 100; ++i) options_.roles.push_back("role-" + std::to_string(i));
  const auto a = Start(std::string(200, 'a') + "1");
  const auto b = Start(std::string(200, 'a') + "2");

  EXPECT_THAT(AskAll(*a, 2), ElementsAre("1"));
  EXPECT_EQ(log_.Count("too many roles"), 2u);
}

}  // namespace
}  // namespace quern

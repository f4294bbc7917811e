// A new owner learns about forwarders, and a node refuses those that no caller flushes.

#include "directory_world.h"
#include "inbound/forwarder_bars.h"

namespace quern::cluster {
namespace {

TEST(ForwardersTest, ANewOwnerNamesAForwarderWhoseAnnouncementIsLost) {
  Cluster cluster;
  for (const char* name : {"a", "b", "c"}) cluster.Add(name);
  cluster.ShowView({"a", "b", "c"});
  const GrainId id = cluster.OwnedBy("a");
  const Epoch ended = cluster.Locate("b", id).value().epoch;
  cluster.lost = {std::string(v1::ForwardingAnnounced::descriptor()->full_name())};
  cluster.node("c").directory->AnnounceForwarding(id, ended);
  for (const auto& [name, node] : cluster.nodes) node->End(id);

  for (const char* other : {"d", "e", "f", "g", "h", "i"}) cluster.Add(other);
  cluster.ShowView({"b", "c", "d", "e", "f", "g", "h", "i"});
  ASSERT_NE(OwnerOf(PartitionOf(id, *cluster.current), *cluster.current)->node_id, "c");
  const Location found = cluster.Locate("b", id).value();

  ASSERT_NE(found.previous, nullptr);
  EXPECT_EQ(cluster.NameOf(found.previous->peer.process_id), "c");
}

TEST(ForwardersTest, AnOwnerAwaitsTheNextViewEverywhereIfAHostLeavesWithoutItsReport) {
  Cluster cluster;
  for (const char* name : {"a", "b", "c"}) cluster.Add(name);
  cluster.ShowView({"a", "b", "c"}, /*told=*/{"a", "b"});
  const GrainId id = cluster.OwnedBy("a");
  ASSERT_FALSE(cluster.Locate("a", id).ok());

  cluster.ShowView({"a", "b"}, /*told=*/{"a"});
  EXPECT_FALSE(cluster.Locate("a", id).ok());
  EXPECT_EQ(cluster.node("a").directory->stats().placements, 0);

  cluster.node("b").directory->OnView(cluster.current, /*continuous=*/true);
  EXPECT_TRUE(cluster.Locate("a", id).ok());
}

// A term is ten times its generation, plus the number of its home.
class ForwarderBarsTest : public ::testing::Test {
 protected:
  void NoteAsked(uint64_t term, const ForwarderBars::Processes& asked) {
    v1::ForwarderBars more;
    ForwarderBars::Fill(term, asked, more.add_asked());
    bars_.Merge(more, [this](uint64_t floor) { floor_ = floor; });
  }

  const remoting::ProcessId one_{1};
  const remoting::ProcessId other_{2};
  ForwarderBars bars_{[](uint64_t term) { return term % 10; }};
  uint64_t floor_ = 0;
};

TEST_F(ForwarderBarsTest, ATellWithoutAnEpochNeedsAForwarderThatEachRollHasAsked) {
  NoteAsked(21, {one_});
  NoteAsked(21, {one_, other_});

  EXPECT_TRUE(bars_.Admits(one_, 11, /*lacks_epoch=*/true));
  EXPECT_FALSE(bars_.Admits(other_, 11, /*lacks_epoch=*/true));
  EXPECT_TRUE(bars_.Admits(other_, 11, /*lacks_epoch=*/false));
  EXPECT_TRUE(bars_.Admits(other_, 21, /*lacks_epoch=*/true));
  EXPECT_TRUE(bars_.Admits(other_, 12, /*lacks_epoch=*/true));
}

TEST_F(ForwarderBarsTest, AJoinerRefusesAllTellsOfALostProcess) {
  v1::ForwarderBars lost;
  ForwarderBars::Fill(21, {one_}, lost.add_lost());
  bars_.Merge(lost, nullptr);

  ForwarderBars joiner([](uint64_t term) { return term % 10; });
  joiner.Merge(bars_.All(nullptr), nullptr);

  EXPECT_FALSE(joiner.Admits(one_, 11, /*lacks_epoch=*/false));
  EXPECT_TRUE(joiner.Admits(other_, 11, /*lacks_epoch=*/true));
}

TEST_F(ForwarderBarsTest, ATermWhoseBarsAreDroppedBecomesTheFloor) {
  for (uint64_t term = 21; term <= 101; term += 10) NoteAsked(term, {one_});

  EXPECT_EQ(floor_, 21);
}

}  // namespace
}  // namespace quern::cluster

// Where nodes listen, and where others dial them.

#include "../runtime/temp_folder.h"
#include "node_test_kit.h"
#include "quern/cluster/v1/cluster.pb.h"

namespace quern::cluster {
namespace {

using namespace std::chrono_literals;

class NodeAddressTest : public NodeTest {
 protected:
  Status StartAt(Peer& peer, const std::string& listen, const std::string& advertise = {}) {
    NodeOptions options = OptionsFor(peer);
    options.listen_address = listen;
    options.advertised_address = advertise;
    options.trust_connection_resets = true;
    return Start(peer, options);
  }

  // Returns the record of the view, as members of other versions read it.
  v1::View StoredView() {
    absl::Notification done;
    v1::View view;
    peer(0).records->List(Table::kControl, "", 5s, [&](const auto& records) {
      for (const Record& record : records.value()) {
        if (!record.key.ends_with("view.main")) continue;
        EXPECT_TRUE(view.ParseFromString(record.value));
      }
      done.Notify();
    });
    done.WaitForNotification();
    return view;
  }
};

TEST_F(NodeAddressTest, AnotherAddressThanTheBoundOneProvesNoExit) {
  ASSERT_EQ(StartAt(MakePeer(), "127.0.0.1:0", "localhost:0"), absl::OkStatus());
  ASSERT_EQ(StartAt(MakePeer(), "127.0.0.1:0"), absl::OkStatus());
  for (const auto& peer : peers_) ASSERT_TRUE(peer->AwaitMembers(2));
  EXPECT_EQ(Nodes(Fill(peer(1), 30)).size(), 2u);

  const v1::View view = StoredView();

  ASSERT_EQ(view.members_size(), 2);
  const v1::Member& apart = view.members(0);
  EXPECT_THAT(apart.bound_address(), ::testing::StartsWith("127.0.0.1:"));
  EXPECT_EQ(apart.advertised_address(), "localhost:" + apart.bound_address().substr(10));
  EXPECT_FALSE(apart.exit_provable());
  EXPECT_EQ(view.members(1).advertised_address(), view.members(1).bound_address());
  EXPECT_TRUE(view.members(1).exit_provable());
}

TEST_F(NodeAddressTest, ADeadNodeOnAUnixSocketIsEvictedBeforeItsLeaseEnds) {
  const TempFolder folder;
  lease_.length = 10 * kPatience;
  for (const char* name : {"a", "b"}) {
    ASSERT_EQ(StartAt(MakePeer(), "unix:" + folder.path() + "/" + name), absl::OkStatus());
  }
  for (const auto& peer : peers_) ASSERT_TRUE(peer->AwaitMembers(2));
  const auto where = Fill(peer(0), 30);
  EXPECT_EQ(Nodes(where).size(), 2u);

  peer(1).node.reset();

  EXPECT_TRUE(peer(0).AwaitMembers(1));
}

}  // namespace
}  // namespace quern::cluster

// Nodes that need keys, and nodes that lack the right one.

#include <filesystem>
#include <fstream>
#include <string>

#include "../runtime/temp_folder.h"
#include "node_test_kit.h"
#include "quern/remoting/security.h"

namespace quern::cluster {
namespace {

using ::testing::HasSubstr;

// A joiner refuses a member only after it has seen a renewal of its lease.
constexpr Duration kQuickRenewal = std::chrono::milliseconds(200);

class NodeSecurityTest : public NodeTest {
 protected:
  // Writes a file with a new key, and returns its path.
  std::string NewKeyFile(const std::string& name) const {
    std::string path = folder_.path() + "/" + name;
    std::ofstream(path) << remoting::NewKey().value();
    return path;
  }

  Status StartWith(Peer& peer, const std::string& key_file) {
    NodeOptions options = OptionsFor(peer);
    options.security.key_file = key_file;
    return Start(peer, options);
  }

  // Starts a node that listens on one Unix socket of the folder and advertises another.
  Status StartAt(const std::string& key_file, const std::string& listen,
                 const std::string& advertise) {
    Peer& peer = MakePeer();
    NodeOptions options = OptionsFor(peer);
    options.security.key_file = key_file;
    options.listen_address = "unix:" + folder_.path() + "/" + listen;
    options.advertised_address = "unix:" + folder_.path() + "/" + advertise;
    return Start(peer, options);
  }

  const TempFolder folder_;
};

TEST_F(NodeSecurityTest, NodesWithOneKeyShareTheGrains) {
  const std::string key = NewKeyFile("shop.keys");
  ASSERT_EQ(StartWith(MakePeer(), key), absl::OkStatus());
  ASSERT_EQ(StartWith(MakePeer(), key), absl::OkStatus());
  for (const auto& peer : peers_) ASSERT_TRUE(peer->AwaitMembers(2));

  EXPECT_EQ(Nodes(Fill(peer(1), 30)).size(), 2u);
}

TEST_F(NodeSecurityTest, ANodeWithoutTheClustersKeyIsRefusedWithAdvice) {
  lease_.renew_every = kQuickRenewal;
  ASSERT_EQ(StartWith(MakePeer(), NewKeyFile("shop.keys")), absl::OkStatus());

  const Status other_key = StartWith(MakePeer(), NewKeyFile("other.keys"));
  const Status no_key = StartWith(MakePeer(), "");

  EXPECT_TRUE(absl::IsFailedPrecondition(other_key)) << other_key;
  EXPECT_THAT(std::string(other_key.message()), HasSubstr("refuses this node's key"));
  EXPECT_TRUE(absl::IsFailedPrecondition(no_key)) << no_key;
  EXPECT_THAT(std::string(no_key.message()), HasSubstr("set key_file"));
  EXPECT_EQ(peer(0).node->view().members.size(), 1u);
}

TEST_F(NodeSecurityTest, ANodeThatHasMissedTheNewKeyIsRefused) {
  const std::string old_key = NewKeyFile("old.keys");
  const std::string both = NewKeyFile("both.keys");
  std::ofstream(both, std::ios::app) << std::ifstream(old_key).rdbuf();
  ASSERT_EQ(StartWith(MakePeer(), both), absl::OkStatus());

  const Status late = StartWith(MakePeer(), old_key);

  EXPECT_TRUE(absl::IsFailedPrecondition(late)) << late;
  EXPECT_THAT(std::string(late.message()), HasSubstr("give it their current key_file"));
  EXPECT_TRUE(peer(0).AwaitMembers(1));
}

TEST_F(NodeSecurityTest, AMemberWithTheJoinersAddressIsNotTakenForAWrongKey) {
  lease_.renew_every = kQuickRenewal;
  const std::string key = NewKeyFile("shop.keys");
  ASSERT_EQ(StartAt(key, "a", "b"), absl::OkStatus());

  const Status joined = StartAt(key, "b", "b");

  EXPECT_THAT(std::string(joined.message()), HasSubstr("advertises the same address as this node"));
}

TEST_F(NodeSecurityTest, AnAddressThatLeadsToAnotherNodeIsNotTakenForAWrongKey) {
  lease_.renew_every = kQuickRenewal;
  const std::string key = NewKeyFile("shop.keys");
  const std::string link = folder_.path() + "/link";
  std::filesystem::create_symlink("a", link);
  ASSERT_EQ(StartAt(key, "a", "link"), absl::OkStatus());
  ASSERT_EQ(StartAt(key, "b", "b"), absl::OkStatus());
  std::filesystem::remove(link);
  std::filesystem::create_symlink("b", link);

  const Status joined = StartAt(key, "c", "c");

  EXPECT_THAT(std::string(joined.message()), HasSubstr("another node answers at this address"));
}

}  // namespace
}  // namespace quern::cluster

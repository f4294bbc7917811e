// The options of NatsMembers, and the certificates from keys. These tests run with any nats-server.

#include "quern/cluster/nats_members.h"

#include <filesystem>
#include <fstream>

#include <gmock/gmock.h>

#include "members/key_certificates.h"
#include "quern/support/subprocess.h"
#include "three_servers.h"

namespace quern::cluster {
namespace {

using ::testing::HasSubstr;

std::string Parsed(std::string_view text) {
  const StatusOr<ServerList> list = ServerList::Parse(text);
  if (!list.ok()) return std::string(list.status().message());
  std::string shown = list->ClusterName("my shop");
  for (const ListedServer& server : list->servers) shown += ", " + server.ToString();
  return shown;
}

TEST(ServerListTest, NodesAreNamedLikeTheirHostsUnlessTheListNamesThem) {
  EXPECT_EQ(Parsed("c, b:8000,a=[fd00::5]/"),
            "my=20shop+a+b+c, a at [fd00::5]:7100, b at b:8000, c at c:7100");
}

TEST(ServerListTest, TheErrorSaysWhatToWrite) {
  EXPECT_THAT(Parsed("a,b"), HasSubstr("the list has 2 nodes: name exactly the three"));
  EXPECT_THAT(Parsed("a,b,c,d"), HasSubstr("further nodes get the same list"));
  EXPECT_THAT(Parsed("a:1,a:5,b"), HasSubstr("the node a is listed twice"));
  EXPECT_THAT(Parsed("a=h:1,b=h:2,c"), HasSubstr("each server also uses the port after its own"));
  EXPECT_THAT(Parsed("a=localhost,b,c"), HasSubstr("use loopback for all three, or for none"));
  EXPECT_THAT(Parsed("a=0.0.0.0,b,c"), HasSubstr("cannot be dialled"));
  EXPECT_THAT(Parsed("a:65535,b,c"), HasSubstr("needs a port from 1 to 65534"));
  EXPECT_THAT(Parsed("=a,b,c"), HasSubstr("\"=a\" is malformed"));
  EXPECT_THAT(Parsed("a:x,b,c"), HasSubstr("\"a:x\" is malformed"));
  EXPECT_THAT(Parsed("u:secret@a,b,c"), ::testing::Not(HasSubstr("secret")));
  EXPECT_THAT(Parsed("u:secret,more@a,b,c"), ::testing::Not(HasSubstr("secret")));
}

class NatsMembersTest : public ::testing::Test {
 protected:
  std::string Refusal() const { return NatsMembers::Start(options_).status().ToString(); }
  std::string Write(const std::string& name, const std::string& text) const {
    const std::filesystem::path path = folder_.path() + "/" + name;
    std::filesystem::create_directories(path.parent_path());
    std::ofstream(path) << text;
    return path;
  }

  const TempFolder folder_;
  NatsMembersOptions options_{.cluster = "c",
                              .members = ListOfFreePorts(),
                              .node = "n0",
                              .data = folder_.path() + "/data",
                              .insecure = true};
};

TEST_F(NatsMembersTest, AServerOnLoopbackNeedsAKeyAgainstOtherUsers) {
  options_.insecure = false;

  EXPECT_THAT(Refusal(), HasSubstr("every user of this machine could change the records"));
}

TEST_F(NatsMembersTest, AServerThatCanLoseWritesIsRefused) {
  options_.program = Write("old", "#!/bin/sh\necho nats-server: v2.14.5\n");
  std::filesystem::permissions(options_.program, std::filesystem::perms::owner_all);

  EXPECT_THAT(Refusal(), HasSubstr("QUERN_ALLOW_OLD_NATS_SERVER=yes"));
  EXPECT_EQ(CheckProgram(options_.program, /*allows_old_server=*/true), absl::OkStatus());
}

TEST_F(NatsMembersTest, AnOldServerIsRefusedBeforeItTouchesTheFolder) {
  options_.program = Write("old", "#!/bin/sh\necho nats-server: v2.9.10\n");
  std::filesystem::permissions(options_.program, std::filesystem::perms::owner_all);

  EXPECT_EQ(Refusal(),
            "FAILED_PRECONDITION: members: " + options_.program +
                " has version 2.9.10, and a cluster of servers needs 2.12 or later: "
                "install nats-server 2.15.2 or later, and set QUERN_NATS_SERVER to its path");
  EXPECT_FALSE(std::filesystem::exists(options_.data));
}

TEST_F(NatsMembersTest, ServersBeyondThisMachineNeedAKey) {
  options_.insecure = false;
  options_.members = "n0=192.0.2.1,n1=192.0.2.2,n2=192.0.2.3";
  options_.data.clear();  // so that nothing is dialled if the key were not missed

  EXPECT_THAT(Refusal(), HasSubstr("key_file: servers beyond this machine need the cluster's key"));
}

TEST_F(NatsMembersTest, AKeyFileWithoutAKeyOfNodesIsRefused) {
  options_.key_file = Write("keys", remoting::NewKey("web").value());
  EXPECT_THAT(Refusal(), HasSubstr("only keys of clients"));

  options_.key_file = folder_.path() + "/none";
  EXPECT_THAT(Refusal(), HasSubstr("INVALID_ARGUMENT: key_file: cannot read"));
}

TEST_F(NatsMembersTest, ANodeWithAServerNeedsAFolder) {
  options_.data.clear();

  EXPECT_THAT(Refusal(), HasSubstr("data: n0 runs one of the three servers: name a folder"));
}

TEST_F(NatsMembersTest, AFolderThatCannotBeReadIsNotTakenForThatOfAnotherServer) {
  Write("data/jetstream/stream", "");
  Write("data/nats-server.member/file", "");  // a read of a folder fails

  EXPECT_THAT(Refusal(), HasSubstr("data: cannot read"));
}

TEST_F(NatsMembersTest, TheFolderOfAnotherServerIsRefused) {
  Write("data/jetstream/stream", "");
  EXPECT_THAT(Refusal(), HasSubstr("the data of a single nats-server"));

  ASSERT_EQ(MarkFolder(options_.data, "n1 of c+n0+n1+n2"), absl::OkStatus());
  EXPECT_THAT(Refusal(), HasSubstr("has the data of n1 of c+n0+n1+n2, and this node is n0 of"));

  options_.node = "typo";
  EXPECT_THAT(Refusal(), HasSubstr("node: typo is none of n0, n1, n2, but"));
}

TEST_F(NatsMembersTest, AServerOfSomethingElseOnAListedPortIsRefused) {
  const ServerList list = ServerList::Parse(options_.members).value();
  const auto other =
      NatsServer::Start({.data_folder = folder_.path(), .port = list.servers[1].address.port});
  ASSERT_TRUE(other.ok()) << other.status();

  EXPECT_THAT(Refusal(), HasSubstr("was not started by a node"));
}

TEST_F(NatsMembersTest, AFourthNodeRunsNoServerAndNamesTheMissingOnes) {
  options_.node = "n3";

  const auto members = NatsMembers::Start(options_);

  ASSERT_TRUE(members.ok()) << members.status();
  EXPECT_FALSE((*members)->has_server());
  EXPECT_THAT(
      (*members)->Diagnose().ToString(),
      ::testing::ContainsRegex("no server answers for n0 at .* and n1 at .* and n2 at .*; "
                               "this node runs none, because its name n3 is not in the list"));
}

TEST_F(NatsMembersTest, AServerAcceptsOnlyCertificatesFromItsKeys) {
  const ServerList list = ServerList::Parse(options_.members).value();
  const std::string first = remoting::NewKey().value() + "\n";
  const std::string second = remoting::NewKey().value() + "\n";
  const std::string third = remoting::NewKey().value() + "\n";
  const auto own = KeyCertificates::Open(Write("own", first + second), list).value();
  const NatsSecurity files = own->security();
  const std::string port = std::to_string(list.servers[0].address.port);
  support::Subprocess::Options launch{
      .command = {NatsServer::Program().value(), "-a", "127.0.0.1", "-p", port, "-js", "-sd",
                  options_.data, "--tlsverify", "--tlscacert", files.ca_file, "--tlscert",
                  files.certificate_file, "--tlskey", files.private_key_file, "-l",
                  folder_.path() + "/log"}};
  for (const int fd : own->descriptors()) launch.descriptors.push_back({fd, fd});
  const auto server = support::Subprocess::Start(launch);
  const auto connect = [&](const std::string& keys) {
    const auto theirs = KeyCertificates::Open(Write("theirs", keys), list).value();
    return NatsControlPlane::Connect({.url = "nats://127.0.0.1:" + port,
                                      .cluster = "c",
                                      .connect_timeout = std::chrono::seconds(60),
                                      .security = theirs->security()})
        .status()
        .code();
  };

  EXPECT_EQ(connect(first), absl::StatusCode::kOk);
  EXPECT_EQ(connect(second + first), absl::StatusCode::kOk);
  EXPECT_EQ(connect(third + first), absl::StatusCode::kPermissionDenied);
}

}  // namespace
}  // namespace quern::cluster

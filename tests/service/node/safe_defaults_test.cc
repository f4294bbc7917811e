// A node with default settings keeps other users out, and refuses stores that can lose its saves.

#include <fcntl.h>
#include <netinet/in.h>
#include <sys/file.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include <filesystem>
#include <fstream>
#include <future>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../cluster/current_nats_server.h"
#include "../../runtime/temp_folder.h"
#include "../../runtime/without_system_call.h"
#include "quern/cluster/internal/nats_servers.h"
#include "quern/cluster/local_nats_server.h"
#include "quern/cluster/nats_server.h"
#include "quern/cluster_client.h"
#include "quern/config.h"
#include "quern/http.h"
#include "quern/remoting/internal/peer_users.h"
#include "quern/runtime/state.h"

// Messages in the namespace quern cannot be exposed.
namespace tills {
struct Deposit {
  int cents = 0;  // 0 only reads
};
}  // namespace tills

namespace quern::safe_defaults_test {

namespace fs = std::filesystem;
using namespace std::chrono_literals;
using ::testing::HasSubstr;
using tills::Deposit;

constexpr uid_t kOtherUser = 65534;

struct TillApi : Protocol<int(Deposit)> {
  static constexpr std::string_view kKind = "till";
};
struct Till : Grain<TillApi> {
  StatusOr<int> On(const Deposit& m) {
    if (m.cents == 0) return *cents;
    return cents.Update([&](int& changed) { return changed += m.cents; });
  }

  State<int> cents{this};
};

// Sockets belong to the file system's user of their thread, which new threads inherit.
auto AsOtherUser(auto work) {
  return std::async(std::launch::async,
                    [&] {
                      setfsuid(kOtherUser);
                      return work();
                    })
      .get();
}

remoting::SocketAddress Parsed(const std::string& address) {
  return remoting::ToSocketAddress(remoting::Address::Parse(address).value()).value();
}

// Returns the paths on which the group or others have a right.
std::string OpenPaths(const std::string& folder) {
  const auto is_open = [](const fs::path& path) {
    std::error_code vanished;
    const fs::perms rights = fs::status(path, vanished).permissions();
    return !vanished && (rights & (fs::perms::group_all | fs::perms::others_all)) != fs::perms();
  };
  std::string open = is_open(folder) ? "." : "";
  for (const auto& entry : fs::recursive_directory_iterator(folder)) {
    if (is_open(entry)) open += entry.path().string().substr(folder.size());
  }
  return open;
}

class SafeDefaultsTest : public ::testing::Test {
 protected:
  ~SafeDefaultsTest() override { umask(former_mask_); }

  std::unique_ptr<ClusterNode> Start() const { return ClusterNode::Start(options_).value(); }
  static StatusOr<int> Add(ClusterNode& node, int cents) {
    return node.Grain<TillApi>("a").Ask(Deposit{cents}, 60s);
  }
  static Status Connect(const ClusterNode& node, Duration timeout) {
    return ClusterClient::Connect({.cluster = "tills",
                                   .nodes = {node.Members().at(0).address},
                                   .connect_timeout = timeout})
        .status();
  }

  const mode_t former_mask_ = umask(022);
  const TempFolder folder_;
  const std::string data_ = folder_.path() + "/data";
  ClusterNodeOptions options_{.cluster = "tills",
                              .kinds = {KindOf<Till>()},
                              .log = LogLevel::kOff,
                              .read_environment = false,
                              .admin = {.local_socket = false}};
};

TEST_F(SafeDefaultsTest, WithoutAKeyANodeTakesNoConnectionOfAnotherUser) {
  if (geteuid() != 0) GTEST_SKIP() << "only root can become another user";
  auto node = Start();

  EXPECT_EQ(Connect(*node, 60s), Status());
  EXPECT_NE(AsOtherUser([&] { return Connect(*node, 1s); }), Status());

  node.reset();
  options_.insecure = true;
  node = Start();
  EXPECT_EQ(AsOtherUser([&] { return Connect(*node, 60s); }), Status());
}

TEST_F(SafeDefaultsTest, WithoutAKeyThePortOfAnotherUserIsNotTakenForANode) {
  if (geteuid() != 0) GTEST_SKIP() << "only root can become another user";
  const remoting::Fd port =
      AsOtherUser([] { return remoting::ListenOn(Parsed("127.0.0.1:0")).value(); });

  const auto client =
      ClusterClient::Connect({.cluster = "tills",
                              .nodes = {remoting::LocalAddress(port.get()).ToString()},
                              .connect_timeout = 2s});

  EXPECT_THAT(client.status().ToString(), HasSubstr("belongs to user 65534"));
}

TEST_F(SafeDefaultsTest, WithoutAKeyANodeHasNoUdpPort) {
  options_.listen = "127.0.0.79:0";  // no other test has ports there
  const auto node = Start();
  const remoting::SocketAddress address = Parsed(node->Members().at(0).address);

  const remoting::Fd udp(socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));

  EXPECT_EQ(bind(udp.get(), address.get(), address.bytes), 0);
}

TEST(PeerUsersTest, FindsBothUsersEvenWithoutNetlinkButNoneForAClosedSocket) {
  const remoting::Fd listener = remoting::ListenOn(Parsed("127.0.0.1:0")).value();
  const remoting::SocketAddress address = remoting::LocalAddress(listener.get());
  remoting::Fd client(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  ASSERT_EQ(connect(client.get(), address.get(), address.bytes), 0);
  const auto expect = [](auto find, int fd, std::optional<uid_t> user) {
    remoting::PeerUsers users;
    EXPECT_EQ((users.*find)(fd), user);
    EXPECT_EQ(WithoutSystemCall(SYS_sendto, [&] { return (users.*find)(fd); }), user);
  };

  expect(&remoting::PeerUsers::OfServer, client.get(), geteuid());
  const remoting::Fd server(accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC));
  expect(&remoting::PeerUsers::OfClient, server.get(), geteuid());
  client = remoting::Fd();
  expect(&remoting::PeerUsers::OfClient, server.get(), std::nullopt);
}

TEST_F(SafeDefaultsTest, TheLocalServerRefusesAClientWithoutItsToken) {
  const auto server = cluster::LocalNatsServer::Start({.data_folder = data_}).value();
  const auto connect = [](const std::string& url) {
    return cluster::NatsControlPlane::Connect({.url = url, .cluster = "c", .logger = &NullLogger()})
        .status();
  };

  EXPECT_EQ(connect(server->url()), Status());
  EXPECT_EQ(connect("nats://127.0.0.1:" + std::to_string(server->port())).code(),
            absl::StatusCode::kPermissionDenied);
}

TEST_F(SafeDefaultsTest, ALocalServerWithoutATokenIsClosedOnceItsEarlierUsersHaveEnded) {
  const auto is_open = [&] {
    const auto server = cluster::LocalNatsServer::Start({.data_folder = folder_.path()}).value();
    const std::string url = "nats://127.0.0.1:" + std::to_string(server->port());
    return cluster::NatsControlPlane::Connect({.url = url, .cluster = "c", .logger = &NullLogger()})
        .ok();
  };
  std::ofstream(folder_.path() + "/nats-server.conf") << "jetstream {}\n";
  const std::string users = folder_.path() + "/nats-server.users";
  remoting::Fd earlier_user(open(users.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0644));
  ASSERT_EQ(flock(earlier_user.get(), LOCK_SH), 0);

  EXPECT_TRUE(is_open());
  earlier_user = remoting::Fd();
  EXPECT_FALSE(is_open());
}

TEST_F(SafeDefaultsTest, ASupervisedServerDemandsTheTokenOfItsFolder) {
  auto server = cluster::NatsServer::Start({.data_folder = data_}).value();
  options_.allow_old_nats_server = true;

  options_.control_plane = "nats://127.0.0.1:" + std::to_string(server->port());
  EXPECT_EQ(ClusterNode::Start(options_).status().code(), absl::StatusCode::kPermissionDenied);
  options_.control_plane_credentials_file = data_ + "/nats-server.token";
  EXPECT_EQ(Add(*Start(), 5).value(), 5);
  EXPECT_EQ(OpenPaths(data_), "");

  const std::string url = server->url();
  server->Stop();
  server = cluster::NatsServer::Start({.data_folder = data_, .port = server->port()}).value();
  EXPECT_EQ(server->url(), url);
}

TEST_F(SafeDefaultsTest, AServerOfAClusterIsRefusedWithoutACommonToken) {
  const auto server = cluster::NatsServer::Start(
      {.data_folder = data_,
       .cluster = cluster::NatsServerCluster{.name = "c", .host = "127.0.0.1", .advertise = {}}});

  EXPECT_THAT(server.status().ToString(), HasSubstr("would be open to all"));
}

// The address 0.0.0.0 counts as beyond loopback, and yet leads to the test's own server.
TEST_F(SafeDefaultsTest, ATokenOfNatsCrossesANetworkInClearTextOnlyOnRequest) {
  const auto server = cluster::NatsServer::Start({.data_folder = data_, .token = "sesame"}).value();
  const std::string address = "0.0.0.0:" + std::to_string(server->port());
  options_.allow_old_nats_server = true;
  ClusterNodeOptions with_file = options_;
  with_file.control_plane = "nats://" + address;
  std::ofstream(with_file.control_plane_credentials_file = folder_.path() + "/token") << "sesame";
  options_.control_plane = "nats://sesame@" + address;

  for (ClusterNodeOptions options : {options_, with_file}) {
    EXPECT_THAT(ClusterNode::Start(options).status().ToString(),
                HasSubstr("QUERN_ALLOW_CLEAR_TEXT_CREDENTIALS=yes"));
    options.allow_clear_text_credentials = true;
    EXPECT_EQ(ClusterNode::Start(options).status(), Status());
  }
}

TEST_F(SafeDefaultsTest, AControlPlaneWithoutCredentialsNeedsTlsBeyondLoopbackToo) {
  const auto server = cluster::NatsServer::Start({.data_folder = data_, .insecure = true}).value();
  const std::string address = "0.0.0.0:" + std::to_string(server->port());
  options_.allow_old_nats_server = true;

  for (const std::string scheme : {"etcd://", "nats://"}) {
    options_.control_plane = scheme + address;
    EXPECT_THAT(ClusterNode::Start(options_).status().ToString(),
                ::testing::AnyOf(HasSubstr("QUERN_ALLOW_CLEAR_TEXT_CREDENTIALS=yes"),
                                 HasSubstr("built without")));
  }
  options_.insecure = true;
  EXPECT_EQ(ClusterNode::Start(options_).status(), Status());
}

TEST_F(SafeDefaultsTest, OtherCredentialsDoNotCrossANetworkInClearText) {
  const std::string file = folder_.path() + "/secret";
  std::ofstream(file) << "key: sesame";
  const remoting::Fd listener = remoting::ListenOn(Parsed("127.0.0.1:0")).value();
  const std::string own = remoting::LocalAddress(listener.get()).ToString();
  const std::string address = "0.0.0.0" + own.substr(own.find(':'));
  ClusterNodeOptions etcd = options_;
  etcd.control_plane = "etcd://shop:sesame@" + address;
  ClusterNodeOptions websocket = options_;
  websocket.listen = "ws://" + address + "/quern";
  websocket.wire.websocket.token_file = file;
  options_.otlp_endpoint = "http://" + address;
  options_.otlp_headers_file = file;

  for (const ClusterNodeOptions& options : {etcd, websocket, options_}) {
    EXPECT_THAT(ClusterNode::Start(options).status().ToString(),
                ::testing::AnyOf(HasSubstr("QUERN_ALLOW_CLEAR_TEXT_CREDENTIALS=yes"),
                                 HasSubstr("built without")));
  }
  options_.insecure = true;
  EXPECT_EQ(ClusterNode::Start(options_).status(), Status());
}

TEST_F(SafeDefaultsTest, DataFoldersArePrivateAndOpenOnesAreClosed) {
  for (const std::string plane : {"embedded", "local"}) {
    options_.control_plane = plane;
    options_.data = data_ + "/" + plane;
    auto node = Start();
    ASSERT_EQ(Add(*node, 5).value(), 5);
    EXPECT_EQ(OpenPaths(options_.data), "");
    node.reset();
    fs::permissions(options_.data, fs::perms::others_read, fs::perm_options::add);
    for (const auto& entry : fs::recursive_directory_iterator(options_.data)) {
      fs::permissions(entry, fs::perms::others_read, fs::perm_options::add);
    }

    node = Start();

    EXPECT_EQ(Add(*node, 1).value(), 6);
    EXPECT_EQ(OpenPaths(options_.data), "");
  }
}

TEST_F(SafeDefaultsTest, AFolderWithPublicFilesOfOtherProgramsKeepsItsMode) {
  fs::create_directory(options_.data = data_);
  std::ofstream(data_ + "/index.html") << "public";

  const auto node = Start();

  EXPECT_EQ(Add(*node, 5).value(), 5);
  EXPECT_EQ(OpenPaths(data_), "./index.html");
}

TEST_F(SafeDefaultsTest, AServiceSavesIntoMemoryOnlyIfItNamesThat) {
  ClusterNodeOptions with_port = options_;
  with_port.http = {.listen = "unix:" + folder_.path() + "/http", .expose = {Expose<TillApi>()}};
  EXPECT_EQ(Add(*Start(), 5).value(), 5) << "it is no service";

  for (const ClusterNodeOptions& service : {Configure(0, nullptr, options_), with_port}) {
    options_ = service;
    auto node = Start();
    EXPECT_THAT(Add(*node, 5).status().ToString(), HasSubstr("QUERN_ALLOW_MEMORY_STORE"));
    EXPECT_EQ(Add(*node, 0).value(), 0);
    node.reset();

    options_.allow_memory_store = true;
    EXPECT_EQ(Add(*Start(), 5).value(), 5);
  }
}

TEST_F(SafeDefaultsTest, AServiceOnLocalSavesWithoutAFurtherSetting) {
  options_.control_plane = "local";
  options_.data = data_;
  options_ = Configure(0, nullptr, options_);
  options_.allow_old_nats_server = false;

  ASSERT_EQ(Add(*Start(), 5).value(), 5);

  EXPECT_EQ(Add(*Start(), 1).value(), 6);
}

TEST_F(SafeDefaultsTest, AnOldNatsServerIsRefusedUnlessItIsAllowed) {
  const auto server = cluster::NatsServer::Start({.data_folder = data_}).value();
  const bool is_old =
      cluster::NatsServers::Survey(server->url(), 60s).running.at(0).MayLoseWrites();
  options_.control_plane = server->url();

  const std::string started = ClusterNode::Start(options_).status().ToString();

  EXPECT_THAT(started, HasSubstr(is_old ? "QUERN_ALLOW_OLD_NATS_SERVER=yes" : "OK"));
  options_.allow_old_nats_server = true;
  EXPECT_EQ(Add(*Start(), 5).value(), 5);
}

TEST_F(SafeDefaultsTest, AServiceUsesItsOwnNatsServerOnlyIfItNamesWhetherThatSyncs) {
  const auto server =
      cluster::NatsServer::Start(
          {.data_folder = data_, .program = cluster::CurrentNatsServer(), .sync_always = false})
          .value();
  if (cluster::NatsServers::Survey(server->url(), 60s).running.at(0).MayLoseWrites())
    GTEST_SKIP() << "an old server is refused for its version";
  options_.control_plane = server->url();
  const auto start = [](const auto& options) { return ClusterNode::Start(options).status(); };
  EXPECT_EQ(start(options_), Status()) << "it is no service";
  ClusterNodeOptions distant = options_;
  distant.control_plane.replace(distant.control_plane.find("127.0.0.1"), 9, "0.0.0.0");
  distant.allow_clear_text_credentials = true;
  ClusterNodeOptions in_container = options_;
  in_container.listen = "192.0.2.1:0";  // no machine has it
  in_container.insecure = true;
  for (const ClusterNodeOptions& service : {distant, in_container})
    EXPECT_THAT(start(service).ToString(), HasSubstr("QUERN_NATS_SYNCS_ALWAYS=yes"));
  options_ = Configure(0, nullptr, options_);

  EXPECT_THAT(start(options_).ToString(), HasSubstr("QUERN_NATS_SYNCS_ALWAYS=yes"));
  for (const auto setting :
       {&ClusterNodeOptions::nats_syncs_always, &ClusterNodeOptions::allow_unsynced_database}) {
    ClusterNodeOptions named = options_;
    named.*setting = true;
    EXPECT_EQ(start(named), Status());
  }
}

}  // namespace quern::safe_defaults_test

#include "options/environment.h"

#include <chrono>
#include <fstream>
#include <string>
#include <vector>

#include <absl/strings/str_split.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace quern::internal {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

class EnvironmentTest : public ::testing::Test {
 protected:
  StatusOr<AppliedVariables> Apply(const std::vector<std::string>& variables) {
    std::vector<const char*> environment;
    for (const std::string& variable : variables) environment.push_back(variable.c_str());
    environment.push_back(nullptr);
    return ApplyEnvironment(environment.data(), options_);
  }
  std::string Refusal(const std::string& variable) {
    return std::string(Apply({variable}).status().message());
  }

  ClusterNodeOptions options_;
};

TEST_F(EnvironmentTest, EachOptionThatIsTextOrANumberHasAVariable) {
  const auto applied = Apply({"PATH=/bin",
                              "QUERN_CLUSTER=shop",
                              "QUERN_CONTROL_PLANE=nats://a",
                              "QUERN_DATA=/data",
                              "QUERN_NODE=web-1",
                              "QUERN_LISTEN=127.0.0.1:7000",
                              "QUERN_ADVERTISE=web-1:80",
                              "QUERN_INSECURE=yes",
                              "QUERN_ROLES=web,cron",
                              "QUERN_DATACENTER=us-west",
                              "QUERN_GLOBAL_CONTROL_PLANE=nats://g",
                              "QUERN_REGION=us",
                              "QUERN_ZONE=b",
                              "QUERN_AFTER_EVICTION=exit",
                              "QUERN_LEASE=1min",
                              "QUERN_JOIN_TIMEOUT=500ms",
                              "QUERN_REPLICAS=3",
                              "QUERN_LOG=WARN",
                              "QUERN_LOG_FORMAT=json",
                              "QUERN_WORKERS=2",
                              "QUERN_STOP_TIMEOUT=25s",
                              "QUERN_KEY_FILE=k",
                              "QUERN_CERTIFICATE_FILE=c",
                              "QUERN_PRIVATE_KEY_FILE=p",
                              "QUERN_CA_FILE=a",
                              "QUERN_CLIENT_RULES=web ask cart, admin * *",
                              "QUERN_CONTROL_PLANE_CA_FILE=1",
                              "QUERN_CONTROL_PLANE_CERTIFICATE_FILE=2",
                              "QUERN_CONTROL_PLANE_PRIVATE_KEY_FILE=3",
                              "QUERN_CONTROL_PLANE_CREDENTIALS_FILE=4",
                              "QUERN_GLOBAL_CONTROL_PLANE_CA_FILE=5",
                              "QUERN_GLOBAL_CONTROL_PLANE_CERTIFICATE_FILE=6",
                              "QUERN_GLOBAL_CONTROL_PLANE_PRIVATE_KEY_FILE=7",
                              "QUERN_GLOBAL_CONTROL_PLANE_CREDENTIALS_FILE=8",
                              "QUERN_GLOBAL_CONTROL_PLANE_REPLICAS=5"});

  ASSERT_TRUE(applied.ok()) << applied.status();
  EXPECT_EQ(applied->set.size(), 34u);
  EXPECT_EQ(options_.cluster + " " + options_.control_plane + " " + options_.data + " " +
                options_.node + " " + options_.listen,
            "shop nats://a /data web-1 127.0.0.1:7000");
  EXPECT_EQ(options_.advertise, "web-1:80");
  EXPECT_TRUE(options_.insecure);
  EXPECT_THAT(options_.roles, ElementsAre("web", "cron"));
  EXPECT_EQ(options_.datacenter + " " + options_.global_control_plane + " " + options_.region +
                " " + options_.zone,
            "us-west nats://g us b");
  EXPECT_EQ(options_.control_plane_ca_file + options_.control_plane_certificate_file +
                options_.control_plane_private_key_file + options_.control_plane_credentials_file +
                options_.global_control_plane_ca_file +
                options_.global_control_plane_certificate_file +
                options_.global_control_plane_private_key_file +
                options_.global_control_plane_credentials_file,
            "12345678");
  EXPECT_EQ(options_.after_eviction, AfterEviction::kExit);
  EXPECT_EQ(options_.lease, 1min);
  EXPECT_EQ(options_.join_timeout, 500ms);
  EXPECT_EQ(options_.replicas, 3);
  EXPECT_EQ(options_.global_control_plane_replicas, 5);
  EXPECT_EQ(options_.log, LogLevel::kWarn);
  EXPECT_EQ(options_.log_format, LogFormat::kJson);
  EXPECT_EQ(options_.system.workers, 2);
  EXPECT_EQ(options_.system.stop_timeout, 25s);
}

TEST_F(EnvironmentTest, TheAdminPortAndTracingHaveVariables) {
  const auto applied =
      Apply({"QUERN_ADMIN_LISTEN=:7070", "QUERN_ADMIN_LOCAL_SOCKET=no", "QUERN_ADMIN_WRITABLE=yes",
             "QUERN_ADMIN_TOKEN_FILE=t", "QUERN_ADMIN_CERTIFICATE_FILE=c",
             "QUERN_ADMIN_PRIVATE_KEY_FILE=p", "QUERN_ADMIN_CA_FILE=a", "QUERN_LOG=trace",
             "QUERN_LOG_LEVELS=cart=debug,Greeter=trace", "QUERN_OTLP_ENDPOINT=e",
             "QUERN_OTLP_HEADERS_FILE=h", "QUERN_TRACE_SAMPLE=1%"});

  ASSERT_TRUE(applied.ok()) << applied.status();
  const admin::Options& admin = options_.admin;
  EXPECT_EQ(admin.listen + admin.token_file + admin.certificate_file + admin.private_key_file +
                admin.ca_file + options_.otlp_endpoint + options_.otlp_headers_file,
            ":7070tcpaeh");
  EXPECT_TRUE(!admin.local_socket && admin.writable);
  EXPECT_EQ(options_.log, LogLevel::kTrace);
  EXPECT_THAT(options_.log_levels, ElementsAre("cart=debug", "Greeter=trace"));
  EXPECT_EQ(options_.trace_sample, 0.01);
}

TEST_F(EnvironmentTest, TheProofOfExitCanBeSwitchedOff) {
  ASSERT_TRUE(options_.proof_of_exit);

  ASSERT_TRUE(Apply({"QUERN_PROOF_OF_EXIT=no"}).ok());

  EXPECT_FALSE(options_.proof_of_exit);
}

TEST_F(EnvironmentTest, TheLongestOutageMayBeZero) {
  ASSERT_TRUE(Apply({"QUERN_OUTAGE_MAX=10min", "QUERN_GONE_MEMBERS=5d1e,80c3"}).ok());
  EXPECT_EQ(options_.outage_max, 10min);
  EXPECT_EQ(options_.gone_members, (std::vector<std::string>{"5d1e", "80c3"}));

  ASSERT_TRUE(Apply({"QUERN_OUTAGE_MAX=0"}).ok());
  EXPECT_EQ(options_.outage_max, 0s);
  EXPECT_FALSE(Apply({"QUERN_OUTAGE_MAX=-1s"}).ok());
}

TEST_F(EnvironmentTest, SwitchingTheFailoverOffMeansWaitingForEver) {
  for (const char* off : {"never", "for ever", "off", "No", "Manual"}) {
    options_.failover_after = 1s;
    ASSERT_TRUE(Apply({std::string("QUERN_FAILOVER_AFTER=") + off}).ok()) << off;
    EXPECT_EQ(options_.failover_after, Duration::max()) << off;
  }

  ASSERT_TRUE(Apply({"QUERN_FAILOVER_AFTER=0"}).ok());
  EXPECT_EQ(options_.failover_after, 0s);
  EXPECT_FALSE(Apply({"QUERN_FAILOVER_AFTER=30"}).ok());
}

// A row of docs/reference/configuration.md: | `QUERN_CLUSTER` | `shop` | ..
TEST_F(EnvironmentTest, TheDocumentationShowsAValidValueForEachVariable) {
  std::ifstream page(QUERN_CONFIGURATION_PAGE);
  std::vector<std::string> variables;
  for (std::string line; std::getline(page, line);) {
    if (!line.starts_with("| `QUERN_")) continue;
    const size_t name = line.find("` | `");
    const size_t value = name + 5;
    variables.push_back(line.substr(3, name - 3) + "=" +
                        line.substr(value, line.find('`', value) - value));
  }

  const auto applied = Apply(variables);

  ASSERT_TRUE(applied.ok()) << applied.status();
  std::vector<std::string> all;
  for (const Setting& setting : AllSettings()) all.push_back(setting.variable());
  EXPECT_EQ(applied->set, all);
  EXPECT_THAT(applied->unknown, IsEmpty());
}

TEST_F(EnvironmentTest, TheDocumentationShowsTheDefaultOfEachVariable) {
  std::ifstream page(QUERN_CONFIGURATION_PAGE);
  size_t rows = 0;
  for (std::string line; std::getline(page, line);) {
    if (!line.starts_with("| `QUERN_")) continue;
    ++rows;
    const std::vector<std::string> cells = absl::StrSplit(line, '|');
    const auto code = [&](size_t cell) { return cells[cell].substr(2, cells[cell].size() - 4); };
    const Setting* setting = SettingOfVariable(code(1));
    ASSERT_NE(setting, nullptr) << line;
    const SettingValue initial = setting->access.get(ClusterNodeOptions());
    if (cells[3].starts_with(" `") && !cells[3].starts_with(" `QUERN_")) {
      EXPECT_TRUE(Apply({code(1) + "=" + code(3)}).ok()) << line;
      EXPECT_TRUE(setting->access.get(options_) == initial) << line;
    } else {  // the cell says in words what an unset option means
      EXPECT_THAT(initial.text, ::testing::AnyOf("", "0", "0B")) << line;
    }
  }
  EXPECT_EQ(rows, AllSettings().size());
}

TEST_F(EnvironmentTest, EachOptionOfTheWireHasAVariable) {
  const auto applied = Apply(
      {"QUERN_COMPRESSION=Brotli\n", "QUERN_COMPRESS_ABOVE_BYTES=0", "QUERN_MESSAGE_BYTES_MAX=1",
       "QUERN_LARGE_ABOVE_BYTES=2", "QUERN_RECEIVER_MESSAGES_MAX=3", "QUERN_RECEIVER_BYTES_MAX=4",
       "QUERN_CONNECTION_BYTES_MAX=5", "QUERN_NODE_BYTES_MAX=6", "QUERN_USER_LANES=7",
       "QUERN_IO_THREADS=8", "QUERN_SOCKETS_ACCEPTORS=9", "QUERN_SOCKETS_NO_DELAY=Off",
       "QUERN_SOCKETS_FAST_OPEN=on", "QUERN_SOCKETS_DEFER_ACCEPT=yes",
       "QUERN_WEBSOCKET_TOKEN_FILE=t", "QUERN_WEBSOCKET_CERTIFICATE_FILE=c",
       "QUERN_WEBSOCKET_PRIVATE_KEY_FILE=p", "QUERN_WEBSOCKET_CA_FILE=a", "QUERN_BATCHING=no"});

  ASSERT_TRUE(applied.ok()) << applied.status();
  const remoting::WireOptions& wire = options_.wire;
  EXPECT_EQ(wire.compression, "brotli");
  EXPECT_FALSE(wire.batching);
  EXPECT_THAT(
      (std::vector{wire.compress_above_bytes, wire.message_bytes_max, wire.large_above_bytes,
                   wire.receiver_messages_max, wire.receiver_bytes_max, wire.connection_bytes_max,
                   wire.node_bytes_max}),
      ElementsAre(0, 1, 2, 3, 4, 5, 6));
  EXPECT_THAT((std::vector{wire.user_lanes, wire.io_threads, wire.sockets.acceptors}),
              ElementsAre(7, 8, 9));
  EXPECT_TRUE(!wire.sockets.no_delay && wire.sockets.fast_open && wire.sockets.defer_accept);
  EXPECT_EQ(wire.websocket.token_file + wire.websocket.certificate_file +
                wire.websocket.private_key_file + wire.websocket.ca_file,
            "tcpa");
}

TEST_F(EnvironmentTest, SizesAreReadAsPeopleWriteThem) {
  for (const std::string size : {"16MiB", "16 mb", "16M", "16Mi", "16384k", "16777216",
                                 "16777216 Bytes", "0.015625 GB", "\" 16 MiB \"\r\n"}) {
    options_.wire = {};
    EXPECT_EQ(Refusal("QUERN_MESSAGE_BYTES_MAX=" + size), "");
    EXPECT_EQ(options_.wire.message_bytes_max, 16u << 20) << size;
  }
  for (const std::string size :
       {"MiB", "-1", "16 mbit", "1,5M", "65.536", "1 6M", "1.2.3k", "1e6", "99999999999T"}) {
    EXPECT_THAT(Refusal("QUERN_MESSAGE_BYTES_MAX=" + size),
                ::testing::EndsWith("for example 16MiB"))
        << size;
  }
}

TEST_F(EnvironmentTest, AVariableOverridesTheProgramUnlessItIsEmpty) {
  options_.cluster = "shop";
  options_.node = "web";

  const auto applied = Apply({"QUERN_CLUSTER=test", "QUERN_NODE="});

  ASSERT_TRUE(applied.ok()) << applied.status();
  EXPECT_THAT(applied->set, ElementsAre("QUERN_CLUSTER"));
  EXPECT_EQ(options_.cluster + " " + options_.node, "test web");
}

TEST_F(EnvironmentTest, QuotesAndSpacesAroundAValueAreRemoved) {
  ASSERT_TRUE(Apply({"QUERN_CLUSTER=\"shop\"", "QUERN_NODE= web "}).ok());

  EXPECT_EQ(options_.cluster + " " + options_.node, "shop web");
}

TEST_F(EnvironmentTest, AMisspeltVariableIsRefusedWithASuggestion) {
  const auto meant = [](const std::string& name, const std::string& other) {
    return name + " is set, but there is no such variable: did you mean " + other + "?";
  };
  EXPECT_EQ(Refusal("QUERN_CONTROL_PLAIN=nats://a"),
            meant("QUERN_CONTROL_PLAIN", "QUERN_CONTROL_PLANE"));
  EXPECT_EQ(Refusal("QUERN_NDOE=a"), meant("QUERN_NDOE", "QUERN_NODE"));
  EXPECT_EQ(Refusal("QUERN_LOG_LEVEL=info"), meant("QUERN_LOG_LEVEL", "QUERN_LOG"));
  EXPECT_EQ(Refusal("QUERN_LISTEN_ADDRESS=a"), meant("QUERN_LISTEN_ADDRESS", "QUERN_LISTEN"));
  for (const auto& [typed, variable] : {std::pair{"WIRE_COMPRESSION", "COMPRESSION"},
                                        {"MAX_MESSAGE_BYTES", "MESSAGE_BYTES_MAX"},
                                        {"LANES", "USER_LANES"},
                                        {"SILENT_MEMBERS_ARE_GONE", "GONE_MEMBERS"},
                                        {"WEBSOCKET_TOKEN", "WEBSOCKET_TOKEN_FILE"}}) {
    const std::string prefix = "QUERN_";
    EXPECT_EQ(Refusal(prefix + typed + "=a"), meant(prefix + typed, prefix + variable));
  }
}

TEST_F(EnvironmentTest, UnrelatedVariablesAreAccepted) {
  const auto applied = Apply({"QUERN_NATS_SERVER=/usr/sbin/nats-server",
                              "QUERN_SERVICE_HOST=10.0.0.1", "QUERN_PORT=tcp://10.0.0.1:80",
                              "QUERN_NODE_PORT_80_TCP=tcp://10.0.0.1:80", "QUERN_COLOUR=blue"});

  ASSERT_TRUE(applied.ok()) << applied.status();
  EXPECT_THAT(applied->set, IsEmpty());
  EXPECT_THAT(applied->unknown, ElementsAre("QUERN_COLOUR"));
}

TEST_F(EnvironmentTest, AnInvalidValueIsRefusedWithTheValidForms) {
  EXPECT_EQ(Refusal("QUERN_LEASE=20"),
            "QUERN_LEASE is \"20\": write a number and ms, s, min or h, for example 20s");
  EXPECT_EQ(Refusal("QUERN_WORKERS=-1"), "QUERN_WORKERS is \"-1\": write a whole number from 0");
  EXPECT_EQ(Refusal("QUERN_AFTER_EVICTION=die"),
            "QUERN_AFTER_EVICTION is \"die\": write rejoin or exit");
  EXPECT_EQ(Refusal("QUERN_INSECURE=maybe"), "QUERN_INSECURE is \"maybe\": write yes or no");
  EXPECT_EQ(Refusal("QUERN_LOG=loud"),
            "QUERN_LOG is \"loud\": write trace, debug, info, warn, error or off");
}

}  // namespace
}  // namespace quern::internal

// The NATS provider: a server as a child process, and a control plane in its JetStream.

#include <gtest/gtest.h>

#include <quern/cluster/nats_control_plane.h>
#include <quern/cluster/nats_server.h>
#include <quern/runtime/logger.h>

#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <memory>
#include <string>
#include <utility>

namespace compat_nats {
namespace {

using namespace std::chrono_literals;
using quern::cluster::CasResult;
using quern::cluster::NatsControlPlane;
using quern::cluster::NatsServer;
using quern::cluster::Table;

TEST(CompatNatsTest, ARecordOutlivesItsServer) {
  const char* const root = std::getenv("TEST_TMPDIR");
  std::string folder = std::string(root != nullptr ? root : "/tmp") + "/quern-compat-XXXXXX";
  ASSERT_NE(mkdtemp(folder.data()), nullptr);
  for (const char* wanted : {"", "value"}) {
    auto server = NatsServer::Start({.data_folder = folder,
                                     .port = 0,
                                     .name = "compat",
                                     .program = "",
                                     .restarts_max = 3,
                                     .start_timeout = 15s,
                                     .logger = &quern::NullLogger(),
                                     .on_event =
                                         [](const quern::cluster::NatsServerEvent& event) {
                                           ADD_FAILURE() << event.detail << event.restarts;
                                         }})
                      .value();
    EXPECT_TRUE(server->url().ends_with("127.0.0.1:" + std::to_string(server->port())));
    EXPECT_TRUE(server->pid() > 0 && server->restarts() == 0 && NatsServer::Program().ok());
    auto plane = NatsControlPlane::Connect({.url = server->url(),
                                            .cluster = "compat",
                                            .bucket = "compat-2",
                                            .replicas = 1,
                                            .lease_ttl = 20s,
                                            .connect_timeout = 10s,
                                            .watch_audit = 5s,
                                            .clock = &quern::SystemClock(),
                                            .logger = &quern::NullLogger()})
                     .value();
    std::promise<std::string> read;
    plane->Get(Table::kState, "c.x", 5s,
               [&read](const auto& record) { read.set_value(record.ok() ? record->value : ""); });
    EXPECT_EQ(read.get_future().get(), wanted);
    std::promise<CasResult> created;
    plane->Create(Table::kState, "c.x", "value", 5s,
                  [&created](CasResult result) { created.set_value(std::move(result)); });
    EXPECT_EQ(created.get_future().get().outcome, *wanted == '\0'
                                                      ? quern::cluster::CasOutcome::kApplied
                                                      : quern::cluster::CasOutcome::kRefused);
    EXPECT_FALSE(plane->store_recreated());
    plane.reset();
    server->Stop();
  }
  std::filesystem::remove_all(folder);
}

}  // namespace
}  // namespace compat_nats

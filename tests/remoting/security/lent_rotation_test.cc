// A change of keys on real sockets, whose user lanes have threads of their own.

#include <array>
#include <atomic>
#include <future>
#include <memory>
#include <string>

#include <gtest/gtest.h>

#include "quern/remoting/asio_io.h"
#include "quern/remoting/internal/worker_lanes.h"
#include "remoting/security/secret_files.h"
#include "remoting/sim_cluster.h"

namespace quern::remoting {
namespace {

// Sends numbered tells, and expects those of its peer in order.
class LentPeer final : NetworkHandler, LaneHandler {
 public:
  LentPeer(uint8_t number, const SecurityOptions& security) : random_(SeededRandom(number)) {
    Network::Options options;
    options.identity.cluster_id = "test";
    options.identity.node_id = std::to_string(number);
    options.identity.process_id.fill(number);
    options.security = security;
    io_->Run([&] {
      network_ = *Network::Start(options, io_->transport(), *io_, SystemClock(), *random_, this);
      EXPECT_TRUE(RunLanesOnWorkers(*network_, 2, this).ok());
      address_ = {network_->identity().advertised_address, options.identity.process_id};
    });
  }
  ~LentPeer() override {
    io_->Run([&] { network_.reset(); });
    io_->Stop();
  }

  // Sends some tells and an ask behind them.
  std::future<Status> Send(const LentPeer& to) {
    for (int i = 0; i < 10; ++i) network_->Tell(to.address_, Letter(std::to_string(sent++)));
    const auto replied = std::make_shared<std::promise<Status>>();
    std::future<Status> reply = replied->get_future();
    network_->Ask(to.address_, Letter("ask", SystemClock().Now() + std::chrono::minutes(1)),
                  [replied](const UserReply& got) { replied->set_value(got.status); });
    return reply;
  }
  uint64_t connections() const { return network_->stats().connections; }

  int sent = 0;
  std::atomic<int> received_in_order = 0;

 private:
  void OnLaneMessage(size_t, const NodeIdentity&, UserMessage& message, Credit,
                     Replier replier) override {
    if (!replier) return Count(message.body);
    UserReply reply;
    std::move(replier).Send(reply);
  }
  void OnLaneTells(size_t, const NodeIdentity&, UserMessage&,
                   std::span<GroupedTell> tells) override {
    for (const GroupedTell& tell : tells) Count(tell.body);
  }
  void Count(std::string_view body) {
    if (body == std::to_string(received_in_order.load())) ++received_in_order;
  }

  void OnUserMessage(const NodeIdentity&, UserMessage, ReplyUser) override {}
  void OnSystemMessage(const NodeIdentity&, SystemBody, ReplySystem) override {}
  void OnSessionUp(const NodeIdentity&) override {}
  void OnSessionDown(const SessionEnd&) override {}
  void OnHigherViewVersion(const NodeIdentity&, uint64_t) override {}
  Status AdmitPeer(const NodeIdentity&) override { return absl::OkStatus(); }

  const std::unique_ptr<AsioIo> io_ = AsioIo::Start({}).value();
  const std::unique_ptr<Random> random_;
  std::unique_ptr<Network> network_;
  PeerAddress address_;
};

TEST(LentRotationTest, MessagesMoveToTheNewConnectionInOrder) {
  const SecretFiles files;
  const std::string old_key = SecretFiles::KeyLine("node", 1);
  const std::string new_key = SecretFiles::KeyLine("node", 2);
  LentPeer a(1, files.Keys("a", old_key + new_key));
  LentPeer b(2, files.Keys("b", old_key + new_key));
  ASSERT_EQ(a.Send(b).get(), absl::OkStatus());

  files.Write("a", new_key);
  const Time deadline = SystemClock().Now() + std::chrono::minutes(1);
  for (int rounds_after = 0; rounds_after < 2000; rounds_after += b.connections() > 1 ? 1 : 0) {
    ASSERT_LT(SystemClock().Now(), deadline);
    for (auto& reply : std::array{a.Send(b), b.Send(a)}) ASSERT_EQ(reply.get(), absl::OkStatus());
  }

  EXPECT_EQ(b.received_in_order, a.sent);
  EXPECT_EQ(a.received_in_order, b.sent);
}

}  // namespace
}  // namespace quern::remoting

#include "chunk_fuzz.h"

#include <array>
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "chunk/chunk.h"
#include "flow/credits.h"
#include "quern/runtime/check.h"
#include "quern/testing/sim_transport.h"
#include "script.h"
#include "scripted_peer.h"

namespace quern::remoting {
namespace {

using namespace std::chrono_literals;

constexpr uint64_t kChunk = limits::kChunkBytes;
constexpr int kStepsMax = 64;

// Each byte of a body says where it belongs.
std::string_view PatternAt(uint64_t offset, size_t bytes) {
  constexpr size_t kPeriod = 251;
  static const std::string pattern = [] {
    std::string text(4 * kChunk, '\0');
    for (size_t i = 0; i < text.size(); ++i) text[i] = static_cast<char>(i % kPeriod);
    return text;
  }();
  return std::string_view(pattern).substr(offset % kPeriod, bytes);
}

NodeIdentity Named(const std::string& name) {
  NodeIdentity identity;
  identity.cluster_id = "test";
  identity.node_id = name;
  identity.process_id.fill(static_cast<uint8_t>(name.front()));
  return identity;
}

// Answers each ask with a large body, and keeps all credits.
struct LargeAnswers final : NetworkHandler {
  void OnBorrowedMessage(const NodeIdentity&, UserMessage& message, Credit credit,
                         Replier replier) override {
    QUERN_CHECK(!bodies_are_patterns || message.body == PatternAt(0, message.body.size()));
    if (!message.body.empty()) ++bodies;
    credits.push_back(std::move(credit));
    UserReply reply{.body = std::string(replier ? kChunk + 1 : 0, 'r')};
    std::move(replier).Send(reply);
  }
  void OnUserMessage(const NodeIdentity&, UserMessage, ReplyUser) override {}
  void OnSystemMessage(const NodeIdentity&, SystemBody, ReplySystem) override {}
  void OnSessionUp(const NodeIdentity&) override {}
  void OnSessionDown(const SessionEnd&) override {}
  void OnHigherViewVersion(const NodeIdentity&, uint64_t) override {}
  Status AdmitPeer(const NodeIdentity&) override { return absl::OkStatus(); }

  bool bodies_are_patterns = true;
  size_t bodies = 0;
  std::vector<Credit> credits;
};

class ChunkTrial {
 public:
  explicit ChunkTrial(std::string_view script) : script_(script) {
    peer_.identity = Named("peer");
    const Network::Options options{
        .identity = Named("node"),
        .wire = {.large_above_bytes = kChunk, .receiver_messages_max = 16}};
    node_ = Network::Start(options, *here_, *executor_, time_, *random_, &handler_).value();
    user_ = Dial(kUserLane);
    large_ = Dial(kLargeLane);
  }

  size_t Run() {
    for (int steps = 0; steps < kStepsMax && !script_.empty(); ++steps) {
      if (!user_->connection().open()) user_ = Dial(kUserLane);
      if (!large_->connection().open()) large_ = Dial(kLargeLane);
      Step();
      time_.RunFor(1ms);
    }
    user_.reset();
    large_.reset();
    time_.RunFor(1s);
    handler_.credits.clear();
    QUERN_CHECK(asks_open_ == 0);
    QUERN_CHECK(node_->stats().bytes_unhandled == 0 && node_->stats().connections == 0);
    QUERN_CHECK(!node_->HasUndeliveredMessages());
    return handler_.bodies;
  }

 private:
  std::unique_ptr<ScriptedPeer> Dial(uint16_t lane) {
    const OwnHello hello{
        .lane = lane, .generation = ++generation_, .credits = {.window_bytes = 4 * kChunk}};
    auto dialled =
        std::make_unique<ScriptedPeer>(peer_, *there_, node_->identity().advertised_address, hello);
    time_.RunFor(1ms);
    return dialled;
  }

  void Step() {
    const uint8_t choice = script_.Byte();
    FrameWriter& writer = ((choice & 16) != 0 ? user_ : large_)->connection().writer();
    // Transfers count from 1 on each connection, so low numbers lead furthest.
    const uint64_t number = std::array{1, 1, 1, 2, 2, 3, 0, 9}[choice >> 5];
    switch (choice % 16) {
      case 0:
        return SendAnyFrame(writer);
      case 1:
        return SendChunk({.kind = script_.OneOf({Chunk::Kind::kArrived, Chunk::Kind::kDiscard,
                                                 Chunk::Kind::kOpenLane}),
                          .transfer = number},
                         /*compress=*/false, writer);
      case 2:
        return SendCredits(number);
      case 3:
        return SendFromNode(choice >> 5);
      case 4:
        large_ = Dial(kLargeLane);
        return;
      case 5:
        return handler_.credits.clear();
      case 6:
        return time_.RunFor(limits::kLargeLanePatience);
      case 7:
      case 8:
      case 9:
        return user_->SendMessage((choice & 16) != 0 ? ++requests_ : 0, number);
      case 10:
      case 11:
        return SendChunk({.connection = user_->connection().peer().generation,
                          .transfer = number,
                          .total_bytes = 10,
                          .data = PatternAt(0, 10)},
                         /*compress=*/false, writer);
      default:
        return SendData(number, writer);
    }
  }

  void SendAnyFrame(FrameWriter& writer) {
    handler_.bodies_are_patterns = false;
    writer.Begin(script_.OneOf({FrameType::kChunk, FrameType::kCredits, FrameType::kUserBatch,
                                FrameType::kReplyBatch}),
                 /*compress=*/false);
    writer.Append(script_.Bytes(script_.Byte() % 64));
    writer.Flush();
  }

  void SendData(uint64_t transfer, FrameWriter& writer) {
    Chunk chunk{.connection = user_->connection().peer().generation, .transfer = transfer};
    chunk.total_bytes = script_.OneOf<uint64_t>(
        {10, 10, 20, kChunk + 10, 0, limits::kLargeBytesMax + 1, UINT64_MAX});
    chunk.offset = script_.OneOf<uint64_t>({0, 0, 10, 5, kChunk, UINT64_MAX});
    chunk.data = PatternAt(chunk.offset, script_.OneOf<size_t>({10, 10, 5, kChunk, 0, kChunk + 1}));
    SendChunk(chunk, /*compress=*/false, writer);
  }

  void SendCredits(uint64_t received) {
    Credits credits{.received = received};
    credits.window_bytes = script_.OneOf<uint64_t>({4 * kChunk, 0, UINT64_MAX});
    for (const ScriptedPeer::Message& message : user_->messages) {
      const auto messages = script_.OneOf<uint64_t>({1, 0, UINT64_MAX});
      const auto bytes = script_.OneOf<uint64_t>({300, 0, UINT64_MAX});
      credits.handled.push_back({message.arrival.flow, messages, bytes});
    }
    WriteCredits(credits, user_->connection().writer());
    user_->connection().Flush();
  }

  // The bits of `how` choose the receiver, the size, and between a tell and an ask.
  void SendFromNode(uint64_t how) {
    const PeerAddress to{"", peer_.identity.process_id};
    UserMessage message{.grain = GrainId("box", (how & 1) != 0 ? "a" : "b"),
                        .type_name = "test.Letter",
                        .body = std::string((how & 2) != 0 ? kChunk + 1 : 1, 'm')};
    if ((how & 4) == 0) {
      node_->Tell(to, std::move(message));
      return;
    }
    ++asks_open_;
    message.deadline = time_.Now() + 1s;
    node_->Ask(to, std::move(message), [this](const UserReply&) { --asks_open_; });
  }

  Script script_;
  testing::VirtualTime time_;
  testing::SimNetwork net_{time_, /*seed=*/1};
  const std::unique_ptr<Random> random_ = SeededRandom(1);
  const std::unique_ptr<Executor> executor_ = time_.NewExecutor();
  const std::unique_ptr<Transport> here_ = net_.NewTransport("node", *executor_);
  const std::unique_ptr<Transport> there_ = net_.NewTransport("peer", *executor_);
  LargeAnswers handler_;
  int asks_open_ = 0;
  std::unique_ptr<Network> node_;
  LocalNode peer_;
  uint64_t generation_ = 0;
  uint64_t requests_ = 0;
  std::unique_ptr<ScriptedPeer> user_;
  std::unique_ptr<ScriptedPeer> large_;
};

}  // namespace

size_t FuzzChunks(std::string_view script) { return ChunkTrial(script).Run(); }

}  // namespace quern::remoting

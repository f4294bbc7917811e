// A BatchDecoder decodes several messages before it delivers the first. Its sink must not see any difference.

#include <cstdint>
#include <random>
#include <span>
#include <string>
#include <vector>

#include <absl/strings/str_cat.h>
#include <gtest/gtest.h>

#include "connection/batch_decoder.h"
#include "quern/wire/v1/wire.pb.h"

namespace quern::remoting::read_ahead {

// Notes all that it gets, and closes its connection after so many calls.
struct Sink final : BatchSink {
  void OnBatch(uint64_t /*view_version*/) override {}
  CloseReason OnForward() override { return CloseReason::kNone; }
  bool TakesGroups() const override { return reads_ahead; }
  bool OnAhead(std::span<const UserMessage* const> messages) override {
    shown += messages.size();
    return !closes_ahead;
  }
  bool OnUser(const Arrival& arrival, UserMessage& message, const Status& refusal) override {
    return Note(absl::StrCat(arrival.request_id, " ", arrival.flow, " ", arrival.transfer, " ",
                             message.type_name, " ", std::string(EnvelopeFields(message).bytes()),
                             message.body, refusal.ToString()));
  }
  bool OnCancel(uint64_t request_id) override { return Note(absl::StrCat("cancel ", request_id)); }
  bool OnReply(const Arrival&, UserReply&) override { return false; }
  bool OnSystem(uint64_t, SystemBody, Time) override { return false; }
  bool OnSystemReply(uint64_t, StatusOr<SystemBody>) override { return false; }

  bool Note(const std::string& call) {
    log.push_back(absl::StrCat(decoder.user_messages(), ": ", call));
    return log.size() < calls_max;
  }

  BatchDecoder decoder;
  bool reads_ahead = false;
  bool closes_ahead = false;
  size_t calls_max = SIZE_MAX;
  size_t shown = 0;
  std::vector<std::string> log;
};

// Each message has a flow of its own, so none begins a run.
void AddMessage(std::mt19937& random, uint64_t number, wire::v1::UserMessage* message) {
  const auto one_in = [&](unsigned count) { return random() % count == 0; };
  message->set_type(one_in(200) ? 3 : 1 + random() % 2);  // 3 is not declared
  message->set_flow(number);
  message->set_body(std::string(one_in(20) ? 3000 : random() % 20, 'b'));
  if (one_in(8)) {
    message->set_actor_path("kind@/actor");
  } else {
    message->mutable_grain()->set_kind("cart");
    message->mutable_grain()->set_key(one_in(200) ? "\n" : std::to_string(random()));
  }
  if (one_in(3)) {
    message->set_request_id(number);
    message->add_call_chain(absl::StrCat("/asker", random() % 3));
  }
  if (one_in(30)) message->set_transfer(number);
  if (!one_in(5)) return;
  wire::v1::Header* const header = message->add_headers();
  header->set_name(one_in(5) ? "not a name" : "tenant");
  header->set_value(std::to_string(number));
}

std::string RandomBatch(std::mt19937& random) {
  wire::v1::UserBatch types;
  for (const uint32_t id : {1U, 2U}) {
    wire::v1::TypeDeclaration* const type = types.add_types();
    type->set_id(id);
    type->set_name(absl::StrCat("Type", id));
  }
  std::string bytes = types.SerializeAsString();
  for (uint64_t number = 1; number <= 60; ++number) {
    wire::v1::UserBatch part;
    AddMessage(random, number, part.add_messages());
    if (random() % 25 == 0) part.add_cancelled(number);
    bytes += part.SerializeAsString();
  }
  return bytes;
}

TEST(ReadAheadTest, ASinkGetsTheSameCallsWithItAsWithoutIt) {
  size_t shown = 0;
  for (unsigned seed = 1; seed <= 300; ++seed) {
    std::mt19937 random(seed);
    const std::string batch = RandomBatch(random);
    Sink plain;
    Sink ahead;
    ahead.reads_ahead = true;
    plain.calls_max = ahead.calls_max = 1 + random() % 120;

    const CloseReason expected = plain.decoder.Read(FrameType::kUserBatch, batch, Time(), plain);
    const CloseReason got = ahead.decoder.Read(FrameType::kUserBatch, batch, Time(), ahead);

    ASSERT_EQ(got, expected) << "seed " << seed;
    ASSERT_EQ(ahead.log, plain.log) << "seed " << seed;
    ASSERT_EQ(ahead.decoder.user_messages(), plain.decoder.user_messages()) << "seed " << seed;
    shown += ahead.shown;
  }
  EXPECT_GT(shown, 3000U);
}

// The peer learns that number, and sends the later asks to another node.
TEST(ReadAheadTest, MessagesThatWereOnlyShownDoNotCountAsRead) {
  std::mt19937 random(1);
  Sink sink;
  sink.reads_ahead = sink.closes_ahead = true;

  sink.decoder.Read(FrameType::kUserBatch, RandomBatch(random), Time(), sink);

  ASSERT_GT(sink.shown, 0U);
  EXPECT_EQ(sink.decoder.user_messages(), sink.log.size());
}

}  // namespace quern::remoting::read_ahead

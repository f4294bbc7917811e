// Channels on loopback: with threads, with byte streams, and with processes that are killed.

#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <csignal>
#include <future>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/channel/hub.h"
#include "quern/channel/stream_channel.h"
#include "quern/gossip/gossip.h"
#include "quern/testing/status_matchers.h"

namespace quern {
namespace {

using namespace std::chrono_literals;
using Code = absl::StatusCode;
using ::testing::HasSubstr;
using testing::IsOk, testing::IsOkAndHolds, testing::StatusIs;

struct Process {
  explicit Process(const std::string& name, const std::string& seed = {},
                   Random& random = SystemRandom())
      : gossip(gossip::Gossip::Start({.name = name, .id = gossip::MemberId::Generate(random)})
                   .value()),
        channels({.random = &random}) {
    channels.Attach(*gossip).IgnoreError();
    if (!seed.empty()) gossip->Join({seed}).value();
  }

  std::unique_ptr<gossip::Gossip> gossip;
  Channels channels;
};

TEST(ChannelSocketsTest, ThreadsOnTwoMembersKeepTheOrderOfEachSender) {
  constexpr int kValues = 5000;
  Process a("a");
  Process b("b", a.gossip->address());
  const auto receiver = b.channels.Receive<int>("numbers", {.buffer = 100}).value();
  std::vector<std::jthread> threads;
  for (int i = 0; i < 3; ++i) {
    const SendOptions options{.delivery = static_cast<DeliveryMode>(i)};
    threads.emplace_back([i, sender = (i == 1 ? b : a).channels.Send<int>("numbers", options)] {
      for (int n = 0; n < kValues; ++n) EXPECT_TRUE(sender->Send(3 * n + i).ok());
    });
  }

  std::array<int, 3> next{};
  for (int n = 0; n < 3 * kValues; ++n) {
    const int value = receiver.Receive(30s).value();
    ASSERT_EQ(value / 3, next.at(value % 3)++);
  }
}

// ---- Processes

class ChannelKillTest : public ::testing::TestWithParam<DeliveryMode> {
 protected:
  static constexpr int kValues = 20'000;
  static constexpr int kReceivers = 3;

  // How often each process has received each value. The processes share this memory.
  using Counts = std::array<std::array<std::atomic<uint8_t>, kValues>, kReceivers>;

  // The children are forked before this process has threads, and read the seed from a pipe.
  ChannelKillTest() {
    for (int i = 0; i < kReceivers; ++i) {
      std::array<int, 2> ends{};
      EXPECT_EQ(::pipe(ends.data()), 0);
      children_.push_back(::fork());
      if (children_.back() == 0) RunReceiver(i, ends[0]);
      ::close(ends[0]);
      pipes_.push_back(ends[1]);
    }
  }
  ~ChannelKillTest() override {
    for (int i = 0; i < kReceivers; ++i) {
      if (children_[i] > 0) ::kill(children_[i], SIGKILL);
      if (children_[i] > 0) ::waitpid(children_[i], nullptr, 0);
      ::close(pipes_[i]);
    }
    ::munmap(&counts_, sizeof(Counts));
  }

  [[noreturn]] void RunReceiver(int index, int pipe) noexcept {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    std::array<char, 64> seed{};
    if (::read(pipe, seed.data(), seed.size() - 1) <= 0) ::_exit(1);
    const auto random = SeededRandom(::getpid());  // SystemRandom() is a copy of the parent's
    Process process(std::to_string(index), seed.data(), *random);
    const auto receiver = process.channels.Receive<int>("numbers").value();
    int received = 0;
    for (const int value : receiver) {
      if (index < kReceivers - 1 && ++received == 1000 * (index + 1)) ::raise(SIGKILL);
      ++counts_[index].at(value);
    }
    ::_exit(0);
  }

  Counts& counts_ = *static_cast<Counts*>(
      ::mmap(nullptr, sizeof(Counts), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0));
  std::vector<pid_t> children_;
  std::vector<int> pipes_;
};

TEST_P(ChannelKillTest, TwoOfThreeReceiversAreKilledInMidstream) {
  Process process("sender");
  const std::string seed = process.gossip->address();
  for (const int pipe : pipes_) ASSERT_EQ(::write(pipe, seed.data(), seed.size()), seed.size());
  const auto sender = process.channels.Send<int>("numbers", {.delivery = GetParam()}).value();
  const auto idle = process.channels.Receive<int>("idle").value();
  while (process.channels.Stats().Find("numbers")->remote_receivers.size() < kReceivers) {
    idle.Receive(10ms).IgnoreError();
  }

  std::vector<Receipt> receipts;
  for (int i = 0; i < kValues; ++i) {
    receipts.push_back(sender.Send(i));
    if (i % 30 == 0) receipts.back().Wait();  // so that the fastest receiver does not get all
  }
  ASSERT_THAT(sender.Close(), IsOk());
  for (int i = 0; i < kReceivers; ++i) {
    int status = 0;
    ::waitpid(std::exchange(children_[i], 0), &status, 0);
    EXPECT_EQ(WIFSIGNALED(status), i < kReceivers - 1);
  }

  size_t lost = 0;
  for (int i = 0; i < kValues; ++i) {
    const int copies = counts_[0][i] + counts_[1][i] + counts_[2][i];
    lost += copies == 0 ? 1 : 0;
    if (GetParam() == DeliveryMode::kAtMostOnce) {
      ASSERT_LE(copies, 1) << i;
    }
    if (receipts[i].node() == "2" || GetParam() != DeliveryMode::kAtMostOnce) {
      ASSERT_TRUE(receipts[i].accepted()) << receipts[i].status();
      ASSERT_EQ(counts_.at(std::stoi(receipts[i].node()))[i], 1) << i;
    }
  }
  // A death costs the value in hand, the buffer, and the credit that was on its way.
  EXPECT_LE(lost, GetParam() == DeliveryMode::kAtMostOnce ? 2 * (kChannelBufferDefault + 1) : 0);
}

INSTANTIATE_TEST_SUITE_P(Modes, ChannelKillTest,
                         ::testing::Values(DeliveryMode::kAtMostOnce, DeliveryMode::kAtLeastOnce,
                                           DeliveryMode::kEffectivelyOnce),
                         [](const auto& mode) { return std::to_string(mode.index); });

// ---- Byte streams

class StreamChannelTest : public ::testing::Test {
 protected:
  // Returns all bytes of the next stream, or its error.
  std::future<StatusOr<std::string>> ReadLater() {
    return std::async(std::launch::async, [this]() -> StatusOr<std::string> {
      StatusOr<StreamReader> reader = receiver_.Receive(30s);
      if (!reader.ok()) return reader.status();
      std::string text = reader->head().label + ":";
      for (std::array<char, 4096> buffer{};;) {
        const StatusOr<size_t> count = reader->ReadSome(buffer);
        if (!count.ok()) return count.status();
        if (*count == 0) return text;
        text.append(buffer.data(), *count);
      }
    });
  }

  Process a_{"a"};
  Process b_{"b", a_.gossip->address()};
  StreamSender sender_ = StreamSender::Open(a_.channels, *a_.gossip, "files").value();
  StreamReceiver receiver_ = StreamReceiver::Open(b_.channels, *b_.gossip, "files").value();
};

TEST_F(StreamChannelTest, CarriesMoreThanTheLimitOfValues) {
  const std::string data(2 * kChannelValueBytesMax, 'x');
  auto read = ReadLater();

  StreamWriter writer = sender_.Begin({.label = "large"}).value();
  EXPECT_THAT(writer.Write(data), IsOk());
  EXPECT_THAT(writer.Finish(), IsOk());

  EXPECT_EQ(writer.node(), "b");
  EXPECT_TRUE(read.get().value() == "large:" + data);
}

TEST_F(StreamChannelTest, ACutStreamIsAnErrorAndTheNextOneWorks) {
  auto read = ReadLater();
  EXPECT_THAT(sender_.Begin().value().Write("half"), IsOk());
  EXPECT_THAT(read.get(), StatusIs(Code::kAborted));

  read = ReadLater();
  EXPECT_THAT(sender_.Begin({.size = 0}).value().Finish(), IsOk());
  EXPECT_THAT(read.get(), IsOkAndHolds(":"));
}

TEST_F(StreamChannelTest, BothEndsEnforceTheDeclaredSize) {
  auto read = ReadLater();
  EXPECT_THAT(sender_.Begin({.size = 3}).value().Write("four"), StatusIs(Code::kInvalidArgument));
  EXPECT_THAT(read.get(), StatusIs(Code::kAborted, HasSubstr("declared with 3 bytes")));

  for (const std::string_view bytes : {"four", "1"}) {
    read = ReadLater();
    StreamWriter writer = sender_.Begin({.size = 3}).value();
    EXPECT_THAT(writer.stream().Write(bytes), IsOk());
    writer.stream().CloseWrite();
    EXPECT_THAT(read.get(), StatusIs(Code::kDataLoss, HasSubstr("declared with 3 bytes")));
  }
}

TEST_F(StreamChannelTest, AStreamBeginsOnlyForAReceiverThatWaits) {
  EXPECT_FALSE(sender_.Begin({}, {.timeout = 50ms}).ok());
  EXPECT_THAT(
      StreamSender::Open(a_.channels, *a_.gossip, "files", {.choice = ReceiverChoice::kBroadcast})
          .status(),
      StatusIs(Code::kInvalidArgument));
}

}  // namespace
}  // namespace quern

#include "logger/line_writer.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <string>
#include <thread>

#include <gtest/gtest.h>

#include "quern/runtime/logger.h"
#include "quern/testing/fake_clock.h"

namespace quern::internal {
namespace {

using namespace std::chrono_literals;

std::string Report(uint64_t dropped) { return "dropped " + std::to_string(dropped) + "\n"; }

class LineWriterTest : public ::testing::Test {
 protected:
  LineWriterTest() {
    EXPECT_EQ(pipe2(ends_.data(), O_CLOEXEC), 0);
    capacity_ = static_cast<size_t>(fcntl(in(), F_GETPIPE_SZ));
  }
  ~LineWriterTest() override {
    for (const int end : ends_) close(end);
  }

  int in() const { return ends_[1]; }
  std::string LongLine() const { return std::string(capacity_ + 100, 'x') + "\n"; }
  void AwaitBytes() const {
    pollfd readable{.fd = ends_[0], .events = POLLIN, .revents = 0};
    poll(&readable, 1, -1);
  }
  // Reads until the text ends with `end`.
  std::string ReadUntil(const std::string& end) const {
    std::string text;
    std::string piece(capacity_, '\0');
    while (!text.ends_with(end)) {
      const ssize_t bytes = read(ends_[0], piece.data(), piece.size());
      if (bytes <= 0) break;
      text.append(piece, 0, static_cast<size_t>(bytes));
    }
    return text;
  }

  std::array<int, 2> ends_{};
  size_t capacity_ = 0;
  testing::FakeClock clock_;
};

TEST_F(LineWriterTest, ALaggingReaderOfANonBlockingPipeGetsAllLines) {
  fcntl(in(), F_SETFL, O_NONBLOCK);
  LineWriter writer(in(), 1h, clock_);

  const std::jthread thread([&] {
    writer.Write(LongLine(), Report);
    writer.Write(LongLine(), Report);
    writer.Write("last\n", Report);
  });

  EXPECT_TRUE(ReadUntil("last\n") == LongLine() + LongLine() + "last\n");
}

TEST_F(LineWriterTest, AStalledReaderGetsWholeLinesAndTheNumberOfDroppedOnes) {
  LineWriter writer(in(), 1ms, clock_);

  writer.Write(LongLine(), Report);
  writer.Write("one\n", Report);
  writer.Write("two\n", Report);
  const size_t begun = ReadUntil("x").size();
  writer.Write("three\n", Report);
  writer.Write("last\n", Report);

  EXPECT_EQ(ReadUntil("last\n"), LongLine().substr(begun) + "dropped 2\nthree\nlast\n");
}

TEST(LineWriterDeathTest, NoFileGetsTheNumberOfAClosedStandardError) {
  const auto open_after_closing = [] {
    close(STDIN_FILENO);
    close(STDERR_FILENO);
    const auto logger = StderrLogger("daemon", LogLevel::kInfo, LogFormat::kText, SystemClock());
    _exit(open("/dev/zero", O_RDONLY | O_CLOEXEC) > STDERR_FILENO ? 0 : 1);
  };

  EXPECT_EXIT(open_after_closing(), ::testing::ExitedWithCode(0), "");
}

TEST_F(LineWriterTest, AWriteThatStaysBlockedFailsTheCheck) {
  LineWriter writer(in(), 1h, clock_);
  std::thread thread([&] { writer.Write(LongLine(), Report); });
  AwaitBytes();

  EXPECT_TRUE(writer.Check().ok());
  clock_.AdvanceBy(LineWriter::kBlockedAfter);
  EXPECT_TRUE(absl::IsUnavailable(writer.Check()));

  ReadUntil("\n");
  thread.join();
  clock_.AdvanceBy(LineWriter::kBlockedAfter);
  EXPECT_TRUE(writer.Check().ok());
}

}  // namespace
}  // namespace quern::internal
